libdkvcore_a_SOURCES += \
    core/node/backup_dir.h core/node/backup_dir.c core/node/node_backup.c \
    core/node/free_memory.h core/node/free_memory.c core/node/restore_room.h core/node/restore_room.c \
    core/node/storage/absent_store.h core/node/storage/absent_store.c \
    core/node/addresses.h core/node/addresses.c \
    core/node/storage/applier.h core/node/storage/applier.c \
    core/node/storage/cold_reads.h core/node/storage/cold_reads.c \
    core/node/storage/read_pool.h core/node/storage/read_pool.c \
    core/node/storage/wait_meter.h core/node/storage/wait_meter.c \
    core/node/archive_scratch.h core/node/archive_scratch.c \
    core/tools/check_config.h core/tools/check_config.c \
    core/tools/check_recovery.h core/tools/check_recovery.c \
    core/tools/archive_read.h core/tools/archive_list.c core/tools/archive_extract.c \
    core/tools/archive_check.h core/tools/archive_check.c core/node/node_archive.c \
    core/node/core_dumps.h core/node/core_dumps.c \
    core/node/daemon_env.h core/node/daemon_env.c \
    core/node/descriptors.h core/node/descriptors.c \
    core/node/first_token.h core/node/first_token.c \
    core/node/jwt_file.h core/node/jwt_file.c \
    core/tools/health_probe.h core/tools/health_probe.c \
    core/node/node.h core/node/node.c core/node/node_private.h \
    core/node/node_access.c core/node/node_cluster.c \
    core/node/node_backend.c core/node/node_history.c \
    core/node/node_certificates.c core/node/node_limits.c core/node/node_loop.c \
    core/node/node_peers.c core/node/node_reload.c core/node/node_storage.c core/node/node_urls.c \
    core/node/node_monitor.c core/node/system_stats.h core/node/system_stats.c \
    core/node/node_probe.c core/node/node_serve.c \
    core/node/notify.h core/node/notify.c \
    core/node/storage/opener.h core/node/storage/opener.c \
    core/node/plain_peers.h core/node/plain_peers.c \
    core/node/size_limits.h core/node/size_limits.c \
    core/node/plugins.h core/node/plugins.c \
    core/tools/recover_alone.h core/tools/recover_alone.c \
    core/node/serve/etcd_listener.h core/node/serve/etcd_listener.c \
    core/node/serve/hasher.h core/node/serve/hasher.c \
    core/node/serve/offload.h core/node/serve/offload.c \
    core/node/serve/rest.h core/node/serve/rest.c \
    core/node/serve/status_board.h core/node/serve/status_board.c \
    core/node/serve/worker.h core/node/serve/worker.c
