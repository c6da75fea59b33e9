# shellcheck shell=bash disable=SC2034,SC2154
# A file system for each node, in $work/diskN, whose power can be cut. Sourced by run.
#
# ext4 and xfs can be shut down so that they write nothing more. btrfs cannot. So its image lies on an ext4, in
# $work/underN, and that one is shut down: for btrfs the disk is gone, with all that it had not flushed.
# uses: mkfs.ext4 mkfs.xfs mkfs.btrfs

has_disks=0 # so many nodes have one

is_stacked() {
    [ "$file_system" = btrfs ]
}

# make_image FILE-SYSTEM SIZE FILE
make_image() {
    truncate -s "$2" "$3" || return 1
    case $1 in
    ext4) mkfs.ext4 -q -F -m 0 "$3" ;;
    *) "mkfs.$1" -q "$3" ;;
    esac
}

mount_image() { # mount_image FOLDER
    mount -o loop "$1.img" "$1"
}

make_disk() {
    local under=$work/under$1
    if is_stacked; then
        mkdir "$under" && make_image ext4 512M "$under.img" && mount_image "$under" || return 1
        ln -s "$under/image" "$work/disk$1.img"
    fi
    # There is no xfs that is smaller.
    make_image "$file_system" 300M "$work/disk$1.img" && mount_image "$work/disk$1"
}

# Where the machine does not allow it, the nodes get plain folders.
disks_up() {
    local i
    for ((i = 1; i <= nodes; i++)); do
        mkdir "$work/disk$i"
        ! make_disk "$i" >>"$work/disks.log" 2>&1 || has_disks=$((has_disks + 1))
        mkdir -m 700 "$work/disk$i/data" && ln -s "disk$i/data" "$work/n$i"
    done
}

disks_down() {
    umount --lazy "$work"/disk? "$work"/under? 2>/dev/null
}

disk_off() {
    local folder=$work/disk$1
    ! is_stacked || folder=$work/under$1
    # Otherwise the file system of the machine would be shut down.
    mountpoint -q "$folder" || give_up "$folder is a file system of its own"
    "$programs/fault" power-cut "$folder"
}

# disk_on NODE: after disk_off, when the node has ended. False if the disk was not really off.
disk_on() {
    { echo >"$work/disk$1/alive"; } 2>/dev/null
    umount "$work/disk$1" || return 1
    if is_stacked; then
        # The loop device may hold the image a moment longer.
        wait_for 60 umount "$work/under$1" 2>/dev/null && mount_image "$work/under$1" || return 1
    fi
    mount_image "$work/disk$1" || give_up "the disk of n$1 can be mounted again"
    [ ! -e "$work/disk$1/alive" ]
}
