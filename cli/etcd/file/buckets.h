/* What etcd 3.4 to 3.7 keeps in the buckets of its database.  Numbers outside of protocol buffers are
 * big-endian.  Functions return the exit code, and have said why they failed. */
#ifndef CLI_ETCD_FILE_BUCKETS_H
#define CLI_ETCD_FILE_BUCKETS_H

#include <endian.h>

#include "base/codec.h"
#include "cli/etcd/backup.h"
#include "cli/etcd/file/bolt.h"

/* u64 revision | '_' | u64 position in its transaction */
enum { BUCKETS_REVISION_BYTES = 17 };

struct buckets_meta {
    uint64_t compacted;        /* the revision of the last compaction, finished or not */
    uint64_t consistent_index; /* of the last log entry that was applied */
    bool is_index_exact;       /* etcd 3.4 saves it only with some kinds of change */
};

static inline uint64_t buckets_number(struct dkv_slice bytes)
{
    return be64toh(get_u64(bytes.data));
}

/* Also refuses a later version of etcd, and warns of the alarm CORRUPT. */
int buckets_read_meta(const struct bolt *bolt, struct buckets_meta *meta_out);
/* Begins the backup, and adds the leases and the present version of each key. */
int buckets_copy_keys(const struct bolt *bolt, uint64_t compacted, struct etcd_backup *backup);
/* Appends the document of access/table.h, unless there are no users and roles. */
int buckets_read_users(const struct bolt *bolt, struct buf *document_out);

#endif
