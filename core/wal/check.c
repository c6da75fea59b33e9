/* Recovery that writes nothing, for `dkvd --check-recovery` and `--setup`. */
#include <stdlib.h>

#include "base/blob.h"
#include "base/mem.h"
#include "wal/inspect.h"
#include "wal/internal.h"

static uint64_t no_time(struct env *env)
{
    (void)env;
    return 0;
}

static const struct env_ops check_ops = {.now_us = no_time};

static void describe(const struct wal *w, const struct wal_recovery *r, struct buf *report)
{
    if (r->has_lost_vote || r->hard.lost_term == RAFT_LOST_VOTES)
        buf_add_text(report, "vote file   lost: this node's vote counts again when a leader has "
                             "brought it up to date\n");
    else
        buf_addf(report, "vote file   good, generation %llu, term %llu\n",
                 (unsigned long long)w->vote.gen, (unsigned long long)r->hard.term);
    buf_addf(report, "segments    %u\n", w->segments_count);
    buf_addf(report, "begins      after entry %llu, term %llu\n", (unsigned long long)r->base_index,
             (unsigned long long)r->base_term);
    buf_addf(report, "ends        at entry %llu, term %llu\n", (unsigned long long)r->last_index,
             (unsigned long long)wal_recovery_term(r, r->last_index));
    if (r->holes_count > 0)
        buf_addf(report, "corrupted   %u of the entries, the first is %llu%s\n", r->holes_count,
                 (unsigned long long)r->first_hole,
                 w->config.is_alone ? "" : ": a start gets them from the other nodes");
    if (r->cut[0] != '\0')
        buf_addf(report, "corrupted   %s: a start gets the rest of the log from a leader\n",
                 r->cut);
    if (r->tail_unknown)
        buf_add_text(report,
                     "torn end    yes: a write that was under way when the machine stopped is cut "
                     "off\n");
}

static struct wal *new_reader(struct env *env, const struct wal_identity *identity, bool is_alone)
{
    struct wal *w = xcalloc(1, sizeof(*w));

    w->config = (struct wal_config){.env = env, .identity = *identity, .is_alone = is_alone};
    list_init(&w->jobs);
    return w;
}

int wal_check(struct fs *fs, const struct wal_identity *identity, bool is_alone, struct buf *report,
              struct wal_recovery *recovery_out)
{
    struct env env = {.ops = &check_ops, .fs = fs};
    struct wal *w = new_reader(&env, identity, is_alone);
    struct dkv_error err = {0};
    int status;

    *recovery_out = (struct wal_recovery){0};
    status = wal__recover(w, false, recovery_out, &err);
    if (status == DKV_OK)
        describe(w, recovery_out, report);
    else
        buf_addf(report, "%s\n", err.text);
    wal_close(&w);
    return status;
}

bool wal_check_all(struct fs *fs, const struct wal_identity *identity,
                   bool (*passes)(void *ctx, const struct raft_entry *entry), void *ctx)
{
    struct env env = {.ops = &check_ops, .fs = fs};
    struct wal *w = new_reader(&env, identity, true);
    struct wal_recovery log = {0};
    struct dkv_error err = {0};
    bool all_pass =
        wal__recover(w, false, &log, &err) == DKV_OK && log.base_index == 0 && !log.tail_unknown;

    for (raft_index index = 1; all_pass && index <= log.last_index; index++) {
        struct wal_read read = {.first = index, .last = index, .bytes_max = WAL_ENTRY_BYTES_MAX};

        all_pass = wal__read_now(w, &read) == DKV_OK && passes(ctx, &read.entries[0]);
        blob_unref(read.payload);
        free(read.entries);
    }
    wal_recovery_fini(&log);
    wal_close(&w);
    return all_pass;
}
