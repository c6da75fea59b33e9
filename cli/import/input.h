/* Reads the operands of `import`, `diff` and `apply`, as --format, --encoding, --prefix and
 * --exclude say. */
#ifndef CLI_IMPORT_INPUT_H
#define CLI_IMPORT_INPUT_H

#include "cli/ctl/key_set.h"
#include "cli/import/reader.h"
#include "cli/import/records.h"

struct import_operand {
    const char *name;
    uint64_t end;              /* the number of records up to its end */
    bool may_be_reply;         /* A server's error could have been read as its keys. */
    struct key_set referenced; /* the whole keys whose values its other values have expanded */
};

/* Zero it, and set the first field. */
struct import_input {
    bool takes_directory;

    struct records records; /* of all operands in order; with --dry-run, without a spool */
    ARRAY(struct import_operand) operands;
    enum import_format format; /* of the last operand */
    struct dkv_slice prefix;   /* of --prefix, or empty */
    /* Both have whole keys, with the prefix. */
    struct key_set excluded;
    struct key_set mentioned; /* without a value, as a skipped file is */
    uint64_t folder_markers;  /* among the records */
};

/* Gives the warnings, and refuses an input without keys.  Returns the exit code, and has said why
 * it failed.  Call import_input_fini in any case. */
int import_input_read(struct import_input *input, const struct args *args);
void import_input_fini(struct import_input *input);

#endif
