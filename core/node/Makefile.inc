libdkvcore_a_SOURCES += \
    core/node/absent_store.h core/node/absent_store.c \
    core/node/addresses.h core/node/addresses.c \
    core/node/applier.h core/node/applier.c \
    core/node/check_config.h core/node/check_config.c \
    core/node/check_recovery.h core/node/check_recovery.c \
    core/node/core_dumps.h core/node/core_dumps.c \
    core/node/daemon_env.h core/node/daemon_env.c \
    core/node/descriptors.h core/node/descriptors.c \
    core/node/first_token.h core/node/first_token.c \
    core/node/health_probe.h core/node/health_probe.c \
    core/node/identity.h core/node/identity.c \
    core/node/node.h core/node/node.c core/node/node_private.h \
    core/node/node_access.c core/node/node_cluster.c \
    core/node/node_backend.c core/node/node_join.c core/node/node_keys.c core/node/node_limits.c core/node/node_loop.c \
    core/node/node_peers.c core/node/node_reload.c core/node/node_storage.c \
    core/node/node_probe.c \
    core/node/opener.h core/node/opener.c \
    core/node/plain_peers.h core/node/plain_peers.c \
    core/node/plugins.h core/node/plugins.c \
    core/node/recover_alone.h core/node/recover_alone.c \
    core/node/rest.h core/node/rest.c \
    core/node/status_board.h core/node/status_board.c \
    core/node/worker.h core/node/worker.c
