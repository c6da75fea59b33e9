/* What the name of a file says about its format.  Pure. */
#ifndef CLI_IMPORT_FILE_NAME_H
#define CLI_IMPORT_FILE_NAME_H

enum file_kind {
    FILE_UNKNOWN,
    FILE_ENV,
    FILE_PROPERTIES,
    FILE_TABLE,
    FILE_JSON,
    FILE_CONF,      /* Each program has a syntax of its own, which may be that of .env. */
    FILE_STRUCTURED /* It has a format that dkvctl does not split into keys. */
};

/* The last suffix that is known counts, as in .env.local or app.toml.dist.  The path may be NULL. */
enum file_kind import_kind_of_name(const char *path);

#endif
