libdkvcore_a_SOURCES += \
    core/trust/clients.h core/trust/clients.c \
    core/trust/lines.h core/trust/lines.c \
    core/trust/report.h core/trust/report.c \
    core/trust/revoked.h core/trust/revoked.c \
    core/trust/trust.h core/trust/trust.c
