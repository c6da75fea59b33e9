/* The lmdb plugin over a file in which one bit has changed: it answers with what was written, or says that
 * it is damaged.  It never ends the process, and a snapshot that is read to its end is right. */
/*
 * On corrupted pages liblmdb follows wild pointers, from which ThreadSanitizer does not recover.
 */
/* stages: main full:gcc asan */
#include "lmdb_fixture.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "plugins/storage/lmdb/value.h"

enum { KEYS = 3000, FLIPS = 150, PAGE = 4096 };

static void fill(struct fixture *f)
{
    char name[16], value[200];

    store_reopen(f);
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(name, sizeof(name), "key-%06u", i);
        memset(value, (int)('a' + i % 26), sizeof(value));
        assert_int_equal(put(f, i + 1, name, value, sizeof(value)), DKV_OK);
    }
    assert_int_equal(sync_now(f), KEYS);
    store_shut(f);
}

struct file {
    unsigned char *bytes;
    size_t len;
};

static struct file read_file(const struct fixture *f)
{
    char name[128];
    struct stat info;
    struct file file;
    int fd;

    (void)snprintf(name, sizeof(name), "%s/data.mdb", f->path);
    fd = open(name, O_RDONLY | O_CLOEXEC);
    assert_int_equal(fstat(fd, &info), 0);
    file.len = (size_t)info.st_size;
    file.bytes = malloc(file.len);
    assert_int_equal(pread(fd, file.bytes, file.len, 0), (ssize_t)file.len);
    (void)close(fd);
    return file;
}

static void write_file(const struct fixture *f, const struct file *file)
{
    char name[128];
    int fd;

    (void)snprintf(name, sizeof(name), "%s/data.mdb", f->path);
    fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_int_equal(pwrite(fd, file->bytes, file->len, 0), (ssize_t)file->len);
    (void)close(fd);
}

struct walk {
    struct dkv_snapshot_read read;
    unsigned right, wrong;
};

static int look(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct walk *walk = (struct walk *)read;
    char name[16];

    (void)snprintf(name, sizeof(name), "key-%06u", walk->right);
    if (key.len == 10 && memcmp(key.data, name, 10) == 0 && value.len == 200)
        walk->right++;
    else
        walk->wrong++;
    return 0;
}

/* What the daemon's digest would find counts as found. */
static bool snapshot_is_right(struct fixture *f)
{
    struct walk walk = {.read = {.read = {.emit = look}, .bytes_max = 64 << 10}};
    struct dkv_snapshot *snapshot;
    int status;

    if (f->store->ops->snapshot_open(f->store, &snapshot) != DKV_OK)
        return false;
    do
        status = f->store->ops->snapshot_read(snapshot, &walk.read);
    while (status == DKV_OK && !walk.read.end);
    f->store->ops->snapshot_close(snapshot);
    return status == DKV_OK && walk.right == KEYS && walk.wrong == 0;
}

static unsigned read_all(struct fixture *f)
{
    char name[16], value[200];
    unsigned missing = 0;
    size_t len;

    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(name, sizeof(name), "key-%06u", i);
        if (get_from(f->reader, name, value, sizeof(value), &len) != DKV_OK)
            missing++;
        else
            assert_true(len == sizeof(value) && value[7] == (char)('a' + i % 26));
    }
    return missing;
}

/* True if the damage was found. */
static bool try_it(struct fixture *f)
{
    struct dkv_store *store = NULL;
    struct dkv_error err = {0};
    struct collected all = {.limit = 0};
    bool is_right;

    if (store_try_open(f, &store, &err) != DKV_OK)
        return true;
    store->ops->close(store);
    store_reopen(f);
    is_right = snapshot_is_right(f);
    if (read_all(f) != 0)
        assert_false(is_right);
    (void)scan_into(f->reader, "key-0020", "", 0, &all);
    store_shut(f);
    return !is_right;
}

static void test_one_bit_is_found_or_does_no_harm(void **state)
{
    struct fixture *f = *state;
    struct file file;
    unsigned found = 0;
    uint64_t dice = 1;

    fill(f);
    file = read_file(f);
    for (unsigned i = 0; i < FLIPS; i++) {
        size_t at;

        dice = dice * 6364136223846793005u + 1442695040888963407u;
        at = (size_t)(dice >> 33) % (file.len / PAGE) * PAGE;
        /* Mostly heads of pages, where the structure is. */
        at += (size_t)(dice >> 20) % (i % 4 == 0 ? PAGE : 64);
        file.bytes[at] ^= (unsigned char)(1u << (dice >> 17) % 8);
        write_file(f, &file);
        found += try_it(f);
        file.bytes[at] ^= (unsigned char)(1u << (dice >> 17) % 8);
    }
    free(file.bytes);
    assert_true(found > FLIPS / 10);
}

/* The damaged content is there for whoever wants to know more, and the store begins empty. */
static void test_damaged_content_is_set_aside(void **state)
{
    struct fixture *f = *state;
    struct dkv_store *store = NULL;
    struct dkv_store_args args = {.size = sizeof(args), .flags = DKV_OPEN_ANEW, .host = &f->host};
    struct dkv_error err = {0};
    struct dkv_index index = {.index = 9};
    struct stat info = {0};
    char name[128];
    off_t size = 0;

    fill(f);
    args.options = &f->options;
    for (int i = 0; i < 2; i++) { /* one copy, which is not lost to an empty one */
        assert_int_equal(dkv_plugin.ops.storage->open(&args, &store, &err), DKV_OK);
        store->ops = dkv_plugin.ops.storage;
        assert_int_equal(store->ops->applied(store, &index), DKV_OK);
        assert_int_equal(index.index, 0);
        store->ops->close(store);
        (void)snprintf(name, sizeof(name), "%s/damaged.mdb", f->path);
        assert_int_equal(stat(name, &info), 0);
        assert_true(info.st_size >= size && info.st_size > 0);
        size = info.st_size;
    }
    /* On a single node, the smaller file may be the only copy of the data. */
    (void)snprintf(name, sizeof(name), "%s/data.mdb.damaged", f->path);
    assert_int_equal(stat(name, &info), 0);
}

static size_t emitted_len;

static int note_len(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    (void)read;
    (void)key;
    emitted_len = value.len;
    return 0;
}

/* The last flip is behind the head.  It goes unnoticed, which shows that the rest is not read. */
static void test_a_scan_of_keys_verifies_only_the_head_of_a_known_value(void **state)
{
    static const char value[5000] = "a large value";
    struct dkv_scan scan = {.read = {.emit = note_len}, .prefix = {"key", 3}, .after = {"", 0}};
    struct fixture *f = *state;
    unsigned char *head;
    struct file file;

    store_reopen(f);
    assert_int_equal(put(f, 1, "key", value, sizeof(value)), DKV_OK);
    assert_int_equal(sync_now(f), 1);
    store_reopen(f);
    assert_int_equal(lmdb_scan_keys(f->reader, &scan), DKV_OK);
    assert_int_equal(emitted_len, sizeof(value));
    assert_int_equal(lmdb_scan_keys(f->reader, &scan), DKV_OK);
    assert_int_equal(emitted_len, DKV_VALUE_HEAD_BYTES);
    file = read_file(f);
    head = memmem(file.bytes, file.len, value, sizeof(value));
    assert_non_null(head);
    for (size_t at = 0; at <= DKV_VALUE_HEAD_BYTES; at++) {
        head[at] ^= 1;
        write_file(f, &file);
        assert_int_equal(lmdb_scan_keys(f->reader, &scan),
                         at < DKV_VALUE_HEAD_BYTES ? DKV_ECORRUPT : DKV_OK);
        assert_int_equal(lmdb_scan(f->reader, &scan), DKV_ECORRUPT);
        head[at] ^= 1;
    }
    free(file.bytes);
}

static void test_a_known_value_vouches_for_no_other_length(void **state)
{
    static _Atomic uint64_t table[ENV_KNOWN_WORDS];
    static char value[5000], stored[VALUE_HEADER + sizeof(value)];
    const struct env env = {.known_keys = table};
    const struct dkv_slice key = {"key", 3};

    (void)state;
    value_seal(&env, stored, key, (struct dkv_slice){value, sizeof(value)});
    for (size_t len = 0; len < 2 << 20; len++)
        assert_int_equal(value_key_is_known(&env, key, (struct dkv_slice){stored, len}),
                         len == sizeof(stored));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_one_bit_is_found_or_does_no_harm, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(test_damaged_content_is_set_aside, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(test_a_scan_of_keys_verifies_only_the_head_of_a_known_value,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test(test_a_known_value_vouches_for_no_other_length),
    };

    return cmocka_run_group_tests_name("lmdb_damage", tests, NULL, NULL);
}
