/* What a listing says about the timelines in a bucket. Calls that take the bucket block.
 *
 * A chain is a base with the segments that continue it without a hole. A writer uploads a segment
 * only to continue a chain, so a hole after the newest base always means a lost object. */
#ifndef ARCHIVE_CATALOGUE_H
#define ARCHIVE_CATALOGUE_H

#include "archive/bucket.h"

/* The arrays follow each other, and each is sorted by index. `bases` has the `done` objects. */
struct archive_timeline {
    struct archive_id id;
    const struct archive_listed *bases, *parts, *segments;
    size_t bases_count, parts_count, segments_count;
};

/* It starts zeroed. */
struct archive_catalogue {
    struct archive_listed *objects; /* sorted by timeline, kind and index */
    size_t count;
    uint32_t cap;
    struct archive_timeline *timelines;
    size_t timelines_count;
    struct archive_name *claims; /* sorted by their sequence numbers; they are no `objects` */
    size_t claims_count;
    uint32_t claims_cap;
    struct archive_name challenge; /* the newest one, which is not in `claims`; index 0: none */
    uint64_t foreign_count;        /* of the objects that dkv has not written */
    bool is_truncated;
};

/* Adds what the store lists, and invalidates earlier pointers into the catalogue. The `folder` of a
 * timeline is "", "base/" or "log/", and without one "" or ARCHIVE_CLAIMS. Segments and claims are
 * listed from the index `from` on. */
int archive_catalogue_add(struct archive_catalogue *catalogue, struct archive_bucket *bucket,
                          const struct archive_id *timeline, const char *folder, raft_index from,
                          struct dkv_error *err);
void archive_catalogue_fini(struct archive_catalogue *catalogue);
/* No cluster has ever served with this archive, as far as the listing shows. */
bool archive_catalogue_is_empty(const struct archive_catalogue *catalogue);
/* Of the timelines with a whole base or a segment, the one with the last upload; or NULL. */
const struct archive_timeline *
archive_newest_with_content(const struct archive_catalogue *catalogue);
/* NULL if it has no object. */
const struct archive_timeline *archive_find_timeline(const struct archive_catalogue *catalogue,
                                                     const struct archive_id *id);

/* The highest index of a base or a segment; 0: there is neither. */
raft_index archive_timeline_end(const struct archive_timeline *timeline);
/* The last index of the chain that has `index`. */
raft_index archive_chain_end(const struct archive_timeline *timeline, raft_index index);
/* DKV_ENOENT, with its name, if the listing lacks a part of this base. */
int archive_check_parts(const struct archive_timeline *timeline, const struct archive_name *done,
                        const struct archive_base *base, struct dkv_error *err);
/* The last time in the chain of this base, or else that of the base. */
int archive_chain_time(struct archive_bucket *bucket, const struct archive_timeline *timeline,
                       const struct archive_base *base, uint64_t *time_us_out,
                       struct dkv_error *err);

/* All bases of a timeline name the same parent, so an unreadable one is passed over. */
int archive_get_any_base(struct archive_bucket *bucket, const struct archive_timeline *t,
                         struct archive_base *base_out, struct dkv_error *err);
/* The latest time in the names of its objects, in seconds since 1970. */
uint64_t archive_last_upload_s(const struct archive_timeline *t);

/* Nothing depends on this one of the catalogue's claims any more, so it may be deleted. */
bool archive_claim_is_superseded(const struct archive_catalogue *catalogue,
                                 const struct archive_name *claim);

/* Finds the timeline that a recovery takes: that of the newest claim or, in an archive of 0.4, the
 * one whose end no other continues. DKV_ENOENT: there is none. DKV_EINVAL: there are several, which
 * `err` lists, and `timeline_out` is one of them. After other errors it is NULL. */
int archive_find_latest(struct archive_bucket *bucket, const struct archive_catalogue *catalogue,
                        const struct archive_timeline **timeline_out, struct dkv_error *err);

#endif
