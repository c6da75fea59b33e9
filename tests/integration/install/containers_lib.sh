# shellcheck shell=bash
# Checks how containers have ended. Docker forgets that when one is started by hand or removed.

# ran_cleanly CONTAINER...: none has restarted by itself, or has exited with an error.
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
