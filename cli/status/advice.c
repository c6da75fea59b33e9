/* The warnings of a status report, and the steps that an operator should take next. */
#include "cli/status/advice.h"

#include <stdarg.h>
#include <string.h>

#include "base/human.h"
#include "cli/fields.h"
#include "cli/status/report.h"
#include "common/space.h"

enum { FAR_BEHIND = 10000, HALF_FULL_PERCENT = 50 };

void advice_add(json_t *list, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    json_array_append_new(list, json_vsprintf(format, arguments));
    va_end(arguments);
}

size_t advice_name_those(const json_t *rows, const char *field, const char *value, struct buf *to)
{
    size_t count = 0;

    buf_reset(to);
    FOR_EACH_JSON (row, rows) {
        if (field_is(row, field, value))
            buf_addf(to, "%s%s", count++ == 0 ? "" : ", ", field_text(row, "name"));
    }
    return count;
}

/* --- next steps --- */

static const json_t *failure_of(const struct advice *advice, const json_t *row)
{
    return field_find_named(json_object_get(advice->survey, "failures"), field_text(row, "name"));
}

static bool is_missing(const struct advice *advice, const json_t *row)
{
    return field_is(row, "state", "unreachable") &&
           field_find_named(json_object_get(advice->survey, "nodes"), field_text(row, "name")) ==
               NULL;
}

static bool is_refusing(const struct advice *advice, const json_t *row)
{
    return is_missing(advice, row) && field_is_true(failure_of(advice, row), "is_refusal");
}

static bool is_down(const struct advice *advice, const json_t *row)
{
    return is_missing(advice, row) && !is_refusing(advice, row);
}

static bool is_any_down(const struct advice *advice)
{
    FOR_EACH_JSON (row, advice->rows) {
        if (is_down(advice, row))
            return true;
    }
    return false;
}

/* A member's state names its step, unless that step could not help. */
static const char *step_of(const struct advice *advice, const json_t *row)
{
    if (field_is(row, "state", "full") && field_is_true(row, "misses_deletes"))
        return "misses_deletes";
    if (is_refusing(advice, row))
        return "refusing";
    /* advise_on_strangers() has the step for a member that has lost its data. */
    if (field_find_named(json_object_get(advice->survey, "joining"), field_text(row, "name")) !=
            NULL &&
        field_is(row, "state", "unreachable"))
        return "joining";
    if (field_is(row, "state", "unreachable") && !is_down(advice, row))
        return "disconnected";
    if (field_is(row, "state", "no_content") && !is_any_down(advice))
        return "awaits_content";
    return field_text(row, "state");
}

size_t advice_name_for_step(const struct advice *advice, const char *step, struct buf *to)
{
    size_t count = 0;

    buf_reset(to);
    FOR_EACH_JSON (row, advice->rows) {
        if (strcmp(step_of(advice, row), step) == 0)
            buf_addf(to, "%s%s", count++ == 0 ? "" : ", ", field_text(row, "name"));
    }
    return count;
}

static void advise_on_refusals(struct advice *advice)
{
    struct buf names = {0};

    if (advice_name_for_step(advice, "refusing", &names) > 0)
        advice_add(
            advice->steps,
            "A server answers for %s, but cannot be asked; the warnings say why. Check that it is "
            "dkvd, and then its log and its peer port.",
            buf_to_text(&names));
    buf_fini(&names);
}

/* Only the node itself knows why its restore does not advance. */
static void advise_on_restores(struct advice *advice)
{
    bool is_founding = false, is_stalled = false;

    FOR_EACH_JSON (node, advice->nodes) {
        const json_t *restore = json_object_get(node, "restore");

        is_founding |= field_is_true(restore, "founding");
        is_stalled |= field_exists(restore, "error");
        if (field_exists(restore, "error"))
            advice_add(advice->steps,
                       "The restore is stalled on %s: %s. It then goes on by itself.",
                       field_text(node, "name"), field_text(restore, "error"));
    }
    /* A restore begins only under a leader. */
    if (is_founding && !is_stalled && field_exists(advice->report, "leader"))
        advice_add(advice->steps,
                   "Wait until backup.restore_from or the archive has been restored.");
}

static bool awaits_snapshot(const char *state)
{
    return strcmp(state, "syncing") == 0 || strcmp(state, "restoring") == 0;
}

/* The kinds are those of core/service/warnings.c. */
static bool has_warning(const json_t *row, const char *kind)
{
    FOR_EACH_JSON (warning, json_object_get(row, "warnings")) {
        if (field_is(warning, "kind", kind) && !field_is_true(warning, "stale"))
            return true;
    }
    return false;
}

/* Returns whether a snapshot waits for that space: on the leader, or on a member that needs it. */
static bool advise_on_space(struct advice *advice)
{
    struct buf names = {0};
    bool is_stalled = false;

    FOR_EACH_JSON (row, advice->rows) {
        if (!has_warning(row, "snapshot_lacks_space"))
            continue;
        buf_addf(&names, "%s%s", names.len == 0 ? "" : ", ", field_text(row, "name"));
        is_stalled |= field_is(row, "role", "leader") || awaits_snapshot(field_text(row, "state"));
    }
    if (names.len > 0)
        advice_add(advice->steps,
                   "Free disk space for a snapshot on %s; the warnings say how much.",
                   buf_to_text(&names));
    buf_fini(&names);
    return is_stalled;
}

static void advise_by_state(struct advice *advice)
{
    static const struct {
        const char *state, *before, *after;
    } steps[] = {
        {"unreachable", "Check that dkvd runs on ",
         ", and can be reached. If a node is lost permanently, use \"dkvctl members replace\"."},
        {"disconnected", "dkvd runs on ",
         ", but has no contact with this cluster. Check the log and the peer port there."},
        {"misses_deletes", "Free disk space on ",
         ", where deleting keys no longer helps; see \"A disk is full\" in recovery.md."},
        {"full", "Free disk space on ", ", or delete keys; see \"A disk is full\" in recovery.md."},
        {"storage_away", "Bring back the storage of ", "; the node's log names the cause."},
        {"damaged", "Test the disk of ",
         ". The storage is rebuilt by itself if the other nodes run."},
        {"no_content", "Start the nodes that are down, so that one can send its data to ", "."},
        {"awaits_content", "Wait for another node to send its data to ",
         ". If none does, see \"Storage is lost or corrupted\" in recovery.md."},
        {"diverged", "The digests differ on ", "; see \"Nodes differ\" in recovery.md."},
        {"recovering", "Stop no other node until the recovery of ", " is complete."},
        {"lagging", "Check the disk and the network of ", ", or write less."},
        {"partitioned", "Repair the network between ", " and the other voters."},
        {"fetching_history", "Remove no other node until the history has reached ", "."},
        {"syncing", "Wait for the snapshot to reach ", "."},
        {"restoring", "Wait for the snapshot to be restored on ", "."},
        {"starting", "Wait for the start of ", "."},
        {"stopping", "Wait for the stop of ", ", and start dkvd again."},
        {"not_ready", "Run \"dkvctl health\" against ", " for the reason."},
    };
    bool is_stalled = advise_on_space(advice);
    struct buf names = {0};

    /* Without a leader, the missing nodes have their own advice. */
    for (size_t i = !field_exists(advice->report, "leader"); i < sizeof(steps) / sizeof(steps[0]);
         i++) {
        /* A start ends only under a leader. */
        if (strcmp(steps[i].state, "starting") == 0 && !field_exists(advice->report, "leader"))
            continue;
        if (is_stalled && awaits_snapshot(steps[i].state))
            continue;
        if (advice_name_for_step(advice, steps[i].state, &names) > 0)
            advice_add(advice->steps, "%s%s%s", steps[i].before, buf_to_text(&names),
                       steps[i].after);
    }
    buf_fini(&names);
}

/* The command needs etcd's API, and space for a copy, for which the storage gives up its reserve. */
static bool can_defragment(const json_t *node)
{
    const struct live_data live = {.stored_bytes = field_u64(node, "storage_bytes")};
    uint64_t free_bytes = field_u64(json_object_get(node, "storage_disk"), "available_bytes") +
                          field_u64(json_object_get(node, "storage_stats"), "reserve_bytes");

    return field_exists(node, "etcd_transport") &&
           space_estimate(SPACE_DEFRAGMENT, &live, 0).storage_bytes <= free_bytes;
}

/* Deletes may end a node's warnings about space, and still leave most of that space in its file. */
static void advise_on_unused_space(struct advice *advice, const json_t *row)
{
    enum { DISK_SHARE = 10, FILE_SHARE = 4 }; /* For less, lmdb does not rewrite its file. */
    const json_t *node = field_find_named(advice->nodes, field_text(row, "name"));
    const json_t *disk = json_object_get(node, "storage_disk");
    double size = field_number(disk, "size_bytes");
    double percent = size > 0 ? 100 - field_number(disk, "available_bytes") * 100 / size : 0;
    double file = field_number(json_object_get(node, "storage_stats"), "file_bytes");
    double unused = file - field_number(node, "storage_bytes");
    bool is_worthwhile =
        percent > HALF_FULL_PERCENT && unused > size / DISK_SHARE && unused > file / FILE_SHARE;

    if (field_is(row, "state", "ok") && !has_warning(row, "disk_almost_full") && is_worthwhile &&
        can_defragment(node))
        advice_add(
            advice->steps,
            "The disk of %s that has its storage is %.0f%% full. `etcdctl defrag` would return %s "
            "that the storage does not use.",
            field_text(row, "name"), percent, human_size(unused).text);
}

static void advise_on_strangers(struct advice *advice)
{
    const json_t *joining = json_object_get(advice->survey, "joining");
    const json_t *commands = json_object_get(advice->survey, "commands");

    for (size_t i = 0; i < json_array_size(advice->nodes); i++) {
        const json_t *conflict = json_object_get(json_array_get(advice->nodes, i), "conflict");

        if (json_is_object(conflict)) {
            advice_add(advice->steps, "See \"Two clusters\" in recovery.md.");
            break;
        }
    }
    for (size_t i = 0; i < json_array_size(joining); i++) {
        const char *name = field_text(json_array_get(joining, i), "name");
        bool is_member = field_find_named(advice->rows, name) != NULL;
        const char *command = field_text(commands, is_member ? "members replace" : "members add");
        const char *bare = is_member ? "dkvctl members replace" : "dkvctl members add";

        advice_add(advice->steps, "%s asks to join. To let it in, run \"%s %s\".", name,
                   commands != NULL ? command : bare, name);
    }
}

/* Release 0.4 issued for 365 days and backdated by one, and read the clock once for each end. */
static void advise_on_lifetimes(struct advice *advice)
{
    const uint64_t old_default_s = (uint64_t)366 * 24 * 3600;

    for (size_t i = 0; i < json_array_size(advice->nodes); i++) {
        const json_t *own = json_object_get(json_array_get(advice->nodes, i), "certificate");
        uint64_t lifetime_s = field_u64(own, "lifetime_s");

        if (lifetime_s >= old_default_s && lifetime_s <= old_default_s + 2 &&
            strncmp(field_text(own, "issuer"), "CA of ", strlen("CA of ")) == 0) {
            advice_add(
                advice->steps,
                "The certificates of dkv 0.4 last one year. In a cluster from \"dkvctl init\", one "
                "\"dkvctl bundle renew\" gives certificates that last as long as the CA.");
            return;
        }
    }
}

/* --- warnings that compare members, which no node can give of itself --- */

static void warn_if_mixed(struct advice *advice, const char *field, const char *what,
                          const char *remedy)
{
    struct buf text = {0}, names = {0};
    json_t *seen = json_object();

    for (size_t i = 0; i < json_array_size(advice->rows); i++) {
        const char *value = field_text(json_array_get(advice->rows, i), field);

        if (value[0] == '\0' || json_object_get(seen, value) != NULL)
            continue;
        json_object_set_new(seen, value, json_true());
        advice_name_those(advice->rows, field, value, &names);
        buf_addf(&text, "%s%s on %s", text.len == 0 ? "" : "; ", value, buf_to_text(&names));
    }
    if (json_object_size(seen) > 1)
        advice_add(advice->warnings, "%s: %s. %s", what, buf_to_text(&text), remedy);
    json_decref(seen);
    buf_fini(&text);
    buf_fini(&names);
}

static void warn_of_member(struct advice *advice, const json_t *row)
{
    const char *name = field_text(row, "name");
    const json_t *failure = failure_of(advice, row);

    if (is_refusing(advice, row))
        advice_add(advice->warnings, "%s cannot be asked from here: %s.", name,
                   field_text(failure, "error"));
    if (field_is(row, "state", "ok") && field_u64(row, "lag") > FAR_BEHIND)
        advice_add(advice->warnings, "%s is %s entries behind; check its disk and its network.",
                   name, human_count(field_number(row, "lag")).text);
    if (!field_is(row, "state", "unreachable") && !field_is(row, "state", "empty") &&
        !field_exists(row, "endpoint"))
        advice_add(advice->warnings,
                   "%s cannot be asked from here%s%s. Add its address to --endpoints.", name,
                   failure != NULL ? ": " : "", field_text(failure, "error"));
}

/* Without a leader, the nodes may not have compared their digests. */
static void compare_digests(struct advice *advice, const json_t *node, size_t index)
{
    const char *name = field_text(node, "name");

    if (field_is(node, "digest_check", "differs") || field_is(node, "digest_check", "undecided"))
        return;
    for (size_t i = 0; i < index && field_is(node, "content", "ok"); i++) {
        const json_t *other = json_array_get(advice->nodes, i);

        if (field_is(other, "content", "ok") &&
            field_u64(other, "applied_index") == field_u64(node, "applied_index") &&
            !field_is(other, "digest", field_text(node, "digest"))) {
            advice_add(advice->warnings, "The digests of %s and %s differ at the same index.",
                       field_text(other, "name"), name);
            break;
        }
    }
}

static bool contains(const json_t *array, const json_t *element)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        if (json_array_get(array, i) == element)
            return true;
    }
    return false;
}

static void warn_of_endpoints(struct advice *advice)
{
    const json_t *all = json_object_get(advice->survey, "nodes");
    const json_t *failures = json_object_get(advice->survey, "failures");

    FOR_EACH_JSON (node, all) {
        if (field_is(field_find_named(advice->rows, field_text(node, "name")), "state", "empty"))
            continue;
        if (!contains(advice->nodes, node) ||
            field_find_named(advice->rows, field_text(node, "name")) == NULL)
            advice_add(advice->warnings,
                       "%s is the node %s, which is not a member of this cluster.",
                       field_text(node, "endpoint"), field_text(node, "name"));
    }
    FOR_EACH_JSON (failure, failures) {
        if (!field_exists(failure, "name"))
            advice_add(advice->warnings, "%s: %s.", field_text(failure, "endpoint"),
                       field_text(failure, "error"));
    }
}

void report_advise(json_t *report, const json_t *survey, const json_t *nodes)
{
    struct advice advice = {report,
                            survey,
                            nodes,
                            json_object_get(report, "members"),
                            json_object_get(report, "warnings"),
                            json_array()};

    /* This comes before any step that gives up the data of those nodes. */
    advise_on_refusals(&advice);
    if (!field_exists(report, "leader"))
        advice_add_without_leader(&advice);
    advise_on_restores(&advice);
    advise_by_state(&advice);
    FOR_EACH_JSON (row, advice.rows) {
        advise_on_unused_space(&advice, row);
    }
    advise_on_strangers(&advice);
    advise_on_lifetimes(&advice);
    warn_if_mixed(&advice, "version", "The versions differ", "Finish the rolling upgrade.");
    warn_if_mixed(&advice, "access", "access.mode differs",
                  "A node with off gives everybody access to all keys.");
    for (size_t i = 0; i < json_array_size(advice.rows); i++)
        warn_of_member(&advice, json_array_get(advice.rows, i));
    for (size_t i = 0; i < json_array_size(nodes); i++)
        compare_digests(&advice, json_array_get(nodes, i), i);
    warn_of_endpoints(&advice);
    json_object_set_new(report, "next_steps", advice.steps);
}
