/* Markers limit archive.restore = no to one loss. A node that serves with that setting leaves an
 * empty marker in the archive, or without one in backup.dir. Empty nodes that find it know that the
 * setting is older than their loss. The name says all (docs/internals/archive-format.md).
 *
 * Any thread may call these functions. Those that take a store block. */
#ifndef ARCHIVE_MARKER_H
#define ARCHIVE_MARKER_H

#include "archive/store.h"
#include "base/cluster_identity.h"

#define ARCHIVE_MARKERS "restore-no/"

/* archive.pass_over needs so many digits of an identity, as the names of backups have. */
enum { ARCHIVE_PASS_OVER_DIGITS = 12, ARCHIVE_MARKERS_MAX = 64 };

struct archive_marker {
    uint8_t identity[16];
    uint64_t began_us; /* of that identity; it only orders markers that could not be removed */
    /* These are hashes of the cluster id, the node's name, and backup.restore_from (0: unset). */
    uint64_t cluster, node, backup;
};

/* A node's side of the markers. */
struct archive_marking {
    struct archive_marker own;
    bool is_no;            /* archive.restore = no */
    const char *pass_over; /* borrowed */
};

/* It starts zeroed. When it is full, it keeps the newest. */
struct archive_markers {
    struct archive_marker items[ARCHIVE_MARKERS_MAX];
    size_t count;
};

void archive_marker_format(const struct archive_marker *marker, char text_out[ARCHIVE_NAME_MAX]);
bool archive_marker_parse(const char *text, struct archive_marker *marker_out);
/* Ignores a name that is no marker's. */
void archive_markers_add(struct archive_markers *markers, const char *text);

/* `backup_path` is backup.restore_from, or "". The result has no identity yet. */
struct archive_marker archive_marker_make(const uint8_t cluster_id[16], const char *node,
                                          const char *backup_path);
void archive_marker_set_identity(struct archive_marker *marker,
                                 const struct cluster_identity *identity);
bool archive_marker_equal(const struct archive_marker *a, const struct archive_marker *b);
/* Whether this node, which serves, removes a marker of its cluster's predecessors or its own. */
bool archive_marker_is_outdated(const struct archive_marking *marking,
                                const struct archive_marker *marker);
/* Whether the markers show that this node's archive.restore = no is from an earlier loss. If so,
 * `pass_over_out` gets the value of archive.pass_over that renews it. */
bool archive_markers_show_leftover(const struct archive_markers *markers,
                                   const struct archive_marking *marking,
                                   char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1]);

/* The same for the markers in a store. One that cannot be listed shows nothing. */
bool archive_shows_leftover(struct archive_store *store, const struct archive_marking *marking,
                            char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1]);
/* Puts this node's marker if it needs one, and removes outdated ones. With `had_data`, a store
 * without claims has vanished, and gets nothing. */
int archive_update_markers(struct archive_store *store, const struct archive_marking *marking,
                           bool had_data, struct dkv_error *err);

#endif
