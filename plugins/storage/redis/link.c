#include "link.h"

#include <event2/event.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "stream.h"

enum {
    INPUT_BYTES = 64 << 10,
    OUTPUT_BYTES_MAX = 256 << 20, /* that the server has not taken */
    OUTPUT_BYTES_KEPT = 1 << 20,
    LOOK_MS = 250,
    RETRY_MIN_MS = 50,
    RETRY_MAX_MS = 1000
};

enum link_state { LINK_DOWN, LINK_GREETING, LINK_UP };

/* The last commands of a greeting, by the number of replies that follow theirs. */
enum { REPLY_META, REPLY_NO_EVICT, REPLY_PROBE };

struct queue {
    struct request *first, *last;
};

struct link {
    struct redis_store *store;
    struct event_base *base;
    enum link_state state;
    bool is_connected; /* the socket is */
    bool has_failed;   /* a write met an error of TLS */
    bool is_closing;
    unsigned depth;    /* calls of answer() that we are in */
    unsigned attempts; /* connections made; tells an old one from a new one */
    unsigned failures; /* since it was up */
    uint64_t retry_ms; /* not before */
    uint64_t moved_ms; /* when the server last took or gave something */
    uint64_t jitter;
    unsigned generation; /* of the store, when the connection was made */
    struct stream stream;
    redisReader *reader;
    redisReplyObjectFunctions replies;
    struct event *readable, *writable, *look;
    struct wire output;
    size_t written;  /* of the output */
    size_t mark;     /* where the request begins that is being written */
    uint64_t offset; /* of the output's first byte in all that was ever sent */
    struct queue waiting;
    struct queue doomed; /* of a connection that is gone; they get an error now */
    struct request greeting;
    struct moment greeted; /* what the store was at */
    char input[INPUT_BYTES];
};

static void push(struct queue *queue, struct request *request)
{
    request->next = NULL;
    if (queue->last == NULL)
        queue->first = request;
    else
        queue->last->next = request;
    queue->last = request;
}

static struct request *pop(struct queue *queue)
{
    struct request *request = queue->first;

    if (request != NULL)
        queue->first = request->next;
    if (queue->first == NULL)
        queue->last = NULL;
    return request;
}

static void doom(struct link *link)
{
    struct request *request;

    while ((request = pop(&link->waiting)) != NULL) {
        request->was_sent = link->offset + link->written > request->offset;
        push(&link->doomed, request);
    }
    link->depth++;
    while ((request = pop(&link->doomed)) != NULL)
        request->answer(request, NULL);
    link->depth--;
}

static void disconnect(struct link *link)
{
    if (link->state == LINK_DOWN)
        return;
    link->state = LINK_DOWN;
    link->is_connected = false;
    event_free(link->readable);
    event_free(link->writable);
    stream_close(&link->stream);
    redisReaderFree(link->reader);
}

static void link_free(struct link *link)
{
    event_free(link->look);
    wire_free(&link->output);
    free(link);
}

/* The connection is of no use any more.  With a reason: the server is not either. */
static void drop(struct link *link, const struct fault *why)
{
    disconnect(link);
    if (why != NULL) {
        uint64_t wait = (uint64_t)RETRY_MIN_MS << (link->failures < 5 ? link->failures : 5);

        link->failures++;
        link->jitter = link->jitter * 6364136223846793005u + 1442695040888963407u;
        wait = wait > RETRY_MAX_MS ? RETRY_MAX_MS : wait;
        link->retry_ms = store_now_ms(link->store) + wait / 2 + (link->jitter >> 33) % wait;
        store_note_away(link->store, why);
    }
    doom(link);
}

void link_distrust(struct link *link)
{
    static const struct fault why = {FAULT_TRANSIENT,
                                     "what answers is not Redis, or the answer is corrupted"};

    if (!link->is_closing)
        drop(link, &why);
}

static void look(evutil_socket_t fd, short what, void *arg)
{
    static const struct timeval interval = {.tv_usec = LOOK_MS * 1000};
    struct link *link = arg;
    uint64_t now = store_now_ms(link->store), limit = link->store->options.timeout_ms;
    struct request *request, *next;
    uint64_t since;

    (void)fd;
    (void)what;
    if (link->waiting.first == NULL)
        return;
    since = link->waiting.first->since_ms;
    since = since > link->moved_ms ? since : link->moved_ms;
    link->depth++;
    for (request = link->waiting.first; request != NULL && !link->is_closing; request = next) {
        next = request->next;
        if (request->look != NULL)
            request->look(request, now);
    }
    link->depth--;
    if (!link->is_closing && link->state != LINK_DOWN && now >= since + limit) {
        struct fault why = stream_timeout(&link->stream, limit);

        drop(link, &why);
    }
    if (link->is_closing && link->depth == 0)
        link_free(link);
    else if (link->waiting.first != NULL)
        (void)event_add(link->look, &interval);
}

static void wait_for(struct link *link, struct request *request, unsigned replies)
{
    static const struct timeval interval = {.tv_usec = LOOK_MS * 1000};

    request->link = link;
    request->replies = replies;
    request->since_ms = store_now_ms(link->store);
    request->offset = link->offset + link->mark;
    request->was_sent = false;
    push(&link->waiting, request);
    if (!event_pending(link->look, EV_TIMEOUT, NULL))
        (void)event_add(link->look, &interval);
}

/* Gives the replies that are complete to those who wait for them. */
static void deliver(struct link *link)
{
    unsigned attempt = link->attempts;
    void *reply = NULL;

    while (link->state != LINK_DOWN && link->attempts == attempt && !link->is_closing) {
        struct request *request = link->waiting.first;

        if (redisReaderGetReply(link->reader, &reply) != REDIS_OK) {
            link_distrust(link);
            return;
        }
        if (reply == NULL)
            return;
        if (request == NULL) { /* only a server that is stopping says something unasked */
            freeReplyObject(reply);
            drop(link, NULL);
            return;
        }
        if (--request->replies == 0)
            (void)pop(&link->waiting);
        link->depth++;
        request->answer(request, reply);
        link->depth--;
        freeReplyObject(reply);
    }
}

static void forget_written(struct link *link)
{
    struct wire *output = &link->output;

    if (link->written < output->len) {
        if (link->written < OUTPUT_BYTES_KEPT || link->written < output->len / 2)
            return;
        memmove(output->data, output->data + link->written, output->len - link->written);
    }
    link->offset += link->written;
    output->len -= link->written;
    link->written = 0;
    if (output->len > 0)
        return;
    if (output->cap > OUTPUT_BYTES_KEPT)
        wire_free(output);
}

static void write_output(struct link *link)
{
    struct wire *output = &link->output;

    while (link->is_connected && link->written < output->len) {
        ssize_t put =
            stream_write(&link->stream, output->data + link->written, output->len - link->written);

        /* Failures are left to on_readable(): there may be replies to read first, and the caller
         * of link_end() expects no answer yet. */
        if (put == STREAM_WANTS_WRITE)
            (void)event_add(link->writable, NULL);
        if (put == STREAM_FAILED) {
            link->has_failed = true;
            event_active(link->readable, EV_READ, 0);
        }
        if (put < 0)
            return;
        link->written += (size_t)put;
        link->moved_ms = store_now_ms(link->store);
    }
    forget_written(link);
}

static void on_readable(evutil_socket_t fd, short what, void *arg)
{
    struct link *link = arg;
    ssize_t got = link->has_failed ? STREAM_FAILED
                                   : stream_read(&link->stream, link->input, sizeof(link->input));

    (void)fd;
    (void)what;
    if (got > 0) {
        link->moved_ms = store_now_ms(link->store);
        (void)redisReaderFeed(link->reader, link->input, (size_t)got);
        deliver(link);
    } else if (got == STREAM_WANTS_WRITE) {
        (void)event_add(link->writable, NULL);
    } else if (got == STREAM_WANTS_READ) {
        write_output(link); /* it may have waited for the TLS handshake */
    } else if (link->state == LINK_GREETING && link->failures++ > 0) {
        drop(link, &link->stream.fault);
    } else {
        drop(link, NULL); /* whether the server is away the next connection finds out */
    }
    if (link->is_closing && link->depth == 0)
        link_free(link);
}

static void on_writable(evutil_socket_t fd, short what, void *arg)
{
    struct link *link = arg;

    (void)fd;
    (void)what;
    if (!link->is_connected)
        link->is_connected = stream_is_connected(&link->stream);
    if (!link->is_connected)
        drop(link, &link->stream.fault);
    else if (!link->has_failed)
        write_output(link);
    if (link->is_closing && link->depth == 0)
        link_free(link);
}

/* Whether an error in the greeting makes the connection useless. */
static bool ends_greeting(const struct fault *fault, unsigned replies_left)
{
    /* store_refused() judges the content. */
    if (replies_left == REPLY_META)
        return fault->kind != FAULT_WRONG_TYPE;
    /* A primary that refuses writes still serves reads. */
    if (replies_left == REPLY_PROBE)
        return fault->kind != FAULT_READ_ONLY && fault->kind != FAULT_NO_MEMORY;
    return replies_left != REPLY_NO_EVICT;
}

static void on_greeting(struct request *request, const redisReply *reply)
{
    struct link *link = request->link;
    struct redis_store *store = link->store;

    if (reply == NULL)
        return;
    if (reply->type == REDIS_REPLY_ERROR) {
        struct fault fault = fault_of_reply(reply->str);

        if (ends_greeting(&fault, request->replies)) {
            drop(link, &fault);
            return;
        }
    }
    if (request->replies > 0)
        return;
    link->state = LINK_UP;
    link->failures = 0;
    store->stats.connections++;
    store_note_back(store);
    if (reply->type == REDIS_REPLY_ERROR)
        (void)store_refused(store, reply->str);
    else
        (void)store_judge(store, link->greeted, reply_text(reply));
}

/* Authenticates, selects the database, makes sure that the server is no replica, exempts the
 * connection from eviction, and asks for the state of the content. */
static void greet(struct link *link)
{
    static const struct fault no_memory = {FAULT_TRANSIENT, "no memory for a connection"};
    unsigned replies = REPLY_PROBE + 1;

    link->greeted = store_moment(link->store);
    link->mark = 0;
    replies += store_write_auth(link->store, &link->output);
    replies += store_write_select(link->store, &link->output);
    store_write_probe(link->store, &link->output);
    store_write_no_evict(&link->output);
    wire_command(&link->output, "HGET", link->store->keys[KEY_DATA], "", NULL);
    if (link->output.is_short) {
        drop(link, &no_memory);
        return;
    }
    link->greeting.answer = on_greeting;
    wait_for(link, &link->greeting, replies);
}

static void reconnect(struct link *link)
{
    struct address address;
    int fd;

    link->generation = link->store->generation;
    address = store_address(link->store);
    if (!stream_open(&link->stream, &address, link->store->tls)) {
        drop(link, &link->stream.fault);
        return;
    }
    link->stream.has_no_output_limit = link->store->has_no_output_limit;
    fd = link->stream.fd;
    link->has_failed = false;
    link->reader = reply_reader_new(&link->replies);
    link->readable = event_new(link->base, fd, EV_READ | EV_PERSIST, on_readable, link);
    link->writable = event_new(link->base, fd, EV_WRITE, on_writable, link);
    link->state = LINK_GREETING;
    link->attempts++;
    link->moved_ms = store_now_ms(link->store);
    link->output.len = link->written = 0;
    link->output.is_short = false;
    (void)event_add(link->readable, NULL);
    (void)event_add(link->writable, NULL);
    greet(link);
}

struct link *link_open(struct redis_store *store, struct event_base *base)
{
    struct link *link = calloc(1, sizeof(*link));

    if (link == NULL)
        return NULL;
    link->store = store;
    link->base = base;
    link->jitter = (uint64_t)(uintptr_t)link ^ (uint64_t)getpid() << 32 ^ store_moment(store).epoch;
    link->look = evtimer_new(base, look, link);
    if (link->look == NULL) {
        free(link);
        return NULL;
    }
    return link;
}

void link_close(struct link *link)
{
    link->is_closing = true;
    disconnect(link);
    doom(link);
    if (link->depth == 0)
        link_free(link);
}

bool link_is_closing(const struct link *link)
{
    return link->is_closing;
}

struct wire *link_begin(struct link *link)
{
    bool is_away = store_is_away(link->store);

    if (link->is_closing)
        return NULL;
    /* After a failover, a connection to the old primary takes no new requests. */
    if (link->state != LINK_DOWN && link->generation != link->store->generation) {
        if (link->waiting.first != NULL)
            return NULL;
        disconnect(link);
    }
    if (link->state == LINK_DOWN && (!is_away || store_now_ms(link->store) >= link->retry_ms))
        reconnect(link);
    /* A request that comes while the server is away gets an error at once. */
    if (link->state == LINK_DOWN || (link->state == LINK_GREETING && is_away) ||
        link->output.len - link->written > OUTPUT_BYTES_MAX)
        return NULL;
    link->mark = link->output.len;
    return &link->output;
}

bool link_end(struct link *link, struct request *request, unsigned replies)
{
    if (link->output.is_short) {
        link->output.len = link->mark;
        link->output.is_short = false;
        return false;
    }
    link->store->stats.requests++;
    wait_for(link, request, replies);
    write_output(link);
    return true;
}

static void ignore(struct request *request, const redisReply *reply)
{
    (void)reply;
    free(request);
}

void link_end_unanswered(struct link *link)
{
    struct request *request = calloc(1, sizeof(*request));

    if (request == NULL) {
        link->output.len = link->mark;
        return;
    }
    request->answer = ignore;
    if (!link_end(link, request, 1))
        free(request);
}
