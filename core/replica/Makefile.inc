libdkvcore_a_SOURCES += \
    core/replica/apply.c core/replica/apply_job.h \
    core/replica/repair/storage_scrub.c core/replica/repair/damage.c \
    core/replica/repair/digest_compare.h core/replica/repair/digest_compare.c \
    core/replica/client/forward.c \
    core/replica/status/disk_full.c \
    core/replica/status/transfer.c \
    core/replica/identity/api.h core/replica/identity/identity.h core/replica/identity/state.h \
    core/replica/identity/conflict.c core/replica/identity/contacts.c core/replica/identity/founding.c \
    core/replica/identity/record.h core/replica/identity/record.c \
    core/replica/internal.h core/replica/invariants.c \
    core/replica/log.c \
    core/replica/members/acknowledged.c \
    core/replica/members/change.c core/replica/members/change_forward.c \
    core/replica/members/joiners.c \
    core/replica/members/members.c \
    core/replica/status/node_info.c \
    core/replica/client/pending.h core/replica/client/pending.c \
    core/replica/client/phases.h core/replica/client/phases.c \
    core/replica/client/reads.c \
    core/replica/members/probe.c core/replica/members/promote.c \
    core/replica/repair/rebuild.c \
    core/replica/relay.h core/replica/relay.c \
    core/replica/repair/log_repair.h core/replica/repair/log_repair.c core/replica/repair/log_answer.c \
    core/replica/replica.h core/replica/replica.c \
    core/replica/request.h \
    core/replica/repair/log_scrub.c \
    core/replica/client/slow.c \
    core/replica/snapshot/snapshot.c core/replica/snapshot/snapshots.h \
    core/replica/snapshot/folder.h core/replica/snapshot/folder.c \
    core/replica/snapshot/receive.c \
    core/replica/snapshot/patch.c core/replica/snapshot/send.c \
    core/replica/start.c \
    core/replica/members/versions.c \
    core/replica/client/revocation.c \
    core/replica/status/view.c \
    core/replica/members/vouch.c \
    core/replica/wire.h core/replica/wire.c \
    core/replica/client/writes.c
