/* What a node shows of the archive. struct node_view has it. */
#ifndef ARCHIVE_VIEW_H
#define ARCHIVE_VIEW_H

#include <stdbool.h>
#include <stdint.h>

enum { ARCHIVE_ERROR_MAX = 400 };

/* Would a recovery work now, and give this cluster's newest uploaded write? It is on the wire. */
enum archive_answer {
    ARCHIVE_UNKNOWN,
    ARCHIVE_RECOVERABLE,
    /* All others mean no. */
    ARCHIVE_UNAVAILABLE,  /* The bucket does not answer, or refuses. */
    ARCHIVE_DAMAGED,      /* An object is lost or unreadable. */
    ARCHIVE_CONTESTED,    /* A recovery may take another cluster. */
    ARCHIVE_NOT_SHARED,   /* This follower does not find what the leader has uploaded. */
    ARCHIVE_OTHER_SOURCE, /* A recovery would begin with archive.restore_from. */
    ARCHIVE_UNRELATED,    /* As ARCHIVE_CONTESTED, and this cluster is empty or has begun so. */
    ARCHIVE_INACCESSIBLE, /* This node lacks the key of an object, so its own may be retired. */
    ARCHIVE_ANSWERS
};

/* What an operator does next, as a sentence; NULL: nothing. */
const char *archive_next_step(enum archive_answer answer);

/* Followers have the revisions, the time and the error from the leader. */
struct archive_view {
    bool is_on;
    bool is_writer;
    bool has_vanished; /* The writer has found it empty, although it had this cluster's data. */
    enum archive_answer answer;
    uint64_t interval_us;                /* archive.interval */
    uint64_t revision;                   /* the newest that can be extracted; 0: none is known */
    uint64_t lag_us;                     /* the age of the oldest unarchived write; 0: none */
    uint64_t backlog_bytes;              /* of the log that waits */
    uint64_t base_revision, base_time_s; /* of the newest base; 0: none is known */
    /* This node's counts since its start. The bytes are those before compression. */
    uint64_t requests, failures, uploaded_bytes, gaps;
    char error[ARCHIVE_ERROR_MAX]; /* why the archive does not advance; "" if it does */
};

static inline bool archive_is_behind(const struct archive_view *view)
{
    enum { UPLOAD_GRACE_US = 60 * 1000 * 1000 };

    return view->lag_us > view->interval_us + UPLOAD_GRACE_US;
}

/* Whether the error or the next step offers a takeover. */
static inline bool archive_offers_takeover(const struct archive_view *view)
{
    return view->has_vanished || view->answer == ARCHIVE_CONTESTED ||
           view->answer == ARCHIVE_INACCESSIBLE;
}

#endif
