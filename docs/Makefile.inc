dist_man_MANS += docs/reference/man/dkvd.8
dist_man_MANS += docs/reference/man/dkv.conf.5
dist_man_MANS += docs/reference/man/dkv-make-certs.1
dist_man_MANS += docs/reference/man/dkv-plugin-check.1

nobase_dist_doc_DATA += docs/README.md
nobase_dist_doc_DATA += docs/archive.md
nobase_dist_doc_DATA += docs/backup.md
nobase_dist_doc_DATA += docs/benchmarks.md
nobase_dist_doc_DATA += docs/certificates.md
nobase_dist_doc_DATA += docs/comparison.md
nobase_dist_doc_DATA += docs/configuration.md
nobase_dist_doc_DATA += docs/containers.md
nobase_dist_doc_DATA += docs/dkvctl.md docs/app-settings.md docs/reference/apply-and-run.md
nobase_dist_doc_DATA += docs/etcd.md
nobase_dist_doc_DATA += docs/guarantees.md
nobase_dist_doc_DATA += docs/history.md
nobase_dist_doc_DATA += docs/kubernetes.md
nobase_dist_doc_DATA += docs/migrate-from-etcd.md
nobase_dist_doc_DATA += docs/monitoring.md
nobase_dist_doc_DATA += docs/operations.md
nobase_dist_doc_DATA += docs/page.png
nobase_dist_doc_DATA += docs/page-keys.png
nobase_dist_doc_DATA += docs/recipes.md
nobase_dist_doc_DATA += docs/recovery.md
nobase_dist_doc_DATA += docs/rest.md
nobase_dist_doc_DATA += docs/security.md
nobase_dist_doc_DATA += docs/setup.md
nobase_dist_doc_DATA += docs/platforms.md docs/sizing.md
nobase_dist_doc_DATA += docs/storage.md
nobase_dist_doc_DATA += docs/tutorial.md
nobase_dist_doc_DATA += docs/upgrade.md
nobase_dist_doc_DATA += docs/web-ui.md

nobase_dist_doc_DATA += docs/reference/access.md
nobase_dist_doc_DATA += docs/reference/backups.md
nobase_dist_doc_DATA += docs/reference/errors.md
nobase_dist_doc_DATA += docs/reference/etcd-api.md
nobase_dist_doc_DATA += docs/reference/http.md
nobase_dist_doc_DATA += docs/reference/limits.md
nobase_dist_doc_DATA += docs/reference/log-events.md
nobase_dist_doc_DATA += docs/reference/metrics.md
nobase_dist_doc_DATA += docs/reference/etcd-metrics.md
nobase_dist_doc_DATA += docs/reference/older-releases.md
nobase_dist_doc_DATA += docs/reference/routes.md
nobase_dist_doc_DATA += docs/reference/settings.md
nobase_dist_doc_DATA += docs/reference/tls.md

nobase_dist_doc_DATA += docs/internals/architecture.md
nobase_dist_doc_DATA += docs/internals/archive-format.md
nobase_dist_doc_DATA += docs/internals/formats.md
nobase_dist_doc_DATA += docs/internals/glossary.md
nobase_dist_doc_DATA += docs/internals/plugin-guide.md
nobase_dist_doc_DATA += docs/internals/testing.md tests/sim/README.md

# These are the examples of the plugin guide.
nobase_dist_doc_DATA += tests/plugins/outside/Makefile tests/plugins/outside/checkpoint.c \
    tests/plugins/outside/plain.c tests/plugins/outside/sorted.c tests/plugins/outside/tally.c \
    tests/plugins/outside/tiny.c tests/plugins/outside/durable.c tests/plugins/outside/framed.c

nobase_dist_doc_DATA += docs/internals/decisions/0006-few-threads-by-default.md
nobase_dist_doc_DATA += docs/internals/decisions/0009-torn-end.md
nobase_dist_doc_DATA += docs/internals/decisions/0018-replication.md
nobase_dist_doc_DATA += docs/internals/decisions/0019-limits-of-the-cluster.md
nobase_dist_doc_DATA += docs/internals/decisions/0020-names-and-browsers.md
nobase_dist_doc_DATA += docs/internals/decisions/0023-lost-and-recovered.md
nobase_dist_doc_DATA += docs/internals/decisions/0025-plugins.md
nobase_dist_doc_DATA += docs/internals/decisions/0032-repair.md
nobase_dist_doc_DATA += docs/internals/decisions/0033-digests-are-compared.md
nobase_dist_doc_DATA += docs/internals/decisions/0037-handshakes.md
nobase_dist_doc_DATA += docs/internals/decisions/0039-cluster-identity.md
nobase_dist_doc_DATA += docs/internals/decisions/0041-replicated-clock.md
nobase_dist_doc_DATA += docs/internals/decisions/0043-live-restore.md
nobase_dist_doc_DATA += docs/internals/decisions/0044-libraries.md
nobase_dist_doc_DATA += docs/internals/decisions/0047-lock-queue.md
nobase_dist_doc_DATA += docs/internals/decisions/0048-history-on-disk.md
nobase_dist_doc_DATA += docs/internals/decisions/0049-users.md
nobase_dist_doc_DATA += docs/internals/decisions/0051-archive.md
nobase_dist_doc_DATA += docs/internals/decisions/0056-bundles.md
nobase_dist_doc_DATA += docs/internals/decisions/0057-time-in-the-log.md
nobase_dist_doc_DATA += docs/internals/decisions/0060-timing.md
nobase_dist_doc_DATA += docs/internals/decisions/0068-compression.md
nobase_dist_doc_DATA += docs/internals/decisions/0069-large-deletes.md
nobase_dist_doc_DATA += docs/internals/decisions/0072-slow-members.md
nobase_dist_doc_DATA += docs/internals/decisions/0076-paced-commits.md
nobase_dist_doc_DATA += docs/internals/decisions/0080-overload.md docs/internals/decisions/0081-mixed-versions.md
nobase_dist_doc_DATA += docs/internals/decisions/README.md
