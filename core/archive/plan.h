/* Private to the extraction: which base it loads, and how far it replays. */
#ifndef ARCHIVE_PLAN_H
#define ARCHIVE_PLAN_H

#include "archive/extract.h"

struct archive_plan {
    struct archive_extraction *x;
    struct archive_bucket bucket;
    struct archive_catalogue catalogue;
    const struct archive_timeline *timeline;
    const struct archive_listed *done; /* one of timeline->bases */
    struct archive_base base;
    raft_index last;
};

/* Fills in all after `bucket`. With DKV_OK, the listing has every entry up to `last`. */
int archive__make_plan(struct archive_plan *plan, struct dkv_error *err);
/* The plan's base is unusable: sets x->good_revision to what the base before it can give. */
void archive__suggest_older(struct archive_plan *plan);
/* Reports progress. DKV_ECANCELED: the extraction must end. */
int archive__progress(struct archive_extraction *x, enum archive_phase phase, uint64_t done,
                      uint64_t total, struct dkv_error *err);

#endif
