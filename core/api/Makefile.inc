libdkvcore_a_SOURCES += \
    core/api/access.h core/api/access.c \
    core/api/api.h core/api/backend.h \
    core/api/body.h core/api/body.c \
    core/api/call.h core/api/call.c \
    core/api/cluster.h core/api/cluster.c \
    core/api/conflict.h core/api/conflict.c \
    core/api/count.c \
    core/api/health.c \
    core/api/hraftd.c \
    core/api/keys.c \
    core/api/list.c \
    core/api/members.h core/api/members.c \
    core/api/reads.h core/api/reads.c \
    core/api/reply.h core/api/reply.c \
    core/api/rights.h core/api/rights.c \
    core/api/router.c core/api/routes.h \
    core/api/text.h core/api/text.c \
    core/api/tokens.c
