libdkvcore_a_SOURCES += core/api/etcd/module.h
EXTRA_DIST += core/api/etcd/etcd.proto

if ETCD_MODULE
# A library of its own keeps nghttp2 and protobuf-c out of the programs that need neither.
noinst_LIBRARIES += libdkvetcd.a
libdkvetcd_a_SOURCES = \
    core/api/etcd/errors.h core/api/etcd/errors.c \
    core/api/etcd/limit_log.h core/api/etcd/limit_log.c \
    core/api/etcd/methods.h core/api/etcd/methods.c \
    core/api/etcd/module.c \
    core/api/etcd/server.h core/api/etcd/server.c
libdkvetcd_a_SOURCES += \
    core/api/etcd/handlers/auth.c \
    core/api/etcd/handlers/cluster.c \
    core/api/etcd/handlers/election.c \
    core/api/etcd/handlers/events.h core/api/etcd/handlers/events.c \
    core/api/etcd/handlers/hash.c \
    core/api/etcd/handlers/keys.h core/api/etcd/handlers/keys.c \
    core/api/etcd/handlers/logged_keys.c \
    core/api/etcd/handlers/lease.c \
    core/api/etcd/handlers/lease_list.c \
    core/api/etcd/handlers/overlap.c \
    core/api/etcd/handlers/plan.h core/api/etcd/handlers/plan.c \
    core/api/etcd/handlers/probes.c \
    core/api/etcd/handlers/range.h core/api/etcd/handlers/range.c \
    core/api/etcd/handlers/selection.h core/api/etcd/handlers/selection.c \
    core/api/etcd/handlers/snapshot.c \
    core/api/etcd/handlers/txn.c \
    core/api/etcd/handlers/watch.c \
    core/api/etcd/handlers/watch_stream.h core/api/etcd/handlers/watch_stream.c \
    core/api/etcd/handlers/write.h core/api/etcd/handlers/write.c
libdkvetcd_a_SOURCES += \
    core/api/etcd/wire/gateway.h core/api/etcd/wire/gateway.c \
    core/api/etcd/wire/grpc.h core/api/etcd/wire/grpc.c \
    core/api/etcd/wire/grpc_stream.c \
    core/api/etcd/wire/json.h \
    core/api/etcd/wire/json_number.c \
    core/api/etcd/wire/json_read.c \
    core/api/etcd/wire/json_write.c \
    core/api/etcd/wire/message.h core/api/etcd/wire/message.c \
    core/api/etcd/wire/routes.h core/api/etcd/wire/routes.c \
    core/api/etcd/wire/rpc.h core/api/etcd/wire/rpc.c \
    core/api/etcd/wire/rpc_credentials.c \
    core/api/etcd/wire/rpc_log.c \
    core/api/etcd/wire/rpc_memory.c \
    core/api/etcd/wire/rpc_queue.c \
    core/api/etcd/wire/rpc_deadline.c \
    core/api/etcd/wire/rpc_input.c \
    core/api/etcd/wire/rpc_settle.c
nodist_libdkvetcd_a_SOURCES = $(ETCD_GENERATED)
libdkvetcd_a_CPPFLAGS = $(ETCD_CPPFLAGS)
libdkvetcd_a_CFLAGS = $(AM_CFLAGS) $(DKV_PIE_CFLAGS)
ETCD_CPPFLAGS = $(AM_CPPFLAGS) -isystem core $(NGHTTP2_CFLAGS) $(PROTOBUF_C_CFLAGS) $(ZLIB_CFLAGS) $(JANSSON_CFLAGS) $(CRYPTO_CFLAGS)
ETCD_LIBS = libdkvetcd.a $(NGHTTP2_LIBS) $(PROTOBUF_C_LIBS) $(ZLIB_LIBS)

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
else
libdkvcore_a_SOURCES += core/api/etcd/disabled.c
endif
