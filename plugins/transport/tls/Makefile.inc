tls_sources = plugins/transport/tls/tls.c plugins/transport/tls/tls.h \
    plugins/transport/tls/conn.c plugins/transport/tls/conn.h \
    plugins/transport/tls/context.c plugins/transport/tls/context.h \
    plugins/transport/tls/describe.c plugins/transport/tls/describe.h \
    plugins/transport/tls/explain.c plugins/transport/tls/explain.h \
    plugins/transport/tls/files.c plugins/transport/tls/files.h \
    plugins/transport/tls/hello.c plugins/transport/tls/hello.h \
    plugins/transport/tls/identity.c plugins/transport/tls/identity.h \
    plugins/transport/tls/keyring.c plugins/transport/tls/keyring.h \
    plugins/transport/tls/own.c plugins/transport/tls/own.h \
    plugins/transport/tls/pace.c plugins/transport/tls/pace.h \
    plugins/transport/tls/pool.c plugins/transport/tls/pool.h \
    plugins/transport/tls/screen.c plugins/transport/tls/screen.h \
    plugins/transport/tls/signed.c plugins/transport/tls/signed.h \
    plugins/transport/tls/stream.c plugins/transport/tls/stream.h \
    plugins/transport/tls/verify.c plugins/transport/tls/verify.h plugins/common/socket.h
tls_libs = -levent_openssl $(OPENSSL_LIBS) $(LIBEVENT_LIBS) -lpthread
nobase_dist_doc_DATA += plugins/transport/tls/README.md

if PLUGIN_TRANSPORT_TLS
plugins_PROGRAMS += plugins/transport/tls/tls.so
plugins_transport_tls_tls_so_SOURCES = $(tls_sources)
plugins_transport_tls_tls_so_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins $(OPENSSL_CFLAGS)
plugins_transport_tls_tls_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_transport_tls_tls_so_LDFLAGS = $(PLUGIN_LINK)
plugins_transport_tls_tls_so_LDADD = $(tls_libs)
endif

if PLUGIN_TRANSPORT_TLS
# The plugin is compiled once more, for all its tests and its fuzz target.
check_LIBRARIES += libtlstest.a
tls_test_cppflags = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins $(OPENSSL_CFLAGS) $(CMOCKA_CFLAGS)
libtlstest_a_SOURCES = $(tls_sources)
libtlstest_a_CPPFLAGS = $(tls_test_cppflags)
if HAVE_CMOCKA
libtlstest_a_SOURCES += tests/conformance/tls_fixture.c tests/conformance/tls_fixture.h \
    tests/conformance/tls_meeting.c tests/conformance/tls_meeting.h
check_PROGRAMS += tests/conformance/test_tls tests/conformance/test_tls_running
tests_conformance_test_tls_SOURCES = tests/conformance/test_tls.c
tests_conformance_test_tls_CPPFLAGS = $(tls_test_cppflags)
tests_conformance_test_tls_LDADD = libtlstest.a $(tls_libs) $(CMOCKA_LIBS)
tests_conformance_test_tls_running_SOURCES = tests/conformance/test_tls_running.c
tests_conformance_test_tls_running_CPPFLAGS = $(tls_test_cppflags)
tests_conformance_test_tls_running_LDADD = libtlstest.a $(tls_libs) $(CMOCKA_LIBS)
check_PROGRAMS += tests/conformance/test_tls_pool
tests_conformance_test_tls_pool_SOURCES = tests/conformance/test_tls_pool.c
tests_conformance_test_tls_pool_CPPFLAGS = $(tls_test_cppflags)
tests_conformance_test_tls_pool_LDADD = libtlstest.a $(tls_libs) $(CMOCKA_LIBS)
endif
endif
