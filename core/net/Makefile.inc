libdkvcore_a_SOURCES += \
    core/net/links.h core/net/links.c \
    core/net/claim.h \
    core/net/frame.h core/net/frame.c \
    core/net/hello.h core/net/hello.c \
    core/net/inbound.h core/net/inbound.c core/net/inbound_keepalive.c \
    core/net/inbound_private.h \
    core/net/link.h core/net/link.c core/net/link_origin.c core/net/link_private.h \
    core/net/link_dial.c core/net/link_keepalive.c core/net/link_output.c \
    core/net/tcp_state.h core/net/tcp_state.c \
    core/net/proof.h core/net/proof.c \
    core/net/resolve.h core/net/resolve.c
