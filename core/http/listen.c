#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include <netinet/in.h>
#include <sys/socket.h>

#include <event2/listener.h>

#include "base/address.h"
#include "base/error.h"
#include "base/mem.h"
#include "http/server.h"

#define BACKLOG      511
#define ACCEPTED_MAX 32 /* in one turn of the loop */

/* ---- Accepting ---- */

/* libevent accepts as long as somebody waits.  Clients that come and go faster than they are accepted would
 * hold the loop for ever. */
static void pace_accepting(struct http_server *server)
{
    if (++server->accepted_now < ACCEPTED_MAX)
        return;
    http__listeners_pause(server);
    server->accepts_after_flush = true;
    http__server_mark(server, NULL);
}

static void on_accept(struct evconnlistener *events, evutil_socket_t fd, struct sockaddr *sa,
                      int len, void *arg)
{
    struct http_server *server = arg;

    (void)events, (void)len;
    http__now(server);
    http__server_admit(server, fd, sa);
    pace_accepting(server);
}

static int take_reserve(void)
{
    return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

/* A listening socket stays readable while nobody can be accepted, so it must not be watched until
 * a while later.  The descriptor held in reserve lets one client get an answer. */
static void on_accept_error(struct evconnlistener *events, void *arg)
{
    struct http_server *server = arg;
    int error = EVUTIL_SOCKET_ERROR(), fd;

    http__now(server);
    if (error == ECONNABORTED || error == EPROTO)
        return;
    if ((error == EMFILE || error == ENFILE) && server->reserve_fd >= 0) {
        close(server->reserve_fd);
        fd = accept4(evconnlistener_get_fd(events), NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd >= 0)
            http__server_turn_away(server, fd, "refused a connection: no file descriptors left");
        server->reserve_fd = take_reserve();
    } else {
        http__server_warn(server, "accepting connections fails; trying again later");
    }
    http__listeners_pause(server);
}

void http__listeners_pause(struct http_server *server)
{
    server->is_accepting = false;
    for (struct list *node = server->listeners.next; node != &server->listeners; node = node->next)
        evconnlistener_disable(container_of(node, struct listener, link)->events);
}

void http__listeners_resume(struct http_server *server)
{
    if (server->is_accepting)
        return;
    server->is_accepting = true;
    if (server->reserve_fd < 0)
        server->reserve_fd = take_reserve();
    for (struct list *node = server->listeners.next; node != &server->listeners; node = node->next)
        evconnlistener_enable(container_of(node, struct listener, link)->events);
}

void http__listeners_free(struct http_server *server)
{
    FOR_EACH (listener, listener, &server->listeners, link) {
        list_remove(&listener->link);
        evconnlistener_free(listener->events);
        free(listener);
    }
    if (server->reserve_fd >= 0)
        close(server->reserve_fd);
    server->reserve_fd = -1;
}

/* ---- Listening ---- */

static int listen_on(struct http_server *server, evutil_socket_t fd)
{
    struct listener *listener = xcalloc(1, sizeof(*listener));

    listener->events =
        evconnlistener_new(server->base, on_accept, server,
                           LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, BACKLOG, fd);
    if (listener->events == NULL) {
        free(listener);
        return DKV_ENOMEM;
    }
    evconnlistener_set_error_cb(listener->events, on_accept_error);
    list_push(&server->listeners, &listener->link);
    return DKV_OK;
}

int http_server_listen(struct http_server *server, const char *address, struct dkv_error *err)
{
    struct address_sockets sockets;
    int status = address_listen(address, server->config.reuse_port, &sockets, err);

    if (status != DKV_OK)
        return status;
    for (; sockets.count > 0; sockets.count--) {
        if (listen_on(server, sockets.fds[sockets.count - 1]) != DKV_OK) {
            address_sockets_close(&sockets);
            return dkv_error_set(err, DKV_ENOMEM, "listen on %s: no memory", address);
        }
    }
    if (server->reserve_fd < 0)
        server->reserve_fd = take_reserve();
    return DKV_OK;
}
