#include "trio.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "replicas.h"
#include "watch_log.h"

enum { ACT_BYTES = 4, ACTS_MAX = 48, VALUE_STEP = 64, BLOCK = 4096 };

/* What happens to a frame of one type. */
struct change {
    bool is_due;
    uint8_t skipped; /* so many frames pass before */
    uint8_t at, how;
};

/* An act has one client at most, which has the number of the act. */
static struct trio {
    struct replicas *all;
    struct replica_ops honest;
    struct change changes[FRAME_TYPES];
    size_t act;
    struct client_write writes[ACTS_MAX];
    struct client_read reads[ACTS_MAX];
    struct request_members asks[ACTS_MAX];
    struct request_cluster queries[ACTS_MAX];
    unsigned asked, answered;
} trio;

/* --- frames --- */

static void change_bytes(struct buf *frame, const struct change *change)
{
    size_t at = change->at % frame->len;

    if (change->how == 0 || change->how == 0xff)
        memset(frame->data + at, change->how, frame->len - at < 8 ? frame->len - at : 8);
    else if (change->how == 0xfe)
        frame->len = at;
    else
        frame->data[at] ^= change->how;
}

static bool send_frame(void *ctx, raft_id peer, enum frame_type type, const struct buf *payload)
{
    struct change *change = &trio.changes[type];
    struct buf changed = {0};
    bool is_sent;

    if (!change->is_due || payload->len == 0 || change->skipped-- > 0)
        return trio.honest.send(ctx, peer, type, payload);
    change->is_due = false;
    replicas_skip_checks(trio.all, CHECK_HISTORY | CHECK_CONTENT | CHECK_DISKS);
    buf_add(&changed, payload->data, payload->len);
    change_bytes(&changed, change);
    is_sent = trio.honest.send(ctx, peer, type, &changed);
    buf_fini(&changed);
    return is_sent;
}

static void change_frame(uint32_t n, const uint8_t *arg)
{
    trio.changes[arg[0] % FRAME_TYPES] =
        (struct change){true, (uint8_t)(arg[0] / FRAME_TYPES + 8 * n), arg[1], arg[2]};
}

static void disturb(uint32_t n, const uint8_t *arg)
{
    struct replicas *all = trio.all;
    bool *const switches[] = {
        &all->drops[arg[1] % FRAME_TYPES], &all->refuses[arg[1] % FRAME_TYPES],
        &all->swaps[arg[1] % FRAME_TYPES], &all->cut[n][arg[1] % REPLICAS_MAX],
        &all->nodes[n].is_disk_slow,       &all->nodes[n].is_storage_slow,
        &all->nodes[n].is_background_slow};

    *switches[arg[0] % (sizeof(switches) / sizeof(switches[0]))] ^= true;
}

/* --- clients --- */

static bool is_up(uint32_t n)
{
    const struct host *node = &trio.all->nodes[n];

    return node->replica != NULL && node->e.exit_code == 0 && !node->is_damaged;
}

static void write_key(uint32_t n, const uint8_t *arg)
{
    char key[8], value[UINT8_MAX * VALUE_STEP + 1] = "";

    if (!is_up(n))
        return;
    snprintf(key, sizeof(key), "k%u", arg[0] % 16u);
    memset(value, 'v', arg[1] * (size_t)VALUE_STEP);
    trio.asked++;
    replicas_write(trio.all, n, &trio.writes[trio.act], key, value);
}

static void count_answer(struct request *request)
{
    (void)request;
    trio.answered++;
}

static void read_or_query(uint32_t n, const uint8_t *arg)
{
    struct request_cluster *query = &trio.queries[trio.act];

    if (!is_up(n))
        return;
    trio.asked++;
    query->head = (struct request){.kind = REQUEST_CLUSTER, .done = count_answer};
    if (arg[0] % 2 == 0)
        replicas_read(trio.all, n, &trio.reads[trio.act]);
    else
        replica_ask(trio.all->nodes[n].replica, &query->head);
}

/* The node that joins never runs. */
static void change_members(uint32_t n, const uint8_t *arg)
{
    static const struct replica_member joiner = {.id = 77, .name = "n4", .address = "d:4"};
    struct request_members *ask = &trio.asks[trio.act];

    if (!is_up(n))
        return;
    ask->head = (struct request){.kind = REQUEST_MEMBERS, .done = count_answer};
    ask->action = arg[0] % (MEMBER_LEAD + 1u);
    snprintf(ask->name, sizeof(ask->name), "n%u", 1 + arg[1] % 4u);
    if (ask->action == 0) {
        struct replica_member who = joiner;

        who.id += trio.act;
        replica_wants_to_join(trio.all->nodes[n].replica, &who);
        return;
    }
    trio.asked++;
    replica_ask(trio.all->nodes[n].replica, &ask->head);
}

/* --- nodes --- */

static void stop_or_start(uint32_t n, const uint8_t *arg)
{
    struct host *node = &trio.all->nodes[n];
    struct dkv_error err = {0};

    if (node->replica == NULL)
        dkv_assert(replicas_try_start(trio.all, n, &err) == 0 || err.text[0] != '\0');
    else if (arg[0] % 2 == 0)
        replicas_kill(trio.all, n);
    else
        replicas_power_cut(trio.all, n, arg[1] % FS_MEM_CRASH_MODES, arg[2]);
}

struct rot {
    struct fs *fs;
    const char *folder;
    size_t at;
};

static int rot_file(void *ctx, const char *name)
{
    const struct rot *rot = ctx;
    char path[128];
    size_t len = 0;

    snprintf(path, sizeof(path), "%s/%s", rot->folder, name);
    if (fs_mem_bytes(rot->fs, path, &len) != NULL && rot->at < len)
        fs_mem_rot(rot->fs, path, rot->at, 1);
    return 0;
}

/* A bit changes in each file of a folder, or the storage of a node that is down is lost. */
static void harm(uint32_t n, const uint8_t *arg)
{
    struct rot rot = {trio.all->nodes[n].fs, arg[0] % 2 == 0 ? "wal" : "snap",
                      arg[1] % 64u * (size_t)BLOCK + arg[2]};

    replicas_skip_checks(trio.all, CHECK_DISKS);
    if (arg[0] < 192)
        (void)rot.fs->ops->list(rot.fs, rot.folder, rot_file, &rot);
    else if (trio.all->nodes[n].replica == NULL)
        replicas_lose_content(trio.all, n);
}

static void wait_long(uint32_t n, const uint8_t *arg)
{
    (void)n;
    for (unsigned i = 0; i <= arg[0] % 32u; i++) {
        replicas_set_clock(trio.all, trio.all->now_us + T_US / 8);
        replicas_settle(trio.all);
    }
}

/* The first byte has three bits for the act, two for the node, and three for the turns that follow. */
static void play(const uint8_t *act)
{
    static void (*const acts[8])(uint32_t, const uint8_t *) = {
        wait_long,     write_key, read_or_query, change_members,
        stop_or_start, harm,      disturb,       change_frame};

    acts[act[0] % 8](act[0] / 8u % 4 % REPLICAS_MAX, act + 1);
    if (act[0] / 32 == 0)
        replicas_settle(trio.all);
    for (int turns = 1; turns < act[0] / 32; turns++)
        (void)replicas_step(trio.all);
    for (uint32_t n = 0; n < REPLICAS_MAX; n++) {
        const struct host *node = &trio.all->nodes[n];

        dkv_assert(node->e.exit_code == 0 || node->e.why[0] != '\0');
        if (node->replica != NULL && !is_up(n))
            replicas_kill(trio.all, n);
    }
}

void trio_play(bool is_in_memory, const uint8_t *data, size_t size)
{
    memset(&trio, 0, sizeof(trio));
    watch_log();
    trio.all = is_in_memory ? replicas_new_in_memory(REPLICAS_MAX) : replicas_new(REPLICAS_MAX);
    trio.honest = trio.all->ops;
    trio.all->ops.send = send_frame;
    trio.all->check_interval_us = 2 * T_US;
    for (uint32_t n = 0; n < REPLICAS_MAX; n++)
        trio.all->nodes[n].may_stop = trio.all->nodes[n].may_be_damaged = true;
    (void)replicas_leader(trio.all);
    for (; trio.act < ACTS_MAX && trio.act < size / ACT_BYTES; trio.act++)
        play(data + trio.act * ACT_BYTES);
    replicas_free(trio.all);
    for (size_t i = 0; i < trio.act; i++)
        trio.answered += trio.writes[i].done + trio.reads[i].done;
    dkv_assert(trio.answered == trio.asked);
}
