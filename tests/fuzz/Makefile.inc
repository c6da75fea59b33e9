# With --with-fuzzer these are libFuzzer programs, for tests/fuzz/run.sh; without, `make check` replays
# tests/fuzz/corpus/NAME through fuzz_NAME.
fuzz_programs = tests/fuzz/fuzz_body tests/fuzz/fuzz_conf tests/fuzz/fuzz_connection \
    tests/fuzz/fuzz_greeting tests/fuzz/fuzz_hello tests/fuzz/fuzz_http tests/fuzz/fuzz_peer tests/fuzz/fuzz_query \
    tests/fuzz/fuzz_raft tests/fuzz/fuzz_target tests/fuzz/fuzz_token tests/fuzz/fuzz_vote \
    tests/fuzz/fuzz_txn tests/fuzz/fuzz_wal
fuzz_programs += tests/fuzz/fuzz_archive tests/fuzz/fuzz_backup
fuzz_programs += tests/fuzz/fuzz_history tests/fuzz/fuzz_mountinfo
if HAVE_CMOCKA
fuzz_programs += tests/fuzz/fuzz_replica tests/fuzz/fuzz_snapshot
endif
if PLUGIN_TRANSPORT_TLS
fuzz_programs += tests/fuzz/fuzz_certificate
endif
if WITH_FUZZER
FUZZ_MAIN =
noinst_PROGRAMS += $(fuzz_programs)
else
FUZZ_MAIN = tests/fuzz/main.c
check_PROGRAMS += $(fuzz_programs)
endif
FUZZ_LIBS = libdkvtest.a $(CORE_LIBS) $(DKV_FUZZER_LDFLAGS)
fuzz_cppflags = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim $(JANSSON_CFLAGS)
# A client of the REST API.
fuzz_api = tests/fuzz/api_world.c tests/fuzz/api_world.h tests/fuzz/watch_log.h $(FUZZ_MAIN)
fuzz_follower = tests/fuzz/follower.c tests/fuzz/follower.h tests/fuzz/watch_log.h $(FUZZ_MAIN)
EXTRA_DIST += tests/fuzz/main.c tests/fuzz/corpus tests/fuzz/dict tests/fuzz/grown tests/fuzz/run.sh

tests_fuzz_fuzz_archive_SOURCES = tests/fuzz/fuzz_archive.c $(FUZZ_MAIN)
tests_fuzz_fuzz_archive_CPPFLAGS = $(fuzz_cppflags) -I$(top_srcdir)/tests/sim
tests_fuzz_fuzz_archive_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_backup_SOURCES = tests/fuzz/fuzz_backup.c $(FUZZ_MAIN)
tests_fuzz_fuzz_backup_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_backup_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_body_SOURCES = tests/fuzz/fuzz_body.c $(fuzz_api)
tests_fuzz_fuzz_body_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_body_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_certificate_SOURCES = tests/fuzz/fuzz_certificate.c $(FUZZ_MAIN)
tests_fuzz_fuzz_certificate_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins $(OPENSSL_CFLAGS)
tests_fuzz_fuzz_certificate_LDADD = libtlstest.a $(FUZZ_LIBS) $(tls_libs)
tests_fuzz_fuzz_conf_SOURCES = tests/fuzz/fuzz_conf.c $(FUZZ_MAIN)
tests_fuzz_fuzz_conf_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_connection_SOURCES = tests/fuzz/fuzz_connection.c tests/fuzz/watch_log.h $(FUZZ_MAIN)
tests_fuzz_fuzz_connection_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_greeting_SOURCES = tests/fuzz/fuzz_greeting.c tests/fuzz/watch_log.h $(node_fixture) $(FUZZ_MAIN)
tests_fuzz_fuzz_greeting_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_greeting_LDFLAGS = $(node_fixture_ldflags)
tests_fuzz_fuzz_greeting_LDADD = $(FUZZ_LIBS) $(DAEMON_LIBS)
tests_fuzz_fuzz_hello_SOURCES = tests/fuzz/fuzz_hello.c $(FUZZ_MAIN)
tests_fuzz_fuzz_hello_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_hello_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_history_SOURCES = tests/fuzz/fuzz_history.c tests/lib/history_sample.h $(FUZZ_MAIN)
tests_fuzz_fuzz_history_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_history_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_http_SOURCES = tests/fuzz/fuzz_http.c $(FUZZ_MAIN)
tests_fuzz_fuzz_http_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_mountinfo_SOURCES = tests/fuzz/fuzz_mountinfo.c $(FUZZ_MAIN)
tests_fuzz_fuzz_mountinfo_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_peer_SOURCES = tests/fuzz/fuzz_peer.c $(FUZZ_MAIN)
tests_fuzz_fuzz_peer_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_query_SOURCES = tests/fuzz/fuzz_query.c $(fuzz_api)
tests_fuzz_fuzz_query_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_query_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_raft_SOURCES = tests/fuzz/fuzz_raft.c $(FUZZ_MAIN)
tests_fuzz_fuzz_raft_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_replica_SOURCES = tests/fuzz/fuzz_replica.c tests/fuzz/trio.c tests/fuzz/trio.h $(fuzz_follower)
tests_fuzz_fuzz_replica_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_replica_LDADD = $(FUZZ_LIBS) $(CMOCKA_LIBS)
tests_fuzz_fuzz_snapshot_SOURCES = tests/fuzz/fuzz_snapshot.c $(fuzz_follower)
tests_fuzz_fuzz_snapshot_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_snapshot_LDADD = $(FUZZ_LIBS) $(CMOCKA_LIBS)
tests_fuzz_fuzz_target_SOURCES = tests/fuzz/fuzz_target.c $(fuzz_api)
tests_fuzz_fuzz_target_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_target_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_token_SOURCES = tests/fuzz/fuzz_token.c $(fuzz_api)
tests_fuzz_fuzz_token_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_token_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_txn_SOURCES = tests/fuzz/fuzz_txn.c $(FUZZ_MAIN)
tests_fuzz_fuzz_txn_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_txn_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_vote_SOURCES = tests/fuzz/fuzz_vote.c $(FUZZ_MAIN)
tests_fuzz_fuzz_vote_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_vote_LDADD = $(FUZZ_LIBS)
tests_fuzz_fuzz_wal_SOURCES = tests/fuzz/fuzz_wal.c $(FUZZ_MAIN)
tests_fuzz_fuzz_wal_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_wal_LDADD = $(FUZZ_LIBS)

if PLUGIN_ARCHIVE_S3
fuzz_programs += tests/fuzz/fuzz_bucket
tests_fuzz_fuzz_bucket_SOURCES = tests/fuzz/fuzz_bucket.c tests/fuzz/input.h $(FUZZ_MAIN) \
    plugins/archive/s3/diagnose.c plugins/archive/s3/listing.c plugins/archive/s3/xml.c \
    plugins/archive/s3/credentials.c plugins/archive/s3/session.c
tests_fuzz_fuzz_bucket_CFLAGS = $(AM_CFLAGS) $(CURL_CFLAGS) $(EXPAT_CFLAGS)
tests_fuzz_fuzz_bucket_LDADD = $(FUZZ_LIBS) $(CURL_LIBS) $(EXPAT_LIBS)
endif

fuzz_programs += tests/fuzz/fuzz_trust
tests_fuzz_fuzz_trust_SOURCES = tests/fuzz/fuzz_trust.c $(FUZZ_MAIN)
tests_fuzz_fuzz_trust_LDADD = $(FUZZ_LIBS)

fuzz_programs += tests/fuzz/fuzz_bundle
tests_fuzz_fuzz_bundle_SOURCES = tests/fuzz/fuzz_bundle.c $(FUZZ_MAIN)
tests_fuzz_fuzz_bundle_LDADD = $(FUZZ_LIBS)

fuzz_programs += tests/fuzz/fuzz_json
tests_fuzz_fuzz_json_SOURCES = tests/fuzz/fuzz_json.c tests/fuzz/json_oracle.h $(FUZZ_MAIN)
tests_fuzz_fuzz_json_CPPFLAGS = $(fuzz_cppflags)
tests_fuzz_fuzz_json_LDADD = $(CORE_LIBS) $(DKV_FUZZER_LDFLAGS)

fuzz_programs += tests/fuzz/fuzz_plan
tests_fuzz_fuzz_plan_SOURCES = tests/fuzz/fuzz_plan.c $(FUZZ_MAIN)
tests_fuzz_fuzz_plan_CPPFLAGS = $(cli_cppflags)
tests_fuzz_fuzz_plan_LDADD = $(CLI_LIBS) $(DKV_FUZZER_LDFLAGS)

fuzz_programs += tests/fuzz/fuzz_import
tests_fuzz_fuzz_import_SOURCES = tests/fuzz/fuzz_import.c $(FUZZ_MAIN)
tests_fuzz_fuzz_import_CPPFLAGS = $(cli_cppflags)
tests_fuzz_fuzz_import_LDADD = $(CLI_LIBS) $(DKV_FUZZER_LDFLAGS)

fuzz_programs += tests/fuzz/fuzz_settings
tests_fuzz_fuzz_settings_SOURCES = tests/fuzz/fuzz_settings.c $(FUZZ_MAIN)
tests_fuzz_fuzz_settings_CPPFLAGS = $(cli_cppflags)
tests_fuzz_fuzz_settings_LDADD = $(CLI_LIBS) $(DKV_FUZZER_LDFLAGS)

fuzz_programs += tests/fuzz/fuzz_etcd_file
tests_fuzz_fuzz_etcd_file_SOURCES = tests/fuzz/fuzz_etcd_file.c $(FUZZ_MAIN)
tests_fuzz_fuzz_etcd_file_CPPFLAGS = $(cli_cppflags)
tests_fuzz_fuzz_etcd_file_LDADD = $(CLI_LIBS) $(DKV_FUZZER_LDFLAGS)

if ETCD_MODULE
fuzz_programs += tests/fuzz/fuzz_etcd_messages tests/fuzz/fuzz_gateway tests/fuzz/fuzz_grpc
fuzz_etcd = tests/fuzz/etcd_world.c tests/fuzz/etcd_world.h tests/fuzz/input.h $(fuzz_api)
fuzz_grpc_client = tests/fuzz/grpc_client.c tests/fuzz/grpc_client.h $(fuzz_etcd)
fuzz_etcd_cppflags = $(fuzz_cppflags) $(ETCD_CPPFLAGS)
FUZZ_ETCD_LIBS = $(ETCD_LIBS) $(FUZZ_LIBS) $(CRYPTO_LIBS)
tests_fuzz_fuzz_etcd_messages_SOURCES = tests/fuzz/fuzz_etcd_messages.c $(fuzz_grpc_client)
tests_fuzz_fuzz_etcd_messages_CPPFLAGS = $(fuzz_etcd_cppflags)
tests_fuzz_fuzz_etcd_messages_LDADD = $(FUZZ_ETCD_LIBS)
tests_fuzz_fuzz_gateway_SOURCES = tests/fuzz/fuzz_gateway.c $(fuzz_etcd)
tests_fuzz_fuzz_gateway_CPPFLAGS = $(fuzz_etcd_cppflags)
tests_fuzz_fuzz_gateway_LDADD = $(FUZZ_ETCD_LIBS)
tests_fuzz_fuzz_grpc_SOURCES = tests/fuzz/fuzz_grpc.c $(fuzz_grpc_client)
tests_fuzz_fuzz_grpc_CPPFLAGS = $(fuzz_etcd_cppflags)
tests_fuzz_fuzz_grpc_LDADD = $(FUZZ_ETCD_LIBS)
# BUILT_SOURCES does not hold for programs that are named on the command line of make.
$(tests_fuzz_fuzz_etcd_messages_OBJECTS) $(tests_fuzz_fuzz_gateway_OBJECTS) \
    $(tests_fuzz_fuzz_grpc_OBJECTS): core/api/etcd/etcd.pb-c.h
endif

if PLUGIN_STORAGE_LMDB
if HAVE_CMOCKA
fuzz_programs += tests/fuzz/fuzz_salvage
tests_fuzz_fuzz_salvage_SOURCES = tests/fuzz/fuzz_salvage.c $(FUZZ_MAIN)
tests_fuzz_fuzz_salvage_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_fuzz_fuzz_salvage_LDADD = $(lmdb_test_libs) $(FUZZ_LIBS)
endif
endif
