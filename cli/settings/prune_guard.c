#include "cli/settings/prune_guard.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <xxhash.h>

#include "cli/ctl/ctl.h"

struct created_value {
    uint64_t hash;
    uint32_t operand;
    bool is_common;
};

struct operand_tally {
    bool has_existing_key;
    uint64_t created, renamed;
    bool has_renamed_uncommon_value;
};

void prune_guard_init(struct prune_guard *guard, const struct import_input *input)
{
    *guard = (struct prune_guard){
        .input = input, .tallies = xcalloc(input->operands.count, sizeof(*guard->tallies))};
}

static uint32_t operand_of(const struct prune_guard *guard, uint64_t record)
{
    uint32_t operand = 0;

    dkv_assert(record < guard->input->records.count);
    while (record >= guard->input->operands.at[operand].end)
        operand++;
    return operand;
}

void prune_guard_note_existing(struct prune_guard *guard, uint64_t record)
{
    guard->tallies[operand_of(guard, record)].has_existing_key = true;
}

/* A setting and a server's error can share such a value by chance. */
static bool is_common(struct dkv_slice value)
{
    static const char *const words[] = {"true", "false", "null", "error", "[]", "{}"};
    const char *text = value.data;
    size_t digits = 0;

    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (value.len == strlen(words[i]) && strncasecmp(text, words[i], value.len) == 0)
            return true;
    }
    while (digits < value.len && text[digits] >= '0' && text[digits] <= '9')
        digits++;
    return digits == value.len;
}

void prune_guard_note_create(struct prune_guard *guard, uint64_t record, struct dkv_slice value)
{
    const struct created_value created = {.hash = XXH3_64bits(value.data, value.len),
                                          .operand = operand_of(guard, record),
                                          .is_common = is_common(value)};

    guard->tallies[created.operand].created++;
    ARRAY_PUSH(&guard->created, created);
}

void prune_guard_note_delete(struct prune_guard *guard, struct dkv_slice old_value)
{
    ARRAY_PUSH(&guard->deleted, XXH3_64bits(old_value.data, old_value.len));
}

/* The elements of both arrays begin with their hash. */
static int compare_hashes(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;

    return (one > other) - (one < other);
}

/* Pairs each deleted key with at most one created key of the same value, and counts the pairs. */
static uint64_t find_renames(struct prune_guard *guard)
{
    const uint64_t *deleted = guard->deleted.at;
    uint32_t next = 0;
    uint64_t pairs = 0;

    if (guard->created.count == 0 || guard->deleted.count == 0)
        return 0;
    qsort(guard->created.at, guard->created.count, sizeof(*guard->created.at), compare_hashes);
    qsort(guard->deleted.at, guard->deleted.count, sizeof(*deleted), compare_hashes);
    for (uint32_t i = 0; i < guard->created.count; i++) {
        const struct created_value *created = &guard->created.at[i];
        struct operand_tally *tally = &guard->tallies[created->operand];

        while (next < guard->deleted.count && deleted[next] < created->hash)
            next++;
        if (next == guard->deleted.count || deleted[next] != created->hash)
            continue;
        next++;
        pairs++;
        tally->renamed++;
        tally->has_renamed_uncommon_value |= !created->is_common;
    }
    return pairs;
}

/* A few equal values must not let a foreign input delete many others. */
static bool renames_keys(const struct operand_tally *tally, uint64_t pairs, uint64_t deleted)
{
    if (tally->has_renamed_uncommon_value)
        return 2 * pairs >= deleted;
    return 2 * pairs > deleted && 2 * tally->renamed > tally->created;
}

static int refuse(const char *name, const char *suspicion)
{
    return say_error(CTL_FAILED,
                     "no key of %s exists below the prefix, so it may be %s\nIf it is right, first "
                     "apply only the new keys beside the old ones, or add --replace-all this "
                     "once.\nNothing was written.",
                     name, suspicion);
}

int prune_guard_check(struct prune_guard *guard)
{
    const struct import_input *input = guard->input;
    uint64_t pairs = find_renames(guard);
    bool has_any_belonged = false;

    for (uint32_t i = 0; i < input->operands.count; i++) {
        const struct import_operand *operand = &input->operands.at[i];
        const struct operand_tally *tally = &guard->tallies[i];
        bool belongs = tally->has_existing_key || renames_keys(tally, pairs, guard->deleted.count);

        if (!belongs && tally->created > 0 && operand->may_be_reply)
            return refuse(operand->name, "a wrong file or a server's error");
        has_any_belonged |= belongs;
    }
    return has_any_belonged ? CTL_OK : refuse(input->records.name, "meant for another prefix");
}

void prune_guard_fini(struct prune_guard *guard)
{
    free(guard->tallies);
    free(guard->created.at);
    free(guard->deleted.at);
}
