libdkvcore_a_SOURCES += core/api/etcd/module.h core/api/etcd/host.h core/api/etcd/host.c
EXTRA_DIST += core/api/etcd/etcd.proto

if ETCD_MODULE
# The module is a library too, so that fuzz targets and unit tests can link it beside the daemon's.
noinst_LIBRARIES += libdkvetcd.a
libdkvetcd_a_SOURCES = \
    core/api/etcd/server.h core/api/etcd/module.c \
    core/api/etcd/rpc.h core/api/etcd/rpc.c core/api/etcd/rpc_input.c \
    core/api/etcd/grpc.h core/api/etcd/grpc.c core/api/etcd/grpc_stream.c \
    core/api/etcd/gateway.h core/api/etcd/gateway.c \
    core/api/etcd/json.h core/api/etcd/json_read.c core/api/etcd/json_write.c \
    core/api/etcd/message.h core/api/etcd/message.c \
    core/api/etcd/errors.h core/api/etcd/errors.c \
    core/api/etcd/methods.h core/api/etcd/methods.c \
    core/api/etcd/keys.h core/api/etcd/keys.c \
    core/api/etcd/selection.h core/api/etcd/selection.c \
    core/api/etcd/counts.h core/api/etcd/counts.c \
    core/api/etcd/range.h core/api/etcd/range.c \
    core/api/etcd/write.h core/api/etcd/write.c \
    core/api/etcd/plan.h core/api/etcd/plan.c core/api/etcd/overlap.c core/api/etcd/txn.c \
    core/api/etcd/events.h core/api/etcd/events.c core/api/etcd/watch.c \
    core/api/etcd/lease.c core/api/etcd/cluster.c core/api/etcd/snapshot.c core/api/etcd/auth.c
nodist_libdkvetcd_a_SOURCES = $(ETCD_GENERATED)
libdkvetcd_a_CPPFLAGS = $(ETCD_CPPFLAGS)
libdkvetcd_a_CFLAGS = $(PLUGIN_CFLAGS)
ETCD_CPPFLAGS = $(AM_CPPFLAGS) -isystem core $(NGHTTP2_CFLAGS) $(PROTOBUF_C_CFLAGS) $(JANSSON_CFLAGS) $(CRYPTO_CFLAGS)
ETCD_LIBS = libdkvetcd.a $(NGHTTP2_LIBS) $(PROTOBUF_C_LIBS)

plugins_PROGRAMS += core/api/etcd/etcd.so
core_api_etcd_etcd_so_SOURCES = core/api/etcd/panic.c core/base/buf.c core/base/mem.c
core_api_etcd_etcd_so_CPPFLAGS = $(ETCD_CPPFLAGS)
core_api_etcd_etcd_so_CFLAGS = $(PLUGIN_CFLAGS)
core_api_etcd_etcd_so_LDFLAGS = $(PLUGIN_LINK) -Wl,-u,dkv_etcd_module
core_api_etcd_etcd_so_LDADD = $(ETCD_LIBS) $(LIBEVENT_LIBS) $(JANSSON_LIBS) $(CRYPTO_LIBS)

ETCD_GENERATED = core/api/etcd/etcd.pb-c.c core/api/etcd/etcd.pb-c.h
CLEANFILES += $(ETCD_GENERATED)
BUILT_SOURCES += core/api/etcd/etcd.pb-c.h
core/api/etcd/etcd.pb-c.h: core/api/etcd/etcd.pb-c.c
# The generated code is not written for this project's warnings.
core/api/etcd/etcd.pb-c.c: core/api/etcd/etcd.proto
	$(AM_V_GEN)$(MKDIR_P) core/api/etcd && \
	  $(PROTOC_C) --proto_path=$(srcdir)/core --c_out=core $(srcdir)/core/api/etcd/etcd.proto && \
	  { echo '#pragma GCC diagnostic ignored "-Wcast-qual"'; cat $@; } >$@.tmp && mv $@.tmp $@ && \
	  touch core/api/etcd/etcd.pb-c.h
$(libdkvetcd_a_OBJECTS): core/api/etcd/etcd.pb-c.h
core/api/etcd/libdkvetcd_a-module.$(OBJEXT): build_id.h
endif
