/* Whether the members' disks and storages can take an import. */
#ifndef CLI_IMPORT_ROOM_H
#define CLI_IMPORT_ROOM_H

#include "cli/client/client.h"
#include "kv/files/footprint.h"

void room_add_record(struct kv_footprint *sum, size_t key_len, size_t value_len);

/* Borrows the result of survey_take, or NULL; `all` sums the records of the spool.  It refuses what is
 * not expected to fit, unless --ignore-room is given, and warns of what may not.  Returns the exit
 * code, and has said why. */
int room_check(struct client *client, const json_t *survey, FILE *spool,
               const struct kv_footprint *all);

#endif
