/* The ordered index against a sorted array: any bytes in keys, keys that begin with each other, long ones
 * that differ at their end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "storage/memory/order.h"

enum { KEYS_MAX = 4000, KEY_BYTES = 300, STEPS = 60000, CHECK_ALL_EVERY = 3000 };

struct fixture {
    struct order order;
    struct rng rng;
    struct entry *sorted[KEYS_MAX]; /* the model */
    size_t count;
    uint64_t revision;
};

struct text {
    unsigned char bytes[KEY_BYTES];
    size_t len;
};

static struct dkv_slice slice(const struct text *text)
{
    return (struct dkv_slice){text->bytes, text->len};
}

/* --- kinds of keys --- */

static void few_bytes(struct rng *rng, struct text *text)
{
    static const unsigned char alphabet[] = {0x00, 0x01, 0x7f, 0x80, 0xff};

    text->len = 1 + rng_below(rng, 6);
    for (size_t i = 0; i < text->len; i++)
        text->bytes[i] = alphabet[rng_below(rng, sizeof(alphabet))];
}

static void paths(struct rng *rng, struct text *text)
{
    static const char *const names[] = {"config/", "config", "services/web/", "a", "services/"};

    text->len = 0;
    for (size_t parts = 1 + rng_below(rng, 5); parts > 0; parts--) {
        const char *name = names[rng_below(rng, sizeof(names) / sizeof(names[0]))];

        memcpy(text->bytes + text->len, name, strlen(name));
        text->len += strlen(name);
    }
}

static void random_bytes(struct rng *rng, struct text *text)
{
    text->len = 8;
    for (size_t i = 0; i < text->len; i++)
        text->bytes[i] = (unsigned char)rng_next(rng);
}

/* The same byte over and over, and another one at times: each key begins with most of the others. */
static void one_byte(struct rng *rng, struct text *text)
{
    text->len = 1 + rng_below(rng, KEY_BYTES);
    memset(text->bytes, rng_below(rng, 2) == 0 ? 0x00 : 0xff, text->len);
    if (rng_below(rng, 2) == 0)
        text->bytes[rng_below(rng, text->len)] ^= (unsigned char)(1 << rng_below(rng, 8));
}

static void numbers(struct rng *rng, struct text *text)
{
    uint64_t number = rng_below(rng, 2 * KEYS_MAX);

    text->len = 40;
    memset(text->bytes, 'k', text->len);
    text->bytes[38] = (unsigned char)(number >> 8);
    text->bytes[39] = (unsigned char)number;
}

static void any(struct rng *rng, struct text *text)
{
    static void (*const kinds[])(struct rng *, struct text *) = {few_bytes, paths, random_bytes,
                                                                 one_byte, numbers};

    kinds[rng_below(rng, sizeof(kinds) / sizeof(kinds[0]))](rng, text);
}

/* --- the model --- */

static int compare(struct dkv_slice a, struct dkv_slice b)
{
    size_t len = a.len < b.len ? a.len : b.len;
    int order = len == 0 ? 0 : memcmp(a.data, b.data, len);

    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static bool begins_with(const struct entry *entry, struct dkv_slice prefix)
{
    return entry->key_len >= prefix.len && memcmp(entry->bytes, prefix.data, prefix.len) == 0;
}

/* The first key that is not below the given one. */
static size_t model_find(const struct fixture *f, struct dkv_slice key)
{
    size_t low = 0, high = f->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (compare(entry_key(f->sorted[middle]), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct entry *model_get(const struct fixture *f, struct dkv_slice key)
{
    size_t at = model_find(f, key);

    return at < f->count && entry_has_key(f->sorted[at], key) ? f->sorted[at] : NULL;
}

/* --- the same done to both --- */

static void set(struct fixture *f, struct dkv_slice key, bool is_tombstone)
{
    struct entry *entry = calloc(1, sizeof(*entry) + key.len), *old = model_get(f, key);
    size_t at = model_find(f, key);

    assert_non_null(entry);
    memcpy(entry->bytes, key.data, key.len);
    entry->key_len = (uint16_t)key.len;
    entry->u.revision = rng_below(&f->rng, 8) == 0 ? f->revision / 2 : ++f->revision;
    entry->is_tombstone = is_tombstone;
    if (old == NULL) {
        assert_true(f->count < KEYS_MAX);
        memmove(&f->sorted[at + 1], &f->sorted[at], (f->count - at) * sizeof(f->sorted[0]));
        f->count++;
    }
    f->sorted[at] = entry;
    assert_true(order_reserve(&f->order, 1));
    assert_ptr_equal(order_set(&f->order, entry), old);
    free(old);
}

static void unset(struct fixture *f, struct dkv_slice key)
{
    struct entry *old = model_get(f, key);
    size_t at = model_find(f, key);

    order_remove(&f->order, key);
    if (old == NULL)
        return;
    f->count--;
    memmove(&f->sorted[at], &f->sorted[at + 1], (f->count - at) * sizeof(f->sorted[0]));
    free(old);
}

static void check_list(struct fixture *f, struct dkv_slice prefix, struct dkv_slice after,
                       size_t limit)
{
    size_t at = model_find(f, prefix);
    struct order_at place;

    order_seek(&f->order, prefix, after, &place);
    if (after.len > 0 && compare(after, prefix) >= 0)
        at = model_find(f, after) + (model_get(f, after) != NULL ? 1 : 0);
    for (; limit > 0 && at < f->count; limit--, at++)
        assert_ptr_equal(order_next(&f->order, &place), f->sorted[at]);
    if (limit > 0)
        assert_null(order_next(&f->order, &place));
}

static void check_summary(const struct fixture *f, struct dkv_slice prefix)
{
    uint64_t count = 0, revision = 0, count_seen, revision_seen;

    for (size_t i = model_find(f, prefix); i < f->count && begins_with(f->sorted[i], prefix); i++) {
        if (f->sorted[i]->is_tombstone)
            continue;
        count++;
        if (f->sorted[i]->u.revision > revision)
            revision = f->sorted[i]->u.revision;
    }
    order_summary(&f->order, prefix, &count_seen, &revision_seen);
    assert_int_equal(count_seen, count);
    assert_int_equal(revision_seen, revision);
}

/* A key that is there, or a part of one, or any. */
static void near(struct fixture *f, struct text *text)
{
    const struct entry *entry;

    if (f->count == 0 || rng_below(&f->rng, 4) == 0) {
        any(&f->rng, text);
        return;
    }
    entry = f->sorted[rng_below(&f->rng, f->count)];
    text->len = rng_below(&f->rng, 2) == 0 ? entry->key_len : rng_below(&f->rng, entry->key_len);
    memcpy(text->bytes, entry->bytes, text->len);
}

static void check_near(struct fixture *f)
{
    struct text prefix, after;

    near(f, &prefix);
    near(f, &after);
    assert_ptr_equal(order_find(&f->order, slice(&prefix)), model_get(f, slice(&prefix)));
    check_list(f, slice(&prefix), slice(&after), 5);
    after.len = 0;
    check_list(f, slice(&prefix), slice(&after), 5);
    check_summary(f, slice(&prefix));
}

static void check_all(struct fixture *f)
{
    struct dkv_slice none = {"", 0};

    check_list(f, none, none, KEYS_MAX + 1);
    check_summary(f, none);
    for (size_t i = 0; i < f->count; i++)
        assert_ptr_equal(order_find(&f->order, entry_key(f->sorted[i])), f->sorted[i]);
}

static int setup(void **state)
{
    *state = calloc(1, sizeof(struct fixture));
    return *state == NULL;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    order_clear(&f->order);
    for (size_t i = 0; i < f->count; i++)
        free(f->sorted[i]);
    free(f);
    return 0;
}

/* Grows and shrinks in turn, so that nodes are split and joined, and both ends are reached. */
static void run(struct fixture *f, void (*make)(struct rng *, struct text *), uint64_t seed)
{
    bool is_growing = true;

    rng_init(&f->rng, seed);
    for (size_t step = 0; step < STEPS; step++) {
        struct text key;

        if (f->count == 0 || f->count == KEYS_MAX || rng_below(&f->rng, 8000) == 0)
            is_growing = f->count < KEYS_MAX / 2;
        if (rng_below(&f->rng, 10) < (is_growing ? 8 : 2)) {
            make(&f->rng, &key);
            if (f->count < KEYS_MAX || model_get(f, slice(&key)) != NULL)
                set(f, slice(&key), rng_below(&f->rng, 10) == 0);
        } else {
            near(f, &key);
            unset(f, slice(&key));
        }
        if (step % 4 == 0)
            check_near(f);
        if (step % CHECK_ALL_EVERY == 0)
            check_all(f);
    }
    while (f->count > 0) {
        struct text key;

        near(f, &key);
        unset(f, slice(&key));
        if (f->count % 512 == 0)
            check_all(f);
    }
    assert_null(f->order.root);
}

static void keys_of_few_bytes(void **state)
{
    run(*state, few_bytes, 1);
}

static void keys_that_are_paths(void **state)
{
    run(*state, paths, 2);
}

static void random_keys(void **state)
{
    run(*state, random_bytes, 3);
}

static void keys_that_begin_with_each_other(void **state)
{
    run(*state, one_byte, 4);
}

static void keys_of_all_kinds(void **state)
{
    run(*state, any, 5);
}

/* As a restore or a log brings them: each node is left full, not half empty. */
static void keys_in_order_cost_little(void **state)
{
    struct fixture *f = *state;
    struct text key = {.len = 12};

    rng_init(&f->rng, 6);
    memset(key.bytes, 'k', key.len);
    for (unsigned i = 0; i < KEYS_MAX; i++) {
        key.bytes[10] = (unsigned char)(i >> 8);
        key.bytes[11] = (unsigned char)i;
        set(f, slice(&key), false);
    }
    check_all(f);
    assert_int_equal(f->order.levels, 1);
}

static void an_empty_order_has_nothing(void **state)
{
    struct fixture *f = *state;
    struct text key = {.bytes = "k", .len = 1};

    check_all(f);
    unset(f, slice(&key));
    check_list(f, slice(&key), slice(&key), 1);
    set(f, slice(&key), false);
    check_all(f);
    unset(f, slice(&key));
    check_all(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(keys_of_few_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(keys_that_are_paths, setup, teardown),
        cmocka_unit_test_setup_teardown(random_keys, setup, teardown),
        cmocka_unit_test_setup_teardown(keys_that_begin_with_each_other, setup, teardown),
        cmocka_unit_test_setup_teardown(keys_of_all_kinds, setup, teardown),
        cmocka_unit_test_setup_teardown(keys_in_order_cost_little, setup, teardown),
        cmocka_unit_test_setup_teardown(an_empty_order_has_nothing, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
