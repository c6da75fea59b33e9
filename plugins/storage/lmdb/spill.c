/* LMDB has no call that spills, but it does so before a put that might overflow its list of dirty
 * pages.  So a step announces a huge array of duplicates, whose first item is refused because it
 * exists.  That needs a scratch database, which is dropped before the commit. */
#include "spill.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "fault.h"

enum {
    STEP_BYTES = 256 << 10,
    STEP_SHARE = 128, /* Each step sorts the list of all spilled pages, so late ones are larger. */
    DIRTY_PAGES_MAX = 1 << 17,
    PAGE_BYTES_MAX = 1 << 15
};

static int scratch_put(MDB_cursor *scratch, size_t count)
{
    char byte = 0;
    MDB_val key = {1, &byte}, items[] = {{1, &byte}, {count, NULL}};

    return mdb_cursor_put(scratch, &key, items, MDB_MULTIPLE | MDB_NODUPDATA);
}

static int scratch_open(struct spill *spill)
{
    MDB_dbi dbi;
    int code = mdb_dbi_open(spill->txn, "scratch", MDB_CREATE | MDB_DUPSORT | MDB_DUPFIXED, &dbi);

    if (code == 0)
        code = mdb_cursor_open(spill->txn, dbi, &spill->scratch);
    return code == 0 ? scratch_put(spill->scratch, 1) : code;
}

/* Linux reports a failed write only once, so the commit's sync would not repeat this error. */
static int write_behind(MDB_env *env)
{
    mdb_filehandle_t fd;
    int code = mdb_env_get_fd(env, &fd);

    if (code != 0 ||
        sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0)
        return code;
    return errno == ENOSYS || errno == EPERM || errno == EINVAL || errno == EOPNOTSUPP ? 0 : errno;
}

static int step(struct spill *spill)
{
    int code = spill->scratch == NULL ? scratch_open(spill) : 0;

    if (code != 0)
        return code;
    code = scratch_put(spill->scratch, (size_t)DIRTY_PAGES_MAX / 2 * PAGE_BYTES_MAX);
    if (code != MDB_KEYEXIST)
        return code;
    fault_point("spilled");
    return write_behind(mdb_txn_env(spill->txn));
}

int spill_before_change(struct spill *spill, uint64_t bytes)
{
    int code = 0;

    if (spill->dirty_bytes >= STEP_BYTES &&
        spill->dirty_bytes >= spill->spilled_bytes / STEP_SHARE) {
        code = step(spill);
        spill->spilled_bytes += spill->dirty_bytes;
        spill->dirty_bytes = 0;
    }
    spill->dirty_bytes += bytes;
    return code;
}

int spill_finish(struct spill *spill)
{
    MDB_dbi dbi;

    if (spill->scratch == NULL)
        return 0;
    dbi = mdb_cursor_dbi(spill->scratch);
    mdb_cursor_close(spill->scratch);
    spill->scratch = NULL;
    return mdb_drop(spill->txn, dbi, 1);
}

/* How a transaction begins in LMDB 0.9.17 to 0.9.24. */
struct old_txn {
    void *parent, *child;
    size_t next_page, id;
    MDB_env *env;
    void *freed, *loose;
    int loose_count;
    size_t *spilled; /* points behind the first word of its allocation */
};

/* Those versions leak their list of spilled pages, 1 MiB for each transaction (ITS#9155).  Without
 * the list, LMDB copies such a page like any clean one if it has to change it again. */
void spill_forget(MDB_txn *txn)
{
    struct old_txn old;
    int major, minor, patch;

    (void)mdb_version(&major, &minor, &patch);
    if (major != 0 || minor != 9 || patch < 17 || patch > 24)
        return;
    memcpy(&old, txn, sizeof(old));
    if (old.env != mdb_txn_env(txn) || old.id != mdb_txn_id(txn) || old.spilled == NULL)
        return;
    free(old.spilled - 1);
    old.spilled = NULL;
    memcpy(txn, &old, sizeof(old));
}
