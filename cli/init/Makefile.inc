libdkvctl_a_SOURCES += \
    cli/certs/ca.c \
    cli/certs/ca.h \
    cli/certs/cross.c \
    cli/certs/cross.h \
    cli/certs/names.c \
    cli/certs/names.h \
    cli/certs/x509.c \
    cli/certs/x509.h \
    cli/init/change.c \
    cli/init/client.c \
    cli/init/commands.h \
    cli/init/directory.c \
    cli/init/directory.h \
    cli/init/exposed.c \
    cli/init/exposed.h \
    cli/init/init.c \
    cli/init/kubernetes.c \
    cli/init/kubernetes.h \
    cli/init/publish.c \
    cli/init/rebuild.c \
    cli/init/recoverable.c \
    cli/init/recoverable.h \
    cli/init/remote.c \
    cli/init/remote.h \
    cli/init/render.c \
    cli/init/render.h \
    cli/init/revocation.c \
    cli/init/revocation.h \
    cli/init/rotate.c \
    cli/init/rotate_secret.c \
    cli/init/rotation.c \
    cli/init/rotation.h \
    cli/init/secrets.c \
    cli/init/secrets.h \
    cli/init/sync.c \
    cli/init/sync.h \
    cli/init/topology.c \
    cli/init/topology.h
libdkvctl_a_CFLAGS += $(CRYPTO_CFLAGS)

bin_PROGRAMS += dkv-make-certs
dkv_make_certs_SOURCES = cli/certs/main.c
dkv_make_certs_CPPFLAGS = $(cli_cppflags)
dkv_make_certs_CFLAGS = $(AM_CFLAGS) $(DKV_PIE_CFLAGS) $(CRYPTO_CFLAGS)
dkv_make_certs_LDFLAGS = $(AM_LDFLAGS) $(DKV_PIE_LDFLAGS)
dkv_make_certs_LDADD = libdkvctl.a libdkvcore.a $(CRYPTO_LIBS)
