/* Reads the operand of `import`, `diff` and `apply`, as --format, --encoding and --prefix say. */
#ifndef CLI_IMPORT_INPUT_H
#define CLI_IMPORT_INPUT_H

#include "cli/import/reader.h"
#include "cli/import/records.h"

/* Zero it, and set the first two fields. */
struct import_input {
    bool takes_directory;
    bool needs_keys; /* An input without any is an error, and not only a warning. */

    struct records records; /* with --dry-run, without a spool */
    enum import_format format;
};

/* Gives the warnings.  Returns the exit code, and has said why it failed.  Call records_fini in any
 * case. */
int import_input_read(struct import_input *input, const struct args *args);

#endif
