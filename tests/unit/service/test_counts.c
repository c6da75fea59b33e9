/* Counts of ranges against a model, from the window and from files, and what they cost. */
#include "reading.h"

#include "fs_mem.h"
#include "history/counts/counts.h"
#include "history/disk/disk.h"

enum { NAMES = 4000, NAME_LEN = 5, MODEL_REVISIONS = 3000, RUN_MAX = 100 };

/* The revision of each key at each revision; 0 if it is absent. */
static uint16_t model[MODEL_REVISIONS][NAMES];
static char names[NAMES + 1][NAME_LEN + 1];
static struct fs *fs;
static struct history_disk *disk;
static const struct dkv_storage_ops *plain_ops;
static unsigned scans;
static struct rng rng;
static int storage_status; /* with which the next batches end */

static unsigned pick(uint64_t bound)
{
    return (unsigned)rng_below(&rng, bound);
}

static struct dkv_slice name_of(unsigned number)
{
    return (struct dkv_slice){names[number], NAME_LEN};
}

static uint64_t visible(void)
{
    return history_visible(world.backend->history);
}

/* --- writing --- */

/* Applies the entry that was added last, and gives the model's state after it. */
static uint16_t *commit(void)
{
    assert_true(last_revision < MODEL_REVISIONS);
    apply(storage_status);
    while (disk != NULL && history_disk_is_due(disk))
        (void)history_disk_follow(disk, &(struct history_span){0});
    return memcpy(model[last_revision], model[last_revision - 1], sizeof(model[0]));
}

static void write_run(enum kv_txn_op_kind kind, unsigned first, unsigned count, unsigned stride)
{
    struct kv_txn_op ops[RUN_MAX];
    const struct kv_txn txn = {.block = {.then_ops = ops, .then_count = count}};
    struct blob *command;
    uint16_t *state;

    for (unsigned i = 0; i < count; i++)
        ops[i] =
            (struct kv_txn_op){.kind = kind, .range.key = name_of((first + i * stride) % NAMES)};
    assert_int_equal(kv_txn_encode(&txn, &command), DKV_OK);
    add_entry(command);
    state = commit();
    for (unsigned i = 0; i < count; i++)
        state[(first + i * stride) % NAMES] = kind == KV_TXN_PUT ? (uint16_t)last_revision : 0;
}

static void write_by_chance(void)
{
    unsigned choice = pick(24);

    if (choice == 0) {
        add_lease_op(KV_TXN_GRANT, last_revision);
        (void)commit();
    } else if (choice < 6) {
        unsigned first = pick(NAMES), count = 1 + pick(choice % 2 == 0 ? RUN_MAX : 3);

        write_run(choice < 4 ? KV_TXN_PUT : KV_TXN_DELETE, first, count, 1 + pick(30));
    }
}

/* As after a snapshot: the history does not hear of these deletes. */
static void replace_content(void)
{
    kv_machine_close_history(world.solo.host.machine);
    write_run(KV_TXN_DELETE, 0, RUN_MAX, 7);
}

/* --- the world --- */

static int counting_scan(struct dkv_reader *reader, struct dkv_scan *scan)
{
    scans++;
    return plain_ops->scan(reader, scan);
}

static int begin_test(void **state)
{
    static struct dkv_storage_ops ops;

    (void)setup_reading(state);
    rng_init(&rng, 1);
    plain_ops = world.serving->store.ops;
    ops = *plain_ops;
    ops.scan_keys = counting_scan;
    world.serving->store.ops = &ops;
    history_set_max_bytes(world.backend->history, 8 << 20);
    fs = fs_mem_new();
    for (unsigned i = 0; i <= NAMES; i++)
        (void)snprintf(names[i], sizeof(names[i]), "k%04u", i);
    for (unsigned i = 0; i < NAMES; i += RUN_MAX)
        write_run(KV_TXN_PUT, i, RUN_MAX, 1);
    return 0;
}

static int end_test(void **state)
{
    history_disk_close(&disk);
    (void)teardown(state);
    fs->ops->free(fs);
    return 0;
}

/* --- counting --- */

static int run_count(struct service_range_count *count, void (*between)(void))
{
    int status;

    begin();
    scans = 0;
    service_read_count(&client.caller.op, count, done);
    status = finish(between);
    service_range_count_fini(count);
    service_op_close(&client.caller.op);
    return status;
}

static void check_count(struct service_range_count count, void (*between)(void))
{
    const uint64_t least = count.revision != 0 ? count.revision : visible();
    uint64_t keys = 0, newest = 0;
    const uint16_t *state;

    assert_int_equal(run_count(&count, between), DKV_OK);
    assert_in_range(count.revision, least, visible());
    state = model[count.revision];
    for (unsigned i = 0; i < NAMES; i++) {
        if (state[i] == 0 || !kv_range_contains(&count.keys, name_of(i)))
            continue;
        keys++;
        newest = state[i] > newest ? state[i] : newest;
    }
    assert_int_equal(count.count, keys);
    if (count.needs_newest)
        assert_int_equal(count.newest, newest);
}

static struct service_range_count all_at(uint64_t revision)
{
    return (struct service_range_count){.keys = {.kind = KV_RANGE_PREFIX, .key = {"", 0}},
                                        .revision = revision};
}

static struct dkv_slice some_bound(void)
{
    struct dkv_slice bound = name_of(pick(NAMES + 1));

    if (pick(2) == 0)
        bound.len = pick(NAME_LEN + 2);
    return bound;
}

static void check_random_counts(unsigned rounds)
{
    uint64_t oldest = visible();

    for (unsigned round = 0; round < rounds; round++) {
        struct service_range_count count = {.needs_newest = pick(4) == 0};

        for (unsigned i = 0; i < 6; i++)
            write_by_chance();
        count.keys.kind = pick(4) == 0 ? KV_RANGE_PREFIX : KV_RANGE_BETWEEN;
        count.keys.key = some_bound();
        count.keys.end = some_bound();
        if (pick(5) != 0)
            count.revision = pick(3) == 0 ? visible() : oldest + pick(visible() - oldest + 1);
        world.hooks->holds_scans = pick(2) == 0;
        check_count(count, write_by_chance);
    }
}

static void test_counts_within_the_window_match_the_model(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        check_random_counts(i == 0 ? 700 : 50);
        replace_content();
    }
}

static uint64_t free_bytes(void *ctx)
{
    (void)ctx;
    return UINT32_MAX;
}

static void test_counts_from_files_match_the_model(void **state)
{
    struct history *history = world.backend->history;
    struct history_reach reach;

    (void)state;
    history_set_max_bytes(history, 256 << 10);
    kv_machine_close_history(world.solo.host.machine);
    disk = history_disk_open(&(struct history_disk_config){
        .history = history, .fs = fs, .owner = 1, .max_bytes = 64 << 20, .free_bytes = free_bytes});
    replace_content();
    check_random_counts(800);
    reach = history_get_reach(history);
    assert_true(reach.files > 4);
}

static void test_only_new_bounds_are_scanned(void **state)
{
    const uint64_t old = visible();
    struct service_range_count some = {.keys = {KV_RANGE_BETWEEN, name_of(33), name_of(3777)},
                                       .revision = old};

    (void)state;
    write_run(KV_TXN_DELETE, 5, RUN_MAX, 39);
    check_count(all_at(old), NULL);
    assert_int_equal(scans, NAMES / 1000);
    write_run(KV_TXN_DELETE, 6, RUN_MAX, 39);
    check_count(all_at(visible()), NULL);
    assert_int_equal(scans, 0);
    check_count(some, NULL);
    assert_int_equal(scans, 2);
    check_count(some, NULL);
    assert_int_equal(scans, 0);
    check_count(all_at(old), NULL);
    assert_int_equal(scans, 0);
}

/* Such a batch has an index of its own, which spans its revisions. */
static void test_counts_within_a_batch_of_many_changes(void **state)
{
    enum { KEYS_EACH = 700 };
    const uint64_t old = visible();

    (void)state;
    check_count(all_at(old), NULL);
    for (unsigned i = 0; i < 2; i++) {
        const struct kv_txn_op op = {
            .kind = KV_TXN_DELETE,
            .range = {KV_RANGE_BETWEEN, name_of(i * KEYS_EACH), name_of((i + 1) * KEYS_EACH)}};
        const struct kv_txn txn = {.block = {.then_ops = &op, .then_count = 1}};
        struct blob *command;

        assert_int_equal(kv_txn_encode(&txn, &command), DKV_OK);
        add_entry(command);
    }
    apply(DKV_OK);
    for (unsigned i = 0; i <= 2; i++) {
        struct service_range_count count = all_at(old + i);

        assert_int_equal(run_count(&count, NULL), DKV_OK);
        assert_int_equal(count.count, NAMES - i * KEYS_EACH);
    }
}

static void test_a_short_range_is_scanned_once(void **state)
{
    const struct service_range_count few = {.keys = {.kind = KV_RANGE_PREFIX, .key = {"k12", 3}}};

    (void)state;
    check_count(few, NULL);
    write_run(KV_TXN_DELETE, 1190, 20, 1);
    check_count(few, NULL);
    assert_int_equal(scans, 0);
}

static void test_deleting_the_newest_key_costs_one_scan(void **state)
{
    struct service_range_count count = all_at(0);

    (void)state;
    count.needs_newest = true;
    write_run(KV_TXN_PUT, 1234, 1, 1);
    check_count(count, NULL);
    write_run(KV_TXN_DELETE, 1234, 1, 1);
    check_count(count, NULL);
    assert_int_equal(scans, 1);
}

static void test_the_newest_key_before_the_first_count(void **state)
{
    struct service_range_count old;

    (void)state;
    write_run(KV_TXN_PUT, 2222, 1, 1);
    old = all_at(visible());
    old.needs_newest = true;
    write_run(KV_TXN_PUT, 1234, 1, 1);
    check_count(all_at(0), NULL);
    check_count(old, NULL);
    assert_int_equal(scans, 1);
    write_run(KV_TXN_DELETE, 2222, 1, 1);
    write_run(KV_TXN_DELETE, 2223, 1, 1);
    check_count((struct service_range_count){.keys = old.keys, .needs_newest = true}, NULL);
    check_count(old, NULL);
}

static void test_a_scan_ahead_of_the_visible_revision(void **state)
{
    (void)state;
    storage_status = DKV_EUNCERTAIN;
    write_run(KV_TXN_DELETE, 0, RUN_MAX, 39);
    check_count(all_at(visible()), NULL);
    storage_status = DKV_OK;
    apply(DKV_OK);
    check_count(all_at(last_revision), NULL);
}

static void test_damaged_or_replaced_content_is_not_counted(void **state)
{
    struct service_range_count count = all_at(visible());

    (void)state;
    check_count(count, NULL);
    world.serving->verdict = DKV_ECORRUPT;
    assert_int_equal(run_count(&count, NULL), DKV_ECORRUPT);
    world.serving->verdict = DKV_OK;
    kv_machine_close_history(world.solo.host.machine);
    assert_int_equal(run_count(&count, NULL), SERVICE_EREPLACED);
}

/* --- the limit --- */

static struct dkv_slice long_key(char *to, size_t len, unsigned number)
{
    memset(to, 'k', len);
    (void)snprintf(to + len - 10, 11, "%010u", number);
    return (struct dkv_slice){to, len};
}

static void check_limit(size_t key_len, unsigned count)
{
    static char first[KV_KEY_BYTES_MAX + 1], end[KV_KEY_BYTES_MAX + 1];
    struct blocks_query query = {.revision_max = UINT64_MAX};
    struct blocks blocks = {0}, scanned = {0};

    for (unsigned i = 0; i < count; i++) {
        blocks_append(&scanned, long_key(first, key_len, i), 1)->keys = BLOCK_KEYS_MIN;
        blocks_seal(&scanned, long_key(end, key_len, i + 1));
        blocks_insert(&blocks, &scanned);
        blocks_fini(&scanned);
        assert_true(blocks_len(&blocks) <= BLOCKS_MAX && blocks.key_bytes <= BLOCKS_KEY_BYTES_MAX);
    }
    query.keys.first = long_key(first, key_len, 0);
    assert_int_equal(blocks_first_part(&blocks, &query).count.keys, count * BLOCK_KEYS_MIN);
    blocks_fini(&blocks);
}

static void test_blocks_get_longer_at_their_limit(void **state)
{
    (void)state;
    check_limit(12, 2 * BLOCKS_MAX);
    check_limit(KV_KEY_BYTES_MAX, 2000);
}

#define WORLD_TEST(name) cmocka_unit_test_setup_teardown(name, begin_test, end_test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_counts_within_the_window_match_the_model),
        WORLD_TEST(test_counts_from_files_match_the_model),
        WORLD_TEST(test_only_new_bounds_are_scanned),
        WORLD_TEST(test_counts_within_a_batch_of_many_changes),
        WORLD_TEST(test_a_short_range_is_scanned_once),
        WORLD_TEST(test_deleting_the_newest_key_costs_one_scan),
        WORLD_TEST(test_the_newest_key_before_the_first_count),
        WORLD_TEST(test_a_scan_ahead_of_the_visible_revision),
        WORLD_TEST(test_damaged_or_replaced_content_is_not_counted),
        cmocka_unit_test(test_blocks_get_longer_at_their_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
