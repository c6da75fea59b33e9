libdkvcore_a_SOURCES += \
    core/http/admit.c \
    core/http/arrivals.c \
    core/http/chunks.c \
    core/http/connection.h core/http/connection.c \
    core/http/cors.c \
    core/http/exchange.c \
    core/http/http.h \
    core/http/identity.c \
    core/http/listen.c \
    core/http/parser.h core/http/parser.c \
    core/http/queue.c \
    core/http/reply.c \
    core/http/server.h core/http/server.c \
    core/http/stall.c \
    core/http/sweep.c \
    core/http/target.c \
    core/http/transport.c \
    core/http/tunnel.c \
    core/http/upload.c \
    core/http/user_timeout.c \
    core/http/writing.c
