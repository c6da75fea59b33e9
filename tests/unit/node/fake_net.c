#include "fake_net.h"

#include <stdlib.h>
#include <string.h>

#include <event2/buffer.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "net/inbound.h"
#include "net/link.h"

enum { CALLERS_MAX = 256 };

struct link {
    struct list in_net;
    struct link_config config;
    bool is_ready, is_answered;
    uint32_t verdict;
};

/* There is one node, so this is all of its network. */
static struct inbound {
    struct inbound_config config;
    uint64_t callers[CALLERS_MAX];
    size_t callers_count;
    struct list links;
    struct evbuffer *sent;
} net;

/* --- calls of others --- */

int inbound_open(const struct inbound_config *config, const char *listen_address,
                 struct inbound **inbound_out, struct dkv_error *err)
{
    (void)listen_address;
    (void)err;
    net = (struct inbound){.config = *config, .sent = evbuffer_new()};
    list_init(&net.links);
    *inbound_out = &net;
    return DKV_OK;
}

void inbound_close(struct inbound **inbound)
{
    evbuffer_free(net.sent);
    net = (struct inbound){0};
    *inbound = NULL;
}

void inbound_check_names(struct inbound *inbound)
{
    (void)inbound;
}

static size_t find_caller(uint64_t id)
{
    size_t i = 0;

    while (i < net.callers_count && net.callers[i] != id)
        i++;
    return i;
}

void inbound_close_from(struct inbound *inbound, uint64_t id)
{
    size_t i = find_caller(id);

    if (i < inbound->callers_count)
        inbound->callers[i] = inbound->callers[--inbound->callers_count];
}

/* This network has no TLS, so no connection has a certificate, or is handed over to a new one. */
const struct dkv_certificate *inbound_certificate(const struct inbound *inbound, uint64_t id)
{
    (void)inbound;
    (void)id;
    return NULL;
}

const char *inbound_origin(const struct inbound *inbound, uint64_t id)
{
    (void)inbound;
    (void)id;
    return NULL;
}

void inbound_each_certificate(const struct inbound *inbound, proof_certificate_fn *each, void *ctx)
{
    (void)inbound;
    (void)each;
    (void)ctx;
}

void fake_net_call(const struct net_hello *hello, struct net_hello_answer *answer_out)
{
    const char *name = net.config.name_of(net.config.ctx, hello->from);

    *answer_out = (struct net_hello_answer){.verdict = NET_WELCOME};
    if (name != NULL && strcmp(name, hello->name) != 0) {
        *answer_out = (struct net_hello_answer){.verdict = NET_UNKNOWN_NODE, .why = "wrong name"};
        return; /* as inbound_config.greet says */
    }
    net.config.greet(net.config.ctx, hello, answer_out);
    if (answer_out->verdict == NET_WELCOME && find_caller(hello->from) == net.callers_count) {
        dkv_assert(net.callers_count < CALLERS_MAX);
        net.callers[net.callers_count++] = hello->from;
    }
}

uint64_t fake_net_caller_at(size_t i)
{
    return i < net.callers_count ? net.callers[i] : 0;
}

void fake_net_send(uint64_t from, enum frame_type type, const struct buf *payload)
{
    struct blob *blob;

    if (find_caller(from) == net.callers_count)
        return;
    blob = blob_try((uint32_t)payload->len);
    dkv_assert(blob != NULL);
    if (payload->len > 0)
        memcpy(blob->bytes, payload->data, payload->len);
    net.config.frame(net.config.ctx, from, (uint8_t)type, blob);
    blob_unref(blob);
}

/* --- calls of this node --- */

struct link *link_new(const struct link_config *config)
{
    struct link *link = xcalloc(1, sizeof(*link));

    link->config = *config;
    list_push(&net.links, &link->in_net);
    return link;
}

void link_free(struct link **link)
{
    if (*link == NULL)
        return;
    list_remove(&(*link)->in_net);
    free(*link);
    *link = NULL;
}

void link_move(struct link *link, const char *address)
{
    (void)link;
    (void)address;
}

bool link_is_ready(const struct link *link)
{
    return link->is_ready;
}

bool link_verdict(const struct link *link, uint32_t *verdict_out)
{
    *verdict_out = link->verdict;
    return link->is_answered;
}

uint64_t link_rtt_us(const struct link *link)
{
    (void)link;
    return 0;
}

const char *link_lost(const struct link *link)
{
    return link->is_ready ? "" : "no answer";
}

struct evbuffer *link_output(struct link *link, size_t payload_len, bool is_urgent)
{
    (void)payload_len;
    (void)is_urgent;
    return link->is_ready ? net.sent : NULL;
}

uint64_t link_handshake_us(const struct link *link)
{
    (void)link;
    return 0;
}

uint64_t link_unsent_bytes(const struct link *link)
{
    (void)link;
    return 0;
}

void link_try_origin(struct link *link, const char *host)
{
    (void)link;
    (void)host;
}

void link_reset_backoff(struct link *link)
{
    (void)link;
}

void link_check_name(struct link *link)
{
    (void)link;
}

const struct dkv_certificate *link_certificate(const struct link *link)
{
    (void)link;
    return NULL;
}

struct link *link_new_successor(const struct link *link)
{
    return link_new(&link->config);
}

bool link_take_over(struct link *link, struct link **successor)
{
    (void)link;
    (void)successor;
    return false;
}

void link_flush(struct link *link)
{
    if (link->is_ready)
        (void)evbuffer_drain(net.sent, evbuffer_get_length(net.sent));
}

static struct link *find_link(uint64_t peer_id)
{
    struct list *at = net.links.next;

    while (at != &net.links && container_of(at, struct link, in_net)->config.peer_id != peer_id)
        at = at->next;
    dkv_assert(at != &net.links);
    return container_of(at, struct link, in_net);
}

void fake_net_answer(uint64_t peer_id, const struct net_hello_answer *answer)
{
    struct link *link = find_link(peer_id);

    if (link->is_ready && link->config.lost != NULL) {
        link->is_ready = false;
        link->config.lost(link->config.ctx, peer_id);
    }
    link->is_ready = answer->verdict == NET_WELCOME;
    link->is_answered = true;
    link->verdict = answer->verdict;
    if (link->is_ready && link->config.ready != NULL)
        link->config.ready(link->config.ctx, peer_id);
    else if (!link->is_ready && link->config.refused != NULL)
        link->config.refused(link->config.ctx, peer_id, answer);
}
