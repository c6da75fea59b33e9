/* Counts the writes of each client of this node, and enforces max_writes with a token bucket.
 *
 * Any thread: all that serve clients share it, so a limit does not grow with their number. */
#ifndef ACCESS_WRITERS_H
#define ACCESS_WRITERS_H

#include "access/users.h"

enum {
    /* Beyond this, the client that has been idle longest is forgotten. */
    ACCESS_WRITERS_MAX = 16384,
    ACCESS_RATE_WINDOW_S = 5
};

enum access_client_kind {
    ACCESS_BY_TOKEN,
    ACCESS_BY_ROOT_TOKEN,
    ACCESS_BY_USER,
    ACCESS_BY_ADDRESS
};

struct access_client {
    enum access_client_kind kind;
    const char *name;
    uint32_t max_writes; /* a second; 0: no limit */
};

struct access_writer {
    enum access_client_kind kind;
    char name[ACCESS_USER_NAME_MAX + 1];
    uint64_t writes, refused;
    double writes_per_s, refused_per_s;
};

enum access_charge {
    ACCESS_CHARGE_OR_REFUSE,
    ACCESS_CHARGE_IF_ROOM, /* Without room nothing is counted, and another call follows. */
    ACCESS_CHARGE_ALWAYS,
    ACCESS_COUNT_ONLY
};

struct access_verdict {
    uint64_t wait_us; /* until the bucket has room; 0: the writes may go on */
    bool is_flood;    /* Over 1,000 of the client's writes were refused in the last two windows. */
};

struct access_writers;

/* Clients must not be able to guess the key. */
struct access_writers *access_writers_new(const uint64_t hash_key[2]);
void access_writers_free(struct access_writers **writers);

/* The bucket holds the writes of one second.  Room for one admits any count, and the rest becomes
 * a debt. */
struct access_verdict access_writers_charge(struct access_writers *writers,
                                            const struct access_client *client, uint32_t count,
                                            enum access_charge how, uint64_t now_us);
/* Gives at most `max` clients, by their rate of attempts and then by their writes. */
size_t access_writers_top(struct access_writers *writers, uint64_t now_us, size_t max,
                          struct access_writer *top_out);

#endif
