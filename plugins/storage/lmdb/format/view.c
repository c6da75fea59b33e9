#include "view.h"

#include "guard.h"
#include "page.h"
#include "storage/lmdb/overlay.h"

enum { FREE_LIST_DBI = 0, SAMPLED_LEAVES = 256 };

/* A fault inside mdb_txn_begin() would leak its transaction and reader slot, so it happens here. */
static int txn_begin(const struct env *env, MDB_txn **txn_out)
{
    for (size_t i = 0; i < META_PAGES && env->base != NULL; i++)
        (void)*(const volatile uint8_t *)(env->base + i * env->page_size);
    return mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, txn_out);
}

/* LMDB notes a reader's transaction number, and then copies its meta page, which the second commit
 * from there overwrites.  mdb_env_info() would show that commit only once its page is complete. */
static int txn_start(struct view *view)
{
    for (;;) {
        uint64_t commits = atomic_load(&view->env->commits_begun);
        int code = view->txn != NULL ? mdb_txn_renew(view->txn) : txn_begin(view->env, &view->txn);

        if (code != 0 || commits == atomic_load(&view->env->commits_begun))
            return code;
        mdb_txn_reset(view->txn);
    }
}

int view_begin(struct view *view, const struct env *env)
{
    struct guard guard;
    int code;

    view->env = env;
    if (atomic_load_explicit(&env->is_damaged, memory_order_relaxed))
        return MDB_CORRUPTED;
    if (!GUARD_ENTERED(&guard)) {
        view_reset(view);
        return MDB_CORRUPTED;
    }
    code = txn_start(view);
    guard_leave(&guard);
    return code;
}

void view_reset(struct view *view)
{
    if (view->txn != NULL)
        mdb_txn_reset(view->txn);
}

void view_end(struct view *view)
{
    if (view->txn != NULL)
        mdb_txn_abort(view->txn);
    view->txn = NULL;
}

bool view_damaged(const struct view *view, uint64_t number, const char *what)
{
    if (!view->is_quiet)
        host_log(view->env->host, LOG_LEVEL_ERROR,
                 "lmdb: %s/data.mdb is corrupted at page %llu: %s", view->env->path,
                 (unsigned long long)number, what);
    return false;
}

static bool content_load(struct view *view, const struct page *catalog, unsigned which)
{
    struct dkv_slice name = {env_content_names[which], strlen(env_content_names[which])};
    struct node node;

    return page_node(catalog, which, &node) && key_compare(node.key, name) == 0 &&
           node_tree(&node, &view->content[which]);
}

/* The catalog is sorted by name, so `meta` comes last. */
static bool contents_load(struct view *view, const struct page *catalog)
{
    unsigned count = catalog->count - 1;

    if (count != ENV_LONG && count != ENV_TREES)
        return false;
    memset(view->content, 0, sizeof(view->content));
    for (unsigned i = 0; i < count; i++) {
        if (!content_load(view, catalog, i))
            return false;
    }
    return true;
}

bool view_load(struct view *view)
{
    MDB_val name = {sizeof(ENV_META_NAME) - 1, (void *)(uintptr_t)ENV_META_NAME}, record;
    const struct env *env = view->env;
    uint64_t txn_id = mdb_txn_id(view->txn), number;
    struct page catalog;

    if (txn_id == view->txn_id)
        return true;
    view->txn_id = 0;
    view->map = (struct map){env->base, atomic_load(&env->pages), env->page_size};
    /* The meta page may be overwritten by now, so only LMDB knows this view's catalog. */
    if (mdb_get(view->txn, env->catalog, &name, &record) != 0)
        return view_damaged(view, 0, "the list of databases is not found");
    number = ((uintptr_t)record.mv_data - (uintptr_t)env->base) / env->page_size;
    if (!page_open(&view->map, number, true, &catalog) || view_is_any_free(view, number, 1) ||
        !page_is_sound(&catalog) || !contents_load(view, &catalog))
        return view_damaged(view, number, "the list of databases is invalid");
    view->txn_id = txn_id;
    return true;
}

/* The page numbers follow their count, in descending order. */
static bool list_has(const MDB_val *list, uint64_t first, uint32_t count)
{
    const uint8_t *bytes = list->mv_data;
    uint64_t low = 1, high = load_u64(bytes) + 1;

    if (high > list->mv_size / sizeof(first))
        return true;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        uint64_t found = load_u64(bytes + middle * sizeof(first));

        if (found >= first && found < first + count)
            return true;
        if (found > first)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

/* A free list that cannot be read counts as a yes, so that the caller reports damage. */
bool view_free_list_has(const struct view *view, uint64_t first, uint32_t count)
{
    MDB_cursor *cursor;
    MDB_val key, list;
    int code;

    if (mdb_cursor_open(view->txn, FREE_LIST_DBI, &cursor) != 0)
        return false; /* Lack of memory is no damage. */
    do
        code = mdb_cursor_get(cursor, &key, &list, MDB_NEXT);
    while (code == 0 && !list_has(&list, first, count));
    mdb_cursor_close(cursor);
    return code != MDB_NOTFOUND;
}

/* The bytes of a random leaf that further rows of its average size could fill. */
static uint64_t sample_slack(const struct view *view, const struct tree *tree, uint64_t *seed)
{
    uint64_t number = tree->root, unused, row_bytes;
    struct page page;
    struct node node;

    for (unsigned depth = tree->depth; depth > 1; depth--) {
        *seed = *seed * 6364136223846793005u + 1;
        if (!page_open(&view->map, number, false, &page) ||
            !page_node(&page, (uint32_t)(*seed >> 33) % page.count, &node))
            return 0;
        number = node_child(&node);
    }
    if (!page_open(&view->map, number, true, &page))
        return 0;
    unused = page.upper - PAGE_HEADER - 2 * page.count;
    row_bytes = (page.size - PAGE_HEADER - unused) / page.count;
    /* A split leaves room for one row even if the keys come in order. */
    return unused < row_bytes ? 0 : unused - unused % row_bytes - row_bytes;
}

static int totals_read(struct view *view, unsigned content, struct totals *totals_out)
{
    const struct tree *tree = &view->content[content];
    uint64_t seed = 1, sum = 0;

    if (!view_load(view))
        return MDB_CORRUPTED;
    for (unsigned i = 0; i < SAMPLED_LEAVES && tree->depth > 0; i++)
        sum += sample_slack(view, tree, &seed);
    totals_out->slack_bytes = sum * tree->leaf_pages / SAMPLED_LEAVES;
    totals_out->rows = tree->entries + view->content[ENV_LONG + content].entries;
    return 0;
}

int view_totals(const struct env *env, unsigned content, struct totals *totals_out)
{
    struct view view = {0};
    struct guard guard;
    volatile int code = view_begin(&view, env);

    if (code == 0) {
        code = GUARD_ENTERED(&guard) ? totals_read(&view, content, totals_out) : MDB_CORRUPTED;
        guard_leave(&guard);
    }
    view_end(&view);
    return code;
}
