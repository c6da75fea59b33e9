# shellcheck shell=bash disable=SC2154
# For the tests that run containers.

# The commit of 0.10, from which packages and images are upgraded.
# shellcheck disable=SC2034
last_release=210ce87d

# need_base_image CODE-NAME: makes Debian's image if it is missing, since a registry may be out of reach, and then sets
# $made_base.
# shellcheck disable=SC2034
need_base_image() {
    local image=debian:$1-slim tree=${work:?}/base
    ! docker image inspect "$image" >/dev/null 2>&1 || return 0
    command -v debootstrap >/dev/null || skip_all "missing: debootstrap is not installed, and there is no $image"
    [ "$(id -u)" = 0 ] || skip_all "missing: there is no $image, and debootstrap needs root"
    note "making $image with debootstrap"
    debootstrap --variant=minbase "$1" "$tree" >"$work/debootstrap.log" 2>&1 ||
        give_up "debootstrap makes the base image"
    rm -rf "$tree"/var/cache/apt/archives/*.deb
    made_base=1
    tar -C "$tree" -c . | docker import - "$image" >/dev/null || give_up "docker imports the base image"
    rm -rf "${tree:?}"
}

# run_part SCRIPT ARGUMENT...: its results count as this script's.
run_part() {
    local line rc=0
    "${here:?}/$1" "${@:2}" >"$work/part.tap" 2>&1 </dev/null || rc=$?
    while IFS= read -r line; do
        case $line in
        'ok '*) ok "$1: ${line#* - }" ;;
        'not ok '*) not_ok "$1: ${line#* - }" ;;
        '1..0 # SKIP '*) ok "$1 ${line#1..0 }" ;;
        1..*) ;;
        *) note "${line#\# }" ;;
        esac
    done <"$work/part.tap"
    is "$1 ends without an error" 0 "$rc"
}

# apt_command_of HEADING: prints the command in that section of the manual's page on upgrades.
apt_command_of() { sed -n -E "/^#+ $1\$/,/^#/s/^\\$ sudo (apt .*)/\\1/p" "${lib_srcdir:?}/docs/upgrade.md"; }

# with_local_dns COMPOSE-COMMAND...: adds an override for the services of the first file that -f names. Without it,
# Docker would ask the host's resolver for the name of each node that is not running.
with_local_dns() {
    local words=() override=${work:?}/local-dns.yml
    while [ "${1:?the command has no -f}" != -f ]; do
        words+=("$1")
        shift
    done
    {
        echo services:
        sed -n -E '/^services:/,/^volumes:/s/^(  [a-z0-9"]+:).*/\1 {dns: [127.0.0.1], dns_opt: ["timeout:1"]}/p' "$2"
    } >"$override"
    "${words[@]}" -f "$2" -f "$override" "${@:3}"
}

# ran_cleanly CONTAINER...: none has restarted by itself, or has exited with an error. Docker forgets that when one is
# started by hand or removed.
ran_cleanly() {
    local states
    states=$(docker inspect -f '# {{.Name}}: exit code {{.State.ExitCode}}, {{.RestartCount}} restarts' "$@") &&
        ! grep -v ': exit code 0, 0 restarts$' <<<"$states"
}

stop_cleanly() { docker stop -t 60 "$@" >/dev/null && ran_cleanly "$@"; }

# on_nodes COMMAND: its arguments are the containers of the compose project that run dkvd.
on_nodes() {
    local ids
    mapfile -t ids < <(docker ps -a --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" \
        --format '{{.ID}} {{.Label "com.docker.compose.service"}}' | awk '$2 ~ /^(n[0-9]+|more)$/ { print $1 }')
    "$1" "${ids[@]}"
}
