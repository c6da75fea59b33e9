/* Recovery that writes nothing, for `dkvd --check-recovery` and `--setup`. */
#include <stdlib.h>

#include "base/blob.h"
#include "base/mem.h"
#include "wal/inspect.h"
#include "wal/internal.h"

enum { READ_BYTES = 1 << 20 };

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
    if (r->skipped[0] != '\0')
        buf_addf(report, "corrupted   %s: the log is read from the next intact file on\n",
                 r->skipped);
    if (r->cut[0] != '\0')
        buf_addf(report, "corrupted   %s: a start gets the rest of the log from a leader\n",
                 r->cut);
    if (r->tail_unknown)
        buf_add_text(report,
                     "torn end    yes: a write that was under way when the machine stopped is cut "
                     "off\n");
}

static struct wal *new_reader(struct env *env, const struct wal_inspection *inspection)
{
    struct wal *w = xcalloc(1, sizeof(*w));

    *env = (struct env){.ops = &check_ops, .fs = inspection->fs};
    w->config = (struct wal_config){.env = env,
                                    .identity = inspection->identity,
                                    .is_alone = inspection->is_alone,
                                    .find_applied = inspection->find_applied,
                                    .ctx = inspection->ctx};
    w->undone_cut = inspection->undone_cut;
    list_init(&w->jobs);
    return w;
}

int wal_inspect(const struct wal_inspection *inspection, struct buf *report,
                struct wal_recovery *recovery_out)
{
    struct env env;
    struct wal *w = new_reader(&env, inspection);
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

int wal_check(struct fs *fs, const struct wal_identity *identity, bool is_alone, struct buf *report,
              struct wal_recovery *recovery_out)
{
    const struct wal_inspection inspection = {
        .fs = fs, .identity = *identity, .is_alone = is_alone};

    return wal_inspect(&inspection, report, recovery_out);
}

static int visit_entries(struct wal *w, raft_index first, raft_index last,
                         int (*visit)(void *ctx, const struct raft_entry *entry), void *ctx)
{
    int status = DKV_OK;

    while (status == DKV_OK && first <= last) {
        struct wal_read read = {.first = first, .last = last, .bytes_max = READ_BYTES};

        status = wal__read_now(w, &read);
        for (uint32_t i = 0; i < read.count && status == DKV_OK; i++)
            status = visit(ctx, &read.entries[i]);
        first += read.count;
        blob_unref(read.payload);
        free(read.entries);
    }
    return status;
}

int wal_inspect_entries(const struct wal_inspection *inspection, raft_index after,
                        int (*visit)(void *ctx, const struct raft_entry *entry), void *ctx)
{
    struct env env;
    struct wal *w = new_reader(&env, inspection);
    struct wal_recovery log = {0};
    int status = wal__recover(w, false, &log, &(struct dkv_error){0});
    raft_index hole = wal_hole_from(w, after + 1);

    if (status == DKV_OK)
        status = visit_entries(w, after + 1, hole != 0 ? hole - 1 : log.last_index, visit, ctx);
    wal_recovery_fini(&log);
    wal_close(&w);
    return status;
}

struct test {
    bool (*passes)(void *ctx, const struct raft_entry *entry);
    void *ctx;
};

static int test_entry(void *ctx, const struct raft_entry *entry)
{
    const struct test *test = ctx;

    return test->passes(test->ctx, entry) ? DKV_OK : DKV_ECANCELED;
}

bool wal_check_all(struct fs *fs, const struct wal_identity *identity,
                   bool (*passes)(void *ctx, const struct raft_entry *entry), void *ctx)
{
    const struct wal_inspection inspection = {.fs = fs, .identity = *identity, .is_alone = true};
    struct env env;
    struct wal *w = new_reader(&env, &inspection);
    struct wal_recovery log = {0};
    bool all_pass =
        wal__recover(w, false, &log, &(struct dkv_error){0}) == DKV_OK && log.base_index == 0 &&
        !log.tail_unknown &&
        visit_entries(w, 1, log.last_index, test_entry, &(struct test){passes, ctx}) == DKV_OK;

    wal_recovery_fini(&log);
    wal_close(&w);
    return all_pass;
}
