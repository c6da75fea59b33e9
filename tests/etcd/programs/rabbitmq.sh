#!/usr/bin/env bash
# Debian's RabbitMQ with peer discovery.
# shellcheck source=tests/etcd/programs/lib.sh
. "$(dirname "$0")/lib.sh"

need_tool epmd /usr/lib/rabbitmq/bin/rabbitmq-server
run_python "$lib_srcdir/tests/etcd/programs/rabbitmq.py" "$@"
