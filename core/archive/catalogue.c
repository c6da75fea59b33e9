#include "archive/catalogue.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "archive/marker.h"
#include "base/array.h"
#include "base/error.h"
#include "base/mem.h"
#include "archive/time_search.h"

/* --archive-check leaves such an object in a bucket that refuses deletes. */
#define PROBE_PREFIX "check/"

enum { OBJECTS_MAX = 16 << 20 };

/* --- listing --- */

static void add_name(void *ctx, const char *text, uint64_t bytes)
{
    struct archive_catalogue *c = ctx;
    struct archive_name name;

    if (!archive_name_parse(text, &name)) {
        c->foreign_count += strncmp(text, PROBE_PREFIX, strlen(PROBE_PREFIX)) != 0 &&
                            strncmp(text, ARCHIVE_MARKERS, strlen(ARCHIVE_MARKERS)) != 0;
        return;
    }
    if (c->count + c->claims_count == OBJECTS_MAX) {
        c->is_truncated = true;
        return;
    }
    if (name.kind == ARCHIVE_CLAIM && name.reason == ARCHIVE_CHALLENGE) {
        if (name.index > c->challenge.index)
            c->challenge = name;
        return;
    }
    if (name.kind == ARCHIVE_CLAIM) {
        c->claims = array_reserve(c->claims, c->claims_count, &c->claims_cap, sizeof(*c->claims));
        c->claims[c->claims_count++] = name;
        return;
    }
    c->objects = array_reserve(c->objects, c->count, &c->cap, sizeof(*c->objects));
    c->objects[c->count++] = (struct archive_listed){name, bytes};
}

static int compare_claims(const void *left, const void *right)
{
    const struct archive_name *a = left, *b = right;

    if (a->index != b->index)
        return a->index < b->index ? -1 : 1;
    return (a->nonce > b->nonce) - (a->nonce < b->nonce);
}

static int compare_objects(const void *left, const void *right)
{
    const struct archive_name *a = &((const struct archive_listed *)left)->name;
    const struct archive_name *b = &((const struct archive_listed *)right)->name;
    const uint64_t fields[][2] = {
        {a->kind, b->kind}, {a->index, b->index}, {a->nonce, b->nonce}, {a->first, b->first}};
    int order = memcmp(a->timeline.bytes, b->timeline.bytes, sizeof(a->timeline.bytes));

    for (size_t i = 0; order == 0 && i < sizeof(fields) / sizeof(fields[0]); i++)
        order = (fields[i][0] > fields[i][1]) - (fields[i][0] < fields[i][1]);
    return order;
}

static size_t count_run(const struct archive_catalogue *c, const struct archive_listed *first,
                        const struct archive_id *id, enum archive_kind kind)
{
    const struct archive_listed *at = first;

    while (at < c->objects + c->count && at->name.kind == kind &&
           archive_id_equal(&at->name.timeline, id))
        at++;
    return (size_t)(at - first);
}

static void group_by_timeline(struct archive_catalogue *c)
{
    c->timelines_count = 0;
    for (size_t at = 0; at < c->count;) {
        struct archive_timeline t = {.id = c->objects[at].name.timeline, .bases = &c->objects[at]};

        t.bases_count = count_run(c, t.bases, &t.id, ARCHIVE_DONE);
        t.parts = t.bases + t.bases_count;
        t.parts_count = count_run(c, t.parts, &t.id, ARCHIVE_PART);
        t.segments = t.parts + t.parts_count;
        t.segments_count = count_run(c, t.segments, &t.id, ARCHIVE_SEGMENT);
        at += t.bases_count + t.parts_count + t.segments_count;
        c->timelines = xreallocarray(c->timelines, c->timelines_count + 1, sizeof(t));
        c->timelines[c->timelines_count++] = t;
    }
}

int archive_catalogue_add(struct archive_catalogue *catalogue, struct archive_bucket *bucket,
                          const struct archive_id *timeline, const char *folder, raft_index from,
                          struct dkv_error *err)
{
    char id[ARCHIVE_ID_TEXT_SIZE] = "", prefix[ARCHIVE_NAME_MAX / 2], after[ARCHIVE_NAME_MAX] = "";
    int status;

    if (timeline != NULL)
        archive_id_format(timeline, id);
    (void)snprintf(prefix, sizeof(prefix), "%s%s%s", id, timeline != NULL ? "/" : "", folder);
    if (from != 0)
        (void)snprintf(after, sizeof(after), "%s%016" PRIx64, prefix, from);
    bucket->requests++;
    status = bucket->store->ops->list(bucket->store, prefix, after, add_name, catalogue, err);
    if (status == DKV_OK && catalogue->is_truncated)
        status = dkv_error_set(err, DKV_ETOOBIG, "it has over %d objects", OBJECTS_MAX);
    if (status != DKV_OK) {
        archive_catalogue_fini(catalogue);
        /* A missing bucket must not pass for a missing object. */
        err->status = archive_is_unusable(status) ? DKV_EUNAVAIL : status;
        return dkv_error_wrap(err, "list the archive");
    }
    if (catalogue->count > 0)
        qsort(catalogue->objects, catalogue->count, sizeof(*catalogue->objects), compare_objects);
    if (catalogue->claims_count > 0)
        qsort(catalogue->claims, catalogue->claims_count, sizeof(*catalogue->claims),
              compare_claims);
    group_by_timeline(catalogue);
    return DKV_OK;
}

void archive_catalogue_fini(struct archive_catalogue *catalogue)
{
    free(catalogue->objects);
    free(catalogue->timelines);
    free(catalogue->claims);
    *catalogue = (struct archive_catalogue){0};
}

const struct archive_timeline *archive_find_timeline(const struct archive_catalogue *catalogue,
                                                     const struct archive_id *id)
{
    for (size_t i = 0; i < catalogue->timelines_count; i++) {
        if (archive_id_equal(&catalogue->timelines[i].id, id))
            return &catalogue->timelines[i];
    }
    return NULL;
}

/* --- one timeline --- */

raft_index archive_timeline_end(const struct archive_timeline *timeline)
{
    const struct archive_timeline *t = timeline;
    raft_index base = t->bases_count == 0 ? 0 : t->bases[t->bases_count - 1].name.index;
    raft_index log = t->segments_count == 0 ? 0 : t->segments[t->segments_count - 1].name.index;

    return base > log ? base : log;
}

raft_index archive_chain_end(const struct archive_timeline *timeline, raft_index index)
{
    for (size_t i = 0; i < timeline->segments_count; i++) {
        const struct archive_name *segment = &timeline->segments[i].name;

        if (segment->first <= index + 1 && segment->index > index)
            index = segment->index;
    }
    return index;
}

int archive_check_parts(const struct archive_timeline *timeline, const struct archive_name *done,
                        const struct archive_base *base, struct dkv_error *err)
{
    struct archive_name next = archive_part_name(done, 0);

    for (size_t i = 0; i < timeline->parts_count; i++) {
        const struct archive_name *part = &timeline->parts[i].name;

        if (part->index == next.index && part->nonce == next.nonce && part->part == next.part)
            next.part++;
    }
    if (next.part >= base->parts)
        return DKV_OK;
    (void)dkv_error_set(err, DKV_ENOENT, "it is missing");
    return archive_blame(&next, err);
}

int archive_chain_time(struct archive_bucket *bucket, const struct archive_timeline *timeline,
                       const struct archive_base *base, uint64_t *time_us_out,
                       struct dkv_error *err)
{
    raft_index end = archive_chain_end(timeline, base->state.index);
    bool is_found = false;

    *time_us_out = base->time_us;
    for (size_t i = timeline->segments_count; i > 0 && !is_found; i--) {
        const struct archive_name *name = &timeline->segments[i - 1].name;
        struct archive_segment segment;
        uint64_t time_us;

        if (name->index > end || name->index <= base->state.index)
            continue;
        if (archive_get_segment(bucket, name, &segment, err) != DKV_OK)
            return err->status;
        time_us = archive_last_time_us(segment);
        is_found = time_us != 0;
        if (is_found)
            *time_us_out = time_us;
    }
    return DKV_OK;
}
