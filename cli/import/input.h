/* Reads the operands of `import`, `diff` and `apply`, as --format, --encoding, --prefix and
 * --exclude say. */
#ifndef CLI_IMPORT_INPUT_H
#define CLI_IMPORT_INPUT_H

#include "cli/ctl/key_set.h"
#include "cli/import/reader.h"
#include "cli/import/records.h"

/* Zero it, and set the first two fields. */
struct import_input {
    bool takes_directory;
    bool needs_keys; /* An input without any is an error, and not only a warning. */

    struct records records;    /* of all operands in order; with --dry-run, without a spool */
    enum import_format format; /* of the last operand */
    /* Both have whole keys, with the prefix. */
    struct key_set excluded;
    struct key_set mentioned; /* without a value, as a skipped file is */
    uint64_t folder_markers;  /* among the records */
};

/* Gives the warnings.  Returns the exit code, and has said why it failed.  Call import_input_fini
 * in any case. */
int import_input_read(struct import_input *input, const struct args *args);
void import_input_fini(struct import_input *input);

#endif
