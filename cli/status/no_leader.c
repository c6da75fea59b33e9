/* The next steps for a cluster without a leader.
 *
 * A member that has not answered may have writes that all others lack. So a step that gives up
 * writes is printed only once every member has answered, and until then the guide is named. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/fields.h"
#include "cli/status/advice.h"
#include "cli/status/report.h"

/* As in an election, the last term counts first, and then the length of the log. */
static const json_t *find_survivor(const struct advice *advice)
{
    const json_t *best = NULL;

    FOR_EACH_JSON (node, advice->nodes) {
        const char *field = field_u64(node, "last_log_term") != field_u64(best, "last_log_term")
                                ? "last_log_term"
                                : "last_log_index";

        if (field_exists(node, "identity") && field_u64(node, field) > field_u64(best, field))
            best = node;
    }
    return best;
}

/* Without a leader, a node does not apply the end of its log. Each entry takes one revision. */
static uint64_t last_revision_of(const json_t *node)
{
    return field_u64(node, "revision") + field_u64(node, "last_log_index") -
           field_u64(node, "applied_index");
}

static void add_name(struct buf *to, const char *name)
{
    buf_addf(to, "%s%s", to->len == 0 ? "" : ", ", name);
}

static void name_failed_endpoints(const struct advice *advice, struct buf *to)
{
    FOR_EACH_JSON (failure, json_object_get(advice->survey, "failures")) {
        if (!field_exists(failure, "name"))
            add_name(to, field_text(failure, "endpoint"));
    }
}

static void add_if_unheard(const struct advice *advice, const char *name, struct buf *to)
{
    if (name[0] != '\0' && field_find_named(advice->rows, name) == NULL &&
        field_find_named(json_object_get(advice->survey, "nodes"), name) == NULL)
        add_name(to, name);
}

/* Nodes that are behind lack the newest members. Such a member may be in the survivor's log, may
 * have called the survivor, or may be among the endpoints. */
static void name_unheard(const struct advice *advice, const json_t *survivor, struct buf *to)
{
    advice_name_those(advice->rows, "state", "unreachable", to);
    FOR_EACH_JSON (member, json_object_get(survivor, "members")) {
        add_if_unheard(advice, field_text(member, "name"), to);
    }
    add_if_unheard(advice, field_text(survivor, "unknown_member"), to);
    if (to->len == 0)
        name_failed_endpoints(advice, to);
}

static void add_recover_command(struct buf *to, const char *name)
{
    const char *at = getenv("DKVCTL_RECOVER_COMMAND");

    if (at == NULL || at[0] == '\0')
        at = "stop all nodes, run \"dkvd --recover-alone DATA_DIR\" on {node} as dkvd's user, and "
             "start it. Set the data of the other nodes aside before you start them.";
    while (*at != '\0') {
        if (strncmp(at, "{node}", strlen("{node}")) == 0) {
            buf_add_text(to, name);
            at += strlen("{node}");
        } else {
            buf_add_u8(to, (uint8_t)*at++);
        }
    }
}

static void advise_on_survivor(struct advice *advice, const json_t *survivor)
{
    const char *name = field_text(survivor, "name");
    struct buf unheard = {0}, command = {0};

    name_unheard(advice, survivor, &unheard);
    add_recover_command(&command, name);
    if (unheard.len > 0)
        advice_add(advice->steps,
                   "Only if no majority can ever start again, see \"A majority is lost\" in "
                   "recovery.md. The log of %s ends at revision %" PRIu64
                   ", but %s may have later writes.",
                   name, last_revision_of(survivor), buf_to_text(&unheard));
    else
        advice_add(advice->steps,
                   "Too many voters have lost their data. The newest log is that of %s, and ends "
                   "at revision %" PRIu64 ". If a lost disk can be brought back, or the archive or "
                   "a backup may have later writes, see \"A majority is lost\" in recovery.md. "
                   "Otherwise let %s go on alone, which loses the writes that it lacks: %s",
                   name, last_revision_of(survivor), name, buf_to_text(&command));
    buf_fini(&unheard);
    buf_fini(&command);
}

static bool is_majority_empty(const struct advice *advice)
{
    uint64_t voters = field_u64(advice->report, "voters"), left = voters;

    FOR_EACH_JSON (row, advice->rows) {
        left -= field_is(row, "role", "voter") && field_is(row, "state", "empty");
    }
    return left <= voters / 2;
}

static bool are_all_empty(const json_t *nodes)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        if (!report_is_empty_node(json_array_get(nodes, i)))
            return false;
    }
    return true;
}

static void name_joiners(const json_t *nodes, struct buf *to)
{
    json_t *sorted = json_array();

    FOR_EACH_JSON (node, nodes) {
        if (report_is_joiner(node))
            field_insert_named(sorted, json_incref(node));
    }
    FOR_EACH_JSON (node, sorted) {
        add_name(to, field_text(node, "name"));
    }
    json_decref(sorted);
}

/* Empty nodes look the same before a bootstrap as after the loss of their disks, so only the
 * operator knows whether a new cluster is right. */
static void advise_on_bootstrap(struct advice *advice)
{
    struct buf down = {0}, joiners = {0};

    name_joiners(json_object_get(advice->survey, "nodes"), &joiners);
    if (advice_name_for_step(advice, "unreachable", &down) == 0)
        name_failed_endpoints(advice, &down);
    if (down.len > 0)
        advice_add(
            advice->steps,
            "The nodes that answer have no data, and wait for the others. Start dkvd on %s if it "
            "does not run there, and give all nodes in --endpoints. A new cluster forms only if "
            "none has cluster.join or cluster.bootstrap = no.",
            buf_to_text(&down));
    if (joiners.len > 0)
        advice_add(
            advice->steps,
            "The nodes that answer have no data, and none of them can add %s. To join a running "
            "cluster, run \"dkvctl members add\" with its nodes in --endpoints. Only for a new, "
            "empty cluster: on every node, remove cluster.join if it is set, list all nodes in "
            "cluster.peers, set cluster.bootstrap = all, and restart it.",
            buf_to_text(&joiners));
    if (joiners.len == 0 && down.len == 0 &&
        advice_name_those(advice->rows, "state", "unreachable", &down) == 0)
        advice_add(
            advice->steps,
            "All nodes answer and have no data, so a cluster should form within seconds. If none "
            "does, check that they have the same cluster.name and cluster.peers, that none has "
            "cluster.bootstrap = no, and that they reach each other's peer ports.");
    else
        advice_add(advice->steps,
                   "Only if every node has lost its data, see \"All nodes are lost\" "
                   "in recovery.md, also for a machine that stays missing.");
    buf_fini(&down);
    buf_fini(&joiners);
}

/* The leader would report on those members, so only a cluster without one needs this step. */
static void advise_on_unasked(struct advice *advice)
{
    struct buf names = {0}, endpoints = {0};
    const char *url;
    json_t *value;

    FOR_EACH_JSON (failure, json_object_get(advice->survey, "failures")) {
        if (field_is_true(failure, "is_unasked") &&
            field_find_named(advice->nodes, field_text(failure, "name")) == NULL)
            add_name(&names, field_text(failure, "name"));
    }
    json_object_foreach(json_object_get(advice->survey, "listed"), url, value)
    {
        buf_addf(&endpoints, "%s%s", endpoints.len == 0 ? "" : ",", url);
    }
    if (names.len > 0)
        advice_add(advice->steps,
                   "dkvctl has not asked %s, because the token would go there in clear text. To "
                   "allow that, add \"--endpoints %s\".",
                   buf_to_text(&names), buf_to_text(&endpoints));
    buf_fini(&names);
    buf_fini(&endpoints);
}

/* A node learns where its members serve clients only once they connect. */
static void advise_on_addresses(struct advice *advice, const json_t *survivor)
{
    struct buf names = {0};

    FOR_EACH_JSON (member, json_object_get(survivor, "members")) {
        const char *name = field_text(member, "name");

        if (json_is_null(json_object_get(member, "http")) &&
            field_is(field_find_named(advice->rows, name), "state", "unreachable"))
            add_name(&names, name);
    }
    if (names.len > 0)
        advice_add(advice->steps,
                   "%s does not know the address of %s, so give all nodes in --endpoints.",
                   field_text(survivor, "name"), buf_to_text(&names));
    buf_fini(&names);
}

static void advise_on_missing(struct advice *advice, const json_t *survivor)
{
    struct buf down = {0};

    if (advice_name_for_step(advice, "unreachable", &down) > 0)
        advice_add(advice->steps,
                   "Start dkvd on %s, or repair the network. Nothing is lost meanwhile. "
                   "If only the nodes that answer are cut off, the others may still serve.",
                   buf_to_text(&down));
    advise_on_addresses(advice, survivor);
    if (survivor != NULL)
        advise_on_survivor(advice, survivor);
    else
        advice_add(advice->steps, "Only if no majority can ever start again, see \"A majority is "
                                  "lost\" in recovery.md.");
    buf_fini(&down);
}

void advice_add_without_leader(struct advice *advice)
{
    uint64_t voters = field_u64(advice->report, "voters");
    const json_t *survivor = find_survivor(advice);
    struct buf missing = {0};

    advice_name_those(advice->rows, "state", "unreachable", &missing);
    advise_on_unasked(advice);
    if (are_all_empty(advice->nodes)) {
        advise_on_bootstrap(advice);
    } else if (voters == 0) {
        advice_add(advice->steps, "These nodes do not name their members. Give all nodes in "
                                  "--endpoints, and start those that do not answer.");
    } else if (field_u64(advice->report, "voting") > voters / 2) {
        advice_add(advice->steps,
                   "A quorum answers, so an election should end within seconds. If none does, "
                   "check that the nodes reach each other's peer ports; \"dkvctl health\" says "
                   "what each waits for.");
    } else if (missing.len > 0) {
        advise_on_missing(advice, survivor);
    } else if (survivor != NULL && is_majority_empty(advice)) {
        advise_on_survivor(advice, survivor);
    } else {
        advice_add(advice->steps, "Too many voters are starting or recovering. If that lasts, see "
                                  "\"The log is corrupted\" in recovery.md.");
    }
    buf_fini(&missing);
}
