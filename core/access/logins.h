/* Slows wrong passwords by their source.  Nothing is counted for a name alone, so wrong passwords
 * from one address never hold up that user at another.
 *
 * A source that is slowed waits before its password is checked, right or wrong.  Otherwise the lack
 * of a quick answer would tell that a guess is wrong.
 *
 * Any thread: all that serve clients share it.  Its size is fixed. */
#ifndef ACCESS_LOGINS_H
#define ACCESS_LOGINS_H

#include <stdbool.h>
#include <stdint.h>

struct access_login {
    uint64_t address, pair; /* hashes of the address or its /64, and of the address and name */
    uint64_t due_us;        /* 0 unless it has reserved a later turn */
    bool is_known;          /* The pair has logged in before, so only its own failures count. */
};

struct access_logins;

/* Clients must not be able to guess the key. */
struct access_logins *access_logins_new(const uint64_t hash_key[2]);
void access_logins_free(struct access_logins **logins);

struct access_login access_logins_identify(struct access_logins *logins, const char *address,
                                           const char *name);
/* Sets due_us if the source is slowed.  False if it has no turn within `wait_max_us`. */
bool access_logins_reserve(struct access_logins *logins, struct access_login *login,
                           uint64_t now_us, uint64_t wait_max_us);
void access_logins_record(struct access_logins *logins, const struct access_login *login,
                          bool is_right, uint64_t now_us);

#endif
