/* A reader: a connection on the loop of its thread, and the reads that wait for it. */
#ifndef REDIS_READER_H
#define REDIS_READER_H

#include "backlog.h"
#include "link.h"

struct redis_reader {
    struct dkv_reader base;
    struct link *link;
    struct backlog gets, scans;
    struct group *active; /* whose answers are being handed out; reader.c */
    unsigned group_max;   /* keys in the next request; reader.c */
    bool expects_large;   /* the last value filled a reply by itself; reader.c */
};

static inline struct redis_reader *reader_of(struct dkv_reader *base)
{
    return (struct redis_reader *)base;
}

/* The status of reads that got no answer. */
static inline int unanswered(const struct request *request)
{
    return link_is_closing(request->link) ? DKV_ECANCELED : DKV_EUNAVAIL;
}

/* Starts the first scan in the backlog of this reader. */
void scan_send_next(void *reader);

#endif
