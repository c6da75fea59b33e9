/* Whether the members' disks and storages can take an import. */
#ifndef CLI_IMPORT_ROOM_H
#define CLI_IMPORT_ROOM_H

#include "cli/client/client.h"

/* The least that a storage needs for a record. */
uint64_t room_record_bytes(struct dkv_slice key, struct dkv_slice value);

/* Borrows the result of survey_take, or NULL; `bytes` is the sum of room_record_bytes.  It refuses only what cannot fit,
 * and warns of what may not.  Returns the exit code, and has said why. */
int room_check(struct client *client, const json_t *survey, FILE *spool, uint64_t count,
               uint64_t bytes);

#endif
