/* Writes the records of a spool to the cluster, with many requests in flight.  Records of one key
 * take effect in the order of the file. */
#ifndef CLI_IMPORT_UPLOAD_H
#define CLI_IMPORT_UPLOAD_H

#include "cli/client/client.h"

/* Returns the exit code, and has said what failed and how many records are written. */
int upload_records(struct client *client, FILE *spool, uint64_t count);

#endif
