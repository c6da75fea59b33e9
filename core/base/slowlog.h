/* The newest slow requests and slow writes of this process. Any thread.
 *
 * Each kind has a ring of its own, because one slow batch makes many requests slow, and they must
 * not push out the entry that explains them. */
#ifndef BASE_SLOWLOG_H
#define BASE_SLOWLOG_H

#include <stddef.h>
#include <stdint.h>

enum slow_kind { SLOW_REQUEST, SLOW_WRITE, SLOW_KINDS };
enum { SLOWLOG_PER_KIND = 64, SLOWLOG_MAX = SLOW_KINDS * SLOWLOG_PER_KIND };

struct slow_request {
    const char *method; /* static */
    char path[129];     /* ASCII */
    int status;         /* 0: the client had left */
    uint64_t id;
};

/* As the leader saw it. The disk and the peers work at the same time. */
struct slow_write {
    uint64_t index;
    uint64_t queue_us, disk_us, peers_us, storage_us;
    const char *waited_for; /* static */
    char slowest_peer[64];  /* "": there are no other voters */
};

struct slow_entry {
    enum slow_kind kind;
    uint64_t id;    /* set by slowlog_add; rises */
    int64_t time_s; /* likewise; since 1970 */
    uint64_t duration_us, bytes;
    union {
        struct slow_request request;
        struct slow_write write;
    };
};

/* Copies as much of a path as fits, and percent-encodes what is not printable ASCII. */
void slowlog_set_path(struct slow_request *request, const uint8_t *path, size_t len);
void slowlog_add(const struct slow_entry *entry);
/* Returns the number of entries, which are ordered newest first. */
size_t slowlog_read(struct slow_entry entries_out[SLOWLOG_MAX]);

#endif
