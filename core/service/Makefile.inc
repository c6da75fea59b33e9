libdkvcore_a_SOURCES += \
    core/service/backup.h core/service/backup.c \
    core/service/backend.h core/service/op.h core/service/private.h \
    core/service/barrier.h core/service/barrier.c \
    core/service/changelog.h core/service/changelog.c \
    core/service/count.c \
    core/service/election.h core/service/election_campaign.c core/service/election_observe.c \
    core/service/history_jobs.h core/service/history_jobs.c core/service/read_changes.c \
    core/service/health.h core/service/health.c \
    core/service/keys.h core/service/keys.c \
    core/service/leases.h core/service/leases.c \
    core/service/txn.h core/service/txn_private.h core/service/txn.c core/service/txn_check.c \
    core/service/txn_read.c \
    core/service/txn_source.h core/service/txn_source.c core/service/txn_receipt.c core/service/txn_results.c \
    core/service/list.c \
    core/service/lock.h core/service/lock.c \
    core/service/lock_list.h core/service/lock_list.c \
    core/service/lock_lease.h core/service/lock_lease.c \
    core/service/lock_queue.h core/service/lock_queue.c \
    core/service/watch.h core/service/watch_private.h core/service/watch.c \
    core/service/watch_deliver.c core/service/watch_index.h core/service/watch_index.c \
    core/service/watch_match.c core/service/watch_replay.c core/service/watch_sweep.c \
    core/service/members.h core/service/members.c \
    core/service/read_count.h core/service/read_count.c \
    core/service/read_key.c core/service/read_range.c \
    core/service/revisions.h core/service/revisions.c \
    core/service/reads.h core/service/reads.c \
    core/service/lease_share.h core/service/lease_share.c \
    core/service/passwords.h core/service/passwords.c \
    core/service/users.h core/service/users.c \
    core/service/login.c \
    core/service/rights.h core/service/rights.c \
    core/service/service.h core/service/service.c
libdkvcore_a_SOURCES += core/service/archive.h core/service/archive.c
