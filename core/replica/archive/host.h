/* What the archive needs from the owner of a replica. All of it outlives the replica's jobs. */
#ifndef REPLICA_ARCHIVE_HOST_H
#define REPLICA_ARCHIVE_HOST_H

#include <stdbool.h>

#include "archive/marker.h"
#include "archive/store.h"

struct archive_scratch;

enum archive_restore { ARCHIVE_RESTORE_NO, ARCHIVE_RESTORE_IF_PRESENT, ARCHIVE_RESTORE_REQUIRED };

/* The cluster with this claim has uploaded its timeline up to the entry `index`. */
struct archive_position {
    uint8_t timeline[16];
    uint64_t claim, nonce, index;
};

/* Only jobs of ENV_QUEUE_ARCHIVE call the stores. */
struct archive_host {
    struct archive_store *store; /* NULL: this node archives nothing. */
    uint64_t interval_us, base_interval_us;
    uint64_t retain_us; /* 0: nothing is deleted. */
    uint64_t backlog_bytes_max;
    /* Optional. Saves it durably, on ENV_QUEUE_BACKGROUND. */
    int (*save_position)(void *ctx, const struct archive_position *position);
    void *ctx;
    bool is_original;   /* The data directory was here when its cluster last uploaded. */
    bool has_moved;     /* The data directory comes from elsewhere. */
    bool may_be_copy;   /* Its node had not stopped there. */
    bool has_seen_data; /* This node has found its cluster's objects in `store`. */

    /* The rest is for the founding of a cluster. */
    enum archive_restore restore;
    bool must_be_empty;    /* An empty cluster is founded only once `store` has shown no data. */
    bool tolerates_outage; /* It is also founded if `store` cannot be listed. */
    bool checks_backup;    /* backup.restore_from is used only if it has all writes of `store`. */
    /* With `is_no`, the two checks apply only if a marker shows that the setting is a leftover. */
    struct archive_marking marking;
    bool updates_markers;
    const char *source_url;          /* for messages */
    struct archive_store *source;    /* It may be `store`. */
    bool is_source_elsewhere;        /* It is another bucket or prefix than `store`. */
    const char *source_timeline;     /* 32 hexadecimal digits; NULL or "": the latest */
    struct archive_scratch *scratch; /* archive/extract.h */

    /* Tests make objects small with this. 0 selects the usual size. */
    uint32_t object_bytes;
};

#endif
