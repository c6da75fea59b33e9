/* The planner: which base a recovery loads, and how far it replays. The extraction follows its
 * plan, and the verdict reads it. */
#ifndef ARCHIVE_PLAN_H
#define ARCHIVE_PLAN_H

#include "archive/extract.h"

struct kv_backup_info;

struct archive_plan {
    struct archive_extraction *x;
    struct archive_bucket bucket;
    struct archive_catalogue catalogue;
    const struct archive_timeline *timeline;
    const struct archive_listed *done; /* one of timeline->bases */
    struct archive_base base;
    raft_index last;
    raft_index limit;        /* In an ancestor, the last entry that its child has; 0: any. */
    struct dkv_error passed; /* why a newer base is not taken, if it has a status */
    bool is_for_writer;      /* It would replace a passed base, perhaps under a retired key. */
};

/* Lists the archive, and fills in all after `bucket`. With DKV_OK, the listing has every object
 * that is needed up to `last`. */
int archive__make_plan(struct archive_plan *plan, struct dkv_error *err);
/* The same for a catalogue and a timeline that the caller has filled in. */
int archive__plan_timeline(struct archive_plan *plan, struct dkv_error *err);
/* Turns the status of decoding the base into its error, unless the local disk is at fault. */
int archive__of_base(const struct archive_plan *plan, int status, struct dkv_error *err);
/* Reading the base has failed with `err`. Plans with an older base, if that can help. */
int archive__pass_base(struct archive_plan *plan, struct dkv_error *err);
/* Getting this segment has failed with `err`, and all up to the entry `reached` is there. Returns
 * DKV_OK if it adds nothing, or a later one has the same entries, as two leaders may upload them. */
int archive__pass_segment(const struct archive_plan *plan, const struct archive_name *name,
                          raft_index reached, const struct dkv_error *err);
/* Reports progress. DKV_ECANCELED: the extraction must end. */
int archive__progress(struct archive_extraction *x, enum archive_phase phase, uint64_t done,
                      uint64_t total, struct dkv_error *err);

/* backup_age.c */
/* A cluster that loses both ticks and renewals only finds its leases as they were earlier. */
bool archive_is_write(const struct raft_entry *entry);
/* STATUS_EFOREIGN: the backup lacks a write that this plan gives, or is of another cluster. */
int archive__check_backup(struct archive_plan *plan, const struct kv_backup_info *backup,
                          struct dkv_error *err);
/* The same for the plan of a recovery. DKV_OK also if the archive has no data. */
int archive_check_backup_is_newest(struct archive_store *store, const struct kv_backup_info *backup,
                                   struct dkv_error *err);
/* STATUS_EFOREIGN: a cluster was recovered from the end of this timeline, and has uploaded since. */
int archive_check_timeline_is_last(struct archive_store *store, const struct archive_id *timeline,
                                   struct dkv_error *err);

#endif
