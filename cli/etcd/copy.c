#include "cli/etcd/copy.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/human.h"
#include "base/mem.h"
#include "cli/etcd/changes.h"
#include "cli/etcd/users.h"
#include "cli/fields.h"
#include "cli/term/term.h"
#include "kv/lease.h"
#include "kv/txn.h"

enum {
    /* etcd limits a page by keys only, so their number follows the size of the last page. */
    PAGE_KEYS_FIRST = 16,
    PAGE_KEYS_MAX = 2000,
    PAGE_BYTES_WANTED = 4 << 20,
    PAGE_BYTES_MAX = 16 << 20 /* the largest value in base64 fits */
};

struct copy {
    struct gateway *gateway;
    struct etcd_backup backup;
    struct buf next; /* the least key that may still come */
    struct buf key, value;
    uint64_t keys;
    uint64_t expired_keys; /* whose lease has ended while etcd was read */
    struct progress progress;
};

static bool get_u64_field(const json_t *object, const char *name, uint64_t *number_out)
{
    int64_t number;
    bool is_valid = gateway_get_number(object, name, &number);

    *number_out = (uint64_t)number;
    return is_valid;
}

/* --- leases --- */

static int compare_ids(const void *a, const void *b)
{
    const uint64_t *one = a, *other = b;

    return (*one > *other) - (*one < *other);
}

static int list_leases(struct copy *copy)
{
    int exit = gateway_do(copy->gateway, "/v3/lease/leases", json_object());
    const json_t *leases = json_object_get(copy->gateway->call.json, "leases");
    size_t count = json_array_size(leases);
    uint64_t *ids = xcalloc(count + 1, sizeof(*ids));

    for (size_t i = 0; i < count && exit == CTL_OK; i++) {
        if (!get_u64_field(json_array_get(leases, i), "ID", &ids[i]) || ids[i] == 0)
            exit = gateway_refuse_answer(copy->gateway);
    }
    qsort(ids, count, sizeof(*ids), compare_ids);
    for (size_t i = 0; i < count && exit == CTL_OK; i++)
        (void)etcd_backup_add_lease(&copy->backup, ids[i]);
    free(ids);
    return exit;
}

/* etcd rounds the time that is left down, and no lease may end early.  A lease that has ended
 * meanwhile takes its keys with it right after the restore. */
static int copy_lease(struct copy *copy, struct etcd_lease *lease)
{
    int64_t left_s, granted_s;
    int exit = gateway_do(copy->gateway, "/v3/lease/timetolive",
                          json_pack("{so}", "ID", gateway_number((int64_t)lease->id)));

    if (exit != CTL_OK)
        return exit;
    if (!gateway_get_number(copy->gateway->call.json, "TTL", &left_s) ||
        !gateway_get_number(copy->gateway->call.json, "grantedTTL", &granted_s) || granted_s < 0 ||
        (uint64_t)granted_s > KV_TTL_MS_MAX / 1000)
        return gateway_refuse_answer(copy->gateway);
    if (left_s >= 0 && granted_s > 0) {
        lease->ttl_ms = 1000 * (uint64_t)granted_s;
        lease->left_ms = 1000 * (uint64_t)(left_s < granted_s ? left_s + 1 : granted_s);
    } else if (lease->keys > 0) {
        lease->ttl_ms = lease->left_ms = 1;
        copy->expired_keys += lease->keys;
    }
    return CTL_OK;
}

static int copy_leases(struct copy *copy)
{
    int exit = CTL_OK;

    progress_start(&copy->progress, "Reading", "leases", copy->backup.leases.count);
    for (size_t i = 0; i < copy->backup.leases.count && exit == CTL_OK; i++) {
        exit = copy_lease(copy, &copy->backup.leases.at[i]);
        progress_update(&copy->progress, i + 1);
    }
    (void)progress_finish(&copy->progress);
    return exit;
}

/* --- keys --- */

static int take_key(struct copy *copy, const json_t *kv)
{
    struct etcd_key key;

    if (!gateway_get_bytes(kv, "key", &copy->key) ||
        !gateway_get_bytes(kv, "value", &copy->value) ||
        !get_u64_field(kv, "create_revision", &key.create_revision) ||
        !get_u64_field(kv, "mod_revision", &key.revision) ||
        !get_u64_field(kv, "version", &key.version) || !get_u64_field(kv, "lease", &key.lease))
        return gateway_refuse_answer(copy->gateway);
    key.key = slice_of_buf(&copy->key);
    key.value = slice_of_buf(&copy->value);
    if (!etcd_key_is_valid(&key, copy->backup.revision) ||
        kv_key_compare(key.key, slice_of_buf(&copy->next)) < 0)
        return gateway_refuse_answer(copy->gateway);
    buf_set(&copy->next, key.key);
    buf_add_u8(&copy->next, 0);
    copy->keys++;
    return etcd_backup_add_key(&copy->backup, &key);
}

static int take_page(struct copy *copy, const json_t *page)
{
    const json_t *kvs = json_object_get(page, "kvs");
    int64_t count;
    int exit = CTL_OK;

    if (gateway_revision_of(page) == 0 || !gateway_get_number(page, "count", &count) ||
        (field_is_true(page, "more") && json_array_size(kvs) == 0))
        return gateway_refuse_answer(copy->gateway);
    if (copy->backup.revision == 0) {
        copy->progress.total = (uint64_t)count;
        etcd_backup_begin(&copy->backup, copy->gateway->client.endpoints[0].url,
                          (uint64_t)gateway_revision_of(page));
    }
    for (size_t i = 0; i < json_array_size(kvs) && exit == CTL_OK; i++)
        exit = take_key(copy, json_array_get(kvs, i));
    progress_update(&copy->progress, copy->keys);
    return exit;
}

/* Lowers *limit until the page fits into memory. */
static int fetch_page(struct copy *copy, size_t *limit)
{
    struct call *call = &copy->gateway->call;

    call->answer_max = PAGE_BYTES_MAX;
    for (;;) {
        json_t *request = gateway_keys_from(slice_of_buf(&copy->next));

        json_object_set_new(request, "limit", gateway_number((int64_t)*limit));
        json_object_set_new(request, "revision", gateway_number((int64_t)copy->backup.revision));
        (void)gateway_try(copy->gateway, "/v3/kv/range", request);
        if (!call_failed_with(call, "answer_too_long") || *limit == 1)
            break;
        *limit = (*limit + 7) / 8;
    }
    call->answer_max = 0;
    if (call_failed_with(call, "answer_too_long"))
        return say_error(CTL_LIMIT,
                         "key number %" PRIu64 " has a value above %s, which no cluster takes; "
                         "it can be skipped only in a snapshot file",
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

static void warn_of_losses(const struct copy *copy)
{
    if (copy->expired_keys > 0)
        say_warning("leases have ended meanwhile, so %" PRIu64
                    " key%s will go right after the restore",
                    copy->expired_keys, human_plural(copy->expired_keys));
}

static int run(struct copy *copy, struct buf *users)
{
    int exit = list_leases(copy);

    if (exit == CTL_OK)
        exit = copy_keys(copy);
    if (exit == CTL_OK)
        exit = etcd_backup_end_keys(&copy->backup);
    if (exit == CTL_OK)
        exit = copy_leases(copy);
    if (exit == CTL_OK)
        exit = users_read_from_etcd(copy->gateway, users);
    if (exit == CTL_OK)
        exit = changes_check(copy->gateway, (int64_t)copy->backup.revision);
    if (exit != CTL_OK)
        return exit;
    warn_of_losses(copy);
    return etcd_backup_end(&copy->backup, slice_of_buf(users));
}

int copy_etcd(struct gateway *gateway, const struct etcd_backup_config *config)
{
    struct copy copy = {.gateway = gateway, .backup.config = config};
    struct buf users = {0};
    int exit = run(&copy, &users);

    etcd_backup_fini(&copy.backup);
    buf_fini(&copy.next);
    buf_fini(&copy.key);
    buf_fini(&copy.value);
    buf_fini(&users);
    return exit;
}
