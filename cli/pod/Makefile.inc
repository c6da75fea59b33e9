bin_PROGRAMS += dkv-pod
dkv_pod_SOURCES = cli/pod/api.c cli/pod/api.h cli/pod/daemon.c cli/pod/daemon.h cli/pod/main.c \
    cli/pod/members.c cli/pod/members.h cli/pod/pod.c cli/pod/pod.h cli/pod/recover.c cli/pod/run.c \
    cli/pod/endpoints.c cli/pod/endpoints.h cli/pod/secrets.c cli/pod/statefulset.c cli/pod/statefulset.h \
    cli/pod/archive_keys.c cli/pod/archive_keys.h cli/pod/probe.c cli/pod/release.c cli/pod/release.h
dkv_pod_CPPFLAGS = $(cli_cppflags)
dkv_pod_CFLAGS = $(AM_CFLAGS) $(DKV_PIE_CFLAGS) $(CRYPTO_CFLAGS)
dkv_pod_LDFLAGS = $(AM_LDFLAGS) $(DKV_PIE_LDFLAGS)
dkv_pod_LDADD = $(CLI_LIBS)

dist_man_MANS += docs/reference/man/dkv-pod.1
