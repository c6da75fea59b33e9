RAFT_SOURCES = \
    core/raft/types.h core/raft/message.h core/raft/raft.h core/raft/core.h \
    core/raft/step.c core/raft/poll.c \
    core/raft/election.c core/raft/replication.c core/raft/append.c core/raft/batch.c \
    core/raft/progress.c core/raft/persist.c core/raft/apply.c core/raft/install.c \
    core/raft/members.c core/raft/membership.c core/raft/change.c \
    core/raft/read_index.c core/raft/lease.c core/raft/recovery.c core/raft/transfer.c \
    core/raft/tail.h core/raft/tail.c core/raft/quorum.h core/raft/quorum.c \
    core/raft/trace.c core/raft/damage.c core/raft/timing.c core/raft/contact.c
libdkvcore_a_SOURCES += $(RAFT_SOURCES)
