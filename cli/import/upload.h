/* Writes the records of a spool to the cluster, with many requests in flight.  Records of one key
 * take effect in the order of the file. */
#ifndef CLI_IMPORT_UPLOAD_H
#define CLI_IMPORT_UPLOAD_H

#include "cli/client/client.h"

/* Returns the exit code, and has said what failed and how many records are written. */
int upload_records(struct client *client, FILE *spool, uint64_t count);

/* A header whose condition cannot hold. */
#define UPLOAD_NEVER_MATCHES "If-Match: \"999999999999999999\""

enum upload_search {
    UPLOAD_FIND_REFUSED,  /* The cluster would refuse to write the key. */
    UPLOAD_FIND_EXISTING, /* It exists, or may, in a cluster without transactions. */
    UPLOAD_FIND_LEASED    /* It has a lease, and its record would make it permanent. */
};

struct upload_match {
    bool is_found;
    uint64_t index, line; /* of the record */
    struct verdict verdict;
};

/* Finds the first such record, and changes no key.  Returns the exit code, and has said what failed. */
int upload_find(struct client *client, FILE *spool, uint64_t count, enum upload_search search,
                struct upload_match *match_out);

#endif
