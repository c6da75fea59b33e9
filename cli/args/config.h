/* The configuration file, which gives defaults for global flags (docs/dkvctl.md).  It prints
 * nothing. */
#ifndef CLI_ARGS_CONFIG_H
#define CLI_ARGS_CONFIG_H

#include "cli/args/table.h"

/* A setting has the number of its flag.  The token has no flag, because command lines are public. */
enum { CONFIG_TOKEN = FLAG_FIRST_LOCAL, CONFIG_SETTINGS };

/* It starts zeroed, and owns its strings. */
struct config {
    char *path; /* NULL if there is no file */
    bool is_named;
    bool is_typed;                 /* --config has named it, so it outranks the variables */
    bool hides[CONFIG_SETTINGS];   /* the variables of these settings must not complete it */
    char *values[CONFIG_SETTINGS]; /* NULL if not set; paths are resolved */
    unsigned lines[CONFIG_SETTINGS];
    char error[512];
    char hint[512]; /* why a file was not used, in case a node refuses the client; or empty */
};

/* Reads the named file or, for NULL, the first default one that exists.  False with `error`. */
bool config_load(struct config *config, const char *path);
/* Drops the settings that must not be combined with the flags and variables in `given`.  For a
 * typed file, those are only the flags. */
void config_yield(struct config *config, const char *const given[FLAG_COUNT]);
/* The value of a variable that belongs to this setting, or NULL if it is unset or hidden. */
const char *config_variable(const struct config *config, int id, const char *name);
/* Whether a CA or an identity of the file is in effect. */
bool config_has_credentials(const struct config *config);
void config_fini(struct config *config);

#endif
