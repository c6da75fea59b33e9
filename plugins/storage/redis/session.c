#include "session.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

#include "common/error.h"

enum { STEP_MS = 200 };

static int fail(struct session *session, struct fault fault)
{
    session->fault = fault;
    session->status = fault_status(&fault);
    return session->status;
}

static int fail_locally(struct session *session, int status, const char *why)
{
    session->fault = fault_make(FAULT_TRANSIENT, "%s", why);
    session->status = status;
    return status;
}

/* wants: STREAM_WANTS_READ or STREAM_WANTS_WRITE. */
static int wait_for(struct session *session, ssize_t wants)
{
    const struct redis_store *store = session->store;
    uint64_t end = store_now_ms(store) + store->options.timeout_ms;
    struct pollfd poller = {.fd = session->stream.fd,
                            .events = wants == STREAM_WANTS_READ ? POLLIN : POLLOUT};

    for (;;) {
        int ready = poll(&poller, 1, STEP_MS);

        if (ready > 0)
            return DKV_OK;
        if (ready < 0 && errno != EINTR)
            return fail_locally(session, DKV_EUNAVAIL, strerror(errno));
        if (store->host->is_stopping != NULL && store->host->is_stopping(store->host->ctx))
            return fail_locally(session, DKV_ECANCELED, "the node stops");
        if (store_now_ms(store) >= end)
            return fail(session, stream_timeout(&session->stream, store->options.timeout_ms));
    }
}

static int write_all(struct session *session)
{
    struct wire *output = &session->output;
    size_t written = 0;

    if (output->is_short)
        return fail_locally(session, DKV_ENOMEM, "no memory for a request");
    while (written < output->len) {
        ssize_t put = stream_write(&session->stream, output->data + written, output->len - written);

        if (put >= 0)
            written += (size_t)put;
        else if (put == STREAM_CLOSED)
            break; /* it may have said why before it hung up */
        else if (put == STREAM_FAILED)
            return fail(session, session->stream.fault);
        else if (wait_for(session, put) != DKV_OK)
            return session->status;
    }
    output->len = 0;
    return DKV_OK;
}

static struct fault not_redis(const struct session *session, char first)
{
    enum { TLS_ALERT = 0x15 };

    if (first == TLS_ALERT && session->stream.ssl == NULL)
        return fault_make(FAULT_CONFIG, "it requires TLS: write rediss:// in \"server\"");
    return fault_make(FAULT_CONFIG, "what answers there is not Redis: check \"server\"");
}

static redisReply *read_reply(struct session *session)
{
    char input[STREAM_READ_MIN];
    void *reply = NULL;

    input[0] = '\0';
    for (;;) {
        ssize_t got;

        if (redisReaderGetReply(session->reader, &reply) != REDIS_OK) {
            (void)fail(session, not_redis(session, input[0]));
            return NULL;
        }
        if (reply != NULL)
            return reply;
        got = stream_read(&session->stream, input, sizeof(input));
        if (got > 0) {
            (void)redisReaderFeed(session->reader, input, (size_t)got);
        } else if (got == STREAM_CLOSED || got == STREAM_FAILED) {
            (void)fail(session, session->stream.fault);
            return NULL;
        } else if (wait_for(session, got) != DKV_OK) {
            return NULL;
        }
    }
}

redisReply *session_ask(struct session *session)
{
    return write_all(session) == DKV_OK ? read_reply(session) : NULL;
}

bool session_failed(struct session *session, const redisReply *reply)
{
    if (reply != NULL)
        (void)fail(session, reply->type == REDIS_REPLY_ERROR ? fault_of_reply(reply->str)
                                                             : (struct fault){.kind = FAULT_NONE});
    return session->status != DKV_OK;
}

int session_report(const struct session *session, struct dkv_error *err)
{
    return error_set(err, session->status, "%s", session->fault.text);
}

static int connect_now(struct session *session, const struct address *address)
{
    if (!stream_open(&session->stream, address, session->store->tls))
        return fail(session, session->stream.fault);
    session->stream.has_no_output_limit = session->store->has_no_output_limit;
    if (wait_for(session, STREAM_WANTS_WRITE) != DKV_OK)
        return session->status;
    return stream_is_connected(&session->stream) ? DKV_OK : fail(session, session->stream.fault);
}

static int expect_ok(struct session *session)
{
    redisReply *reply = session_ask(session);

    (void)session_failed(session, reply);
    freeReplyObject(reply);
    return session->status;
}

int session_open(struct session *session, const struct redis_store *store,
                 const struct address *address)
{
    int status;

    *session = (struct session){.store = store, .stream.fd = -1};
    session->reader = reply_reader_new(&session->replies);
    status = session->reader == NULL
                 ? fail_locally(session, DKV_ENOMEM, "no memory for a connection")
                 : connect_now(session, address);
    if (status == DKV_OK && store_write_auth(store, &session->output))
        status = expect_ok(session);
    if (status != DKV_OK)
        session_close(session);
    return status;
}

int session_select(struct session *session)
{
    return store_write_select(session->store, &session->output) ? expect_ok(session) : DKV_OK;
}

int session_forbid_eviction(struct session *session, bool *is_exempt_out)
{
    redisReply *reply;

    store_write_no_evict(&session->output);
    reply = session_ask(session);
    if (reply == NULL)
        return session->status;
    *is_exempt_out = reply->type != REDIS_REPLY_ERROR;
    freeReplyObject(reply);
    return DKV_OK;
}

int session_open_store(struct session *session, struct redis_store *store)
{
    struct address address = store_address(store);
    int status = session_open(session, store, &address);
    bool is_exempt;

    if (status == DKV_OK)
        status = session_select(session);
    if (status == DKV_OK)
        status = session_forbid_eviction(session, &is_exempt);
    if (status != DKV_OK)
        session_close(session);
    return status;
}

void session_close(struct session *session)
{
    stream_close(&session->stream);
    if (session->reader != NULL)
        redisReaderFree(session->reader);
    session->reader = NULL;
    wire_free(&session->output);
}
