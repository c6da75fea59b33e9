# shellcheck shell=bash
# Another release or architecture of Debian in a folder. Sourced, never run.
#
# The packages are unpacked and not configured, which takes a tenth of the time of debootstrap. They come from the
# mirror that this machine's apt uses, and its own apt and dpkg stay as they are.

debian_keyring=/usr/share/keyrings/debian-archive-keyring.gpg

debian_mirror() {
    # shellcheck disable=SC2016
    apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' 2>/dev/null | head -n 1
}

# debian_unpack RELEASE ARCHITECTURE DIR PACKAGE...: a later call with more packages adds only those.
# The state of apt is in DIR.apt.
debian_unpack() {
    local release=$1 architecture=$2 dir=$3 apt deb name
    shift 3
    [ "$(cat "$dir/.complete" 2>/dev/null)" != "$*" ] || return 0
    [[ -e $dir/.complete && -d $dir.apt ]] || rm -rf "${dir:?}" "$dir.apt"
    mkdir -p "$dir".apt/{lists,archives}/partial "$dir"/usr/{bin,sbin,lib,lib64} || return
    for name in bin sbin lib lib64; do ln -sfn "usr/$name" "$dir/$name"; done
    : >"$dir.apt/status"
    echo "deb [signed-by=$debian_keyring target=Packages] $(debian_mirror) $release main" >"$dir.apt/sources.list"
    apt=(apt-get -q -o "Dir::Etc::SourceList=$dir.apt/sources.list" -o Dir::Etc::SourceParts=/dev/null
        -o "Dir::State=$dir.apt" -o "Dir::State::Status=$dir.apt/status" -o "Dir::Cache=$dir.apt"
        -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o APT::Sandbox::User=root)
    "${apt[@]}" update && "${apt[@]}" install -y --no-install-recommends --download-only "$@" || return
    for deb in "$dir".apt/archives/*.deb; do
        [ ! -e "$deb.unpacked" ] || continue
        dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$dir" --keep-directory-symlink --exclude=./usr/share/{doc,locale,man} &&
            touch "$deb.unpacked" || return
    done
    # Without chroot, an absolute link would lead to this machine's library.
    find "$dir/usr/lib" -name '*.so*' -lname '/*' | while read -r name; do
        ln -sfr "$dir$(readlink "$name")" "$name"
    done
    echo "$*" >"$dir/.complete"
}

# debian_tree RELEASE DIR PACKAGE...: as root, a system with a shell, in which chroot runs what is there.
debian_tree() {
    debian_unpack "$1" "$(dpkg --print-architecture)" "$2" base-files bash coreutils dash diffutils findutils grep \
        mawk sed "${@:3}" && ln -sf mawk "$2/usr/bin/awk" || return
    [ -e "$2/dev/null" ] || mknod -m 666 "$2/dev/null" c 1 3
}

# debian_configure DIR: does what the scripts of gcc, base-passwd and ca-certificates would have done.
debian_configure() {
    ln -sf gcc "$1/usr/bin/cc" &&
        cp "$1/usr/share/base-passwd/passwd.master" "$1/etc/passwd" &&
        cp "$1/usr/share/base-passwd/group.master" "$1/etc/group" &&
        echo 'hosts: files dns' >"$1/etc/nsswitch.conf" &&
        echo 'nameserver 127.0.0.1' >"$1/etc/resolv.conf" &&
        printf '%s localhost\n' 127.0.0.1 ::1 >"$1/etc/hosts" &&
        cat "$1"/usr/share/ca-certificates/mozilla/*.crt >"$1/etc/ssl/certs/ca-certificates.crt"
}

# debian_run DIR SHARED COMMAND...: as root, in the present directory, which is in the folder SHARED. The command has
# a loopback of its own, because it does not see the locks with which tests share ports.
debian_run() {
    # shellcheck disable=SC2016
    unshare --mount --net bash -c 'ip link set lo up && mount --bind "$1" "$1" || exit
        for path in /dev /proc /sys "$2"; do mkdir -p "$1$path" && mount --rbind "$path" "$1$path" || exit; done
        exec chroot "$1" env -C "$PWD" LC_ALL=C.UTF-8 TMPDIR=/tmp "${@:3}"' - "$@"
}
