nodist_libdkvcore_a_SOURCES =
libdkvcore_a_SOURCES += \
    core/api/native/snapshot.h core/api/native/restore.c core/api/native/snapshot.c \
    core/api/origins.h core/api/origins.c \
    core/api/api.h \
    core/api/body.h core/api/body.c \
    core/api/call.h core/api/call.c \
    core/api/auth.h core/api/auth.c \
    core/api/native/cluster.h core/api/native/cluster.c \
    core/api/conflict.h core/api/conflict.c \
    core/api/native/config.c core/api/native/count.c \
    core/api/native/health.c \
    core/api/hraftd.c \
    core/api/native/keys.c \
    core/api/fields.h core/api/fields.c \
    core/api/json_bytes.h core/api/json_bytes.c \
    core/api/json_large.h core/api/json_large.c \
    core/api/params.h core/api/params.c \
    core/api/write.h core/api/write.c \
    core/api/native/delete.c \
    core/api/native/leases.c \
    core/api/native/txn.c core/api/native/txn_body.h core/api/native/txn_body.c \
    core/api/native/list.c \
    core/api/embedded.h core/api/embedded.c core/api/native/page.c core/api/native/openapi.c \
    core/api/native/lock.c core/api/native/long_poll.c core/api/native/watch.c \
    core/api/native/members.h core/api/native/members.c \
    core/api/meter.h core/api/meter.c core/api/native/metrics.c \
    core/api/native/stats.h core/api/native/stats.c \
    core/api/reply.h core/api/reply.c \
    core/api/router.c core/api/routes.h \
    core/api/text.h core/api/text.c \
    core/api/native/tokens.c
EXTRA_DIST += core/api/embed.sh

openapi_parts = core/api/openapi/common.json core/api/openapi/keys.json core/api/openapi/leases.json \
    core/api/openapi/cluster.json core/api/openapi/access.json core/api/openapi/monitoring.json \
    core/api/openapi/static.json core/api/openapi/schemas.json core/api/openapi/status_schemas.json
EXTRA_DIST += $(openapi_parts)
nodist_libdkvcore_a_SOURCES += openapi_files.c
CLEANFILES += openapi_files.c
openapi_files.c: $(openapi_parts) core/api/embed.sh
	$(AM_V_GEN)$(SHELL) $(srcdir)/core/api/embed.sh embedded_openapi $(srcdir) $(openapi_parts) >$@.tmp && mv $@.tmp $@
