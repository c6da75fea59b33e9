/* What the server says about itself. */
#ifndef REDIS_SERVER_H
#define REDIS_SERVER_H

#include <stdbool.h>

#include "session.h"

/* The value of a line "name:value" in the answer to INFO; "" if there is none. */
struct info_value {
    char text[64];
};
struct info_value info_get(const char *info, const char *name);
uint64_t info_number(const char *info, const char *name); /* 0 if it is absent */

/* Whether the maxmemory-policy in this reply to INFO can evict keys that have no expiry. */
bool info_evicts_content(const char *info);
/* Whether Redis can make room by evicting the keys of other clients. */
bool info_can_make_room(const char *info);

/* Refuses a server that would lose or mix up content; each text says which setting is to be changed.
 * Sets has_info and stats.limit_bytes of the store. */
int server_check(struct redis_store *store, struct session *session, struct dkv_error *err);
/* Refuses a server that denies a command that the plugin needs, and names the command.  Loads the
 * scripts where the server allows that. */
int server_check_commands(struct redis_store *store, struct session *session,
                          struct dkv_error *err);

#endif
