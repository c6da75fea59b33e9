/* The lmdb plugin calls no intact file corrupted, whatever the library does.  The functions of LMDB
 * that are defined here take the place of the library's. */
#include "lmdb_fixture.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "write.h"

static struct env *overtaking; /* Two commits pass in it while the next transaction is renewed. */
static atomic_bool loses_catalog; /* for one search */
static const int *other_version;

int mdb_txn_renew(MDB_txn *txn)
{
    int (*real)(MDB_txn *);
    int code;

    *(void **)&real = dlsym(RTLD_NEXT, "mdb_txn_renew");
    code = real(txn);
    for (int i = 0; i < 2 && overtaking != NULL; i++)
        assert_int_equal(
            env_write(overtaking, &(struct write){.state = &(struct env_state){.index = 3}}), 0);
    overtaking = NULL;
    return code;
}

int mdb_get(MDB_txn *txn, MDB_dbi dbi, MDB_val *key, MDB_val *data)
{
    int (*real)(MDB_txn *, MDB_dbi, MDB_val *, MDB_val *);

    *(void **)&real = dlsym(RTLD_NEXT, "mdb_get");
    return atomic_exchange(&loses_catalog, false) ? MDB_CORRUPTED : real(txn, dbi, key, data);
}

char *mdb_version(int *major, int *minor, int *patch)
{
    char *(*real)(int *, int *, int *);

    *(void **)&real = dlsym(RTLD_NEXT, "mdb_version");
    if (other_version == NULL)
        return real(major, minor, patch);
    *major = other_version[0];
    *minor = other_version[1];
    *patch = other_version[2];
    return NULL;
}

static struct fixture *open_filled(void **state)
{
    struct fixture *f = *state;

    store_reopen(f);
    assert_int_equal(put(f, 1, "a", "1", 1), DKV_OK);
    assert_int_equal(put(f, 2, "b", "2", 1), DKV_OK);
    assert_int_equal(put(f, 3, "c", "3", 1), DKV_OK);
    assert_int_equal(sync_now(f), 3);
    return f;
}

static struct view *view_of(const struct fixture *f)
{
    return &((struct lmdb_reader *)f->reader)->view;
}

static void test_a_reader_that_commits_overtake_begins_again(void **state)
{
    struct fixture *f = open_filled(state);
    uint64_t before;

    assert_value(f, "a", "1");
    before = view_of(f)->txn_id;
    overtaking = &store_of(f->store)->env;
    assert_value(f, "a", "1");
    assert_int_equal(view_of(f)->txn_id, before + 2);
}

static void test_a_read_in_a_wrong_view_is_repeated(void **state)
{
    struct fixture *f = open_filled(state);
    struct collected got = {0};

    assert_value(f, "a", "1");
    view_of(f)->content[0].root++;
    assert_value(f, "b", "2");
    view_of(f)->content[0].root++;
    assert_int_equal(scan_into(f->reader, "", "", 0, &got), DKV_OK);
    assert_string_equal(got.text, "a=1 b=2 c=3 ");
    assert_int_equal(f->errors_logged, 0);
}

static int shrink_view(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct view *view = read->op.plugin[1];

    (void)key, (void)value;
    view->map.pages = 0;
    return 0;
}

static void test_a_scan_whose_view_goes_wrong_may_be_tried_again(void **state)
{
    static const char large[2 * PAGE_BYTES];
    struct fixture *f = open_filled(state);
    struct dkv_scan scan = {.read = {.op.plugin[1] = view_of(f), .emit = shrink_view}};

    assert_int_equal(put(f, 4, "d", large, sizeof(large)), DKV_OK);
    assert_int_equal(sync_now(f), 4);
    assert_int_equal(lmdb_scan(f->reader, &scan), DKV_EUNAVAIL);
    assert_value(f, "a", "1");
    assert_int_equal(f->errors_logged, 0);
}

static void test_a_snapshot_with_a_wrong_view_is_cancelled(void **state)
{
    struct fixture *f = open_filled(state);
    struct dkv_snapshot *snapshot;
    int status;

    assert_int_equal(lmdb_snapshot_open(f->store, &snapshot), DKV_OK);
    loses_catalog = true;
    status = lmdb_snapshot_read(snapshot, &(struct dkv_snapshot_read){0});
    lmdb_snapshot_close(snapshot);
    assert_int_equal(status, DKV_ECANCELED);
    assert_int_equal(f->errors_logged, 0);
}

static void test_another_library_touches_no_file(void **state)
{
    static const int versions[][3] = {{1, 0, 1}, {0, 9, 90}, {0, 10, 24}, {0, 9, 16}};
    struct fixture *f = open_filled(state);
    struct dkv_store_args args = {
        .size = sizeof(args), .options = &f->options, .flags = DKV_OPEN_ANEW};
    struct dkv_store *store;

    store_shut(f);
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
        struct dkv_error err = {0};

        other_version = versions[i];
        assert_int_equal(dkv_plugin.ops.storage->open(&args, &store, &err), DKV_ENOTSUP);
        assert_non_null(strstr(err.text, "needs LMDB 0.9"));
    }
    other_version = NULL;
    store_reopen(f);
    assert_value(f, "a", "1");
}

static int open_with_version_at(struct fixture *f, off_t offset, uint32_t version)
{
    const uint32_t words[] = {0xbeefc0de, version};
    struct dkv_store *store;
    char path[128];
    int fd;

    (void)snprintf(path, sizeof(path), "%s/data.mdb", f->path);
    fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, words, sizeof(words), offset), sizeof(words));
    (void)close(fd);
    return store_try_open(f, &store, &(struct dkv_error){0});
}

static void test_both_meta_pages_tell_a_file_of_another_version(void **state)
{
    struct fixture *f = open_filled(state);

    store_shut(f);
    assert_int_equal(open_with_version_at(f, PAGE_HEADER, 3), DKV_ECORRUPT);
    assert_int_equal(open_with_version_at(f, PAGE_BYTES + PAGE_HEADER, 3), DKV_ENOTSUP);
    assert_int_equal(open_with_version_at(f, PAGE_HEADER, 1), DKV_ECORRUPT);
    assert_int_equal(open_with_version_at(f, PAGE_HEADER + 8, 3), DKV_ECORRUPT);
    assert_int_equal(open_with_version_at(f, PAGE_BYTES + PAGE_HEADER + 8, 3), DKV_ENOTSUP);
}

#define T(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_a_reader_that_commits_overtake_begins_again),
        T(test_a_read_in_a_wrong_view_is_repeated),
        T(test_a_scan_whose_view_goes_wrong_may_be_tried_again),
        T(test_a_snapshot_with_a_wrong_view_is_cancelled),
        T(test_both_meta_pages_tell_a_file_of_another_version),
        T(test_another_library_touches_no_file),
    };

    return cmocka_run_group_tests_name("lmdb/intact", tests, NULL, NULL);
}
