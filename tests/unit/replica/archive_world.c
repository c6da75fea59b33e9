#include "archive_world.h"

#include "replica/identity/identity.h"

struct replicas *all;
struct bucket_mem bucket;
struct archive_host settings;
const char *key_prefix;
int64_t clock_error_us;
bool clock_may_jump;
static uint64_t clusters, writes;
static raft_term alone_term;

/* Each cluster lives a day after the one before. */
uint64_t wall_us(void)
{
    return (1800000000 + clusters * 86400) * SECOND_US + all->now_us;
}

static uint64_t read_wall_clock(void *host)
{
    (void)host;
    return wall_us() + (uint64_t)clock_error_us;
}

static void configure(struct replicas *replicas, uint32_t n, struct replica_config *config)
{
    (void)replicas, (void)n;
    config->wall_clock_us = read_wall_clock(NULL);
    config->backup_host.wall_clock_us = clock_may_jump ? read_wall_clock : NULL;
    config->alone_term = alone_term;
    config->archive = settings;
}

int archive_setup(void **state)
{
    (void)state;
    bucket_mem_init(&bucket);
    key_prefix = "key";
    clock_error_us = 0;
    clock_may_jump = false;
    clusters = writes = 0;
    settings = (struct archive_host){.store = &bucket.store,
                                     .source = &bucket.store,
                                     .scratch = &bucket.scratch,
                                     .interval_us = INTERVAL_US,
                                     .base_interval_us = 86400 * SECOND_US,
                                     .backlog_bytes_max = 1 << 30,
                                     .object_bytes = 4096};
    return 0;
}

int archive_teardown(void **state)
{
    (void)state;
    if (all != NULL)
        replicas_free(all);
    all = NULL;
    bucket_mem_clear(&bucket);
    return 0;
}

static void greet_all(void)
{
    for (uint32_t from = 0; from < NODES; from++) {
        struct cluster_claim claim;

        replica_claim(all->nodes[from].replica, &claim);
        for (uint32_t i = 1; i < NODES; i++)
            replica_peer_claims(all->nodes[(from + i) % NODES].replica, REPLICA_ID(from), &claim);
    }
}

void cut_power(uint32_t node)
{
    replicas_power_cut(all, node, FS_MEM_LOSE_ALL, 1);
    replicas_start(all, node);
    greet_all();
}

void new_nodes(void)
{
    if (all != NULL)
        replicas_free(all);
    all = replicas_new(NODES);
    all->adapt = configure;
    /* The clock seeds the nodes, and so their identity. */
    replicas_set_clock(all, all->now_us + ++clusters);
    for (uint32_t n = 0; n < NODES; n++)
        cut_power(n);
}

struct replicas *copy_nodes(struct host_copy *copies, uint32_t count)
{
    struct replicas *original = all, *copy = replicas_new(NODES);

    all = copy;
    copy->adapt = configure;
    replicas_skip_checks(copy, CHECK_DISKS | CHECK_CONTENT | CHECK_HISTORY);
    replicas_set_clock(copy, original->now_us + ++clusters);
    for (uint32_t n = 0; n < NODES; n++)
        replicas_kill(copy, n);
    alone_term = count == 1 ? replicas_view(original, 0).term + 1 : 0;
    for (uint32_t n = 0; n < count; n++) {
        replicas_put_back(copy, n, &copies[n]);
        replicas_start(copy, n);
    }
    alone_term = 0;
    if (count == NODES)
        greet_all();
    all = original;
    return copy;
}

void new_cluster(void)
{
    new_nodes();
    (void)replicas_leader(all);
    replicas_run(all, SECOND_US);
    assert_string_equal(leader_view().error, "");
    assert_true(leader_view().revision > 0);
}

void restart_all(void)
{
    for (uint32_t n = 0; n < NODES; n++)
        cut_power(n);
    (void)replicas_leader(all);
    replicas_run(all, T_US);
}

void change_leader(void)
{
    uint32_t old = replicas_leader(all);

    replicas_power_cut(all, old, FS_MEM_LOSE_ALL, 1);
    replicas_run(all, 3 * T_US);
    (void)replicas_leader(all);
    replicas_start(all, old);
    greet_all();
    replicas_run(all, T_US);
}

void flip_bit(struct bucket_object *object)
{
    object->bytes.data[object->bytes.len / 2] ^= 1;
}

void set_bucket_status(int status)
{
    for (int call = 0; call < BUCKET_CALLS; call++)
        bucket.status[call] = status;
}

struct archive_view leader_view(void)
{
    return replicas_view(all, replicas_leader(all)).archive;
}

uint64_t write_keys(unsigned count)
{
    uint32_t leader = replicas_leader(all);
    struct client_write w = {0};

    for (unsigned i = 0; i < count; i++) {
        char key[32], value[300];

        (void)snprintf(key, sizeof(key), "%s%llu", key_prefix, (unsigned long long)writes++);
        (void)snprintf(value, sizeof(value), "%299s", key);
        replicas_write(all, leader, &w, key, value);
        replicas_run(all, T_US / 40);
        assert_answer(&w, DKV_OK);
    }
    return w.write.result.revision;
}

void on_answered(struct request *request)
{
    request->done = NULL;
}

static int ask_flush(uint32_t node, bool takes_over, struct request_flush *request)
{
    *request = (struct request_flush){.head = {.kind = REQUEST_FLUSH, .done = on_answered},
                                      .takes_over = takes_over};
    replica_ask(all->nodes[node].replica, &request->head);
    while (request->head.done != NULL)
        replicas_run(all, T_US / 40);
    return request->head.status;
}

int flush(uint32_t node, struct request_flush *request)
{
    return ask_flush(node, false, request);
}

int take_over(uint32_t node)
{
    struct request_flush request;

    return ask_flush(node, true, &request);
}

void first_timeline(char text_out[ARCHIVE_ID_TEXT_SIZE])
{
    (void)snprintf(text_out, ARCHIVE_ID_TEXT_SIZE, "%.32s",
                   bucket_mem_find(&bucket, "/done", 0)->name);
}

uint64_t write_and_flush(unsigned count)
{
    uint64_t revision = write_keys(count);
    struct request_flush request;

    assert_int_equal(flush((replicas_leader(all) + count) % NODES, &request), DKV_OK);
    assert_true(request.revision >= revision);
    return revision;
}

void remove_object(const char *name)
{
    struct dkv_error err;

    assert_int_equal(bucket.store.ops->remove(&bucket.store, name, &err), DKV_OK);
}

uint64_t keys_at(enum archive_goal goal, uint64_t at)
{
    struct archive_extraction x = {.goal = goal, .at = at};
    struct fake_store *content = NULL;

    if (bucket_mem_extract(&bucket, &x, &content) != DKV_OK)
        fail_msg("%s", x.error);
    fake_store_free(content);
    return x.state.keys;
}

void assert_contains(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", text, part);
}

uint64_t refused_at(enum archive_goal goal, uint64_t at, const char *text)
{
    struct archive_extraction x = {.goal = goal, .at = at};

    assert_int_not_equal(bucket_mem_extract(&bucket, &x, NULL), DKV_OK);
    assert_contains(x.error, text);
    if (x.good_revision != 0)
        (void)keys_at(ARCHIVE_AT_REVISION, x.good_revision);
    return x.good_revision;
}
