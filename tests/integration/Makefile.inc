dist_check_SCRIPTS += tests/integration/cmdline.sh tests/integration/rest.sh tests/integration/rest_workers.sh \
    tests/integration/errors.sh tests/integration/trouble.sh tests/integration/cluster.sh \
    tests/integration/recovery.sh tests/integration/threads.sh tests/integration/stops.sh tests/integration/plugin_outside.sh \
    tests/integration/demo.sh tests/integration/first_steps.sh tests/integration/reload.sh tests/integration/limits.sh \
    tests/integration/addresses.sh tests/integration/damage.sh tests/integration/storage_away.sh tests/integration/backends.sh \
    tests/integration/lost.sh tests/integration/upgrade.sh tests/integration/tokens.sh tests/integration/operator.sh \
    tests/integration/malformed.sh tests/integration/options.sh tests/integration/members.sh \
    tests/integration/alone.sh tests/integration/two_clusters.sh tests/integration/recovery_manual.sh
dist_check_SCRIPTS += tests/integration/plain_peers.sh tests/integration/typed.sh

dist_check_SCRIPTS += tests/integration/history_files.py
dist_check_SCRIPTS += tests/integration/large_deletes.py
dist_check_SCRIPTS += tests/integration/history_crashes.py
EXTRA_DIST += tests/integration/data_history_1.tar.xz tests/integration/data_history_2.tar.xz
dist_check_SCRIPTS += tests/integration/moves.sh tests/integration/dkvctl_cluster.sh tests/integration/footprint.sh
dist_check_SCRIPTS += tests/integration/watch.sh tests/integration/event_order.py
dist_check_SCRIPTS += tests/integration/recipes.py tests/integration/python_client.py
dist_check_SCRIPTS += tests/integration/python_package.py tests/integration/python_programs.py
EXTRA_DIST += tests/integration/python_lib.py
dist_check_SCRIPTS += tests/integration/locks.py tests/integration/dkvctl_writes.py
dist_check_SCRIPTS += tests/integration/lone_nodes.py tests/integration/lone_nodes_long.py
EXTRA_DIST += tests/integration/lone_lib.py
dist_check_SCRIPTS += tests/integration/watch_initial.py tests/integration/watch_initial_long.py \
    tests/integration/cors.py tests/integration/openapi_client.py
EXTRA_DIST += tests/integration/mirrors.py tests/integration/clients/generated/main.go
dist_check_SCRIPTS += tests/integration/dkvctl_scripts.py tests/integration/listings.py
dist_check_SCRIPTS += tests/integration/checks.py
dist_check_SCRIPTS += tests/integration/late_start.py tests/integration/stalled_loop.py
dist_check_SCRIPTS += tests/integration/slow_operations.py tests/integration/status.py
dist_check_SCRIPTS += tests/integration/unattended.py
EXTRA_DIST += tests/integration/dkvctl.py
EXTRA_DIST += tests/integration/daemons.py tests/integration/daemons_lib.sh
dist_check_SCRIPTS += tests/integration/strict_end.sh tests/integration/flipped_files.py
dist_check_SCRIPTS += tests/integration/single_node.py
dist_check_SCRIPTS += tests/integration/undo.py tests/integration/writers.py
dist_check_SCRIPTS += tests/integration/history_model.py
EXTRA_DIST += tests/integration/wrong_clock.c tests/integration/clocks.py
dist_check_SCRIPTS += tests/integration/upgrade_purge.py
dist_check_SCRIPTS += tests/integration/member_warnings.py
EXTRA_DIST += tests/integration/data_purge_1.tar.xz
dist_check_SCRIPTS += tests/integration/compressed_files.py
EXTRA_DIST += tests/integration/data_compressed_1.tar.xz
dist_check_SCRIPTS += tests/integration/purge.py tests/integration/purge_long.py \
    tests/integration/retention.py
dist_check_SCRIPTS += tests/integration/upgrade_log.py
EXTRA_DIST += tests/integration/data_recycled_1.tar.xz
EXTRA_DIST += tests/integration/bundle_1.tar.xz
EXTRA_DIST += tests/integration/archive_2.ARCHIVE
dist_check_SCRIPTS += tests/integration/metrics.sh
EXTRA_DIST += tests/integration/monitoring.sh
EXTRA_DIST += tests/integration/etcd_alerts.py

noinst_PROGRAMS += tests/integration/newer_snapshot
tests_integration_newer_snapshot_SOURCES = tests/integration/newer_snapshot.c
tests_integration_newer_snapshot_LDADD = $(CORE_LIBS)

if PLUGIN_STORAGE_CACHE
dist_check_SCRIPTS += tests/integration/cache.sh
endif
if PLUGIN_STORAGE_REDIS
dist_check_SCRIPTS += tests/integration/redis.sh tests/integration/redis_errors.sh \
    tests/integration/redis_lists.sh tests/integration/revisions.sh
endif

if PLUGIN_TRANSPORT_TLS
dist_check_SCRIPTS += tests/integration/tls.sh tests/integration/tls_options.sh \
    tests/integration/tls_certificates.sh \
    tests/integration/dkvctl_access.sh \
    tests/integration/make_certs.sh tests/integration/tls_ports.sh tests/integration/refusals.sh \
    tests/integration/secrets.sh tests/integration/storm.sh tests/integration/strangers.sh
dist_check_SCRIPTS += tests/integration/setup_machine.sh tests/integration/upgrade_bundle.sh
if ETCD_MODULE
dist_check_SCRIPTS += tests/integration/setup_cluster.py tests/integration/setup_certificates.py
dist_check_SCRIPTS += tests/integration/nine_years.py
EXTRA_DIST += tests/integration/moving_clock.c
dist_check_SCRIPTS += tests/integration/revocations.py tests/integration/revocations_long.py \
    tests/integration/upgrade_certificates.py
EXTRA_DIST += tests/integration/certificates_1.tar.xz
dist_check_SCRIPTS += tests/integration/archive_bootstrap.py
dist_check_SCRIPTS += tests/integration/setup_cross_signing.py
dist_check_SCRIPTS += tests/integration/setup_rotation.py tests/integration/setup_rotation_faults.py
dist_check_SCRIPTS += tests/integration/setup_procedures.py tests/integration/setup_secrets.py \
    tests/integration/setup_secrets_long.py
dist_check_SCRIPTS += tests/integration/setup_page_proxy.py tests/integration/setup_mishaps.py
EXTRA_DIST += tests/integration/bundles.py tests/integration/secrets_lib.py tests/integration/directory_2.tar.xz
endif
noinst_PROGRAMS += tests/integration/impostor
tests_integration_impostor_SOURCES = tests/integration/impostor.c
tests_integration_impostor_CPPFLAGS = $(AM_CPPFLAGS) $(OPENSSL_CFLAGS)
tests_integration_impostor_LDADD = $(CORE_LIBS) $(OPENSSL_LIBS)
endif

if HAVE_CMOCKA
check_PROGRAMS += tests/integration/test_notify
tests_integration_test_notify_SOURCES = tests/integration/test_notify.c
tests_integration_test_notify_LDADD = $(UNIT_LIBS)
endif
EXTRA_DIST += tests/integration/manual.sh tests/integration/dkvctl_lib.sh
EXTRA_DIST += tests/integration/debian_install.sh tests/integration/distribution.sh
EXTRA_DIST += tests/integration/containers_lib.sh
EXTRA_DIST += tests/integration/containers_init.sh tests/integration/containers_readme.sh
EXTRA_DIST += tests/integration/lib.sh tests/integration/data_0.1.tar.xz tests/integration/packages.sh tests/integration/containers.sh \
    tests/integration/bad_disk.c tests/integration/clients/clients.sh tests/integration/clients/client.go \
    tests/integration/clients/client.mjs tests/integration/clients/client.py \
    tests/integration/clients/Client.java
dist_check_SCRIPTS += tests/integration/plugin_abi.sh
EXTRA_DIST += tests/plugins/abi-1.0
dist_check_SCRIPTS += tests/integration/volumes.sh
dist_check_SCRIPTS += tests/integration/migration.py tests/integration/migration_long.py
dist_check_SCRIPTS += tests/integration/mixed_members.py
EXTRA_DIST += tests/integration/mixed_cluster.py tests/integration/data_0.3_long_key.tar.xz
dist_check_SCRIPTS += tests/integration/sizes.py
EXTRA_DIST += tests/integration/data_0.4_sizes.tar.xz
EXTRA_DIST += tests/integration/data_0.4_states.tar.xz
dist_check_SCRIPTS += tests/integration/backup.sh tests/integration/upgrade_backup.sh
dist_check_SCRIPTS += tests/integration/upgrade_values.py
EXTRA_DIST += tests/integration/text_values.py tests/integration/values_0.5.0.tar.xz \
    tests/integration/values_0.6.tar.xz
dist_check_SCRIPTS += tests/integration/upgrade_archive.py
EXTRA_DIST += tests/integration/archive_1.tar.xz tests/integration/archive_2.tar.xz \
    tests/integration/archive_3.tar.xz
EXTRA_DIST += tests/integration/backup_1.backup
dist_check_SCRIPTS += tests/integration/upgrade_0.2.sh tests/integration/upgrade_0.3.sh
EXTRA_DIST += tests/integration/data_0.2.tar.xz tests/integration/data_0.3.tar.xz
EXTRA_DIST += tests/integration/sample.sh tests/integration/make_sample.sh
dist_check_SCRIPTS += tests/integration/upgrade_0.3.0.sh
EXTRA_DIST += tests/integration/data_0.3.0.tar.xz tests/integration/backup_0.3.0.backup
EXTRA_DIST += tests/integration/rolling_upgrade_0.2.sh tests/integration/rolling_upgrade.py \
    tests/integration/build_release.sh
dist_check_SCRIPTS += tests/integration/join_without_scan.py
dist_check_SCRIPTS += tests/integration/txn.sh
EXTRA_DIST += tests/integration/packages_watch.sh
EXTRA_DIST += tests/integration/without_etcd.py
if ETCD_MODULE
dist_check_SCRIPTS += tests/integration/etcd_rolling.py
dist_check_SCRIPTS += tests/integration/etcd_restarts.py tests/integration/to_etcd.sh
dist_check_SCRIPTS += tests/integration/from_etcd_file.py
EXTRA_DIST += tests/integration/etcd_member.py
dist_check_SCRIPTS += tests/integration/history_reads.py tests/integration/archive_users.py
dist_check_SCRIPTS += tests/integration/signed_tokens.py
dist_check_SCRIPTS += tests/integration/from_etcd.sh tests/integration/etcd_listener.sh \
    tests/integration/users.py \
    tests/integration/rate_limits.py \
    tests/integration/etcd_ranges.sh tests/integration/etcd_members.py
endif
EXTRA_DIST += tests/integration/to_etcd_data.py tests/etcd/way_back.sh
EXTRA_DIST += tests/integration/etcd_ranges_client.py tests/integration/from_etcd_data.py tests/integration/users_lib.py \
    tests/integration/users_0.4.backup tests/integration/limits_0.5.backup

if PLUGIN_ARCHIVE_S3
dist_check_SCRIPTS += tests/integration/archive_s3.py tests/integration/archive_outages.py \
    tests/integration/archive_identity.py
dist_check_SCRIPTS += tests/integration/archive_copies.py
endif
EXTRA_DIST += tests/integration/archive_packages.py tests/integration/buckets.py \
    tests/integration/providers.py tests/integration/swift_server.py

dist_check_SCRIPTS += tests/integration/cold_reads.py

dist_check_SCRIPTS += tests/integration/worst_day.py

dist_check_SCRIPTS += tests/integration/tutorial.py tests/integration/configuration.py
