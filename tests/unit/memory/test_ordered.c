/* The storages memory and trie, loaded as the daemon loads them, against a sorted array: lists, summaries
 * and snapshots that stay open while everything changes, with any bytes in keys. */
/* stages: full:gcc asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <event2/event.h>

#include "base/rng.h"
#include "plugin/loader.h"

enum { KEYS = 3000, KEY_BYTES = 24, BATCH = 64, VIEWS = 6, STEPS = 6000 };

struct key {
    unsigned char bytes[KEY_BYTES];
    size_t len;
};

/* By the number of the key; revision 0: it is absent.  A value is the number of the change. */
struct content {
    uint64_t values[KEYS], revisions[KEYS];
};

struct view {
    struct dkv_snapshot *snapshot; /* NULL: not open */
    struct content expected;
    size_t left;
};

struct fixture {
    struct plugin plugin;
    struct dkv_store *store;
    struct event_base *base;
    struct dkv_reader *reader;
    struct rng rng;
    struct key keys[KEYS]; /* in order */
    struct content now;
    struct view views[VIEWS];
    uint64_t index, changes;
};

static int compare_keys(const void *a, const void *b)
{
    const struct key *x = a, *y = b;
    int order = memcmp(x->bytes, y->bytes, x->len < y->len ? x->len : y->len);

    return order != 0 ? order : (x->len > y->len) - (x->len < y->len);
}

/* Many of them begin with others. */
static void make_key(struct rng *rng, struct key *key)
{
    static const unsigned char alphabet[] = {0x00, 0x01, '/', 'a', 0xff};

    key->len = 1 + rng_below(rng, rng_below(rng, 2) == 0 ? 6 : KEY_BYTES);
    memset(key->bytes, '/', sizeof(key->bytes));
    for (size_t i = key->len > 6 ? key->len - 6 : 0; i < key->len; i++)
        key->bytes[i] = alphabet[rng_below(rng, sizeof(alphabet))];
}

static void make_keys(struct fixture *f)
{
    size_t count = 0;

    while (count < KEYS) {
        while (count < KEYS)
            make_key(&f->rng, &f->keys[count++]);
        qsort(f->keys, KEYS, sizeof(f->keys[0]), compare_keys);
        count = 1;
        for (size_t i = 1; i < KEYS; i++) {
            if (compare_keys(&f->keys[count - 1], &f->keys[i]) != 0)
                f->keys[count++] = f->keys[i];
        }
    }
}

static struct dkv_slice slice(const struct key *key)
{
    return (struct dkv_slice){key->bytes, key->len};
}

static size_t number_of(const struct fixture *f, struct dkv_slice key)
{
    struct key wanted = {.len = key.len};
    const struct key *found;

    assert_true(key.len <= KEY_BYTES);
    memcpy(wanted.bytes, key.data, key.len);
    found = bsearch(&wanted, f->keys, KEYS, sizeof(wanted), compare_keys);
    assert_non_null(found);
    return (size_t)(found - f->keys);
}

static int open_plugin(void **state, const char *name)
{
    static const struct dkv_host host = {.size = sizeof(host)};
    struct fixture *f = calloc(1, sizeof(*f));
    struct dkv_store_args args = {.size = sizeof(args), .host = &host};
    struct dkv_error err = {0};

    rng_init(&f->rng, 11);
    make_keys(f);
    if (plugin_load(plugin_folder(), name, DKV_PLUGIN_STORAGE, &f->plugin, &err) != DKV_OK)
        fail_msg("%s", err.text);
    assert_int_equal(f->plugin.storage.open(&args, &f->store, &err), DKV_OK);
    f->store->ops = &f->plugin.storage;
    f->base = event_base_new();
    assert_int_equal(f->store->ops->reader_open(f->store, f->base, &f->reader, &err), DKV_OK);
    *state = f;
    return 0;
}

static int setup_memory(void **state)
{
    return open_plugin(state, "memory");
}

static int setup_trie(void **state)
{
    return open_plugin(state, "trie");
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    for (size_t i = 0; i < VIEWS; i++) {
        if (f->views[i].snapshot != NULL)
            f->store->ops->snapshot_close(f->views[i].snapshot);
    }
    f->store->ops->reader_close(f->reader);
    f->store->ops->close(f->store);
    event_base_free(f->base);
    free(f);
    return 0;
}

/* --- changes --- */

static void apply_random(struct fixture *f)
{
    struct dkv_mutation mutations[BATCH];
    uint64_t values[BATCH];
    size_t count = rng_below(&f->rng, BATCH);
    struct dkv_apply apply = {.index = f->index + BATCH, .mutations = mutations, .count = count};

    for (size_t i = 0; i < count; i++) {
        size_t number = rng_below(&f->rng, KEYS);
        bool is_put = rng_below(&f->rng, 3) > 0;

        values[i] = ++f->changes;
        mutations[i] = (struct dkv_mutation){.kind = is_put ? DKV_PUT : DKV_DELETE,
                                             .revision = f->index + 1 + i,
                                             .key = slice(&f->keys[number])};
        if (is_put)
            mutations[i].value = (struct dkv_slice){&values[i], sizeof(values[i])};
        f->now.values[number] = values[i];
        f->now.revisions[number] = is_put ? mutations[i].revision : 0;
    }
    f->index += BATCH;
    assert_int_equal(f->store->ops->apply(f->store, &apply), DKV_OK);
}

/* The content again, as it came from another node. */
static void restore_all(struct fixture *f)
{
    struct dkv_restore *restore;
    struct dkv_op op = {.done = NULL};

    assert_int_equal(f->store->ops->restore_open(f->store, ++f->index, &restore), DKV_OK);
    for (size_t i = 0; i < KEYS; i++) {
        struct dkv_mutation put = {.kind = DKV_PUT,
                                   .revision = f->now.revisions[i],
                                   .key = slice(&f->keys[i]),
                                   .value = {&f->now.values[i], sizeof(f->now.values[i])}};
        struct dkv_restore_write write = {.puts = &put, .count = 1};

        if (put.revision != 0)
            assert_int_equal(f->store->ops->restore_write(restore, &write), DKV_OK);
    }
    assert_int_equal(f->store->ops->restore_commit(restore, &op), DKV_OK);
}

/* --- lists and summaries --- */

static bool is_done;

static void on_done(struct dkv_op *op, int status)
{
    (void)op;
    assert_int_equal(status, DKV_OK);
    is_done = true;
}

/* Changes go on while the answer is made, which then has them. */
static void wait_for(struct fixture *f, int status)
{
    if (status != DKV_PENDING) {
        assert_int_equal(status, DKV_OK);
        return;
    }
    for (is_done = false; !is_done; (void)event_base_loop(f->base, EVLOOP_NONBLOCK))
        apply_random(f);
}

struct list {
    struct dkv_scan scan;
    const struct fixture *f;
    size_t count;
    uint32_t numbers[KEYS];
    uint64_t values[KEYS];
};

static int add_to_list(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct list *list = (struct list *)read;

    assert_true(list->count < KEYS);
    assert_int_equal(value.len, sizeof(uint64_t));
    list->numbers[list->count] = (uint32_t)number_of(list->f, key);
    memcpy(&list->values[list->count++], value.data, sizeof(uint64_t));
    return 0;
}

static bool begins_with(const struct key *key, const struct key *prefix)
{
    return key->len >= prefix->len && memcmp(key->bytes, prefix->bytes, prefix->len) == 0;
}

static void check_scan(struct fixture *f, const struct key *prefix, const struct key *after,
                       uint64_t limit)
{
    struct list *list = calloc(1, sizeof(*list));
    size_t seen = 0;

    list->f = f;
    list->scan = (struct dkv_scan){.read = {.op = {.done = on_done}, .emit = add_to_list},
                                   .prefix = slice(prefix),
                                   .after = slice(after),
                                   .limit = limit};
    wait_for(f, f->store->ops->scan(f->reader, &list->scan));
    for (size_t i = 0; i < KEYS && (limit == 0 || seen < limit); i++) {
        if (f->now.revisions[i] == 0 || !begins_with(&f->keys[i], prefix) ||
            (after->len > 0 && compare_keys(&f->keys[i], after) <= 0))
            continue;
        assert_true(seen < list->count);
        assert_int_equal(list->numbers[seen], i);
        assert_int_equal(list->values[seen++], f->now.values[i]);
    }
    assert_int_equal(seen, list->count);
    free(list);
}

static void check_summary(struct fixture *f, const struct key *prefix)
{
    struct dkv_summary summary = {.op = {.done = on_done}, .prefix = slice(prefix)};
    uint64_t count = 0, revision = 0;

    wait_for(f, f->store->ops->summary(f->reader, &summary));
    for (size_t i = 0; i < KEYS; i++) {
        if (f->now.revisions[i] == 0 || !begins_with(&f->keys[i], prefix))
            continue;
        count++;
        revision = f->now.revisions[i] > revision ? f->now.revisions[i] : revision;
    }
    assert_int_equal(summary.count, count);
    assert_int_equal(summary.revision, revision);
}

static void check_any(struct fixture *f)
{
    struct key prefix, after;

    make_key(&f->rng, &prefix);
    make_key(&f->rng, &after);
    if (rng_below(&f->rng, 2) == 0)
        prefix.len = rng_below(&f->rng, 3);
    if (rng_below(&f->rng, 2) == 0)
        after.len = 0;
    check_scan(f, &prefix, &after, rng_below(&f->rng, 2) == 0 ? 0 : 1 + rng_below(&f->rng, 9));
    check_summary(f, &prefix);
}

/* --- snapshots --- */

struct part {
    struct dkv_snapshot_read read;
    const struct fixture *f;
    struct view *view;
};

static int take_from_view(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct part *part = (struct part *)read;
    size_t number = number_of(part->f, key);

    assert_true(part->view->expected.revisions[number] != 0); /* or it was there twice */
    assert_memory_equal(value.data, &part->view->expected.values[number], sizeof(uint64_t));
    part->view->expected.revisions[number] = 0;
    part->view->left--;
    return 0;
}

static void view_next(struct fixture *f, struct view *view)
{
    struct part part = {.f = f, .view = view};

    if (view->snapshot == NULL) {
        assert_int_equal(f->store->ops->snapshot_open(f->store, &view->snapshot), DKV_OK);
        assert_int_equal(view->snapshot->index, f->index);
        view->expected = f->now;
        view->left = 0;
        for (size_t i = 0; i < KEYS; i++)
            view->left += f->now.revisions[i] != 0;
        return;
    }
    part.read = (struct dkv_snapshot_read){.read = {.emit = take_from_view}, .bytes_max = 4000};
    assert_int_equal(f->store->ops->snapshot_read(view->snapshot, &part.read), DKV_OK);
    if (part.read.end)
        assert_int_equal(view->left, 0);
    if (part.read.end || rng_below(&f->rng, 50) == 0) {
        f->store->ops->snapshot_close(view->snapshot);
        view->snapshot = NULL;
    }
}

static void it_is_as_the_model(void **state)
{
    struct fixture *f = *state;

    for (size_t step = 0; step < STEPS; step++) {
        apply_random(f);
        view_next(f, &f->views[rng_below(&f->rng, VIEWS)]);
        if (step > STEPS / 8 && step % 8 == 0)
            check_any(f);
        if (rng_below(&f->rng, STEPS / 16) == 0)
            restore_all(f);
    }
}

/* What was replaced while no view was open must not come back, and tombstones do not count. */
static void old_versions_go_when_the_last_view_is_closed(void **state)
{
    struct fixture *f = *state;
    struct key all = {.len = 0};

    for (size_t round = 0; round < 20; round++) {
        for (size_t i = 0; i < VIEWS; i++) {
            apply_random(f);
            view_next(f, &f->views[i]);
        }
        for (size_t i = 0; i < 50; i++)
            apply_random(f);
        for (size_t i = 0; i < VIEWS; i++) {
            size_t place = (i * 5 + round) % VIEWS;

            if (f->views[place].snapshot != NULL)
                f->store->ops->snapshot_close(f->views[place].snapshot);
            f->views[place].snapshot = NULL;
            check_scan(f, &all, &all, 0);
            check_summary(f, &all);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        {"memory_is_as_the_model", it_is_as_the_model, setup_memory, teardown, NULL},
        {"memory_forgets_old_versions", old_versions_go_when_the_last_view_is_closed, setup_memory,
         teardown, NULL},
#ifdef HAVE_STORAGE_TRIE
        {"trie_is_as_the_model", it_is_as_the_model, setup_trie, teardown, NULL},
        {"trie_forgets_old_versions", old_versions_go_when_the_last_view_is_closed, setup_trie,
         teardown, NULL},
#endif
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
