/* Any bytes as what somebody sends who connects to the port of the nodes, or who is connected to there: the
 * first says which.  Frames are taken from a member that was welcome, and from nobody else; a peer that is not
 * gets an answer that says why, or the log does. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>

#include "base/assert.h"
#include "base/mem.h"
#include "env_test.h"
#include "net/inbound.h"
#include "net/link.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { MEMBER = 2, TURNS_MAX = 1000 };

static struct world {
    struct event_base *base;
    struct dkv_transport transport;
    struct inbound *inbound;
    char proved[64]; /* whom the transport names */
    struct env_test env;
    int listener;
    struct sockaddr_in address;

    unsigned frames, notes, welcomes, refusals, ready, lost;
    uint32_t verdict; /* of greet() */
} world;

/* --- the node around it --- */

static int wrap(struct dkv_transport *transport, struct event_base *base, evutil_socket_t fd,
                int role, const char *peer_name, struct bufferevent **bev_out,
                struct dkv_error *err)
{
    (void)transport;
    (void)role;
    (void)peer_name;
    (void)err;
    *bev_out = bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE);
    return DKV_OK;
}

static int peer(struct dkv_transport *transport, struct bufferevent *bev, struct dkv_peer *peer_out)
{
    (void)transport;
    (void)bev;
    snprintf(peer_out->name, sizeof(peer_out->name), "%s", world.proved);
    peer_out->flags = world.proved[0] == '\0' ? 0 : DKV_PEER_VERIFIED;
    return DKV_OK;
}

static const char *name_of(void *ctx, uint64_t id)
{
    (void)ctx;
    return id == MEMBER ? "n2" : NULL;
}

static void on_greet(void *ctx, const struct net_hello *hello, struct net_hello_answer *answer_out)
{
    (void)ctx;
    dkv_assert(strcmp(hello->name, world.proved) == 0);
    dkv_assert(hello->from != MEMBER || strcmp(hello->name, "n2") == 0);
    answer_out->verdict = hello->from == MEMBER ? NET_WELCOME : NET_UNKNOWN_NODE;
    snprintf(answer_out->why, sizeof(answer_out->why), "node %s is no member", hello->name);
    world.welcomes += answer_out->verdict == NET_WELCOME;
}

static void on_frame(void *ctx, uint64_t from, uint8_t type, struct blob *payload)
{
    (void)ctx;
    dkv_assert(world.welcomes == 1 && from == MEMBER);
    dkv_assert(type != FRAME_HELLO && payload->len <= FRAME_PAYLOAD_MAX);
    world.frames++;
}

static void on_note(void *ctx, const char *text)
{
    (void)ctx;
    dkv_assert(text[0] != '\0' && strstr(text, "too many are open") == NULL);
    world.notes++;
}

static void on_ready(void *ctx, uint64_t peer_id)
{
    (void)ctx;
    (void)peer_id;
    world.ready++;
}

static void on_lost(void *ctx, uint64_t peer_id)
{
    (void)ctx;
    (void)peer_id;
    world.lost++;
}

static void on_refused(void *ctx, uint64_t peer_id, const struct net_hello_answer *answer)
{
    (void)ctx;
    (void)peer_id;
    dkv_assert(answer->verdict != NET_WELCOME);
    world.refusals++;
}

static void begin(void)
{
    static const struct dkv_transport_ops ops = {.size = sizeof(ops), .wrap = wrap, .peer = peer};
    struct inbound_config config = {.connections_max = 4,
                                    .transport = &world.transport,
                                    .name_of = name_of,
                                    .greet = on_greet,
                                    .frame = on_frame,
                                    .note = on_note};
    struct dkv_error err = {0};
    socklen_t len = sizeof(world.address);

    signal(SIGPIPE, SIG_IGN);
    config.base = world.base = event_base_new();
    world.transport.ops = &ops;
    world.transport.caps = DKV_CAP_PEER_NAME;
    dkv_assert(inbound_open(&config, "127.0.0.1:0", &world.inbound, &err) == DKV_OK);
    env_test_init(&world.env, NULL, 1);
    world.address =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    world.listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    dkv_assert(bind(world.listener, (struct sockaddr *)&world.address, len) == 0);
    dkv_assert(listen(world.listener, 8) == 0);
    dkv_assert(getsockname(world.listener, (struct sockaddr *)&world.address, &len) == 0);
}

/* --- what is sent --- */

static void turn(void)
{
    event_base_loop(world.base, EVLOOP_NONBLOCK);
}

/* A hello that is welcome, but for the bytes that the input changes: pairs of a place and what is added. */
static void add_hello(struct buf *to, const uint8_t *edits, size_t len)
{
    const struct net_hello hello = {.cluster_id = {1},
                                    .from = MEMBER,
                                    .to = 1,
                                    .incarnation = 3,
                                    .name = "n2",
                                    .http = "h:1",
                                    .storage = "memory",
                                    .known_count = 1,
                                    .known = {{.id = 1, .incarnation = 4}},
                                    .key_max = 500,
                                    .value_max = 1 << 20};

    net_hello_encode(to, &hello);
    for (size_t i = 0; i + 2 <= len; i += 2)
        to->data[edits[i] % to->len] += edits[i + 1];
}

/* Each part of the input is: what it is, how long it is, the bytes. */
static void add_part(struct evbuffer *to, uint8_t what, const uint8_t *data, size_t len)
{
    enum frame_type type = (enum frame_type)(what >> 3 & 15);
    struct buf payload = {0}, whole = {0};
    struct evbuffer *frame = evbuffer_new();

    switch (what & 7) {
    case 0:
        (void)evbuffer_add(frame, data, len);
        break;
    case 1:
    case 2:
        add_hello(&payload, data, len);
        frame_add(frame, FRAME_HELLO, &payload);
        break;
    default:
        buf_add(&payload, data, len);
        frame_add(frame, type, &payload);
        break;
    }
    if ((what & 0x80) != 0 && evbuffer_get_length(frame) > 1) { /* in two parts */
        size_t bytes = evbuffer_get_length(frame), first = bytes / 2;

        whole.data = evbuffer_pullup(frame, -1);
        whole.len = first;
        frame_add(to, FRAME_PART, &whole);
        whole.data += first;
        whole.len = bytes - first;
        frame_add(to, FRAME_PART, &whole);
    } else {
        (void)evbuffer_add_buffer(to, frame);
    }
    evbuffer_free(frame);
    buf_fini(&payload);
}

static void send_parts(int fd, const uint8_t *data, size_t size)
{
    struct evbuffer *bytes = evbuffer_new();

    for (size_t at = 0; at + 2 <= size;) {
        size_t len = data[at + 1] < size - at - 2 ? data[at + 1] : size - at - 2;

        add_part(bytes, data[at], data + at + 2, len);
        at += 2 + len;
        if ((data[at - 1] & 1) != 0) { /* the next comes later, in another read */
            (void)evbuffer_write(bytes, fd);
            turn();
        }
    }
    while (evbuffer_get_length(bytes) > 0 && evbuffer_write(bytes, fd) > 0)
        turn();
    turn();
    evbuffer_free(bytes);
}

/* --- who connects --- */

/* All that ever comes back is one answer to the hello. */
static void check_answer(int fd)
{
    uint8_t bytes[FRAME_HEADER_BYTES + 4 + 2 + NET_WHY_MAX + 1];
    ssize_t len = recv(fd, bytes, sizeof(bytes), 0);
    struct frame_header header;
    struct net_hello_answer answer;
    const char *why;

    if (len <= 0)
        return;
    dkv_assert(frame_decode_header(bytes, &header, &why) == DKV_OK);
    dkv_assert(header.type == FRAME_HELLO_ANSWER &&
               (size_t)len == FRAME_HEADER_BYTES + header.payload_len);
    dkv_assert(frame_payload_is_intact(&header, bytes + FRAME_HEADER_BYTES));
    dkv_assert(net_hello_answer_decode(bytes + FRAME_HEADER_BYTES, header.payload_len, &answer) ==
               DKV_OK);
    dkv_assert((answer.verdict == NET_WELCOME) == (world.welcomes == 1));
    dkv_assert(answer.verdict == NET_WELCOME || answer.why[0] != '\0');
}

static void call(const uint8_t *data, size_t size)
{
    int fds[2];

    dkv_assert(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0);
    inbound_adopt(world.inbound, fds[1], (struct sockaddr *)&world.address);
    send_parts(fds[0], data, size);
    check_answer(fds[0]);
    dkv_assert(world.frames == 0 || world.welcomes == 1);
    close(fds[0]);
    turn();
}

/* --- who is connected to --- */

static void abort_on_close(int fd)
{
    struct linger now = {.l_onoff = 1};

    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now)); /* ports are few */
}

static int accept_link(void)
{
    int fd = -1;

    for (unsigned turns = 0; fd < 0; turns++) {
        dkv_assert(turns < TURNS_MAX);
        turn();
        fd = accept4(world.listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    }
    abort_on_close(fd);
    return fd;
}

static void answer_call(const uint8_t *data, size_t size)
{
    const struct net_hello hello = {.from = 1, .name = "n1"};
    char address[32];
    struct link_config config = {.env = &world.env.env,
                                 .base = world.base,
                                 .transport = &world.transport,
                                 .hello = &hello,
                                 .peer_id = MEMBER,
                                 .peer_name = "n2",
                                 .address = address,
                                 .queue_bytes_max = 1 << 20,
                                 .connect_timeout_us = 60000000,
                                 .ready = on_ready,
                                 .lost = on_lost,
                                 .refused = on_refused,
                                 .note = on_note};
    struct link *link;
    int fd;

    snprintf(address, sizeof(address), "127.0.0.1:%u", ntohs(world.address.sin_port));
    link = link_new(&config);
    fd = accept_link();
    for (unsigned turns = 0; turns < 3; turns++) /* it says hello, if n2 was reached */
        turn();
    send_parts(fd, data, size);
    dkv_assert(world.ready + world.refusals <= 1 && world.lost <= world.ready);
    dkv_assert(link_is_ready(link) == (world.ready == 1 && world.lost == 0));
    dkv_assert(world.ready == 0 || strcmp(world.proved, "n2") == 0);
    close(fd);
    link_free(&link);
    turn();
    while ((fd = accept4(world.listener, NULL, NULL, SOCK_CLOEXEC)) >= 0) { /* it tried again */
        abort_on_close(fd);
        close(fd);
    }
}

/* --- */

static void check_codec(const uint8_t *data, size_t size)
{
    struct net_hello hello, again;
    struct buf text = {0}, same = {0};

    if (net_hello_decode(data, size, &hello) == DKV_OK) {
        dkv_assert(hello.known_count <= MEMBERS_MAX);
        net_hello_encode(&text, &hello);
        dkv_assert(net_hello_decode(text.data, text.len, &again) == DKV_OK);
        net_hello_encode(&same, &again);
        dkv_assert(same.len == text.len && memcmp(same.data, text.data, text.len) == 0);
    }
    buf_fini(&text);
    buf_fini(&same);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"n2", "n2", "n2", "n1", "", "n3"};

    if (world.base == NULL)
        begin();
    if (size == 0)
        return 0;
    world.frames = world.notes = world.welcomes = world.refusals = world.ready = world.lost = 0;
    snprintf(world.proved, sizeof(world.proved), "%s",
             names[(data[0] >> 2) % (sizeof(names) / sizeof(names[0]))]);
    switch (data[0] & 3) {
    case 0:
        check_codec(data + 1, size - 1);
        break;
    case 1:
        answer_call(data + 1, size - 1);
        break;
    default:
        call(data + 1, size - 1);
    }
    return 0;
}
