#include "os/notify.h"

#include <pthread.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "base/thread.h"

enum {
    EXTEND_EVERY_S = 2,
    STOP_EXTENSIONS_MAX = 15 * 60 / EXTEND_EVERY_S /* A hung stop must not block a shutdown. */
};

static struct {
    struct thread thread;
    bool is_running; /* Only the main thread uses it. */
    pthread_mutex_t lock;
    pthread_cond_t wake;
    atomic_bool is_stopping;
} extender = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void send_text(const char *text)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t path_len = path == NULL ? 0 : strlen(path);
    socklen_t len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + path_len);
    int fd;

    if (path_len < 2 || path_len >= sizeof(address.sun_path) || (*path != '/' && *path != '@'))
        return;
    memcpy(address.sun_path, path, path_len);
    if (*path == '@')
        address.sun_path[0] = '\0'; /* an abstract address */
    fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return;
    (void)!sendto(fd, text, strlen(text), MSG_NOSIGNAL, (struct sockaddr *)&address, len);
    close(fd);
}

static void extend_until_told(void *ctx)
{
    unsigned stop_extensions = 0;

    (void)ctx;
    pthread_mutex_lock(&extender.lock);
    while (!thread_should_stop(&extender.thread) && stop_extensions < STOP_EXTENSIONS_MAX) {
        struct timespec next;

        send_text("EXTEND_TIMEOUT_USEC=90000000");
        notify_watchdog();
        if (atomic_load(&extender.is_stopping))
            stop_extensions++;
        (void)clock_gettime(CLOCK_MONOTONIC, &next);
        next.tv_sec += EXTEND_EVERY_S;
        (void)pthread_cond_timedwait(&extender.wake, &extender.lock, &next);
    }
    pthread_mutex_unlock(&extender.lock);
}

void notify_extend_begin(void)
{
    if (extender.is_running || getenv("NOTIFY_SOCKET") == NULL)
        return;
    thread_cond_init(&extender.wake);
    extender.is_running =
        thread_start(&extender.thread, "notify", NULL, extend_until_told, NULL, NULL) == DKV_OK;
    if (!extender.is_running)
        pthread_cond_destroy(&extender.wake);
}

void notify_extend_end(void)
{
    if (!extender.is_running)
        return;
    pthread_mutex_lock(&extender.lock);
    thread_request_stop(&extender.thread);
    pthread_cond_signal(&extender.wake);
    pthread_mutex_unlock(&extender.lock);
    thread_join(&extender.thread);
    pthread_cond_destroy(&extender.wake);
    extender.is_running = false;
}

void notify_ready(void)
{
    send_text("READY=1");
}

void notify_reloading(void)
{
    char text[64];
    struct timespec now;

    /* systemd wants the time of CLOCK_MONOTONIC; ours counts suspended time too. */
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    snprintf(text, sizeof(text), "RELOADING=1\nMONOTONIC_USEC=%llu",
             (unsigned long long)now.tv_sec * 1000000 + (unsigned long long)now.tv_nsec / 1000);
    send_text(text);
}

void notify_watchdog(void)
{
    if (getenv("WATCHDOG_USEC") != NULL)
        send_text("WATCHDOG=1");
}

void notify_stopping(void)
{
    send_text("STOPPING=1");
    atomic_store(&extender.is_stopping, true);
}

void notify_status(const char *fmt, ...)
{
    char text[256] = "STATUS=";
    size_t used = strlen(text);
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text + used, sizeof(text) - used, fmt, ap);
    va_end(ap);
    send_text(text);
}
