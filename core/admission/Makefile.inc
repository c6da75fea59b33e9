libdkvcore_a_SOURCES += \
    core/admission/identity.h core/admission/identity.c
