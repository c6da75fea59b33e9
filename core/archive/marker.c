#include "archive/marker.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "archive/catalogue.h"
#include "base/error.h"
#include "base/hex.h"

enum { NUMBERS = 4, NUMBER_BYTES = 8, NUMBER_TEXT = 1 + 2 * NUMBER_BYTES };

/* --- names --- */

void archive_marker_format(const struct archive_marker *marker, char text_out[ARCHIVE_NAME_MAX])
{
    char identity[CLUSTER_IDENTITY_TEXT_SIZE];

    (void)hex_format(marker->identity, sizeof(marker->identity), identity);
    (void)snprintf(text_out, ARCHIVE_NAME_MAX,
                   "%s-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64, identity,
                   marker->began_us, marker->cluster, marker->node, marker->backup);
}

bool archive_marker_parse(const char *text, struct archive_marker *marker_out)
{
    uint64_t *const numbers[NUMBERS] = {&marker_out->began_us, &marker_out->cluster,
                                        &marker_out->node, &marker_out->backup};

    *marker_out = (struct archive_marker){0};
    if (!hex_parse(text, sizeof(marker_out->identity), marker_out->identity))
        return false;
    text += 2 * sizeof(marker_out->identity);
    for (size_t i = 0; i < NUMBERS; i++, text += NUMBER_TEXT) {
        uint8_t bytes[NUMBER_BYTES];

        if (text[0] != '-' || !hex_parse(text + 1, sizeof(bytes), bytes))
            return false;
        for (size_t k = 0; k < sizeof(bytes); k++)
            *numbers[i] = *numbers[i] << 8 | bytes[k];
    }
    return text[0] == '\0';
}

void archive_markers_add(struct archive_markers *markers, const char *text)
{
    struct archive_marker marker, *oldest = markers->items;

    if (!archive_marker_parse(text, &marker))
        return;
    if (markers->count < ARCHIVE_MARKERS_MAX) {
        markers->items[markers->count++] = marker;
        return;
    }
    for (size_t i = 0; i < markers->count; i++) {
        if (markers->items[i].began_us < oldest->began_us)
            oldest = &markers->items[i];
    }
    if (oldest->began_us < marker.began_us)
        *oldest = marker;
}

struct archive_marker archive_marker_make(const uint8_t cluster_id[16], const char *node,
                                          const char *backup_path)
{
    return (struct archive_marker){
        .cluster = get_u64(cluster_id),
        .node = XXH3_64bits(node, strlen(node)),
        .backup = backup_path[0] == '\0' ? 0 : XXH3_64bits(backup_path, strlen(backup_path)) | 1};
}

void archive_marker_set_identity(struct archive_marker *marker,
                                 const struct cluster_identity *identity)
{
    memcpy(marker->identity, identity->id, sizeof(marker->identity));
    marker->began_us = identity->forked_us != 0 ? identity->forked_us : identity->founded_us;
}

/* --- the rules --- */

static bool have_one_identity(const struct archive_marker *a, const struct archive_marker *b)
{
    return memcmp(a->identity, b->identity, sizeof(a->identity)) == 0;
}

bool archive_marker_equal(const struct archive_marker *a, const struct archive_marker *b)
{
    return have_one_identity(a, b) && a->began_us == b->began_us && a->cluster == b->cluster &&
           a->node == b->node && a->backup == b->backup;
}

/* The marker of another member stays, because that member may still have the setting. */
bool archive_marker_is_outdated(const struct archive_marking *marking,
                                const struct archive_marker *marker)
{
    if (archive_marker_equal(marker, &marking->own))
        return !marking->is_no;
    return !have_one_identity(marker, &marking->own) || marker->node == marking->own.node;
}

/* Whoever has replaced one backup by another beside the setting has written both for this loss. */
static bool is_same_choice(const struct archive_marker *a, const struct archive_marker *b)
{
    return a->backup == b->backup || a->backup == 0 || b->backup == 0;
}

bool archive_markers_show_leftover(const struct archive_markers *markers,
                                   const struct archive_marking *marking,
                                   char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1])
{
    const struct archive_marker *newest = NULL;

    for (size_t i = 0; i < markers->count; i++) {
        const struct archive_marker *marker = &markers->items[i];

        if (!have_one_identity(marker, &marking->own) && is_same_choice(marker, &marking->own) &&
            (newest == NULL || marker->began_us > newest->began_us))
            newest = marker;
    }
    if (newest == NULL)
        return false;
    (void)hex_format(newest->identity, ARCHIVE_PASS_OVER_DIGITS / 2, pass_over_out);
    return strncmp(marking->pass_over, pass_over_out, ARCHIVE_PASS_OVER_DIGITS) != 0;
}

/* --- in a store --- */

static void add_listed(void *ctx, const char *name, uint64_t bytes)
{
    (void)bytes;
    if (strncmp(name, ARCHIVE_MARKERS, strlen(ARCHIVE_MARKERS)) == 0)
        archive_markers_add(ctx, name + strlen(ARCHIVE_MARKERS));
}

/* DKV_ENOENT: the store has no claim. */
static int find_last_writer(struct archive_store *store, struct archive_id *timeline_out,
                            struct dkv_error *err)
{
    struct archive_bucket bucket = {.store = store};
    struct archive_catalogue c = {0};
    int status = archive_catalogue_add(&c, &bucket, NULL, ARCHIVE_CLAIMS, 0, err);

    if (status == DKV_OK && c.claims_count == 0)
        status = dkv_error_set(err, DKV_ENOENT, "the archive has no claim");
    else if (status == DKV_OK)
        *timeline_out = c.claims[c.claims_count - 1].timeline;
    archive_catalogue_fini(&c);
    return status;
}

/* The marker of a rehearsal on other machines says nothing about these nodes. That of the last
 * writer does, because the nodes may have moved since. */
bool archive_shows_leftover(struct archive_store *store, const struct archive_marking *marking,
                            char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1])
{
    struct archive_markers all = {0}, related = {0};
    struct archive_id writer = {0};
    struct dkv_error err = {0};

    if (store->ops->list(store, ARCHIVE_MARKERS, "", add_listed, &all, &err) != DKV_OK ||
        all.count == 0)
        return false;
    (void)find_last_writer(store, &writer, &err);
    for (size_t i = 0; i < all.count; i++) {
        if (all.items[i].cluster == marking->own.cluster ||
            get_u64(all.items[i].identity) == get_u64(writer.bytes))
            related.items[related.count++] = all.items[i];
    }
    return archive_markers_show_leftover(&related, marking, pass_over_out);
}

static void name_object(const struct archive_marker *marker, char name_out[ARCHIVE_NAME_MAX])
{
    char text[ARCHIVE_NAME_MAX];

    archive_marker_format(marker, text);
    (void)snprintf(name_out, ARCHIVE_NAME_MAX, ARCHIVE_MARKERS "%.110s", text);
}

static int put_own(struct archive_store *store, const struct archive_marker *own, bool had_data,
                   struct dkv_error *err)
{
    char name[ARCHIVE_NAME_MAX];
    int status = had_data ? find_last_writer(store, &(struct archive_id){0}, err) : DKV_OK;

    name_object(own, name);
    return status == DKV_OK ? store->ops->put(store, name, (struct dkv_slice){"", 0}, err) : status;
}

int archive_update_markers(struct archive_store *store, const struct archive_marking *marking,
                           bool had_data, struct dkv_error *err)
{
    struct archive_markers all = {0};
    int status = store->ops->list(store, ARCHIVE_MARKERS, "", add_listed, &all, err);
    bool lacks_own = marking->is_no;

    for (size_t i = 0; i < all.count; i++)
        lacks_own = lacks_own && !archive_marker_equal(&all.items[i], &marking->own);
    if (status == DKV_OK && lacks_own)
        status = put_own(store, &marking->own, had_data, err);
    for (size_t i = 0; status == DKV_OK && i < all.count; i++) {
        char name[ARCHIVE_NAME_MAX];

        name_object(&all.items[i], name);
        if (all.items[i].cluster == marking->own.cluster &&
            archive_marker_is_outdated(marking, &all.items[i]))
            status = store->ops->remove(store, name, err);
    }
    return status;
}
