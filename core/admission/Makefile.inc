libdkvcore_a_SOURCES += \
    core/admission/admission.h core/admission/admission.c \
    core/admission/answer.c \
    core/admission/hello.c \
    core/admission/identity.h core/admission/identity.c \
    core/admission/join_request.c \
    core/admission/joiner.c \
    core/admission/known.c core/admission/limits.c \
    core/admission/peers.c \
    core/admission/private.h core/admission/probe.c \
    core/admission/verdict.c
