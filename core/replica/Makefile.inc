libdkvcore_a_SOURCES += \
    core/replica/apply.c core/replica/apply_job.h \
    core/replica/check.c core/replica/damage.c \
    core/replica/compare.h core/replica/compare.c \
    core/replica/forward.c \
    core/replica/full.c \
    core/replica/hand_over.c \
    core/replica/identity/api.h core/replica/identity/identity.h core/replica/identity/state.h \
    core/replica/identity/conflict.c core/replica/identity/contacts.c core/replica/identity/founding.c \
    core/replica/identity/record.h core/replica/identity/record.c \
    core/replica/internal.h core/replica/invariants.c \
    core/replica/log.c \
    core/replica/memory.c \
    core/replica/change.c core/replica/change_ask.c \
    core/replica/joiners.c \
    core/replica/members.c \
    core/replica/node_info.c \
    core/replica/pending.h core/replica/pending.c \
    core/replica/phases.h core/replica/phases.c \
    core/replica/reads.c \
    core/replica/probe.c core/replica/promote.c \
    core/replica/rebuild.c \
    core/replica/relay.h core/replica/relay.c \
    core/replica/repair.h core/replica/repair.c core/replica/repair_answer.c \
    core/replica/replica.h core/replica/replica.c \
    core/replica/request.h \
    core/replica/scrub.c \
    core/replica/slow.c \
    core/replica/snapshot.c core/replica/snapshots.h \
    core/replica/snapshot_folder.h core/replica/snapshot_folder.c \
    core/replica/snapshot_receive.c \
    core/replica/snapshot_repair.c core/replica/snapshot_send.c \
    core/replica/start.c \
    core/replica/versions.c \
    core/replica/tokens.c \
    core/replica/view.c \
    core/replica/vouch.c \
    core/replica/wire.h core/replica/wire.c \
    core/replica/writes.c
