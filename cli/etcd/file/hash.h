/* Checks the SHA-256 at the end of etcd's snapshot.  That takes about as long as the conversion, so
 * it has a thread of its own. */
#ifndef CLI_ETCD_FILE_HASH_H
#define CLI_ETCD_FILE_HASH_H

#include <pthread.h>

#include "cli/etcd/file/bolt.h"

enum { HASH_CHECK_BYTES = 32 };

struct hash_check {
    const struct bolt *bolt;
    pthread_t thread;
    bool has_thread, matches;
    int error; /* the errno of a read */
};

void hash_check_start(struct hash_check *check, const struct bolt *bolt);
/* Waits for the result.  Returns the exit code, and has said why it failed. */
int hash_check_finish(struct hash_check *check);

#endif
