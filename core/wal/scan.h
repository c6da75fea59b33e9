/* Private to core/wal: a start's walk through the records of one segment after another.  Blocking. */
#ifndef WAL_SCAN_H
#define WAL_SCAN_H

#include "wal/internal.h"
#include "wal/view.h"

struct scan {
    struct wal *w;
    struct wal_recovery *out;
    struct wal__view view;
    struct wal__segment *segment;
    char path[WAL__PATH_MAX];
    uint64_t at;   /* where the next header is due */
    uint32_t slot; /* and its copy */
    uint32_t chain, batch_seq;
    uint32_t residue;    /* of the last record */
    uint16_t batch_left; /* records of the open batch that are due */
    raft_index mark;     /* highest durable mark of all segments */
    uint32_t runs_cap, configs_cap;
    uint32_t last_batch_seq; /* of this segment; 0: nobody has looked yet */
    uint64_t vote_gen;       /* highest of all segments */
    const char *fault;       /* the first damage that was found, */
    raft_index fault_from;   /* and the first entry it concerns */
    bool is_fault_before;    /* It is a gap before the segment at hand. */
    bool is_base_term_open;  /* See wal__skip_finish. */
};

/* The headers that verify behind a place that the walk does not get past. */
struct beyond {
    bool is_there;
    uint32_t batch_seq;     /* highest */
    raft_index index, mark; /* highest */
    raft_term term;         /* of that index */
    uint64_t end;           /* of the last record, in the data zone */
    bool ends_batch;        /* that record */
    uint32_t residue;       /* of that record */
};

/* Notes the fault, which is put in words when the rest has been looked at.  Returns DKV_ECORRUPT. */
int wal__scan_fault(struct scan *s, raft_index from, const char *what);
void wal__scan_begin(struct scan *s, const struct wal__super *super); /* s->view is open */
/* Of a segment with others after it only what they do not replace is needed, and so is read. */
int wal__scan_records(struct scan *s, bool is_last, raft_index last_needed);
/* After the last segment: is an entry missing that a mark or the base calls durable? */
bool wal__scan_ends_early(const struct scan *s);
struct beyond wal__scan_beyond(struct scan *s, const struct wal__super *super);

/* skip.c. After a fault: whether the walk may go on at this segment, without all before it. */
bool wal__skip_to(struct scan *s, const struct wal__super *next);
void wal__skip_finish(struct scan *s); /* after the last segment */

#endif
