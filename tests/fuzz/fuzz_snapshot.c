/* A snapshot that somebody made who knows the format and means harm: as a file that a start finds, and in
 * chunks that a leader sends to a follower.  What passes the check can be restored, used, and saved again; what
 * does not changes nothing and is refused with a reason; and no follower stops for it.
 *
 * The first byte says how the rest makes the file: records, or changes to a good one. */
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/codec.h"
#include "follower.h"
#include "kv/files/snapshot_format.h"
#include "replica/relay.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
    IS_CHANGED = 1,    /* a good file, three bytes for each change; else records */
    IS_SEALED = 2,     /* then all sums fit */
    HAS_OWN_STATE = 2, /* else the machine's state is that of the records */
    IS_SENT = 4,
    IS_JUMBLED = 8, /* some chunks get lost first, or come twice */
    INDEX = 20,
    TERM = 3,
    PIECE = 150
};

static const uint8_t cluster_id[16] = {9};

/* --- a good snapshot of some records --- */

static void put(struct fake_store *store, struct dkv_slice key, struct dkv_slice value)
{
    struct dkv_mutation m = {.kind = DKV_PUT, .key = key, .value = value};
    struct dkv_apply apply = {.index = store->index + 1, .mutations = &m, .count = 1};

    dkv_assert(store->base.ops->apply(&store->base, &apply) == DKV_OK);
}

static void describe(const struct fake_store *store, struct kv_snapshot_info *info)
{
    struct raft_members members = {0};
    struct buf text = {0};

    *info = (struct kv_snapshot_info){.index = INDEX, .term = TERM, .chunk_bytes = 64};
    memcpy(info->cluster_id, cluster_id, sizeof(cluster_id));
    for (size_t i = 0; i < store->count; i++) {
        const struct fake_pair *p = &store->pairs[i];

        if (kv_space_is_replicated(p->key[0]))
            kv_digest_add(&info->digest,
                          kv_digest_of((struct dkv_slice){p->key + 1, p->key_len - 1},
                                       (struct dkv_slice){p->value, p->value_len}));
        info->keys += p->key[0] == KV_SPACE_USER;
    }
    buf_add_string(&text, "n");
    buf_add_string(&text, "h:1");
    for (raft_id id = 1; id <= REPLICAS_MAX; id++)
        dkv_assert(raft_members_set(&members, id, RAFT_MEMBER_VOTER, text.data, text.len) ==
                   DKV_OK);
    info->members_len = (uint32_t)raft_members_encode(&members, info->members);
    buf_fini(&text);
}

static void save(struct fs *fs, const char *path, struct fake_store *store, bool has_own_state)
{
    static struct kv_snapshot_info info;
    struct kv_home home = {.directory = 5};
    struct kv_state state = {.term = TERM};
    uint8_t bytes[KV_STATE_BYTES];
    struct dkv_snapshot *view;
    struct dkv_error err = {0};

    describe(store, &info);
    memcpy(home.cluster_id, cluster_id, sizeof(cluster_id));
    state.keys = info.keys;
    state.digest = info.digest;
    kv_state_encode(bytes, &state, &home);
    if (!has_own_state)
        put(store, kv_state_key(), (struct dkv_slice){bytes, sizeof(bytes)});
    dkv_assert(store->base.ops->snapshot_open(&store->base, &view) == DKV_OK);
    dkv_assert(kv_snapshot_save(fs, path, &info, view, NULL, &err) == DKV_OK);
    store->base.ops->snapshot_close(view);
}

/* Each record: the length of the key, that of the value, both. */
static void save_records(struct fs *fs, const uint8_t *data, size_t size, bool has_own_state)
{
    struct fake_store *store = fake_store_new();
    uint8_t stored[KV_RECORD_HEADER_BYTES + UINT8_MAX];

    for (size_t at = 0; at + 3 <= size;) {
        size_t key_len = 1 + data[at] % 32u, len = data[at + 1];
        struct kv_record record = {.changes = 1, .create_revision = at, .revision = at};
        struct dkv_slice key = {data + at + 2, key_len};

        if (key_len + len > size - at - 2)
            break;
        kv_record_put_header(stored, &record);
        memcpy(stored + KV_RECORD_HEADER_BYTES, data + at + 2 + key_len, len);
        if (kv_space_is_replicated(data[at + 2]))
            put(store, key, (struct dkv_slice){stored, KV_RECORD_HEADER_BYTES + len});
        else
            put(store, key, (struct dkv_slice){data + at + 2 + key_len, len});
        at += 2 + key_len + len;
    }
    save(fs, "s", store, has_own_state);
    fake_store_free(store);
}

/* --- a good one that was changed --- */

/* As far as the lengths make sense. */
static void seal(uint8_t *file, size_t len)
{
    size_t at = get_u32(file + 12);
    uint64_t chunks = 0;
    XXH3_state_t *sums = XXH3_createState();

    (void)XXH3_64bits_reset(sums);
    if (at >= SNAPSHOT__HEADER_FIXED + 8 && at <= len)
        put_u64(file + at - 8, XXH3_64bits(file, at - 8));
    while (at + SNAPSHOT__CHUNK_HEADER <= len && get_u32(file + at) == SNAPSHOT__CHUNK_MAGIC) {
        size_t bytes = get_u32(file + at + 4);

        if (bytes > len - at - SNAPSHOT__CHUNK_HEADER)
            break;
        put_u64(file + at + 8,
                XXH3_64bits_withSeed(file + at + SNAPSHOT__CHUNK_HEADER, bytes, chunks++));
        (void)XXH3_64bits_update(sums, file + at + 8, 8);
        at += SNAPSHOT__CHUNK_HEADER + bytes;
    }
    if (at + SNAPSHOT__END <= len)
        put_u64(file + at + 24, XXH3_64bits_digest(sums));
    (void)XXH3_freeState(sums);
}

static void save_good(struct fs *fs)
{
    static const uint8_t records[] = "\1\3ka123\2\2kbb45\7\1o\0access7";

    save_records(fs, records, sizeof(records) - 1, false);
}

static void change(struct fs *fs, const char *path, const uint8_t *data, size_t size,
                   bool is_sealed)
{
    size_t len;
    uint8_t *file = fs_mem_bytes(fs, path, &len);

    for (size_t i = 0; i + 3 <= size; i += 3)
        file[get_u16(data + i) % len] ^= data[i + 2];
    if (is_sealed)
        seal(file, len);
}

/* --- a start reads the file --- */

/* Gives what was found, if it is good. */
static bool check_file(struct fs *fs, struct kv_snapshot_info *info)
{
    static struct kv_snapshot_info again;
    struct fake_store *store = fake_store_new();
    struct kv_machine_config config = {.home = {.directory = 7}};
    struct kv_machine *machine;
    struct dkv_error err = {0}, why = {0};
    int status = kv_snapshot_verify(fs, "s", info, NULL, &err);
    int restored = kv_snapshot_restore(fs, "s", &store->base, config.home.directory, NULL, &why);

    dkv_assert(status == restored);
    if (status != DKV_OK) {
        dkv_assert(err.text[0] != '\0' && why.text[0] != '\0' && store->count == 0);
    } else if (info->index != 0) {
        memcpy(config.home.cluster_id, info->cluster_id, sizeof(info->cluster_id));
        dkv_assert(kv_machine_open(&store->base, NULL, &config, &machine, &err) == DKV_OK);
        dkv_assert(kv_machine_state(machine)->keys == info->keys);
        dkv_assert(kv_machine_state(machine)->index == info->index);
        kv_machine_close(&machine);
        save(fs, "again", store, true);
        dkv_assert(kv_snapshot_verify(fs, "again", &again, NULL, &err) == DKV_OK ||
                   memcmp(info->cluster_id, cluster_id, sizeof(cluster_id)) != 0);
        dkv_assert(again.keys == info->keys && again.digest.low == info->digest.low);
    }
    fake_store_free(store);
    return status == DKV_OK;
}

/* --- a leader sends it --- */

static void send_piece(struct replicas *all, const struct kv_snapshot_info *info,
                       const uint8_t *file, size_t len, size_t offset)
{
    struct relay_chunk chunk = {.term = TERM + 2,
                                .index = info->index,
                                .snapshot_term = info->term,
                                .offset = offset,
                                .total = len,
                                .data = file + offset,
                                .len = (uint32_t)(len - offset < PIECE ? len - offset : PIECE)};
    struct buf text = {0};

    relay_chunk_encode(&text, &chunk);
    follower_hear(all, REPLICA_ID(1), FRAME_SNAPSHOT_CHUNK, text.data, text.len);
    buf_fini(&text);
}

static void check_stream(struct fs *fs, const struct kv_snapshot_info *info, bool is_good,
                         bool is_jumbled)
{
    struct raft_members *members = malloc(sizeof(*members));
    struct replicas *all = follower_start();
    struct node_view view;
    size_t len;
    const uint8_t *file = fs_mem_bytes(fs, "s", &len);

    for (size_t at = 0, i = 0; at < len && is_jumbled; at += PIECE, i++) {
        for (size_t times = 0; times < file[i] % 3u; times++)
            send_piece(all, info, file, len, at);
        if (file[i] % 2u == 0)
            replicas_settle(all);
    }
    replicas_settle(all);
    for (int round = 0; round < 2; round++) { /* what was begun is taken up, or begins anew */
        for (size_t at = 0; at < len; at += PIECE) {
            send_piece(all, info, file, len, at);
            replicas_settle(all);
        }
    }
    dkv_assert(all->nodes[0].e.exit_code == 0);
    view = replicas_view(all, 0);
    is_good = is_good && info->index > 0 && info->index <= RAFT_SNAPSHOT_INDEX_MAX &&
              info->term > 0 && info->term <= TERM + 2 &&
              memcmp(info->cluster_id, cluster_id, sizeof(cluster_id)) == 0 &&
              raft_members_decode(info->members, info->members_len, members) == DKV_OK;
    dkv_assert(view.applied_index == (is_good ? info->index : 0));
    dkv_assert(is_good || view.snapshot_index == 0);
    free(members);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct kv_snapshot_info info;
    struct fs *fs;
    bool is_good;

    if (size < 2)
        return 0;
    fs = fs_mem_new();
    if ((data[0] & IS_CHANGED) != 0) {
        save_good(fs);
        change(fs, "s", data + 1, size - 1, (data[0] & IS_SEALED) != 0);
    } else {
        save_records(fs, data + 1, size - 1, (data[0] & HAS_OWN_STATE) != 0);
    }
    info = (struct kv_snapshot_info){.index = INDEX, .term = TERM};
    is_good = check_file(fs, &info);
    if ((data[0] & IS_SENT) != 0)
        check_stream(fs, &info, is_good, (data[0] & IS_JUMBLED) != 0);
    fs->ops->free(fs);
    return 0;
}
