/* slow_sync FILE COMMAND...: becomes the command, each of whose syncs then waits for as many
 * milliseconds as FILE says at that time.
 *
 * Go makes system calls without libc, so a preloaded library would miss etcd.  Instead, seccomp
 * hands the calls to a child process, which lets them continue later.  This needs Linux 5.19. */
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5)
#endif

#define LOW_HALF     (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 4 : 0)
#define LOAD(offset) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define LOAD_CALL    LOAD(offsetof(struct seccomp_data, nr))
#define LOAD_ARG(n)  LOAD(offsetof(struct seccomp_data, args[n]) + LOW_HALF)
#define NOTIFY       BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF)
#define ALLOW        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
/* The next `length` instructions run only if the test holds. */
#define IF(test, value, length) BPF_JUMP(BPF_JMP | (test) | BPF_K, value, 0, length)

enum { HELD_MAX = 64, REREAD_MS = 100, SECTOR = 512, WRITE_DSYNC = 2, WRITE_SYNC = 4 };

/* The calls that wait, oldest first. */
struct queue {
    struct {
        uint64_t id;
        int64_t since_ms;
    } calls[HELD_MAX];
    size_t count;
};

static int64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Returns the descriptor that receives the calls. */
static int install_filter(void)
{
    struct sock_filter rules[] = {
        LOAD_CALL,
        IF(BPF_JEQ, SYS_fdatasync, 1),
        NOTIFY,
        IF(BPF_JEQ, SYS_fsync, 1),
        NOTIFY,
        /* LMDB syncs its meta page by a short write to a descriptor with O_DSYNC. */
        IF(BPF_JEQ, SYS_pwrite64, 4),
        LOAD_ARG(2),
        IF(BPF_JGE, SECTOR, 1),
        ALLOW,
        NOTIFY,
        IF(BPF_JEQ, SYS_pwritev2, 3),
        LOAD_ARG(5),
        IF(BPF_JSET, WRITE_DSYNC | WRITE_SYNC, 1),
        NOTIFY,
        ALLOW,
    };
    struct sock_fprog program = {.len = sizeof(rules) / sizeof(rules[0]), .filter = rules};
    /* Signals do not interrupt a real sync either. */
    unsigned long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;

    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return -1;
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
}

/* Returns the number that follows the label in a small file, or 0. */
static long read_number(const char *path, const char *label)
{
    char text[128] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const char *found;

    if (fd < 0)
        return 0;
    found = read(fd, text, sizeof(text) - 1) > 0 ? strstr(text, label) : NULL;
    close(fd);
    return found != NULL ? strtol(found + strlen(label), NULL, 0) : 0;
}

static bool is_sync(const struct seccomp_notif *call)
{
    char path[64];

    if (call->data.nr != SYS_pwrite64)
        return true;
    snprintf(path, sizeof(path), "/proc/%u/fdinfo/%d", call->pid, (int)call->data.args[0]);
    return (read_number(path, "flags:") & O_DSYNC) != 0;
}

static void resume(int listener, uint64_t id)
{
    struct seccomp_notif_resp response = {.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};

    /* This fails if the caller has been killed meanwhile. */
    (void)syscall(SYS_ioctl, listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

static void receive(int listener, struct queue *queue)
{
    struct seccomp_notif call;

    memset(&call, 0, sizeof(call));
    if (syscall(SYS_ioctl, listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
        return;
    if (!is_sync(&call)) {
        resume(listener, call.id);
        return;
    }
    queue->calls[queue->count].id = call.id;
    queue->calls[queue->count++].since_ms = now_ms();
}

/* Returns the timeout for poll(). */
static int resume_due(int listener, struct queue *queue, long delay_ms)
{
    while (queue->count > 0) {
        int64_t left_ms = queue->calls[0].since_ms + delay_ms - now_ms();

        if (left_ms > 0)
            return left_ms < REREAD_MS ? (int)left_ms : REREAD_MS;
        resume(listener, queue->calls[0].id);
        queue->count--;
        memmove(queue->calls, queue->calls + 1, queue->count * sizeof(queue->calls[0]));
    }
    return -1;
}

static void supervise(pid_t parent, int listener, const char *path)
{
    struct queue queue = {.count = 0};

    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
        err(1, "prctl");
    while (getppid() == parent) {
        int timeout_ms = resume_due(listener, &queue, read_number(path, ""));
        struct pollfd ready = {.fd = listener, .events = queue.count < HELD_MAX ? POLLIN : 0};

        if (poll(&ready, 1, timeout_ms) > 0 && (ready.revents & POLLIN) != 0)
            receive(listener, &queue);
    }
}

int main(int argc, char **argv)
{
    pid_t self = getpid(), child;
    int listener;

    if (argc < 3)
        errx(64, "usage: slow_sync FILE COMMAND...");
    if (access(argv[1], R_OK) != 0)
        err(1, "%s", argv[1]);
    listener = install_filter();
    if (listener < 0)
        err(77, "seccomp cannot delay system calls here");
    child = fork();
    if (child < 0)
        err(1, "fork");
    if (child == 0) {
        supervise(self, listener, argv[1]);
        return 0;
    }
    execvp(argv[2], argv + 2);
    err(1, "%s", argv[2]);
}
