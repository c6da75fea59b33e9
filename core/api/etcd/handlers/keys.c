#include "api/etcd/handlers/keys.h"
#include "kv/txn.h"

/* Makes it the first key after all that begin with it.  False: there is none. */
static bool step_over(ProtobufCBinaryData *prefix)
{
    size_t len = prefix->len;

    while (len > 0 && prefix->data[len - 1] == 0xff)
        len--;
    if (len == 0)
        return false;
    prefix->data[len - 1]++;
    prefix->len = len;
    return true;
}

/* No key lies between a long bound and the result.  False: all keys are below the bound. */
static bool shorten(ProtobufCBinaryData *bound, size_t bound_max)
{
    if (bound->len <= bound_max)
        return true;
    bound->len = bound_max;
    return step_over(bound);
}

static bool is_unbounded(ProtobufCBinaryData range_end)
{
    return range_end.len == 1 && range_end.data[0] == 0;
}

static bool is_prefix(ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    if (end.len > key.len || memcmp(key.data, end.data, end.len - 1) != 0 ||
        key.data[end.len - 1] + 1 != end.data[end.len - 1])
        return false;
    for (size_t i = end.len; i < key.len; i++) {
        if (key.data[i] != 0xff)
            return false;
    }
    return true;
}

/* It stays at the key, so that the rights on that key decide. */
static struct kv_range nothing_at(struct dkv_slice key, size_t bound_max)
{
    if (key.len == 0 || kv_key_is_own(key))
        key = (struct dkv_slice){"\1", 1};
    if (key.len > bound_max)
        key.len = bound_max;
    return (struct kv_range){KV_RANGE_BETWEEN, key, key};
}

struct kv_range etcd_keys(ProtobufCBinaryData *key, ProtobufCBinaryData *range_end, size_t key_max)
{
    struct dkv_slice first = message_slice(*key), end = {"", 0};
    bool is_below_all = first.len == 0 || kv_key_is_own(first);
    /* A cluster with short keys may have members that cannot read longer bounds. */
    size_t bound_max = key_max > KV_V3_KEY_BYTES_MAX ? KV_KEY_BYTES_MAX : KV_V3_KEY_BYTES_MAX;

    if (range_end->len == 0)
        return is_below_all || first.len > key_max
                   ? nothing_at(first, bound_max)
                   : (struct kv_range){.kind = KV_RANGE_KEY, .key = first};
    if (!shorten(range_end, bound_max)) {
        range_end->data[0] = 0;
        range_end->len = 1;
    }
    if (!is_below_all && !shorten(key, bound_max))
        return nothing_at(first, bound_max);
    first = is_below_all ? end : message_slice(*key);
    if (is_unbounded(*range_end))
        return (struct kv_range){is_below_all ? KV_RANGE_PREFIX : KV_RANGE_BETWEEN, first, end};
    end = message_slice(*range_end);
    if (kv_key_is_own(end) || kv_key_compare(first, end) >= 0)
        return nothing_at(first, bound_max);
    if (!is_below_all && is_prefix(*key, *range_end))
        return (struct kv_range){.kind = KV_RANGE_PREFIX, .key = first};
    return (struct kv_range){KV_RANGE_BETWEEN, first, end};
}

Pb__KeyValue *etcd_key_value(struct dkv_slice key, const struct kv_record *record,
                             Pb__KeyValue *kv_out)
{
    *kv_out = (Pb__KeyValue)PB__KEY_VALUE__INIT;
    kv_out->key = message_bytes(key);
    kv_out->create_revision = (int64_t)record->create_revision;
    kv_out->mod_revision = (int64_t)record->revision;
    kv_out->version = record->changes;
    kv_out->value = message_bytes(record->value);
    kv_out->lease = (int64_t)record->lease;
    return kv_out;
}
