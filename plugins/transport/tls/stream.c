#include "stream.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_struct.h>
#include <event2/event_struct.h>
#include <openssl/err.h>
#include <stdio.h>
#include <string.h>

#include "pace.h"
#include "screen.h"

enum {
    RECORD_BYTES = 16384, /* the most that one record of TLS holds */
    FIRST_READ_BYTES = 4096,
    TURN_BYTES = 256 * 1024, /* of one connection, before others have their turn */
    TURN_RECORDS = 64,       /* likewise; those that have been read ahead come on top */
    FREE_RECORDS = 16,       /* in one turn, however little they bring; and one more for: */
    RECORD_BYTES_USUAL = 256,
    ASIDES_MAX = 100 /* in one turn; new keys take two or three, and are needed once in gigabytes */
};

/* --- events --- */

/* Only this file looks into libevent's structs, because its API allows no handshake on another thread. */
_Static_assert(LIBEVENT_VERSION_NUMBER < 0x02030000,
               "these events are those of libevent up to 2.2");

/* Its owner has freed the bufferevent, and libevent will do the rest in this turn or the next. */
static bool conn_is_freed(const struct conn *conn)
{
    const struct bufferevent *bev = conn->bev;

    return ((bev->ev_read.ev_evcallback.evcb_flags | bev->ev_write.ev_evcallback.evcb_flags) &
            EVLIST_FINALIZING) != 0;
}

static void listen_for(struct event *event, const struct timeval *timeout)
{
    (void)event_add(event, evutil_timerisset(timeout) ? timeout : NULL);
}

static void await_input(struct bufferevent *bev)
{
    listen_for(&bev->ev_read, &bev->timeout_read);
}

static void await_room(struct bufferevent *bev)
{
    listen_for(&bev->ev_write, &bev->timeout_write);
}

/* errno and the errors of OpenSSL as the call has left them; false if it may be repeated. */
static bool note_failure(struct conn *conn, int result)
{
    conn->system_error = errno;
    conn->ssl_error = SSL_get_error(conn->ssl, result);
    if (conn->ssl_error == SSL_ERROR_WANT_READ || conn->ssl_error == SSL_ERROR_WANT_WRITE)
        return false;
    conn->code = ERR_peek_error();
    ERR_clear_error();
    return true;
}

static void tell_failure(struct conn *conn, short direction)
{
    conn->state = CONN_BROKEN;
    (void)bufferevent_disable(conn->bev, EV_READ | EV_WRITE);
    errno = conn->system_error;
    bufferevent_trigger_event(conn->bev, (short)(BEV_EVENT_ERROR | direction), 0);
}

/* Bytes that nobody has read make the kernel reset the connection when it is closed, and the reset takes
 * away the alert that tells the peer why. */
static void drop_input(const struct conn *conn)
{
    char bytes[4096];
    int turns = 16;

    while (turns-- > 0 && recv(SSL_get_fd(conn->ssl), bytes, sizeof(bytes), MSG_DONTWAIT) > 0)
        continue;
}

/* --- one connection does not take a whole turn --- */

static void begin_turn(struct conn *conn)
{
    conn->asides = conn->records = 0;
    ERR_clear_error();
}

/* OpenSSL goes on reading inside one call as long as records come that it skips.  So the socket seems to be empty
 * after a while.  It is still readable in the next turn. */
static long on_socket_call(BIO *bio, int call, const char *bytes, size_t len, int number,
                           long large_number, int result, size_t *processed)
{
    const struct conn *conn = (void *)BIO_get_callback_arg(bio);

    (void)bytes;
    (void)len;
    (void)number;
    (void)large_number;
    (void)processed;
    if (call != BIO_CB_READ || conn->records < TURN_RECORDS)
        return result;
    BIO_clear_retry_flags(bio);
    BIO_set_retry_read(bio);
    return -1;
}

/* OpenSSL has no call that could refuse a message before it is decoded.  But it shows its own buffer here, and
 * fails at once on a list of certificates that is all zeros. */
static void screen(struct conn *conn, const unsigned char *body, size_t len)
{
    const char *why = screen_certificates(body, len, SSL_version(conn->ssl) >= TLS1_3_VERSION);

    if (why == NULL)
        return;
    (void)snprintf(conn->why, sizeof(conn->why), "%s", why);
    memset((void *)(uintptr_t)body, 0, len);
}

static void on_message(int is_sent, int version, int type, const void *bytes, size_t len, SSL *ssl,
                       void *arg)
{
    const unsigned char *message = bytes;
    struct conn *conn = arg;

    (void)version;
    (void)ssl;
    if (is_sent && type == SSL3_RT_HANDSHAKE && len > 0 &&
        (message[0] == SSL3_MT_FINISHED || message[0] == SSL3_MT_SERVER_DONE))
        conn->has_answered = true;
    if (is_sent)
        return;
    if (type == SSL3_RT_HEADER)
        conn->records++;
    else if (type == SSL3_RT_HANDSHAKE && len >= SSL3_HM_HEADER_LENGTH &&
             message[0] == SSL3_MT_CERTIFICATE)
        screen(conn, message + SSL3_HM_HEADER_LENGTH, len - SSL3_HM_HEADER_LENGTH);
}

/* --- the handshake --- */

static void open_stream(struct conn *conn)
{
    struct bufferevent *bev = conn->bev;
    short enabled = bufferevent_get_enabled(bev);

    conn->state = CONN_OPEN;
    /* Header and body of a record with one system call.  Not during the handshake, at whose end nobody
     * would look at what was read too much. */
    SSL_set_read_ahead(conn->ssl, 1);
    (void)event_del(&bev->ev_read);
    (void)event_del(&bev->ev_write);
    if ((enabled & EV_READ) != 0)
        await_input(bev);
    if (evbuffer_get_length(bufferevent_get_output(bev)) > 0 &&
        (conn->must_write || (enabled & EV_WRITE) != 0))
        (void)bufferevent_enable(bev, EV_WRITE);
    bufferevent_trigger_event(bev, BEV_EVENT_CONNECTED, 0);
}

/* On any thread.  errno and the errors of OpenSSL are those of that thread, so they are noted here. */
static void do_step(struct pool_job *job)
{
    struct conn *conn = (struct conn *)job;

    begin_turn(conn);
    errno = 0;
    conn->step_result = SSL_do_handshake(conn->ssl);
    conn->has_step_failed =
        conn->step_result == 1 ? conn->why[0] != '\0' : note_failure(conn, conn->step_result);
}

static void after_step(struct conn *conn)
{
    if (conn->has_step_failed) {
        drop_input(conn);
        tell_failure(conn, BEV_EVENT_READING);
    } else if (conn->step_result == 1) {
        open_stream(conn);
    } else if (conn->ssl_error == SSL_ERROR_WANT_WRITE) {
        (void)event_del(&conn->bev->ev_read);
        await_room(conn->bev);
    } else {
        (void)event_del(&conn->bev->ev_write);
        await_input(conn->bev);
    }
}

/* When a handshake is over, the daemon checks the certificate once more. */
static bool on_step_done(struct pool_job *job)
{
    struct conn *conn = (struct conn *)job;
    struct bufferevent *bev = conn->bev;
    bool is_costly = conn->step_result == 1 && SSL_get0_peer_certificate(conn->ssl) != NULL;

    conn->is_lent = false;
    if (conn_is_freed(conn))
        return false;
    bufferevent_incref(bev); /* its owner may free it in a callback */
    after_step(conn);
    (void)bufferevent_decref(bev);
    return is_costly;
}

/* The owner may enable the events again while the pool has the connection. */
static void lend(struct conn *conn)
{
    (void)event_del(&conn->bev->ev_read);
    (void)event_del(&conn->bev->ev_write);
    if (conn->is_lent)
        return;
    conn->is_lent = true;
    pool_submit(&conn->job, conn->has_answered ? POOL_ENDING : POOL_BEGINNING);
}

/* The caller decides which step of a handshake is the one that costs, so each step is lent or paced. */
static void greet(struct conn *conn)
{
    enum pace_kind kind =
        conn->role == DKV_ROLE_PEER_SERVER ? PACE_NODE_HANDSHAKES : PACE_CLIENT_HANDSHAKES;
    bool is_server = tls_is_server(conn->role);
    uint64_t began_us = 0;

    if (is_server && !hello_has_come(&conn->hello, event_get_fd(&conn->bev->ev_read)))
        return;
    if (conn->job.loop != NULL) {
        lend(conn);
        return;
    }
    if (is_server && !pace_allows(kind, true, &began_us))
        return;
    do_step(&conn->job);
    if (is_server)
        pace_charge(kind, began_us);
    after_step(conn);
}

/* --- reading --- */

/* Reads one record, or what is left of one.  A small request gets a small buffer. */
static int read_record(struct conn *conn, struct evbuffer *input)
{
    int pending = SSL_pending(conn->ssl);
    struct evbuffer_iovec space;
    int got;

    if (evbuffer_reserve_space(input, pending > 0 ? pending : FIRST_READ_BYTES, &space, 1) != 1)
        return 0;
    errno = 0;
    got = SSL_read(conn->ssl, space.iov_base, (int)space.iov_len);
    space.iov_len = got > 0 ? (size_t)got : 0;
    (void)evbuffer_commit_space(input, &space, 1);
    return got;
}

/* How much may be read now: up to the high watermark, if there is one. */
static size_t room_for_input(struct bufferevent *bev)
{
    size_t len = evbuffer_get_length(bufferevent_get_input(bev)), low = 0, high = 0;

    (void)bufferevent_getwatermark(bev, EV_READ, &low, &high);
    if (high == 0 || high > len + TURN_BYTES)
        return TURN_BYTES;
    return high > len ? high - len : 0;
}

static void tell_end(struct conn *conn)
{
    (void)bufferevent_disable(conn->bev, EV_READ);
    bufferevent_trigger_event(conn->bev, BEV_EVENT_EOF | BEV_EVENT_READING, 0);
}

/* Whole records must not stay behind in OpenSSL: the socket would not be readable on their account, and
 * nobody would come for them.  So when it is enough, nothing is read ahead any more, and what is there
 * comes to an end. */
static void read_input(struct conn *conn)
{
    struct bufferevent *bev = conn->bev;
    struct evbuffer *input = bufferevent_get_input(bev);
    size_t room = room_for_input(bev), sum = 0;
    bool has_failed = false, is_paced = conn->role == DKV_ROLE_HTTP_SERVER;
    uint64_t began_us = 0;
    int got;

    if (is_paced && !pace_allows(PACE_CLIENT_RECORDS, conn->was_charged, &began_us))
        return;
    conn->read_waits = false;
    begin_turn(conn);
    do {
        if (sum >= room)
            SSL_set_read_ahead(conn->ssl, 0);
        got = read_record(conn, input);
        if (got > 0)
            sum += (size_t)got;
    } while (got > 0 && SSL_has_pending(conn->ssl) == 1);
    SSL_set_read_ahead(conn->ssl, 1);
    if (got <= 0)
        has_failed = note_failure(conn, got);
    if (is_paced && (conn->asides > 0 || conn->records > FREE_RECORDS + sum / RECORD_BYTES_USUAL)) {
        pace_charge(PACE_CLIENT_RECORDS, began_us);
        conn->was_charged = true;
    }
    if (sum > 0)
        bufferevent_trigger(bev, EV_READ, 0);
    if (has_failed && conn->ssl_error == SSL_ERROR_ZERO_RETURN && conn->why[0] == '\0') {
        tell_end(conn);
    } else if (has_failed) {
        tell_failure(conn, BEV_EVENT_READING);
    } else if (got <= 0 && conn->ssl_error == SSL_ERROR_WANT_WRITE) {
        conn->read_waits = true;
        await_room(bev);
    }
}

/* --- writing --- */

/* The next record's bytes in one piece: where they are, or copied into `copy`.  What blocked is tried again
 * from the same place with at least as much, as OpenSSL wants it. */
static const void *next_part(struct evbuffer *output, void *copy, size_t *len_out)
{
    size_t len = evbuffer_get_length(output);
    struct evbuffer_iovec first;

    *len_out = len = len < RECORD_BYTES ? len : RECORD_BYTES;
    if (evbuffer_peek(output, -1, NULL, &first, 1) >= 1 && first.iov_len >= len)
        return first.iov_base;
    (void)evbuffer_copyout(output, copy, len);
    return copy;
}

/* Writes until the output is empty (DKV_OK), the socket is full or `most` bytes are out (DKV_PENDING), or
 * the connection is broken. */
static int write_output(struct conn *conn, size_t most)
{
    struct evbuffer *output = bufferevent_get_output(conn->bev);
    unsigned char copy[RECORD_BYTES];
    size_t sum = 0, len;

    ERR_clear_error();
    while (evbuffer_get_length(output) > 0) {
        const void *part = next_part(output, copy, &len);
        int written;

        if (sum >= most)
            return DKV_PENDING;
        errno = 0;
        written = SSL_write(conn->ssl, part, (int)len);
        if (written <= 0)
            return note_failure(conn, written) ? DKV_EIO : DKV_PENDING;
        (void)evbuffer_drain(output, (size_t)written);
        sum += (size_t)written;
    }
    return DKV_OK;
}

static void write_more(struct conn *conn)
{
    struct bufferevent *bev = conn->bev;
    size_t before = evbuffer_get_length(bufferevent_get_output(bev));
    int status = write_output(conn, TURN_BYTES);

    if (status == DKV_EIO) {
        tell_failure(conn, BEV_EVENT_WRITING);
        return;
    }
    if (status == DKV_OK)
        (void)event_del(&bev->ev_write);
    if (evbuffer_get_length(bufferevent_get_output(bev)) < before)
        bufferevent_trigger(bev, EV_WRITE, 0);
}

/* --- what libevent calls --- */

static void on_readable(evutil_socket_t fd, short what, void *arg)
{
    struct bufferevent *bev = arg;
    struct conn *conn = conn_of_bev(bev);

    (void)fd;
    bufferevent_incref(bev); /* its owner may free it in a callback */
    if (what == EV_TIMEOUT) {
        if (conn->state == CONN_OPEN)
            (void)bufferevent_disable(bev, EV_READ);
        bufferevent_trigger_event(bev, BEV_EVENT_TIMEOUT | BEV_EVENT_READING, 0);
    } else if (conn->state == CONN_GREETING) {
        greet(conn);
    } else if (conn->state == CONN_OPEN) {
        read_input(conn);
    } else {
        tell_failure(conn, BEV_EVENT_READING);
    }
    (void)bufferevent_decref(bev);
}

static void on_writable(evutil_socket_t fd, short what, void *arg)
{
    struct bufferevent *bev = arg;
    struct conn *conn = conn_of_bev(bev);

    (void)fd;
    bufferevent_incref(bev);
    if (what == EV_TIMEOUT) {
        if (conn->state == CONN_OPEN)
            (void)bufferevent_disable(bev, EV_WRITE);
        bufferevent_trigger_event(bev, BEV_EVENT_TIMEOUT | BEV_EVENT_WRITING, 0);
    } else if (conn->state == CONN_GREETING) {
        greet(conn);
    } else if (conn->state == CONN_BROKEN) {
        tell_failure(conn, BEV_EVENT_WRITING);
    } else {
        if (conn->read_waits)
            read_input(conn);
        if (conn->state == CONN_OPEN && (bufferevent_get_enabled(bev) & EV_WRITE) != 0)
            write_more(conn);
        else if (!conn->read_waits)
            (void)event_del(&bev->ev_write);
    }
    (void)bufferevent_decref(bev);
}

/* Who does not flush waits for the loop to write. */
static void on_output(struct evbuffer *output, const struct evbuffer_cb_info *info, void *arg)
{
    struct conn *conn = arg;
    struct bufferevent *bev = conn->bev;

    (void)output;
    if (info->n_added > 0 && conn->state == CONN_OPEN &&
        (bufferevent_get_enabled(bev) & EV_WRITE) != 0 &&
        event_pending(&bev->ev_write, EV_WRITE, NULL) == 0)
        await_room(bev);
}

/* From here on the events of the bufferevent are ours.  libevent goes on believing that the handshake is
 * under way, and in that state it leaves input and output alone.  When it frees the bufferevent it finds
 * it as the argument of these events. */
static void take_events(struct conn *conn, evutil_socket_t fd)
{
    struct bufferevent *bev = conn->bev;
    bool reads = event_pending(&bev->ev_read, EV_READ, NULL) != 0;
    bool writes = event_pending(&bev->ev_write, EV_WRITE, NULL) != 0;

    conn->is_ours = true;
    BIO_set_callback_arg(SSL_get_rbio(conn->ssl), (void *)conn);
    BIO_set_callback_ex(SSL_get_rbio(conn->ssl), on_socket_call);
    (void)event_del(&bev->ev_read);
    (void)event_del(&bev->ev_write);
    (void)event_assign(&bev->ev_read, bev->ev_base, fd, EV_READ | EV_PERSIST | EV_FINALIZE,
                       on_readable, bev);
    (void)event_assign(&bev->ev_write, bev->ev_base, fd, EV_WRITE | EV_PERSIST | EV_FINALIZE,
                       on_writable, bev);
    if (reads)
        await_input(bev);
    if (writes)
        await_room(bev);
    socket_tune(&conn->keyring->socket, (int)fd);
}

/* SSL_read() comes back with data, or when nothing is left to read.  Whoever sends nothing but new keys, or asks
 * for another handshake again and again, would hold the thread in it for as long as he likes.  Of a peer that has
 * said its last word OpenSSL takes no more records, and so the call ends. */
static void count_aside(struct conn *conn)
{
    if (++conn->asides <= ASIDES_MAX)
        return;
    (void)snprintf(conn->why, sizeof(conn->why), "the peer sends new keys without end");
    SSL_set_shutdown(conn->ssl, SSL_get_shutdown(conn->ssl) | SSL_RECEIVED_SHUTDOWN);
}

/* The first sign of a socket that bufferevent_socket_connect() has made: it is connected, and libevent has
 * begun the handshake. */
static void on_info(const SSL *ssl, int where, int result)
{
    struct conn *conn = conn_of(ssl);

    (void)result;
    if ((where & SSL_CB_HANDSHAKE_START) != 0 && conn != NULL && !conn->is_ours)
        take_events(conn, SSL_get_fd(ssl));
    if (conn != NULL && conn->state == CONN_OPEN)
        count_aside(conn);
}

/* --- the transport's calls --- */

/* Nodes do not use the pool, so that they never wait behind a crowd of clients. */
struct conn *conn_new(struct keyring *keyring, struct pool *pool, struct event_base *base,
                      evutil_socket_t fd, int role, const char *peer_name)
{
    bool is_server = tls_is_server(role);
    struct conn *conn = conn_alloc(keyring, role, peer_name);
    struct bufferevent *bev;

    if (conn == NULL)
        return NULL;
    SSL_set_info_callback(conn->ssl, on_info);
    SSL_set_msg_callback(conn->ssl, on_message);
    (void)SSL_set_msg_callback_arg(conn->ssl, conn);
    conn->job.work = do_step;
    conn->job.done = on_step_done;
    if (role == DKV_ROLE_HTTP_SERVER && fd >= 0 && pool_attach(pool, base, &conn->job))
        bev = conn_own_with_job(conn, base, fd);
    else
        bev = conn_own(conn->ssl, base, fd, is_server);
    if (bev == NULL)
        return NULL;
    conn->bev = bev;
    (void)evbuffer_add_cb(bufferevent_get_output(bev), on_output, conn);
    if (fd >= 0)
        take_events(conn, fd);
    if (is_server) { /* the client speaks first */
        (void)event_del(&bev->ev_write);
        await_input(bev);
    }
    return conn;
}

int conn_flush(struct conn *conn)
{
    struct bufferevent *bev = conn->bev;
    int status = DKV_EIO;

    if (evbuffer_get_length(bufferevent_get_output(bev)) == 0)
        return DKV_OK;
    if (conn->state == CONN_GREETING) {
        conn->must_write = true;
        return DKV_PENDING;
    }
    if (conn->state == CONN_OPEN)
        status = write_output(conn, TURN_BYTES);
    if (status == DKV_OK) {
        if ((bufferevent_get_enabled(bev) & EV_WRITE) != 0 && !conn->read_waits)
            (void)bufferevent_disable(bev, EV_WRITE);
        return DKV_OK;
    }
    if (status == DKV_EIO)
        conn->state = CONN_BROKEN; /* on_writable tells it */
    (void)bufferevent_enable(bev, EV_WRITE);
    return status;
}

int conn_end(struct conn *conn)
{
    int result;

    if (conn->state != CONN_OPEN)
        return DKV_EIO;
    ERR_clear_error();
    result = SSL_shutdown(conn->ssl);
    ERR_clear_error();
    if (result < 0)
        return DKV_EIO;
    return shutdown(SSL_get_fd(conn->ssl), SHUT_WR) == 0 ? DKV_OK : DKV_EIO;
}
