#include "cli/etcd/copy.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/codec.h"
#include "cli/etcd/changes.h"
#include "cli/etcd/users.h"
#include "cli/fields.h"
#include "cli/term/human.h"
#include "cli/term/term.h"
#include "kv/files/backup.h"
#include "kv/txn.h"

enum {
    /* etcd limits a page by keys only, so their number follows the size of the last page. */
    PAGE_KEYS_FIRST = 16,
    PAGE_KEYS_MAX = 2000,
    PAGE_BYTES_WANTED = 4 << 20,
    PAGE_BYTES_MAX = 16 << 20, /* the largest value in base64 fits */
    MISFITS_SHOWN_MAX = 20
};

struct lease_use {
    int64_t id;
    uint64_t keys, bytes;
};

struct copy {
    struct gateway *gateway;
    const struct copy_config *config;
    struct kv_backup_writer writer;
    struct buf out;
    int64_t revision;  /* 0 before the first page */
    struct buf leases; /* struct lease_use, ordered by id */
    struct buf next;   /* the least key that may still come */
    struct buf key, value, stored_key, stored;
    uint64_t keys, misfits;
    uint64_t expired_keys; /* whose lease has ended while etcd was read */
    struct progress progress;
};

/* --- the file --- */

static int flush(struct copy *copy)
{
    bool is_written = copy->config->write(copy->config->context, slice_of_buf(&copy->out));

    buf_reset(&copy->out);
    return is_written ? CTL_OK : CTL_FAILED;
}

static void begin_file(struct copy *copy)
{
    struct kv_backup_info info = {
        .cluster = "etcd", .time_s = (uint64_t)time(NULL), .revision = (uint64_t)copy->revision};

    (void)snprintf(info.node, sizeof(info.node), "%.*s", (int)sizeof(info.node) - 1,
                   copy->gateway->client.endpoints[0].url);
    kv_backup_begin(&copy->writer, &info, &copy->out);
}

static void add_record(struct copy *copy, uint8_t space, struct dkv_slice key,
                       const struct kv_record *record)
{
    buf_reset(&copy->stored_key);
    buf_add_u8(&copy->stored_key, space);
    buf_add(&copy->stored_key, key.data, key.len);
    kv_backup_add(&copy->writer, slice_of_buf(&copy->stored_key),
                  kv_record_encode(buf_reserve(&copy->stored, kv_record_size(record)), record),
                  &copy->out);
}

static void add_own_record(struct copy *copy, struct dkv_slice key, struct dkv_slice value)
{
    const struct kv_record record = {.changes = 1,
                                     .create_revision = (uint64_t)copy->revision,
                                     .revision = (uint64_t)copy->revision,
                                     .value = value};

    add_record(copy, KV_SPACE_OWN, key, &record);
}

/* Takes the text.  The reading goes on, so that one run names what has to be changed. */
static void report_misfit(struct copy *copy, struct buf *text)
{
    if (copy->misfits++ < MISFITS_SHOWN_MAX)
        say_error(CTL_LIMIT, "%s", text_of_buf(text));
    buf_fini(text);
}

/* --- leases --- */

static struct lease_use *leases_of(const struct copy *copy, size_t *count_out)
{
    *count_out = copy->leases.len / sizeof(struct lease_use);
    return (void *)copy->leases.data;
}

static int compare_leases(const void *a, const void *b)
{
    const struct lease_use *one = a, *other = b;

    return (one->id > other->id) - (one->id < other->id);
}

static void sort_leases(struct copy *copy)
{
    size_t count;
    struct lease_use *leases = leases_of(copy, &count);

    if (count > 0)
        qsort(leases, count, sizeof(*leases), compare_leases);
}

static struct lease_use *find_lease(const struct copy *copy, int64_t id)
{
    size_t count;
    struct lease_use *leases = leases_of(copy, &count), wanted = {.id = id};

    return count == 0 ? NULL : bsearch(&wanted, leases, count, sizeof(*leases), compare_leases);
}

static int list_leases(struct copy *copy)
{
    int exit = gateway_do(copy->gateway, "/v3/lease/leases", json_object());
    const json_t *leases = json_object_get(copy->gateway->call.json, "leases");

    for (size_t i = 0; i < json_array_size(leases) && exit == CTL_OK; i++) {
        struct lease_use lease = {0};

        if (!gateway_get_number(json_array_get(leases, i), "ID", &lease.id) || lease.id == 0)
            exit = gateway_refuse_answer(copy->gateway);
        buf_add(&copy->leases, &lease, sizeof(lease));
    }
    sort_leases(copy);
    return exit;
}

static void attach(struct copy *copy, struct dkv_slice key, const struct kv_record *record)
{
    struct lease_use *lease = find_lease(copy, (int64_t)record->lease);
    uint8_t name[KV_ATTACHMENT_KEY_BYTES_MAX], size[sizeof(uint32_t)];

    /* It was granted just after the list was made. */
    if (lease == NULL) {
        buf_add(&copy->leases, &(struct lease_use){.id = (int64_t)record->lease}, sizeof(*lease));
        sort_leases(copy);
        lease = find_lease(copy, (int64_t)record->lease);
    }
    dkv_assert(lease != NULL);
    lease->keys++;
    lease->bytes += kv_change_size(key, record);
    put_u32(size, (uint32_t)kv_change_size(key, record));
    add_own_record(copy, kv_attachment_key(name, record->lease, key),
                   (struct dkv_slice){size, sizeof(size)});
}

static void check_lease(struct copy *copy, const struct lease_use *use)
{
    struct buf text = {0};

    if (use->keys <= KV_CHANGE_KEYS_MAX && use->bytes <= KV_CHANGE_BYTES_MAX)
        return;
    buf_addf(&text, "the lease %016" PRIx64 " has %" PRIu64 " keys and %s; dkv takes %d and %s",
             (uint64_t)use->id, use->keys, human_size((double)use->bytes).text, KV_CHANGE_KEYS_MAX,
             human_size(KV_CHANGE_BYTES_MAX).text);
    report_misfit(copy, &text);
}

/* etcd rounds the time that is left down, and no lease may end early.  A lease that has ended
 * meanwhile takes its keys with it right after the restore. */
static int copy_lease(struct copy *copy, const struct lease_use *use)
{
    uint8_t name[KV_LEASE_KEY_BYTES], value[KV_LEASE_VALUE_BYTES_MAX];
    struct kv_lease lease = {.id = (uint64_t)use->id, .ttl_ms = 1, .deadline_ms = 1};
    int64_t left_s, granted_s;
    int exit = gateway_do(copy->gateway, "/v3/lease/timetolive",
                          json_pack("{so}", "ID", gateway_number(use->id)));

    if (exit != CTL_OK)
        return exit;
    if (!gateway_get_number(copy->gateway->call.json, "TTL", &left_s) ||
        !gateway_get_number(copy->gateway->call.json, "grantedTTL", &granted_s) || granted_s < 0 ||
        (uint64_t)granted_s > KV_TTL_MS_MAX / 1000)
        return gateway_refuse_answer(copy->gateway);
    if (left_s >= 0 && granted_s > 0) {
        lease.ttl_ms = 1000 * (uint64_t)granted_s;
        lease.deadline_ms = 1000 * (uint64_t)(left_s < granted_s ? left_s + 1 : granted_s);
    } else if (use->keys == 0) {
        return CTL_OK;
    } else {
        copy->expired_keys += use->keys;
    }
    add_own_record(copy, kv_lease_key(name, lease.id), kv_lease_encode(value, &lease));
    return flush(copy);
}

static int copy_leases(struct copy *copy)
{
    size_t count;
    const struct lease_use *leases = leases_of(copy, &count);
    int exit = CTL_OK;

    progress_start(&copy->progress, "Reading", "leases", count);
    for (size_t i = 0; i < count && exit == CTL_OK; i++) {
        exit = copy_lease(copy, &leases[i]);
        progress_update(&copy->progress, i + 1);
    }
    (void)progress_finish(&copy->progress);
    return exit;
}

/* --- keys --- */

static bool check_key(struct copy *copy, int64_t version)
{
    struct dkv_slice key = slice_of_buf(&copy->key);
    struct buf text = {0};
    char why[100];

    if (kv_key_is_own(key))
        (void)snprintf(why, sizeof(why), "begins with a zero byte, which dkv reserves");
    else if (key.len > copy->config->key_max)
        (void)snprintf(why, sizeof(why), "has %zu bytes, and --key-max is %" PRIu64, key.len,
                       copy->config->key_max);
    else if (copy->value.len > copy->config->value_max)
        (void)snprintf(why, sizeof(why), "has a value of %zu bytes, and --value-max is %" PRIu64,
                       copy->value.len, copy->config->value_max);
    else if (version > UINT32_MAX)
        (void)snprintf(why, sizeof(why), "has a version above %" PRIu32, UINT32_MAX);
    else
        return true;
    buf_add_text(&text, "the key ");
    gateway_show_key(&text, key);
    buf_addf(&text, " %s", why);
    report_misfit(copy, &text);
    return false;
}

/* False if it is no record that etcd could have sent next. */
static bool take_key(struct copy *copy, const json_t *kv)
{
    int64_t created, revision, version, lease;
    struct kv_record record;

    if (!gateway_get_bytes(kv, "key", &copy->key) ||
        !gateway_get_bytes(kv, "value", &copy->value) ||
        !gateway_get_number(kv, "create_revision", &created) ||
        !gateway_get_number(kv, "mod_revision", &revision) ||
        !gateway_get_number(kv, "version", &version) || !gateway_get_number(kv, "lease", &lease))
        return false;
    if (copy->key.len == 0 || version < 1 || created < 1 || created > revision ||
        revision > copy->revision ||
        kv_key_compare(slice_of_buf(&copy->key), slice_of_buf(&copy->next)) < 0)
        return false;
    buf_reset(&copy->next);
    buf_add(&copy->next, copy->key.data, copy->key.len);
    buf_add_u8(&copy->next, 0);
    copy->keys++;
    if (!check_key(copy, version))
        return true;
    record = (struct kv_record){.changes = (uint32_t)version,
                                .create_revision = (uint64_t)created,
                                .revision = (uint64_t)revision,
                                .value = slice_of_buf(&copy->value),
                                .lease = (uint64_t)lease};
    add_record(copy, KV_SPACE_USER, slice_of_buf(&copy->key), &record);
    if (lease != 0)
        attach(copy, slice_of_buf(&copy->key), &record);
    return true;
}

static int take_page(struct copy *copy, const json_t *page)
{
    const json_t *kvs = json_object_get(page, "kvs");
    int64_t count;

    if (gateway_revision_of(page) == 0 || !gateway_get_number(page, "count", &count) ||
        (field_is_true(page, "more") && json_array_size(kvs) == 0))
        return gateway_refuse_answer(copy->gateway);
    if (copy->revision == 0) {
        copy->revision = gateway_revision_of(page);
        copy->progress.total = (uint64_t)count;
        begin_file(copy);
    }
    for (size_t i = 0; i < json_array_size(kvs); i++) {
        if (!take_key(copy, json_array_get(kvs, i)))
            return gateway_refuse_answer(copy->gateway);
    }
    progress_update(&copy->progress, copy->keys);
    return flush(copy);
}

/* Lowers *limit until the page fits into memory. */
static int fetch_page(struct copy *copy, size_t *limit)
{
    struct call *call = &copy->gateway->call;

    call->answer_max = PAGE_BYTES_MAX;
    for (;;) {
        json_t *request = gateway_keys_from(slice_of_buf(&copy->next));

        json_object_set_new(request, "limit", gateway_number((int64_t)*limit));
        json_object_set_new(request, "revision", gateway_number(copy->revision));
        (void)gateway_try(copy->gateway, "/v3/kv/range", request);
        if (!call_failed_with(call, "answer_too_long") || *limit == 1)
            break;
        *limit = (*limit + 7) / 8;
    }
    call->answer_max = 0;
    if (call_failed_with(call, "answer_too_long"))
        return say_error(CTL_LIMIT,
                         "key number %" PRIu64 " has a value above %s, which no cluster takes",
                         copy->keys + 1, human_size(KV_VALUE_BYTES_MAX).text);
    return call_report(call);
}

static size_t next_limit(size_t limit, size_t page_bytes)
{
    if (page_bytes > PAGE_BYTES_WANTED)
        return (limit + 1) / 2;
    if (page_bytes > PAGE_BYTES_WANTED / 2)
        return limit;
    return 2 * limit < PAGE_KEYS_MAX ? 2 * limit : PAGE_KEYS_MAX;
}

static int copy_keys(struct copy *copy)
{
    const struct call *call = &copy->gateway->call;
    size_t limit = PAGE_KEYS_FIRST;
    int exit;

    progress_start(&copy->progress, "Reading", "keys", 0);
    do {
        exit = fetch_page(copy, &limit);
        if (exit == CTL_OK)
            exit = take_page(copy, call->json);
        limit = next_limit(limit, call->answer.len);
    } while (exit == CTL_OK && field_is_true(call->json, "more"));
    (void)progress_finish(&copy->progress);
    return exit;
}

/* --- the whole --- */

static int check_fit(struct copy *copy)
{
    size_t count;
    const struct lease_use *leases = leases_of(copy, &count);

    for (size_t i = 0; i < count; i++)
        check_lease(copy, &leases[i]);
    if (copy->misfits == 0)
        return CTL_OK;
    return say_error(CTL_LIMIT,
                     "%" PRIu64 " %s not fit dkv. Change %s in etcd, or raise cluster.key_max or "
                     "cluster.value_max and give them as --key-max and --value-max, as in 4MiB",
                     copy->misfits, copy->misfits == 1 ? "key or lease does" : "keys or leases do",
                     copy->misfits == 1 ? "it" : "them");
}

static int copy_users(struct copy *copy)
{
    struct buf document = {0};
    int exit = users_read_from_etcd(copy->gateway, &document);

    if (document.len > 0)
        add_own_record(copy, (struct dkv_slice){KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS) - 1},
                       slice_of_buf(&document));
    buf_fini(&document);
    return exit;
}

static void warn_of_losses(const struct copy *copy)
{
    if (copy->expired_keys > 0)
        say_warning("leases have ended meanwhile, so %" PRIu64
                    " key%s will go right after the restore",
                    copy->expired_keys, human_plural(copy->expired_keys));
}

static int run(struct copy *copy)
{
    int exit = list_leases(copy);

    if (exit == CTL_OK)
        exit = copy_keys(copy);
    if (exit == CTL_OK)
        exit = check_fit(copy);
    if (exit == CTL_OK)
        exit = copy_leases(copy);
    if (exit == CTL_OK)
        exit = copy_users(copy);
    if (exit == CTL_OK)
        exit = changes_check(copy->gateway, copy->revision);
    if (exit != CTL_OK)
        return exit;
    warn_of_losses(copy);
    kv_backup_end(&copy->writer, &copy->out);
    return flush(copy);
}

int copy_etcd(struct gateway *gateway, const struct copy_config *config)
{
    struct copy copy = {.gateway = gateway, .config = config};
    struct buf *const buffers[] = {&copy.out,   &copy.leases,     &copy.next,  &copy.key,
                                   &copy.value, &copy.stored_key, &copy.stored};
    int exit;

    dkv_assert(config->key_max <= KV_KEY_BYTES_MAX && config->value_max <= KV_VALUE_BYTES_MAX);
    exit = run(&copy);
    kv_backup_writer_fini(&copy.writer);
    for (size_t i = 0; i < sizeof(buffers) / sizeof(buffers[0]); i++)
        buf_fini(buffers[i]);
    return exit;
}
