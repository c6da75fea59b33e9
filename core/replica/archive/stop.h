/* The archive's part in a graceful stop. Raft thread. */
#ifndef REPLICA_ARCHIVE_STOP_H
#define REPLICA_ARCHIVE_STOP_H

#include <stdbool.h>

struct replica;

/* After replica_resign: this node has led, and is still uploading the writes of that time. */
bool replica_is_flushing(const struct replica *replica);

#endif
