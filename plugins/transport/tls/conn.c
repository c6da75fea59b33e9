#include "conn.h"

#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Where an SSL keeps its struct conn, and where a stand-in does.  For the whole process, like OpenSSL. */
static pthread_once_t once = PTHREAD_ONCE_INIT;
static int conn_index = -1, stand_in_index = -1;

static void on_ssl_free(void *parent, void *data, CRYPTO_EX_DATA *all, int index, long is_stand_in,
                        void *argp)
{
    struct conn *conn = data;

    (void)parent;
    (void)all;
    (void)index;
    (void)argp;
    if (conn == NULL)
        return;
    if (is_stand_in) {
        pool_detach(&conn->job);
        return;
    }
    keyring_unref(conn->keyring);
    free(conn->peer_name);
    free(conn);
}

static void make_indexes(void)
{
    conn_index = SSL_get_ex_new_index(false, NULL, NULL, NULL, on_ssl_free);
    stand_in_index = SSL_get_ex_new_index(true, NULL, NULL, NULL, on_ssl_free);
}

struct conn *conn_of(const SSL *ssl)
{
    return ssl == NULL ? NULL : SSL_get_ex_data(ssl, conn_index);
}

struct conn *conn_of_bev(struct bufferevent *bev)
{
    const SSL *ssl = bufferevent_openssl_get_ssl(bev);
    struct conn *conn = conn_of(ssl);

    return conn != NULL || ssl == NULL ? conn : SSL_get_ex_data(ssl, stand_in_index);
}

static void release(struct pool_job *job)
{
    struct conn *conn = (struct conn *)job;
    int fd = SSL_get_fd(conn->ssl);

    if (fd >= 0)
        (void)close(fd);
    SSL_free(conn->ssl);
}

struct conn *conn_alloc(struct keyring *keyring, int role, const char *peer_name)
{
    SSL *ssl = SSL_new(keyring->contexts[role - 1]);
    struct conn *conn = ssl == NULL ? NULL : calloc(1, sizeof(*conn));

    (void)pthread_once(&once, make_indexes);
    if (conn != NULL && peer_name != NULL)
        conn->peer_name = strdup(peer_name);
    if (conn == NULL || (peer_name != NULL && conn->peer_name == NULL) ||
        SSL_set_ex_data(ssl, conn_index, conn) != 1) {
        if (conn != NULL)
            free(conn->peer_name);
        free(conn);
        SSL_free(ssl);
        return NULL;
    }
    conn->job.release = release;
    conn->ssl = ssl;
    conn->keyring = keyring_ref(keyring);
    conn->role = role;
    return conn;
}

/* If it fails, libevent has freed what it was given. */
struct bufferevent *conn_own(SSL *ssl, struct event_base *base, evutil_socket_t fd, bool is_server)
{
    return bufferevent_openssl_socket_new(
        base, fd, ssl, is_server ? BUFFEREVENT_SSL_ACCEPTING : BUFFEREVENT_SSL_CONNECTING,
        BEV_OPT_CLOSE_ON_FREE);
}

/* When libevent frees a bufferevent, it closes the socket and frees the SSL.  A thread of the pool may use both at that
 * moment.  So libevent gets a stand-in without a socket, and the end of the stand-in detaches the job. */
struct bufferevent *conn_own_with_job(struct conn *conn, struct event_base *base,
                                      evutil_socket_t fd)
{
    SSL *stand_in = SSL_new(SSL_get_SSL_CTX(conn->ssl));
    BIO *socket = BIO_new_socket(fd, BIO_NOCLOSE);
    struct bufferevent *bev = NULL;

    if (stand_in != NULL && socket != NULL &&
        SSL_set_ex_data(stand_in, stand_in_index, conn) == 1) {
        bev = conn_own(stand_in, base, -1, true);
    } else {
        SSL_free(stand_in);
        pool_detach(&conn->job);
    }
    if (bev == NULL) {
        BIO_free(socket); /* the caller still owns fd */
        return NULL;
    }
    SSL_set_bio(conn->ssl, socket, socket);
    SSL_set_accept_state(conn->ssl);
    return bev;
}
