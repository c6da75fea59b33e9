dist_man_MANS += docs/dkvd.8 docs/dkv.conf.5 docs/dkv-plugin-check.1
# Messages and the manual pages send users to these pages.
dist_doc_DATA = \
    docs/backup.md \
    docs/dkvctl.md \
    docs/containers.md docs/glossary.md docs/guarantees.md docs/http.md docs/log-events.md \
    docs/monitoring.md docs/operations.md docs/recovery.md docs/recipes.md \
    docs/rest.md docs/security.md docs/storage.md
EXTRA_DIST += \
    docs/architecture.md docs/formats.md docs/benchmarks.md docs/plugin-guide.md docs/testing.md \
    docs/decisions/0001-one-connection-each-way.md \
    docs/decisions/0002-node-ids-from-names.md \
    docs/decisions/0003-truncated-entries-are-unknown.md \
    docs/decisions/0004-pinned-views-and-files.md \
    docs/decisions/0005-header-zone-a-quarter.md \
    docs/decisions/0006-few-threads-by-default.md \
    docs/decisions/0007-base-in-place.md \
    docs/decisions/0008-own-configuration-parser.md \
    docs/decisions/0009-torn-end.md \
    docs/decisions/0010-no-spinning.md \
    docs/decisions/0011-failed-snapshots.md \
    docs/decisions/0012-segments-stand-alone.md \
    docs/decisions/0013-messages-wait-inside.md \
    docs/decisions/0014-http-limits.md \
    docs/decisions/0016-repair-of-copies.md \
    docs/decisions/0018-heartbeats-first.md docs/decisions/0019-limits-of-the-cluster.md \
    docs/decisions/0020-names-and-browsers.md docs/decisions/0021-short-segments.md \
    docs/decisions/0022-peers-on-all-addresses.md \
    docs/decisions/0023-lost-and-recovered.md \
    docs/decisions/0024-damaged-storage.md \
    docs/decisions/0025-plugin-abi.md \
    docs/decisions/0026-ordered-memory.md \
    docs/decisions/0027-cache.md \
    docs/decisions/0043-live-restore.md \
    docs/decisions/0028-tls-transport.md \
    docs/decisions/0029-tokens.md \
    docs/decisions/0030-alone.md docs/decisions/0031-own-checker.md \
    docs/decisions/0032-repair.md docs/decisions/0033-digests-are-compared.md \
    docs/decisions/0034-leases.md \
    docs/decisions/0041-replicated-clock.md \
    docs/decisions/0042-history-window.md \
    docs/decisions/0044-libcurl.md \
    docs/decisions/0035-strangers.md \
    docs/decisions/0036-snapshot-patches.md docs/decisions/0039-cluster-identity.md \
    docs/decisions/0040-machine-reads-first.md docs/decisions/0037-handshakes.md
