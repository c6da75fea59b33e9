libdkvcore_a_SOURCES += \
    core/overload/decision.c \
    core/overload/decision.h \
    core/overload/kinds.c \
    core/overload/kinds.h \
    core/overload/overload.c \
    core/overload/overload.h \
    core/overload/pool.c \
    core/overload/pool.h \
    core/overload/pressure.c \
    core/overload/pressure.h \
    core/overload/private.h \
    core/overload/warning.c \
    core/overload/warning.h
