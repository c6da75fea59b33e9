#include "node/size_limits.h"

#include "conf/conf.h"
#include "kv/timer.h"
#include "kv/txn.h"
#include "kv/versions.h"
#include "net/frame.h"
#include "plugin/storage.h"
#include "wal/wal.h"

enum {
    MESSAGE_BYTES = 256 << 10,
    FIRST_SEGMENT_BYTES = 4 << 20,
    /* An inline lease has its key besides. */
    LEASE_RECORD_BYTES = KV_RECORD_HEADER_BYTES + KV_LEASE_VALUE_BYTES_MAX - KV_KEY_BYTES_MAX,
    HEADERS_BYTES = 1024 /* more than those of any command or message */
};

/* No setting bounds an entry: every node stores and sends the longest one of each kind. */
#define ENTRY_BYTES_MAX ((size_t)KV_TXN_BYTES_MAX + KV_TRAILER_BYTES_MAX)
_Static_assert(HEADERS_BYTES + KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX <= ENTRY_BYTES_MAX, "a put");
_Static_assert(HEADERS_BYTES + KV_RENEW_MAX * sizeof(struct kv_renewal) <= ENTRY_BYTES_MAX,
               "renewals");
_Static_assert(HEADERS_BYTES + KV_EXPIRE_MAX * sizeof(struct kv_timer) <= ENTRY_BYTES_MAX,
               "expiry");
_Static_assert(RAFT_MEMBERS_BYTES_MAX <= ENTRY_BYTES_MAX, "members");
_Static_assert(HEADERS_BYTES + MESSAGE_BYTES + ENTRY_BYTES_MAX <= FRAME_PAYLOAD_MAX,
               "a frame holds every entry");
_Static_assert(ENTRY_BYTES_MAX <= WAL_ENTRY_BYTES_MAX, "the log holds every entry");

/* A configured size holds for every segment.  Otherwise they begin so large that the reserve for a
 * full disk holds the largest value. */
static void derive_segments(struct size_limits *limits, const struct conf *conf)
{
    uint64_t first = FIRST_SEGMENT_BYTES;

    limits->segment_bytes = conf_settings(conf)->wal.segment_size;
    if (conf_origin(conf, "wal.segment_size")->layer != CONF_DEFAULT)
        return;
    while (first < 4 * (uint64_t)limits->value_max)
        first *= 2;
    limits->first_segment_bytes = first;
    if (first > limits->segment_bytes)
        limits->segment_bytes = first;
}

static bool holds(uint64_t limit, uint64_t bytes)
{
    return limit == 0 || limit >= bytes;
}

static const char *why_no_leases(const struct dkv_store *store)
{
    if ((store->caps & DKV_CAP_SCAN) == 0)
        return "it cannot scan; choose another storage plugin";
    if (!holds(store->key_max, KV_STORED_KEY_MIN) || !holds(store->value_max, KV_STORED_VALUE_MIN))
        return "leases need keys of 19 bytes and values of 304; choose another storage plugin";
    return NULL;
}

/* A storage that holds the longest key and value only without a lease still starts, because no
 * rolling restart can lower the limits of a cluster.  It keeps the cluster from using leases, or
 * lowers the limit if they are in use already. */
static void fit_to_store(struct size_limits *limits, const struct dkv_store *store,
                         bool has_transactions)
{
    limits->storage_shortfall = why_no_leases(store);
    if (limits->storage_shortfall != NULL) {
        limits->entry_version = KV_WITHOUT_LEASES;
        return;
    }
    if (!holds(store->key_max, limits->key_max + KV_STORED_KEY_EXTRA)) {
        limits->storage_shortfall =
            "leases need keys of 11 bytes more than cluster.key_max; choose another storage "
            "plugin, or stop all nodes and lower that setting";
        if (has_transactions)
            limits->key_max = store->key_max - KV_STORED_KEY_EXTRA;
    }
    if (!holds(store->value_max, limits->value_max + KV_STORED_VALUE_EXTRA)) {
        limits->storage_shortfall =
            "leases need values of 48 bytes more than cluster.value_max; give the storage more "
            "space, or stop all nodes and lower that setting";
        if (has_transactions)
            limits->value_max = (uint32_t)store->value_max - KV_STORED_VALUE_EXTRA;
    }
    if (!holds(store->value_max, limits->key_max + LEASE_RECORD_BYTES)) {
        limits->storage_shortfall =
            "leases need values of 297 bytes more than cluster.key_max; choose another storage "
            "plugin, or stop all nodes and lower that setting";
        if (has_transactions)
            limits->key_max = (uint32_t)store->value_max - LEASE_RECORD_BYTES;
    }
    if (limits->storage_shortfall != NULL && !has_transactions)
        limits->entry_version = KV_WITHOUT_LEASES;
}

static void fit_capacity(struct size_limits *limits, const struct dkv_store *store)
{
    bool is_short = limits->storage_shortfall != NULL;

    if (is_short || !holds(store->key_max, limits->key_capacity + KV_STORED_KEY_EXTRA) ||
        !holds(store->value_max, limits->key_capacity + LEASE_RECORD_BYTES))
        limits->key_capacity = limits->key_max;
    if (is_short || !holds(store->value_max, limits->value_capacity + KV_STORED_VALUE_EXTRA))
        limits->value_capacity = limits->value_max;
}

void size_limits_fit_options(struct size_limits *limits, const struct storage *storage)
{
    const struct storage_config keys = {.key_max = limits->key_capacity + 1};
    const struct storage_config values = {.value_max =
                                              limits->value_capacity + KV_RECORD_HEADER_BYTES};
    struct dkv_error err = {0};

    if (storage_check_limits(storage, &keys, &err) != DKV_OK)
        limits->key_capacity = limits->key_max;
    if (storage_check_limits(storage, &values, &err) != DKV_OK)
        limits->value_capacity = limits->value_max;
}

struct size_limits size_limits_derive(const struct conf *conf, const struct dkv_store *store,
                                      bool has_transactions)
{
    const struct settings_cluster *cluster = &conf_settings(conf)->cluster;
    struct size_limits limits = {
        .key_max = (uint32_t)cluster->base_key_max,
        .value_max = (uint32_t)cluster->base_value_max,
        .key_capacity = (uint32_t)cluster->key_max,
        .value_capacity = (uint32_t)cluster->value_max,
        .entry_version = KV_COMMAND_VERSION,
        /* A stored key has a byte for its name space, and a stored value a header. */
        .stored_key_bytes = (uint32_t)cluster->base_key_max + 1,
        .stored_value_bytes = cluster->base_value_max + KV_RECORD_HEADER_BYTES,
        .message_bytes = MESSAGE_BYTES,
    };

    derive_segments(&limits, conf);
    if (store != NULL) {
        fit_to_store(&limits, store, has_transactions);
        fit_capacity(&limits, store);
    }
    return limits;
}
