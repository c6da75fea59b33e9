/* Carries out the items of a plan.  Most have an end, which is a time and no second event, so that what is
 * cut out of a plan leaves nothing behind. */
#include "clusters.h"
#include "raft/raft.h"

/* The clock of leases moves by no more than this in one turn. */
enum { JUMP_COUNTED_US = 250 * 1000 };

static void until(const struct world *w, uint64_t *end_us, uint64_t for_us)
{
    if (*end_us < w->now_us + for_us)
        *end_us = w->now_us + for_us;
}

static void fill_disk(const struct world *w, struct node *n, const struct plan_item *item)
{
    n->host->may_stop = true; /* where there is no room to start */
    until(w, &n->full_until_us, item->for_us);
    fs_mem_set_capacity(n->host->fs, fs_mem_used(n->host->fs) + item->amount);
    fs_mem_refuse_names(n->host->fs, item->amount % 2 == 1);
}

static void to_disk(struct world *w, struct node *n, const struct plan_item *item)
{
    switch (item->verb) {
    case PLAN_SLOW_DISK:
        until(w, &n->slow_until_us, item->for_us);
        n->slow_us = item->amount;
        break;
    case PLAN_STALL_DISK:
        until(w, &n->disk_until_us, item->for_us);
        break;
    case PLAN_STALL_REST:
        until(w, &n->rest_until_us, item->for_us);
        break;
    case PLAN_FULL_DISK:
        fill_disk(w, n, item);
        break;
    case PLAN_IO_ERROR:
        n->has_io_error = true;
        fs_mem_fail_at(n->host->fs, item->amount + 1, DKV_EIO);
        break;
    case PLAN_STALL_STORE:
        until(w, &n->store_until_us, item->for_us);
        break;
    case PLAN_FULL_STORE:
        until(w, &n->full_store_until_us, item->for_us);
        break;
    case PLAN_AWAY_STORE:
        until(w, &n->away_until_us, item->for_us);
        break;
    case PLAN_NO_SYNC:
        until(w, &n->no_sync_until_us, item->for_us);
        break;
    default:
        return;
    }
    node_look(n);
    node_look_later(n, item->for_us);
}

static void to_process(struct node *n, const struct plan_item *item)
{
    switch (item->verb) {
    case PLAN_POWER:
        node_end(n, END_POWER, (enum fs_mem_crash_mode)item->mode, item->for_us);
        break;
    case PLAN_POWER_AT:
        n->loses_power = true;
        n->mode = (enum fs_mem_crash_mode)item->mode;
        fs_mem_power_off_at(n->host->fs, item->amount + 1);
        break;
    case PLAN_KILL:
        node_end(n, END_KILL, FS_MEM_KEEP_ALL, item->for_us);
        break;
    case PLAN_STOP:
        node_end(n, END_STOP, FS_MEM_KEEP_ALL, item->for_us);
        break;
    case PLAN_PAUSE:
        until(n->world, &n->paused_until_us, item->for_us);
        n->next_us = n->next_us > n->paused_until_us ? n->next_us : n->paused_until_us;
        break;
    case PLAN_JUMP:
        n->clock_us += item->amount;
        n->world->jumped_us += item->amount < JUMP_COUNTED_US ? item->amount : JUMP_COUNTED_US;
        n->world->jumped_more_us +=
            item->amount > JUMP_COUNTED_US ? item->amount - JUMP_COUNTED_US : 0;
        node_touch(n);
        node_touched(n);
        break;
    case PLAN_BAD_HELLO:
        greeting_send_bad_hellos(n);
        break;
    case PLAN_RESTORE:
        restore_clients_begin(n);
        break;
    case PLAN_DAMAGE:
        node_touch(n);
        replica_storage_damaged(n->host->replica, "as planned");
        node_touched(n);
        break;
    default:
        break;
    }
}

/* 1, as people count, if nobody leads. */
static uint32_t find_leader(const struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (node_is_up(w->nodes[i]) && w->nodes[i]->seen.role == RAFT_LEADER)
            return i + 1;
    }
    return 1;
}

/* A plan cannot know who will be a member.  The number of a node that is none counts round those that are. */
static uint32_t find_node(const struct world *w, uint32_t number)
{
    uint32_t there[NODES_MAX], count = 0;

    if (number == PLAN_LEADER)
        number = find_leader(w);
    if (number == 0 || (number <= w->count && w->nodes[number - 1]->is_there))
        return number;
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i]->is_there)
            there[count++] = i + 1;
    }
    return count == 0 ? 0 : there[(number - 1) % count];
}

static bool is_among(const struct plan_item *item, enum plan_verb first, enum plan_verb last)
{
    return item->verb >= first && item->verb <= last;
}

static void set_clock(struct node *n, const struct plan_item *item)
{
    int64_t error_us =
        item->verb == PLAN_CLOCK_AHEAD ? (int64_t)item->amount : -(int64_t)item->amount;

    n->world->was_clock_set_back |= item->at_us > 0 && error_us < n->wall_error_us;
    n->wall_error_us = error_us;
}

/* False: it was not done. */
static bool to_node(struct node *n, const struct plan_item *item)
{
    if (is_among(item, PLAN_CLOCK_AHEAD, PLAN_CLOCK_BEHIND)) {
        set_clock(n, item);
        return true;
    }
    if (is_among(item, PLAN_SLOW_DISK, PLAN_NO_SYNC)) {
        to_disk(n->world, n, item);
        return true;
    }
    if (!node_is_up(n))
        return false;
    if (is_among(item, PLAN_SAVE, PLAN_LOSE_STORE)) {
        losses_carry_out(n, item->verb);
        return n->world->loser != NULL;
    }
    to_process(n, item);
    return true;
}

void faults_carry_out(struct world *w, const struct plan_item *planned)
{
    struct plan_item this = *planned, *item = &this;

    item->node = find_node(w, item->node);
    item->to = find_node(w, item->to);
    if (item->verb != PLAN_BURST && losses_are_open(w)) {
        world_note(w, w->loser->number, "holds up a fault", 0, 0);
        return;
    }
    world_note(w, item->node == 0 ? 0 : item->node - 1, plan_verb_text(item->verb), item->amount,
               item->for_us);
    w->totals.faults += is_among(item, PLAN_CUT, PLAN_LOSS);
    if (item->verb < PLAN_SERVES)
        histories_disturb(w);
    if (item->verb == PLAN_BURST)
        clients_burst(w, item->for_us);
    else if (item->verb == PLAN_FLAP)
        partitions_flap(w, (uint32_t)(planned - w->plan->items));
    else if (is_among(item, PLAN_CUT, PLAN_LOSS))
        partitions_carry_out(w, item);
    else if (is_among(item, PLAN_EMPTY, PLAN_WAITS))
        clusters_carry_out(w, item);
    else if (is_among(item, PLAN_ADD, PLAN_LEAD))
        members_change(w, item);
    else if (item->node != 0)
        w->totals.faults += to_node(w->nodes[item->node - 1], item);
}

void faults_heal(struct world *w)
{
    w->loss_until_us = w->now_us;
    for (uint32_t i = 0; i < w->count; i++) {
        struct node *n = w->nodes[i];

        n->rest_until_us = n->paused_until_us = n->disk_until_us = n->store_until_us =
            n->slow_until_us = w->now_us;
        n->full_until_us = n->full_store_until_us = n->away_until_us = n->no_sync_until_us =
            w->now_us;
        if (!node_is_up(n))
            n->starts_us = w->now_us;
        for (int lane = 0; lane < LANES; lane++) {
            if (n->lane_us[lane] != NEVER)
                n->lane_us[lane] = w->now_us;
        }
        for (uint32_t to = 0; to < w->count; to++) {
            w->links[i][to].cut_until_us = w->links[i][to].slow_until_us = w->now_us;
            w->links[i][to].clog_until_us = w->now_us;
            if (to != i)
                net_look_later(w, i, to, 1000);
        }
        if (node_is_up(n)) {
            node_touch(n);
            node_touched(n);
        }
        node_look(n);
    }
}
