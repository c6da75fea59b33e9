/* Keeps --prune from replacing the keys of a prefix with a wrong file or a server's error.  An
 * input belongs to the prefix if one of its keys exists there, or if it renames keys. */
#ifndef CLI_SETTINGS_PRUNE_GUARD_H
#define CLI_SETTINGS_PRUNE_GUARD_H

#include "cli/import/input.h"

struct created_value;
struct operand_tally;

struct prune_guard {
    const struct import_input *input;
    struct operand_tally *tallies; /* one for each operand */
    ARRAY(struct created_value) created;
    ARRAY(uint64_t) deleted; /* hashes of values */
};

/* Borrows the input, which has been read. */
void prune_guard_init(struct prune_guard *guard, const struct import_input *input);
/* `record` is the number of a record of the input. */
void prune_guard_note_existing(struct prune_guard *guard, uint64_t record);
void prune_guard_note_create(struct prune_guard *guard, uint64_t record, struct dkv_slice value);
void prune_guard_note_delete(struct prune_guard *guard, struct dkv_slice old_value);
/* Call it once, after all notes.  Returns the exit code, and has said why it failed. */
int prune_guard_check(struct prune_guard *guard);
/* Takes a zeroed guard too. */
void prune_guard_fini(struct prune_guard *guard);

#endif
