#include <inttypes.h>

#include "base/minmax.h"
#include "base/slice.h"
#include "cli/etcd/file/buckets.h"
#include "cli/etcd/file/protobuf.h"
#include "cli/exit.h"
#include "cli/term/term.h"

struct reading {
    const struct bolt *bolt;
    struct buckets_meta *meta;
};

/* etcd writes this version from 3.6 on. */
static int check_version(const struct bolt *bolt, struct dkv_slice version)
{
    enum { SHOWN_MAX = 20 };

    if (slice_begins_with(version, "3.5.") || slice_begins_with(version, "3.6.") ||
        slice_begins_with(version, "3.7."))
        return CTL_OK;
    return say_error(
        CTL_FAILED,
        "%s is from etcd %.*s, and this dkvctl reads the files of 3.4 to 3.7; give the "
        "URL of the running etcd instead",
        bolt->name, (int)min_u64(version.len, SHOWN_MAX), (const char *)version.data);
}

static int take_meta(void *context, const struct bolt_item *item)
{
    const struct reading *r = context;

    if (slice_is(item->key, "storageVersion"))
        return check_version(r->bolt, item->value);
    if (slice_is(item->key, "scheduledCompactRev") || slice_is(item->key, "finishedCompactRev")) {
        if (item->value.len != BUCKETS_REVISION_BYTES)
            return bolt_refuse(r->bolt, "a malformed revision", item->offset);
        r->meta->compacted = max_u64(r->meta->compacted, buckets_number(item->value));
    } else if (slice_is(item->key, "consistent_index")) {
        if (item->value.len != sizeof(uint64_t))
            return bolt_refuse(r->bolt, "a malformed index", item->offset);
        r->meta->consistent_index = buckets_number(item->value);
    } else if (slice_is(item->key, "term")) {
        r->meta->is_index_exact = true; /* Both came with etcd 3.5. */
    }
    return CTL_OK;
}

static int take_alarm(void *context, const struct bolt_item *item)
{
    enum { MEMBER = 1, TYPE, FIELDS };
    enum { TYPE_CORRUPT = 2 };
    const struct reading *r = context;
    struct protobuf_field alarm[FIELDS];

    if (!protobuf_read(item->key, FIELDS, alarm))
        return bolt_refuse(r->bolt, "a malformed alarm", item->offset);
    if (alarm[TYPE].number == TYPE_CORRUPT)
        say_warning("etcd has the alarm CORRUPT for member %" PRIx64
                    "; make sure that %s comes from a healthy member",
                    alarm[MEMBER].number, r->bolt->name);
    return CTL_OK;
}

int buckets_read_meta(const struct bolt *bolt, struct buckets_meta *meta_out)
{
    struct reading r = {.bolt = bolt, .meta = meta_out};
    int exit;

    *meta_out = (struct buckets_meta){0};
    exit = bolt_scan(bolt, "meta", take_meta, &r);
    return exit == CTL_OK ? bolt_scan(bolt, "alarm", take_alarm, &r) : exit;
}
