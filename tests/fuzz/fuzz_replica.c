/* Any frames from two members to a third, while clients write there and time passes.  The node may stop, and
 * then says why; it never breaks, and each client gets one answer.
 *
 * An input that begins with TRIO or a higher byte is for three replicas (trio.h). */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "follower.h"
#include "trio.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { WRITES_MAX = 16, TRIO = 0xfe };

struct clients {
    struct client_write writes[WRITES_MAX];
    struct client_read reads[WRITES_MAX];
    size_t writes_count, reads_count;
};

static bool is_up(const struct replicas *all)
{
    return all->nodes[0].e.exit_code == 0 && !all->nodes[0].is_damaged;
}

/* What it is, how long it is, the bytes.  No hello reaches a replica, so its number says that the first byte
 * is the type: that is for those above 15. */
static void act(struct replicas *all, struct clients *c, uint8_t what, const uint8_t *data,
                size_t len)
{
    if ((what & 15) == FRAME_HELLO && len > 0)
        follower_hear(all, REPLICA_ID(1 + (what >> 4 & 1)), (enum frame_type)data[0], data + 1,
                      len - 1);
    else if ((what & 15) != 0)
        follower_hear(all, REPLICA_ID(1 + (what >> 4 & 1)), (enum frame_type)(what & 15), data,
                      len);
    else if ((what & 16) != 0 && c->writes_count < WRITES_MAX)
        replicas_write(all, 0, &c->writes[c->writes_count++], "key", "value");
    else if (c->reads_count < WRITES_MAX)
        replicas_read(all, 0, &c->reads[c->reads_count++]);
    if ((what & 0x20) != 0)
        return;
    replicas_settle(all);
    if ((what & 0x40) != 0)
        replicas_run(all, T_US / 4);
    if ((what & 0x80) != 0)
        replicas_run(all, T_US);
}

static void play_follower(const uint8_t *data, size_t size)
{
    static struct clients clients;
    struct replicas *all = follower_start();

    memset(&clients, 0, sizeof(clients));
    for (size_t at = 0; at + 2 <= size && is_up(all);) {
        size_t len = data[at + 1] < size - at - 2 ? data[at + 1] : size - at - 2;

        act(all, &clients, data[at], data + at + 2, len);
        at += 2 + len;
    }
    dkv_assert(all->nodes[0].e.exit_code == 0 || all->nodes[0].e.why[0] != '\0');
    replicas_kill(all, 0);
    for (size_t i = 0; i < clients.writes_count; i++)
        dkv_assert(clients.writes[i].done == 1);
    for (size_t i = 0; i < clients.reads_count; i++)
        dkv_assert(clients.reads[i].done == 1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0 && data[0] >= TRIO)
        trio_play(data[0] == TRIO, data + 1, size - 1);
    else
        play_follower(data, size);
    return 0;
}
