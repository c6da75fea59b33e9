#include "cli/import/room.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "cli/fields.h"
#include "cli/import/batch.h"
#include "cli/import/spool.h"
#include "cli/import/upload.h"
#include "cli/term/human.h"
#include "cli/term/term.h"
#include "kv/txn.h"

/* Pages that are half full, the log and snapshots come on top of the records. */
enum { OVERHEAD_FACTOR = 3 };

uint64_t room_record_bytes(struct dkv_slice key, struct dkv_slice value)
{
    return kv_change_size(key, &(struct kv_record){.value = value});
}

/* --- what the file needs --- */

struct record_size {
    uint64_t hash, index, bytes;
};

static int compare_sizes(const void *a, const void *b)
{
    const struct record_size *one = a, *other = b;

    if (one->hash != other->hash)
        return one->hash < other->hash ? -1 : 1;
    return (one->index > other->index) - (one->index < other->index);
}

/* Only the last record of each key stays. */
static int sum_distinct(FILE *spool, uint64_t count, uint64_t *bytes_out)
{
    struct record_size *sizes = xcalloc(count, sizeof(*sizes));
    struct spool_record record = {0};
    bool is_readable = spool_rewind(spool);

    for (uint64_t i = 0; i < count && is_readable; i++) {
        is_readable = spool_read(spool, &record);
        sizes[i] = (struct record_size){
            batch_hash(slice_of_buf(&record.key)), i,
            room_record_bytes(slice_of_buf(&record.key), slice_of_buf(&record.value))};
    }
    if (!is_readable)
        say_error(CTL_FAILED, "cannot read the temporary file: %s", strerror(errno));
    qsort(sizes, count, sizeof(*sizes), compare_sizes);
    *bytes_out = 0;
    for (uint64_t i = 0; i < count; i++) {
        if (i + 1 == count || sizes[i + 1].hash != sizes[i].hash)
            *bytes_out += sizes[i].bytes;
    }
    spool_record_fini(&record);
    free(sizes);
    return is_readable ? CTL_OK : CTL_FAILED;
}

/* --- what the nodes have --- */

struct room {
    const char *node, *place;
    uint64_t bytes; /* UINT64_MAX: unknown */
};

/* An import that overwrites keys may free all that the storage holds. */
static struct room room_of(const json_t *node, bool overwrites)
{
    const json_t *disk = json_object_get(node, "disk");
    uint64_t used = field_u64(node, "storage_bytes"),
             limit = field_u64(node, "storage_limit_bytes");
    uint64_t freed = overwrites ? used : 0, left = limit > used ? limit - used : 0;
    struct room room = {field_text(node, "name"), "disk", UINT64_MAX};

    if (field_exists(disk, "available_bytes"))
        room.bytes = field_u64(disk, "available_bytes") + freed;
    if (limit > 0 && left + freed < room.bytes)
        room = (struct room){room.node, "storage", left + freed};
    return room;
}

/* Counts the nodes with less room than `bytes`. */
static size_t count_short(const json_t *nodes, uint64_t bytes, bool overwrites,
                          struct room *least_out)
{
    size_t count = 0;

    *least_out = (struct room){"", "", UINT64_MAX};
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        struct room room = room_of(json_array_get(nodes, i), overwrites);

        count += room.bytes < bytes;
        if (room.bytes < least_out->bytes)
            *least_out = room;
    }
    return count;
}

int room_check(struct client *client, const json_t *survey, FILE *spool, uint64_t count,
               uint64_t bytes)
{
    const json_t *nodes = json_object_get(survey, "nodes");
    struct upload_match existing;
    struct room least;
    int exit;

    if (count_short(nodes, OVERHEAD_FACTOR * bytes, false, &least) == 0)
        return CTL_OK;
    exit = upload_find(client, spool, count, UPLOAD_FIND_EXISTING, &existing);
    if (exit == CTL_OK)
        exit = sum_distinct(spool, count, &bytes);
    if (exit != CTL_OK)
        return exit;
    /* A cluster takes writes as long as a majority has room. */
    if (2 * count_short(nodes, bytes, existing.is_found, &least) >= json_array_size(nodes))
        return say_error(CTL_LIMIT, "the keys need at least %s, and the %s of %s has room for %s",
                         human_size((double)bytes).text, least.place, least.node,
                         human_size((double)least.bytes).text);
    if (count_short(nodes, OVERHEAD_FACTOR * bytes, false, &least) > 0)
        say_warning("the keys need at least %s, and may fill the %s of %s, which has %s left",
                    human_size((double)bytes).text, least.place, least.node,
                    human_size((double)least.bytes).text);
    return CTL_OK;
}
