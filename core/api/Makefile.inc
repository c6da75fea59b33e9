nodist_libdkvcore_a_SOURCES =
libdkvcore_a_SOURCES += \
    core/api/access_log.h core/api/access_log.c \
    core/api/exposition.h core/api/exposition.c \
    core/api/hraftd/errors.h core/api/hraftd/errors.c \
    core/api/hraftd/hraftd.c \
    core/api/json_large.h core/api/json_large.c \
    core/api/meter.h core/api/meter.c \
    core/api/origins.h core/api/origins.c \
    core/api/buf_move.h core/api/buf_move.c \
    core/api/watch_encoder.h core/api/watch_encoder.c
libdkvcore_a_SOURCES += \
    core/api/native/cluster.h core/api/native/cluster.c \
    core/api/native/archive.h core/api/native/archive.c \
    core/api/native/bounds.h core/api/native/bounds.c \
    core/api/native/certificates.h core/api/native/certificates.c \
    core/api/native/add.c \
    core/api/native/append.c \
    core/api/native/count.c \
    core/api/native/delete.c \
    core/api/native/health.c \
    core/api/native/history.c \
    core/api/native/keys.c \
    core/api/native/leases.c \
    core/api/native/list.h core/api/native/list.c \
    core/api/native/lock.c \
    core/api/native/locks.c \
    core/api/native/backups.c \
    core/api/native/long_poll.c \
    core/api/native/members.h core/api/native/members.c \
    core/api/native/metrics.c \
    core/api/native/etcd_metrics.h core/api/native/etcd_metrics.c plugins/common/commit_times.h \
    core/api/native/openapi.c \
    core/api/native/page.c \
    core/api/native/purge.c \
    core/api/native/restore.c \
    core/api/native/revision.c \
    core/api/native/snapshot.h core/api/native/snapshot.c \
    core/api/native/stats.h core/api/native/stats.c \
    core/api/native/tokens.c core/api/native/users.c \
    core/api/native/warnings.c core/api/native/warnings.h \
    core/api/native/writers.c core/api/native/writers.h \
    core/api/native/touch.h core/api/native/touch.c \
    core/api/native/txn.c \
    core/api/native/txn_body.h core/api/native/txn_body.c \
    core/api/native/txn_fields.h core/api/native/txn_fields.c \
    core/api/native/watch.c
libdkvcore_a_SOURCES += \
    core/api/rest/api.h \
    core/api/rest/auth.h core/api/rest/auth.c \
    core/api/rest/body.h core/api/rest/body.c \
    core/api/rest/call.h core/api/rest/call.c \
    core/api/rest/conflict.h core/api/rest/conflict.c \
    core/api/rest/embedded.h core/api/rest/embedded.c \
    core/api/rest/fields.h core/api/rest/fields.c \
    core/api/rest/json_bytes.h core/api/rest/json_bytes.c \
    core/api/rest/log.h core/api/rest/log.c \
    core/api/rest/moment.h core/api/rest/moment.c \
    core/api/rest/params.h core/api/rest/params.c \
    core/api/rest/reply.h core/api/rest/reply.c core/api/rest/reply_send.c \
    core/api/rest/router.c \
    core/api/rest/routes.h \
    core/api/rest/write.h core/api/rest/write.c
EXTRA_DIST += core/api/embed.sh

openapi_parts = core/api/openapi/common.json core/api/openapi/keys.json core/api/openapi/leases.json \
    core/api/openapi/users.json \
    core/api/openapi/certificates.json \
    core/api/openapi/history.json \
    core/api/openapi/cluster.json core/api/openapi/access.json core/api/openapi/monitoring.json \
    core/api/openapi/static.json core/api/openapi/schemas.json core/api/openapi/status_schemas.json
EXTRA_DIST += $(openapi_parts)
nodist_libdkvcore_a_SOURCES += openapi_files.c
CLEANFILES += openapi_files.c
openapi_files.c: $(openapi_parts) core/api/embed.sh
	$(AM_V_GEN)$(SHELL) $(srcdir)/core/api/embed.sh embedded_openapi $(srcdir) $(openapi_parts) >$@.tmp && mv $@.tmp $@
