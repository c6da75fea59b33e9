/* The names that the lines of one .env file have set so far, with their values.  Pure. */
#ifndef CLI_IMPORT_VARIABLES_H
#define CLI_IMPORT_VARIABLES_H

#include "base/buf.h"
#include "base/table.h"

struct env_variables {
    struct kv_table table;
    /* Most files have no reference, so names and values only enter the table before a search. */
    struct buf unindexed;
};

void env_variables_init(struct env_variables *variables);
void env_variables_fini(struct env_variables *variables);
/* Copies name and value. */
void env_variables_set(struct env_variables *variables, struct dkv_slice name,
                       struct dkv_slice value);
/* False if the name is not set.  The value is borrowed until the next search.
 * *is_first_use_out tells whether nobody has asked for this value before. */
bool env_variables_use(struct env_variables *variables, struct dkv_slice name,
                       struct dkv_slice *value_out, bool *is_first_use_out);

#endif
