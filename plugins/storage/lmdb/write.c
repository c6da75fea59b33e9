#include "write.h"

#include <errno.h>
#include <stdlib.h>

#include "fault.h"
#include "format/audit.h"
#include "format/guard.h"
#include "format/preflight.h"
#include "format/readahead.h"
#include "long_key.h"
#include "value.h"

/* What has to be released also after a fault, so it lives outside the guarded function. */
struct attempt {
    struct env *env;
    const struct write *write;
    struct change *changes; /* of short keys, and then of long ones */
    size_t count, long_count;
    struct long_rows long_rows;
    MDB_txn *txn; /* NULL once it has ended */
};

/* In key order, every page is touched once. */
static int changes_collect(struct attempt *attempt, const struct generation *generation)
{
    const struct dkv_slice *last_key = attempt->write->last_key;

    attempt->changes = malloc((generation->used + 1) * sizeof(*attempt->changes));
    if (attempt->changes == NULL)
        return ENOMEM;
    for (size_t i = 0; i < generation->capacity; i++) {
        const struct entry *entry = generation->slots[i].entry;
        size_t at;

        if (entry == NULL || (last_key != NULL && key_compare(entry_key(entry), *last_key) > 0))
            continue;
        at = key_is_long(entry_key(entry)) ? generation->used - ++attempt->long_count
                                           : attempt->count++;
        attempt->changes[at].entry = entry;
    }
    memmove(attempt->changes + attempt->count,
            attempt->changes + generation->used - attempt->long_count,
            attempt->long_count * sizeof(*attempt->changes));
    if (!changes_sort(attempt->changes, attempt->count) ||
        !changes_sort(attempt->changes + attempt->count, attempt->long_count))
        return ENOMEM;
    return 0;
}

/* LMDB before 0.9.30 splits a leaf of 32 or more rows in the middle, and checks that the new row
 * fits only if that exceeds a 16th of the page (ITS#9806).  The 16 rows that leave always make space
 * for a 16th of 4 KiB.  In a larger page, a row between these sizes is first put with a length that
 * LMDB checks. */
static int split_ahead(const struct env *env, MDB_cursor *cursor, MDB_val key, size_t value_len)
{
    MDB_val padded = {env->page_size / 16, NULL};
    size_t len = key.mv_size + value_len;
    int patch;

    if (len <= PAGE_BYTES / 16 || len > padded.mv_size)
        return 0;
    (void)mdb_version(NULL, NULL, &patch);
    return patch < 30 ? mdb_cursor_put(cursor, &key, &padded, MDB_RESERVE) : 0;
}

static int entry_write(const struct env *env, MDB_cursor *cursor, const struct entry *entry,
                       bool appends)
{
    MDB_val key = {entry->key_len, (void *)(uintptr_t)entry->bytes}, value;
    int code;

    if (entry->kind == DKV_DELETE) {
        code = mdb_del(mdb_cursor_txn(cursor), mdb_cursor_dbi(cursor), &key, NULL);
        return code == MDB_NOTFOUND ? 0 : code;
    }
    value = (MDB_val){VALUE_HEADER + entry->value_len, NULL};
    code = appends ? 0 : split_ahead(env, cursor, key, value.mv_size);
    if (code == 0)
        code = mdb_cursor_put(cursor, &key, &value, MDB_RESERVE | (appends ? MDB_APPEND : 0));
    if (code == 0)
        value_seal(env, value.mv_data, entry_key(entry), entry_value(entry));
    return code;
}

/* The end of the transaction frees the cursor. */
static int changes_write(const struct attempt *attempt, MDB_dbi dbi, const struct change *changes,
                         size_t count)
{
    MDB_cursor *cursor = NULL;
    int code = count > 0 ? mdb_cursor_open(attempt->txn, dbi, &cursor) : 0;

    for (size_t i = 0; i < count && code == 0; i++) {
        code = entry_write(attempt->env, cursor, changes[i].entry,
                           attempt->write->appends && changes[i].is_past_end);
        fault_point("written");
    }
    return code;
}

static int long_rows_prepare(struct attempt *attempt, const struct view *view)
{
    struct long_rows *rows = &attempt->long_rows;
    unsigned content = attempt->write->content;
    int code =
        long_rows_make(rows, view, content, attempt->changes + attempt->count, attempt->long_count);

    if (code != 0)
        return code;
    if (!changes_sort(rows->changes, rows->count))
        return ENOMEM;
    return preflight_changes(view, ENV_LONG + content, rows->changes, rows->count) ? 0
                                                                                   : MDB_CORRUPTED;
}

static uint64_t changes_leaf_bytes(const struct change *changes, size_t count)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < count; i++)
        bytes += changes[i].leaf_bytes;
    return bytes;
}

static int content_change(struct attempt *attempt, const struct view *view)
{
    const struct long_rows *rows = &attempt->long_rows;
    unsigned content = attempt->write->content;
    MDB_dbi dbi = attempt->env->content[content];
    int code = attempt->long_count > 0 ? long_rows_prepare(attempt, view) : 0;

    if (code != 0)
        return code;
    if (!preflight_changes(view, content, attempt->changes, attempt->count))
        return MDB_CORRUPTED;
    /* A restore and a rewrite have no state yet.  They only append, so zeros would slow them down. */
    if (attempt->write->state != NULL)
        readahead_new_pages(attempt->env, changes_leaf_bytes(attempt->changes, attempt->count) +
                                              changes_leaf_bytes(rows->changes, rows->count));
    errno = 0;
    code = changes_write(attempt, dbi, attempt->changes, attempt->count);
    if (code != 0 || rows->count == 0)
        return code;
    code = env_long_open(attempt->env, attempt->txn, content, &dbi);
    return code == 0 ? changes_write(attempt, dbi, rows->changes, rows->count) : code;
}

static int content_clear(const struct attempt *attempt, const struct view *view)
{
    unsigned content = attempt->write->content;
    MDB_dbi dbi = attempt->env->content[content];
    int code;

    if (!preflight_clear(view, content) || !preflight_clear(view, ENV_LONG + content))
        return MDB_CORRUPTED;
    errno = 0;
    code = mdb_drop(attempt->txn, dbi, 0);
    if (code != 0 || view->content[ENV_LONG + content].depth == 0)
        return code;
    code = env_long_open(attempt->env, attempt->txn, content, &dbi);
    return code == 0 ? mdb_drop(attempt->txn, dbi, 0) : code;
}

static int transact(struct attempt *attempt)
{
    struct env *env = attempt->env;
    const struct write *write = attempt->write;
    struct view view = {.env = env, .is_writer = true};
    int code = mdb_txn_begin(env->mdb, NULL, 0, &attempt->txn);

    if (code != 0)
        return code;
    view.txn = attempt->txn;
    if (!view_load(&view))
        return MDB_CORRUPTED;
    code = write->clears ? content_clear(attempt, &view) : content_change(attempt, &view);
    if (code != 0)
        return env_written(code);
    /* Readers see the commit before it is audited, and its pages may lie anywhere in the map. */
    atomic_store(&env->pages, env->map_bytes / env->page_size);
    if (write->generation != NULL && !write->is_unpaced)
        pacer_start(&env->pacer, env->path);
    code = env_commit(env, attempt->txn, write->state);
    attempt->txn = NULL;
    return code;
}

static int transact_guarded(struct attempt *attempt)
{
    struct guard guard;
    int code;

    if (!GUARD_ENTERED(&guard))
        return MDB_CORRUPTED;
    code = transact(attempt);
    guard_leave(&guard);
    return code;
}

static int write_locked(struct attempt *attempt)
{
    struct env *env = attempt->env;
    int code = audit_compare(env);

    if (code != 0)
        return code;
    code = transact_guarded(attempt);
    /* A fault may have jumped out of the commit. */
    pacer_stop(&env->pacer);
    /* This touches the heap only, and releases LMDB's writer lock. */
    if (attempt->txn != NULL)
        mdb_txn_abort(attempt->txn);
    if (code != 0) {
        /* A failed write of the meta page leaves it changed, which is no damage. */
        env->is_audited = false;
        return code;
    }
    /* The commit is durable; without memory, the next write repeats the audit. */
    code = env_audit(env);
    return code == ENOMEM ? 0 : code;
}

int env_write(struct env *env, const struct write *write)
{
    struct attempt attempt = {.env = env, .write = write};
    int code = write->generation != NULL ? changes_collect(&attempt, write->generation) : 0;

    if (code == 0) {
        pthread_mutex_lock(&env->write_lock);
        code = atomic_load(&env->is_damaged) ? MDB_CORRUPTED : write_locked(&attempt);
        atomic_store(&env->is_damaged, lmdb_status(code) == DKV_ECORRUPT);
        pthread_mutex_unlock(&env->write_lock);
    }
    free(attempt.changes);
    free(attempt.long_rows.changes);
    chunks_free(attempt.long_rows.chunks);
    return code;
}
