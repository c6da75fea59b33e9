# shellcheck shell=bash
# For the tests that run containers.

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
