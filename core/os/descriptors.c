#include "os/descriptors.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/error.h"

enum {
    OWN = 64,        /* log, storage, snapshots, event loops, listeners, standard streams */
    PER_MEMBER = 12, /* connections each way, old ones that are about to close, transfers */
    PER_WORKER = 10, /* its loop, its mailboxes, its listeners, two of its transport */
    PER_READER = 21, /* the history's files and five mailboxes, for each serving thread */
    READ_POOL = 17,  /* four loops with a storage reader each, and the state machine's mailbox */
    CLIENTS_MIN = 16,
    TABLE_PLACES_MAX = 1 << 17 /* at the start; that is a megabyte of the kernel */
};

/* Linux doubles the table of descriptors when it is full.  In a process with threads, accept() then waits for a
 * grace period of RCU, which takes 5 to 50 ms.  The table never gets smaller, and a place costs eight bytes. */
static void grow_table(uint64_t places)
{
    int fd = open("/dev/null", O_RDONLY | O_CLOEXEC), last;

    if (fd < 0)
        return;
    last = fcntl(fd, F_DUPFD_CLOEXEC,
                 (places < TABLE_PLACES_MAX ? (int)places : TABLE_PLACES_MAX) - 1);
    if (last >= 0)
        (void)close(last);
    (void)close(fd);
}

static int refuse(uint64_t limit, uint64_t needed, uint64_t storage, struct dkv_error *err)
{
    char share[64] = "";

    if (storage > 0)
        (void)snprintf(share, sizeof(share), ", %llu of them for its storage",
                       (unsigned long long)storage);
    return dkv_error_set(err, DKV_ENOMEM,
                         "this process may open %llu files, dkvd needs %llu at least%s; raise the "
                         "limit (ulimit -n, or LimitNOFILE= in the unit file)",
                         (unsigned long long)limit, (unsigned long long)needed, share);
}

int descriptors_reserve(uint64_t wanted, uint64_t members, uint64_t workers, uint64_t storage,
                        uint64_t *connections_out, struct dkv_error *err)
{
    uint64_t own = OWN + PER_MEMBER * members + PER_WORKER * workers + storage;
    uint64_t readers = READ_POOL + PER_READER * (workers > 0 ? workers : 1), spare;
    struct rlimit limit;

    *connections_out = wanted;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return DKV_OK;
    if (limit.rlim_cur < limit.rlim_max) {
        struct rlimit raised = {limit.rlim_max, limit.rlim_max};

        if (setrlimit(RLIMIT_NOFILE, &raised) == 0)
            limit = raised;
    }
    if (limit.rlim_cur == RLIM_INFINITY || limit.rlim_cur >= own + readers + wanted) {
        grow_table(own + readers + wanted);
        return DKV_OK;
    }
    if (limit.rlim_cur < own + CLIENTS_MIN)
        return refuse(limit.rlim_cur, own + CLIENTS_MIN, storage, err);
    /* Readers open their files only when needed, so a very low limit does not cover them all. */
    spare = limit.rlim_cur - own;
    spare -= readers < spare / 4 ? readers : spare / 4;
    *connections_out = spare < wanted ? spare : wanted;
    grow_table(limit.rlim_cur);
    return DKV_OK;
}
