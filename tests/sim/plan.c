#include "plan.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "fs_mem.h"

/* --- words --- */

static const char *const verbs[PLAN_VERBS] = {
    [PLAN_POWER] = "power",
    [PLAN_POWER_AT] = "power-at",
    [PLAN_KILL] = "kill",
    [PLAN_STOP] = "stop",
    [PLAN_PAUSE] = "pause",
    [PLAN_JUMP] = "jump",
    [PLAN_CUT] = "cut",
    [PLAN_SPLIT] = "split",
    [PLAN_ISOLATE] = "isolate",
    [PLAN_DEAF] = "deaf",
    [PLAN_MUTE] = "mute",
    [PLAN_BRIDGE] = "bridge",
    [PLAN_RING] = "ring",
    [PLAN_FLAP] = "flap",
    [PLAN_CLOG] = "clog",
    [PLAN_RESET] = "reset",
    [PLAN_SLOW_LINK] = "slow-link",
    [PLAN_LOSS] = "loss",
    [PLAN_SLOW_DISK] = "slow-disk",
    [PLAN_STALL_DISK] = "stall-disk",
    [PLAN_STALL_REST] = "stall-rest",
    [PLAN_FULL_DISK] = "full-disk",
    [PLAN_IO_ERROR] = "io-error",
    [PLAN_STALL_STORE] = "stall-store",
    [PLAN_FULL_STORE] = "full-store",
    [PLAN_AWAY_STORE] = "away-store",
    [PLAN_NO_SYNC] = "no-sync",
    [PLAN_DAMAGE] = "damage",
    [PLAN_DIVERGE] = "diverge",
    [PLAN_SAVE] = "save",
    [PLAN_PUT_BACK] = "put-back",
    [PLAN_LOSE_FILE] = "lose-file",
    [PLAN_ROT_ENTRY] = "rot-entry",
    [PLAN_ROT] = "rot",
    [PLAN_ROT_SNAPSHOTS] = "rot-snapshots",
    [PLAN_ROT_HISTORY] = "rot-history",
    [PLAN_LOSE_STORE] = "lose-store",
    [PLAN_ADD] = "add",
    [PLAN_REMOVE] = "remove",
    [PLAN_REPLACE] = "replace",
    [PLAN_DEMOTE] = "demote",
    [PLAN_PROMOTE] = "promote",
    [PLAN_ADD_EMPTIED] = "add-emptied",
    [PLAN_MISTYPE] = "mistype",
    [PLAN_LEAD] = "lead",
    [PLAN_BAD_HELLO] = "bad-hello",
    [PLAN_RESTORE] = "restore",
    [PLAN_EMPTY] = "empty",
    [PLAN_GROW] = "grow",
    [PLAN_RECOVER_ALONE] = "recover-alone",
    [PLAN_LIFT] = "lift",
    [PLAN_SERVES] = "serves",
    [PLAN_IS_FENCED] = "is-fenced",
    [PLAN_WAITS] = "waits",
    [PLAN_CLOCK_AHEAD] = "clock-ahead",
    [PLAN_CLOCK_BEHIND] = "clock-behind",
    [PLAN_BURST] = "burst",
};

static const char *const modes[FS_MEM_CRASH_MODES] = {
    [FS_MEM_LOSE_ALL] = "lose-all",
    [FS_MEM_KEEP_ALL] = "keep-all",
    [FS_MEM_KEEP_PREFIX] = "keep-some-first",
    [FS_MEM_KEEP_SOME] = "keep-some",
    [FS_MEM_TEAR] = "tear",
};

struct setting {
    const char *name;
    size_t offset;
    uint64_t standard;
};
#define SETTING(name, standard)                                                                    \
    {                                                                                              \
#name, offsetof(struct plan_settings, name), standard                                      \
    }
static const struct setting settings[] = {
    SETTING(seed, 1),
    SETTING(nodes, 3),
    SETTING(nodes_max, 9),
    SETTING(seconds, 60),
    SETTING(in_memory, 0),
    SETTING(clients, 4),
    SETTING(think_us, 80000),
    SETTING(idle_us, 0),
    SETTING(keys, 4),
    SETTING(cold_keys, 20),
    SETTING(value_max, 200),
    SETTING(file_chunk_bytes, 0),
    SETTING(reads_percent, 40),
    SETTING(deletes_percent, 8),
    SETTING(conditions_percent, 15),
    SETTING(txn_percent, 0),
    SETTING(delay_us, 200),
    SETTING(jitter_us, 200),
    SETTING(loss_ppm, 0),
    SETTING(duplicate_ppm, 0),
    SETTING(reorder_ppm, 0),
    SETTING(queue_frames, 0),
    SETTING(disk_us, 300),
    SETTING(drift_ppm, 0),
    SETTING(leases, 0),
    SETTING(log_bytes, 1 << 20),
    SETTING(check_ms, 0),
    SETTING(history_bytes, 0),
    SETTING(whole_history, 0),
    SETTING(clusters, 0),
    SETTING(bug, 0),
    SETTING(tls, 0),
    SETTING(archive, 0),
    SETTING(service_clients, 0),
    SETTING(session_clients, 0),
    SETTING(service_delays, 0),
    SETTING(range_deletes, 0),
    SETTING(sync_max_us, 0),
    SETTING(rtt_max_us, 0),
    SETTING(kbit_min, 0),
};
enum { SETTINGS_COUNT = sizeof(settings) / sizeof(settings[0]) };

static uint64_t *value_of(struct plan_settings *of, const struct setting *s)
{
    return (uint64_t *)(void *)((char *)of + s->offset);
}

static int find_word(const char *const *words, int count, const char *word)
{
    for (int i = 0; i < count; i++) {
        if (strcmp(words[i], word) == 0)
            return i;
    }
    return -1;
}

/* --- memory --- */

void plan_add(struct plan *plan, const struct plan_item *item)
{
    uint32_t i = plan->count++;

    if (plan->count > plan->max) {
        plan->max = plan->max == 0 ? 64 : plan->max * 2;
        plan->items = xreallocarray(plan->items, plan->max, sizeof(*plan->items));
    }
    for (; i > 0 && plan->items[i - 1].at_us > item->at_us; i--)
        plan->items[i] = plan->items[i - 1];
    plan->items[i] = *item;
}

void plan_copy(struct plan *to, const struct plan *from)
{
    *to = *from;
    to->items = xcalloc(from->count + 1, sizeof(*to->items));
    to->max = from->count + 1;
    if (from->count > 0)
        memcpy(to->items, from->items, from->count * sizeof(*to->items));
}

void plan_fini(struct plan *plan)
{
    free(plan->items);
    *plan = (struct plan){.count = 0};
}

/* --- from text --- */

static bool read_number(const char *text, uint64_t *number_out)
{
    char *end;

    *number_out = strtoull(text, &end, 10);
    return end != text && *end == '\0' && text[0] != '-';
}

/* Up to a microsecond, and never through a float: that would not come back as it was. */
static bool read_seconds(const char *text, uint64_t *us_out)
{
    char *end;
    uint64_t us = strtoull(text, &end, 10) * 1000000, unit = 100000;

    if (end == text || text[0] == '-')
        return false;
    if (*end == '.') {
        for (end++; *end >= '0' && *end <= '9'; end++, unit /= 10)
            us += (uint64_t)(*end - '0') * unit;
    }
    *us_out = us;
    return *end == '\0';
}

static bool read_nodes(const char *text, uint64_t *nodes_out)
{
    uint64_t nodes = 0;
    char *end;

    for (;; text = end + 1) {
        unsigned long n = strtoul(text, &end, 10);

        if (end == text || n < 1 || n > 64)
            return false;
        nodes |= 1ull << (n - 1);
        if (*end != ',')
            break;
    }
    *nodes_out = nodes;
    return *end == '\0';
}

static bool read_parameter(struct plan_item *item, char *word)
{
    char *value = strchr(word, '=');
    uint64_t number = 0;
    int mode;

    if (value == NULL)
        return false;
    *value++ = '\0';
    if (strcmp(word, "for") == 0)
        return read_seconds(value, &item->for_us);
    if (strcmp(word, "nodes") == 0)
        return read_nodes(value, &item->nodes);
    if (strcmp(word, "mode") == 0) {
        mode = find_word(modes, FS_MEM_CRASH_MODES, value);
        item->mode = (uint32_t)mode;
        return mode >= 0;
    }
    if (strcmp(value, "leader") == 0)
        number = PLAN_LEADER;
    else if (!read_number(value, &number))
        return false;
    if (strcmp(word, "amount") == 0)
        item->amount = number;
    else if (strcmp(word, "node") == 0)
        item->node = (uint32_t)number;
    else if (strcmp(word, "to") == 0)
        item->to = (uint32_t)number;
    else
        return false;
    return number < UINT32_MAX;
}

static bool read_item(struct plan *plan, const char *at, char *rest)
{
    struct plan_item item = {.mode = FS_MEM_LOSE_ALL};
    char *word = strtok_r(NULL, " \t", &rest);
    int verb = word == NULL ? -1 : find_word(verbs, PLAN_VERBS, word);

    if (verb < 0 || !read_seconds(at, &item.at_us))
        return false;
    item.verb = (enum plan_verb)verb;
    while ((word = strtok_r(NULL, " \t", &rest)) != NULL) {
        if (!read_parameter(&item, word))
            return false;
    }
    plan_add(plan, &item);
    return true;
}

static bool read_setting(struct plan *plan, const char *name, char *rest)
{
    const char *value = strtok_r(NULL, " \t", &rest);

    if (value == NULL || strtok_r(NULL, " \t", &rest) != NULL)
        return false;
    if (strcmp(name, "profile") == 0) {
        (void)snprintf(plan->profile, sizeof(plan->profile), "%s", value);
        return true;
    }
    for (size_t i = 0; i < SETTINGS_COUNT; i++) {
        if (strcmp(settings[i].name, name) == 0)
            return read_number(value, value_of(&plan->settings, &settings[i]));
    }
    return false;
}

static bool read_line(struct plan *plan, char *line)
{
    char *rest = NULL, *word;

    line[strcspn(line, "#\n")] = '\0';
    word = strtok_r(line, " \t", &rest);
    if (word == NULL)
        return true;
    return word[0] >= '0' && word[0] <= '9' ? read_item(plan, word, rest)
                                            : read_setting(plan, word, rest);
}

static void take_standards(struct plan *plan)
{
    *plan = (struct plan){.profile = "own"};
    for (size_t i = 0; i < SETTINGS_COUNT; i++)
        *value_of(&plan->settings, &settings[i]) = settings[i].standard;
}

int plan_read(struct plan *plan_out, const char *path, struct dkv_error *err)
{
    FILE *file = fopen(path, "r");
    char line[512];
    int status = DKV_OK;

    take_standards(plan_out);
    if (file == NULL)
        return dkv_error_set(err, DKV_EINVAL, "%s: cannot be read", path);
    for (unsigned number = 1; status == DKV_OK && fgets(line, sizeof(line), file) != NULL;
         number++) {
        if (!read_line(plan_out, line))
            status =
                dkv_error_set(err, DKV_EINVAL, "%s:%u: this is no line of a plan", path, number);
    }
    (void)fclose(file);
    if (status != DKV_OK)
        plan_fini(plan_out);
    return status;
}

/* --- to text --- */

const char *plan_verb_text(enum plan_verb verb)
{
    return verbs[verb];
}

static void write_seconds(uint64_t us, FILE *to)
{
    fprintf(to, "%" PRIu64 ".%06" PRIu64, us / 1000000, us % 1000000);
}

void plan_write_item(const struct plan_item *item, FILE *to)
{
    write_seconds(item->at_us, to);
    fprintf(to, " %s", verbs[item->verb]);
    if (item->node == PLAN_LEADER)
        fprintf(to, " node=leader");
    else if (item->node != 0)
        fprintf(to, " node=%u", item->node);
    if (item->to != 0)
        fprintf(to, " to=%u", item->to);
    for (uint32_t n = 0, first = 1; n < 64; n++) {
        if ((item->nodes >> n & 1) == 0)
            continue;
        fprintf(to, "%s%u", first ? " nodes=" : ",", n + 1);
        first = 0;
    }
    if (item->verb == PLAN_POWER || item->verb == PLAN_POWER_AT)
        fprintf(to, " mode=%s", modes[item->mode]);
    if (item->amount != 0)
        fprintf(to, " amount=%" PRIu64, item->amount);
    if (item->for_us != 0) {
        fprintf(to, " for=");
        write_seconds(item->for_us, to);
    }
    fprintf(to, "\n");
}

void plan_write(const struct plan *plan, FILE *to)
{
    struct plan copy = *plan;

    fprintf(to, "profile %s\n", plan->profile);
    for (size_t i = 0; i < SETTINGS_COUNT; i++)
        fprintf(to, "%s %" PRIu64 "\n", settings[i].name, *value_of(&copy.settings, &settings[i]));
    for (uint32_t i = 0; i < plan->count; i++)
        plan_write_item(&plan->items[i], to);
}
