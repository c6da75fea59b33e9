/* Connects core/net to the replica and to core/admission, and carries out what they decide. */
#include <stdio.h>

#include "base/error.h"
#include "base/exit_codes.h"
#include "base/log.h"
#include "base/slowlog.h"
#include "node/node_private.h"

_Static_assert((int)ADMISSION_PEERS_MAX <= (int)LINKS_MAX, "each peer needs a link");
_Static_assert(ADMISSION_LISTEN_US >= (LINK_RETRY_MAX_MS + 200) * 1000,
               "an empty node must listen until all members have redialed");

/* --- for the replica --- */

static bool send_frame(void *ctx, raft_id to, enum frame_type type, const struct buf *payload)
{
    struct node *n = ctx;

    return n->links != NULL &&
           links_send(n->links, to, type, payload, replica_frame_is_urgent(type, payload));
}

static uint64_t unsent_bytes(void *ctx, raft_id peer)
{
    struct node *n = ctx;

    return n->links != NULL ? links_unsent_bytes(n->links, peer) : 0;
}

static bool is_reachable(void *ctx, raft_id peer)
{
    struct node *n = ctx;

    return n->links != NULL && links_is_ready(n->links, peer);
}

/* Whether a member answers at an address. */
static int probe(void *ctx, const struct replica_member *member, char *why, size_t size)
{
    struct node *n = ctx;
    const char *lost;
    uint32_t verdict;
    bool is_answered;

    if (n->links == NULL) {
        snprintf(why, size, "this node has no peer.listen");
        return DKV_EINVAL;
    }
    is_answered = links_probe(n->links, member->id, member->name, member->address, &verdict, &lost);
    if (lost[0] != '\0')
        snprintf(why, size, "%s", lost);
    if (!is_answered)
        return DKV_PENDING;
    switch (verdict) {
    case NET_WELCOME:
    /* It is the right node, but it was away when the caller joined, or is the caller itself. */
    case NET_UNKNOWN_NODE:
        return DKV_OK;
    case NET_LATER:
        snprintf(why, size, "a node that is still joining listens there");
        return DKV_PENDING;
    case NET_WRONG_NODE:
        snprintf(why, size, "another node listens there");
        return DKV_EINVAL;
    default:
        return DKV_EINVAL;
    }
}

static void end_probe(void *ctx)
{
    struct node *n = ctx;

    if (n->links != NULL)
        links_end_probe(n->links);
}

static void post_apply(void *ctx, struct apply_job *job)
{
    struct node *n = ctx;

    applier_post(n->applier, job);
}

static void storage_damaged(void *ctx)
{
    struct node *n = ctx;

    atomic_store(&n->verdict, DKV_ECORRUPT);
}

static void begin_anew(void *ctx)
{
    node__begin_anew(ctx);
}

static void remember(void *ctx, const struct replica_acknowledged *acknowledged)
{
    struct node *n = ctx;

    if (n->admission != NULL)
        admission_remember(n->admission, acknowledged);
}

static bool recall_version(void *ctx, raft_id member, unsigned *version_out)
{
    const struct node *n = ctx;
    const struct datadir_peer *known =
        n->admission != NULL ? admission_known_peer(n->admission, member) : NULL;

    *version_out = known != NULL ? known->entry_version : 0;
    return known != NULL;
}

const struct replica_ops node__replica_ops = {.send = send_frame,
                                              .unsent_bytes = unsent_bytes,
                                              .is_reachable = is_reachable,
                                              .probe = probe,
                                              .end_probe = end_probe,
                                              .apply = post_apply,
                                              .remember = remember,
                                              .recall_version = recall_version,
                                              .free_disk_bytes = node__free_disk_bytes,
                                              .storage_bytes = node__storage_bytes,
                                              .measure_disk = node__measure_disk,
                                              .storage_has_files = node__storage_has_files,
                                              .check_unused_storages = node__check_unused_storages,
                                              .storage_damaged = storage_damaged,
                                              .sync_storage = node__sync_storage,
                                              .is_storage_intact = node__is_storage_intact,
                                              .slow_write = slowlog_add,
                                              .check_tokens = token_sync_check,
                                              .begin_anew = begin_anew};

/* --- for the admission --- */

static void connect_peer(void *ctx, const struct replica_member *peer)
{
    struct node *n = ctx;

    links_add(n->links, peer->id, peer->name, peer->address, peer->other_address);
}

static void set_address(void *ctx, raft_id id, const char *address)
{
    struct node *n = ctx;

    links_move(n->links, id, address);
}

static void disconnect_peer(void *ctx, raft_id id, bool sends_queued)
{
    struct node *n = ctx;

    if (sends_queued)
        links_flush(n->links);
    links_remove(n->links, id);
}

static void call(void *ctx, const char *name, const char *address)
{
    struct node *n = ctx;

    links_call(n->links, name, address);
}

static void end_calls(void *ctx)
{
    struct node *n = ctx;

    links_end_calls(n->links);
}

static const struct admission_ops admission_ops = {.connect = connect_peer,
                                                   .set_address = set_address,
                                                   .disconnect = disconnect_peer,
                                                   .call = call,
                                                   .end_calls = end_calls,
                                                   .set_limits = node__set_size_limits};

static void restart_as_member(struct node *n, const struct net_hello_answer *answer)
{
    int status = node__store_joined_cluster(n, answer);

    if (status != DKV_OK) {
        log_fatal("node", "node.not_joined", "this node cannot write down which cluster it is in",
                  LOG_STR("err", status_text(status)), LOG_END);
        node__stop(n, exit_code_of(status));
        return;
    }
    log_info("node", "node.joined", "joined the cluster", LOG_END);
    node__begin_again(n);
}

static void carry_out(struct node *n, enum admission_action action,
                      const struct net_hello_answer *answer)
{
    switch (action) {
    case ADMISSION_CONTINUE:
        break;
    case ADMISSION_RESTART_AS_JOINER:
        n->life->forgets_cluster = true;
        n->life->records_cluster = admission_must_record_cluster(n->admission);
        node__begin_again(n);
        break;
    case ADMISSION_RESTART_TO_BOOTSTRAP:
        n->life->resumes_bootstrap = true;
        node__begin_again(n);
        break;
    case ADMISSION_RESTART_AS_MEMBER:
        restart_as_member(n, answer);
        break;
    case ADMISSION_EXIT_REMOVED:
        node__leave_cluster(n);
        break;
    case ADMISSION_EXIT_REFUSED:
        node__stop(n, answer->verdict == NET_OTHER_LIMITS ? EXIT_CODE_CONFIG : EXIT_CODE_DATA);
        break;
    }
}

/* --- from net --- */

static const char *name_of(void *ctx, uint64_t peer_id)
{
    const struct node *n = ctx;
    const struct replica_member *m = replica_member(n->replica, peer_id);

    return m == NULL ? NULL : m->name;
}

static void on_greet(void *ctx, const struct net_hello *hello, struct net_hello_answer *answer_out)
{
    struct node *n = ctx;

    carry_out(n, admission_judge_hello(n->admission, hello, answer_out), answer_out);
    /* A welcome caller is up, and a joiner that is called by its id has been added. */
    if (answer_out->verdict == NET_WELCOME)
        links_reset_backoff(n->links, hello->from);
    else if (n->identity.is_joining && hello->to == n->identity.self)
        links_reset_backoff(n->links, 0);
}

static void complete_hello(void *ctx, struct net_hello *hello)
{
    struct node *n = ctx;

    admission_complete_hello(n->admission, hello);
}

static void check_welcome(void *ctx, uint64_t peer_id, struct net_hello_answer *answer)
{
    struct node *n = ctx;

    admission_check_welcome(n->admission, peer_id, answer);
}

static void on_ready(void *ctx, uint64_t peer_id)
{
    struct node *n = ctx;

    node__send_trust(n, peer_id);
    admission_peer_ready(n->admission, peer_id);
}

static void on_lost(void *ctx, uint64_t peer_id)
{
    struct node *n = ctx;

    admission_peer_lost(n->admission, peer_id);
}

static void on_refused(void *ctx, uint64_t peer_id, const struct net_hello_answer *answer)
{
    struct node *n = ctx;

    carry_out(n, admission_judge_refusal(n->admission, peer_id, answer), answer);
}

static void on_frame(void *ctx, uint64_t from, uint8_t type, struct blob *payload)
{
    struct node *n = ctx;

    links_count_received(n->links, from, payload->len);
    if (type == FRAME_CERTIFICATES)
        node__receive_trust(n, from, payload);
    else
        replica_frame(n->replica, from, type, payload);
}

static void on_sending(void *ctx, uint64_t from)
{
    struct node *n = ctx;

    replica_peer_sending(n->replica, from);
}

static void on_note(void *ctx, const char *text)
{
    (void)ctx;
    log_warn("net", "net.note", "peer connection failed or closed", LOG_STR("err", text), LOG_END);
}

/* --- the start and the loop --- */

void node__follow_members(struct node *n)
{
    node__store_cluster(n);
    admission_turn(n->admission);
    /* A distant peer that has accepted a dial may be about to say that there is a cluster. */
    if (n->links != NULL && !admission_has_had_leader(n->admission))
        replica_extend_hold(n->replica, links_handshake_us(n->links));
}

static int open_links(struct node *n, struct dkv_error *err)
{
    const struct settings *s = n->settings;
    struct links_config config = {.env = n->env,
                                  .base = n->base,
                                  .transport = n->life->plugins.peer_transport,
                                  .listen_address = s->peer.listen.text,
                                  .queue_bytes_max = s->peer.queue_max,
                                  .connect_timeout_us = s->peer.connect_timeout_us,
                                  .members_count =
                                      (uint32_t)n->identity.members_count + NODE_MORE_MEMBERS,
                                  .is_joining = n->identity.is_joining,
                                  .ctx = n,
                                  .redial_us = (uint64_t)LINK_RETRY_MAX_MS * 1000,
                                  .complete = complete_hello,
                                  .check_welcome = check_welcome,
                                  .ready = on_ready,
                                  .lost = on_lost,
                                  .refused = on_refused,
                                  .name_of = name_of,
                                  .greet = on_greet,
                                  .frame = on_frame,
                                  .sending = on_sending,
                                  .note = on_note};

    config.hello.features = node__size_limits(n).entry_version - 1;
    snprintf(config.hello.http, sizeof(config.hello.http), "%s", s->http.advertise.text);
    snprintf(config.hello.etcd, sizeof(config.hello.etcd), "%s", n->etcd_url);
    snprintf(config.hello.storage, sizeof(config.hello.storage), "%s", s->storage.plugin);
    return links_open(&config, &n->links, err);
}

int node__open_peers(struct node *n, struct dkv_error *err)
{
    const struct settings *s = n->settings;
    const struct size_limits limits = node__size_limits(n);
    const struct admission_config config = {
        .env = n->env,
        .replica = n->replica,
        .identity = &n->identity,
        .cluster = &s->cluster,
        .key_max = limits.key_max,
        .value_max = limits.value_max,
        .capacity = {limits.key_capacity, limits.value_capacity},
        .is_capacity_unsure = n->is_storage_away,
        .address = s->peer.advertise.host == NULL ? NULL : s->peer.advertise.text,
        .has_network = s->peer.listen.host != NULL,
        .authenticates_names = (n->life->plugins.peer_transport->caps & DKV_CAP_PEER_NAME) != 0,
        .ops = &admission_ops,
        .ctx = n};
    int status = admission_open(&config, &n->admission, err);

    if (status != DKV_OK || !config.has_network)
        return status;
    status = open_links(n, err);
    if (status == DKV_OK)
        node__follow_members(n);
    return status;
}
