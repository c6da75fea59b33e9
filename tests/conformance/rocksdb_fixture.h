/* The store of rocksdb's tests, its faults, and calls to it. One file of a program includes this.
 * The program's pread(), write() and fallocate() take the place of the C library's. */
#ifndef CONFORMANCE_ROCKSDB_FIXTURE_H
#define CONFORMANCE_ROCKSDB_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "storage/rocksdb/store.h"

enum { PATIENCE_S = 120, BATCH_KEYS = 100, KEY_BYTES = 8, SMALL = 100, LARGE = 2000 };

#define WAIT_FOR(condition)                                                                        \
    for (time_t began = time(NULL); !(condition); run_loop())                                      \
    assert_true(time(NULL) - began < PATIENCE_S)

extern const struct dkv_plugin dkv_plugin;

static const struct dkv_storage_ops *ops;
static struct options options;
static struct event_base *loop;
static struct dkv_store *store;
static struct dkv_reader *reader;
static char folder[256];

static _Atomic uint64_t clock_ms, announced;
static atomic_bool flushes_hang, reads_hang, compactions_hang;
static atomic_int compactions_to_hang;
static atomic_int write_error;
static _Thread_local unsigned own_reads;

static void hang_while(atomic_bool *flag)
{
    while (atomic_load(flag))
        (void)usleep(1000);
}

DKV_EXPORT ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    own_reads++;
    hang_while(&reads_hang);
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

static bool is_table(int fd)
{
    char link[32], path[PATH_MAX] = "";

    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, ".sst") != NULL;
}

static bool is_compaction_thread(void)
{
    char name[16] = "";

    (void)pthread_getname_np(pthread_self(), name, sizeof(name));
    return strstr(name, "rocksdb:low") == name;
}

DKV_EXPORT ssize_t write(int fd, const void *buf, size_t n)
{
    int error = write_error;

    if (compactions_hang && is_compaction_thread() && is_table(fd) && compactions_to_hang-- > 0)
        hang_while(&compactions_hang);
    if (error == 0 || fd <= STDERR_FILENO)
        return syscall(SYS_write, fd, buf, n);
    errno = error;
    return -1;
}

DKV_EXPORT int fallocate(int fd, int mode, off_t offset, off_t len)
{
    errno = write_error;
    return errno != 0 ? -1 : (int)syscall(SYS_fallocate, fd, mode, offset, len);
}

static void host_log(void *ctx, int level, const char *format, ...)
{
    (void)ctx;
    (void)level;
    (void)format;
}

static uint64_t host_now_ms(void *ctx)
{
    (void)ctx;
    return clock_ms;
}

static void host_before_commit(void *ctx, uint64_t index)
{
    (void)ctx;
    announced = index;
    hang_while(&flushes_hang);
}

static void run_loop(void)
{
    (void)usleep(1000);
    (void)event_base_loop(loop, EVLOOP_NONBLOCK);
}

static int open_store(void)
{
    static const struct dkv_host host = {.size = sizeof(host),
                                         .log = host_log,
                                         .now_ms = host_now_ms,
                                         .before_commit = host_before_commit};
    struct dkv_store_args args = {
        .size = sizeof(args), .host = &host, .options = &options, .home = loop};
    struct dkv_error err = {0};
    int status = ops->open(&args, &store, &err);

    return status == DKV_OK ? ops->reader_open(store, loop, &reader, &err) : status;
}

static void close_store(void)
{
    if (store == NULL)
        return;
    ops->reader_close(reader);
    ops->close(store);
    store = NULL;
}

static void reopen(void)
{
    close_store();
    assert_int_equal(open_store(), DKV_OK);
}

static int set_up(void **state)
{
    const char *parent = getenv("TEST_TMP");

    (void)state;
    (void)snprintf(folder, sizeof(folder), "%s/dkv-rocksdb.XXXXXX", parent ? parent : "/var/tmp");
    options = (struct options){.path = mkdtemp(folder),
                               .cache_size = 64 << 20,
                               .write_buffer = 64 << 10,
                               .blob_min = 1024,
                               .flush_interval_ms = UINT64_MAX,
                               .open_files = 20,
                               .read_threads = 2};
    ops = dkv_plugin.ops.storage;
    loop = event_base_new();
    announced = 0;
    return open_store();
}

static int remove_one(const char *path, const struct stat *file, int type, struct FTW *place)
{
    (void)file;
    (void)type;
    (void)place;
    return remove(path);
}

static int tear_down(void **state)
{
    (void)state;
    flushes_hang = reads_hang = compactions_hang = false;
    write_error = 0;
    close_store();
    event_base_free(loop);
    return nftw(folder, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

/* --- calls; a value follows from its key's number, and does not compress --- */

struct call {
    union {
        struct dkv_op op;
        struct dkv_get get;
        struct dkv_scan scan;
        struct dkv_snapshot_read view;
        struct dkv_apply apply;
        struct dkv_index index;
    } as;
    int status;
    bool is_reverse;
    unsigned next; /* the number of the key that has to be emitted next */
    char key[KEY_BYTES + 1];
};

static struct call reading, writing;

static struct dkv_slice make_key(unsigned number, char *to)
{
    (void)snprintf(to, KEY_BYTES + 1, "%08x", number);
    return (struct dkv_slice){to, KEY_BYTES};
}

static struct dkv_slice make_value(unsigned number, size_t len, char *to)
{
    for (size_t i = 0; i < len; i++)
        to[i] = (char)rand_r(&number);
    return (struct dkv_slice){to, len};
}

static const struct dkv_mutation *make_batch(unsigned first, size_t value_len)
{
    static struct dkv_mutation batch[BATCH_KEYS];
    static char keys[BATCH_KEYS][KEY_BYTES + 1], values[BATCH_KEYS][LARGE];

    for (unsigned i = 0; i < BATCH_KEYS; i++)
        batch[i] = (struct dkv_mutation){.kind = value_len != 0 ? DKV_PUT : DKV_DELETE,
                                         .key = make_key(first + i, keys[i]),
                                         .value = make_value(first + i, value_len, values[i])};
    return batch;
}

static void on_done(struct dkv_op *op, int status)
{
    ((struct call *)op)->status = status;
}

static int on_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct call *call = (struct call *)read;
    unsigned number = call->is_reverse ? --call->next : call->next++;
    char wanted[LARGE];

    assert_int_equal(key.len, KEY_BYTES);
    assert_memory_equal(key.data, make_key(number, wanted).data, KEY_BYTES);
    assert_true(value.len == SMALL || value.len == LARGE);
    assert_memory_equal(value.data, make_value(number, value.len, wanted).data, value.len);
    return 0;
}

static int await(const struct call *call)
{
    WAIT_FOR(call->status != DKV_PENDING);
    return call->status;
}

static uint64_t applied(void)
{
    struct dkv_index index = {0};

    assert_int_equal(ops->applied(store, &index), DKV_OK);
    return index.index;
}

static struct call *begin_batch(const struct dkv_mutation *mutations, size_t count)
{
    writing.as.apply = (struct dkv_apply){
        .op.done = on_done, .index = applied() + 1, .mutations = mutations, .count = count};
    writing.status = ops->apply(store, &writing.as.apply);
    return &writing;
}

/* A length of 0 deletes the keys. */
static struct call *begin_apply(unsigned first, size_t value_len)
{
    return begin_batch(make_batch(first, value_len), BATCH_KEYS);
}

static void write_keys(unsigned count, size_t value_len)
{
    for (unsigned first = 0; first < count; first += BATCH_KEYS)
        assert_int_equal(await(begin_apply(first, value_len)), DKV_OK);
}

static struct call *begin_sync(void)
{
    writing.as.index = (struct dkv_index){.op.done = on_done};
    writing.status = ops->sync(store, &writing.as.index);
    return &writing;
}

static struct call *begin_get(unsigned number, uint64_t deadline_ms)
{
    reading.as.get = (struct dkv_get){
        .read = {.op = {.done = on_done, .deadline_ms = deadline_ms}, .emit = on_record},
        .key = make_key(number, reading.key)};
    reading.next = number;
    reading.status = ops->get(reader, &reading.as.get);
    return &reading;
}

static struct call *begin_scan_expecting(unsigned first, uint64_t limit)
{
    reading.as.scan =
        (struct dkv_scan){.read = {.op.done = on_done, .emit = on_record}, .limit = limit};
    reading.next = first;
    reading.status = ops->scan(reader, &reading.as.scan);
    return &reading;
}

static struct call *begin_scan(uint64_t limit)
{
    return begin_scan_expecting(0, limit);
}

static struct database *current(void)
{
    struct database *database = store_acquire(store_of(store));

    store_release(database);
    return database;
}

static void restore_keys(unsigned count, size_t value_len)
{
    struct dkv_restore *restore;

    assert_int_equal(ops->restore_open(store, 1, &restore), DKV_OK);
    for (unsigned first = 0; first < count; first += BATCH_KEYS) {
        struct dkv_restore_write part = {.puts = make_batch(first, value_len), .count = BATCH_KEYS};

        assert_int_equal(ops->restore_write(restore, &part), DKV_OK);
    }
    assert_int_equal(ops->restore_commit(restore, &(struct dkv_op){0}), DKV_OK);
}

#endif
