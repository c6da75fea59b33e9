/* The commands and flags of dkvctl.  The parser, --help, the manual page and the completion all
 * come from these tables. */
#ifndef CLI_ARGS_TABLE_H
#define CLI_ARGS_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/exit.h"

enum flag_id {
    FLAG_CONFIG,
    FLAG_ENDPOINTS,
    FLAG_EXPECTED_CLUSTER,
    FLAG_CACERT,
    FLAG_CERT,
    FLAG_KEY,
    FLAG_TOKEN_FILE,
    FLAG_USER,
    FLAG_PASSWORD_FILE,
    FLAG_TIMEOUT,
    FLAG_OUTPUT,
    FLAG_YES,
    FLAG_DEBUG,
    FLAG_HELP,
    FLAG_VERSION,
    FLAG_FIRST_LOCAL,
    FLAG_STALE = FLAG_FIRST_LOCAL,
    FLAG_REVISION,
    FLAG_TIME,
    FLAG_IF_REVISION,
    FLAG_IF_ABSENT,
    FLAG_PUT_TTL,
    FLAG_LEASE,
    FLAG_MIN,
    FLAG_MAX,
    FLAG_ADD_TTL,
    FLAG_TOUCH_TTL,
    FLAG_PREFIX,
    FLAG_ALL,
    FLAG_DELETED,
    FLAG_BY,
    FLAG_ONLY,
    FLAG_LEASED,
    FLAG_COPY_LEASED,
    FLAG_PLAN_ONLY,
    FLAG_VALUES,
    FLAG_SEPARATOR,
    FLAG_FROM,
    FLAG_TO,
    FLAG_REVERSE,
    FLAG_LIMIT,
    FLAG_INITIAL,
    FLAG_SINCE,
    FLAG_EVENTS,
    FLAG_BATCH,
    FLAG_LOCK_TTL,
    FLAG_WAIT,
    FLAG_FORMAT,
    FLAG_EXPORT_FORMAT,
    FLAG_EXPORT_DIR,
    FLAG_TYPED,
    FLAG_ENCODING,
    FLAG_ADD_PREFIX,
    FLAG_DRY_RUN,
    FLAG_PRUNE,
    FLAG_REPLACE_ALL,
    FLAG_EXCLUDE,
    FLAG_EXCLUDE_OPTIONAL,
    FLAG_MAX_DELETES,
    FLAG_SHOW_VALUES,
    FLAG_WATCH,
    FLAG_PEER,
    FLAG_LEARNER,
    FLAG_IGNORE_ROOM,
    FLAG_FORCE,
    FLAG_WITH_TOKENS,
    FLAG_WITHOUT_TOKENS,
    FLAG_END_LOCKS,
    FLAG_OVERWRITE,
    FLAG_NO_PASSWORD,
    FLAG_FROM_KEY,
    FLAG_KEY_MAX,
    FLAG_VALUE_MAX,
    FLAG_SKIP_UNSUPPORTED,
    FLAG_TOKEN_TTL,
    FLAG_EXPIRES,
    FLAG_CERTIFICATE,
    FLAG_KEEP_SECRET,
    FLAG_MAX_WRITES,
    FLAG_DURATION,
    FLAG_CONNECTIONS,
    FLAG_SIZE,
    FLAG_DIR,
    FLAG_TARGET,
    FLAG_CLUSTER,
    FLAG_NAMESPACE,
    FLAG_CLUSTER_DOMAIN,
    FLAG_DAYS,
    FLAG_HTTP_PORT,
    FLAG_ETCD_PORT,
    FLAG_PEER_PORT,
    FLAG_STORAGE,
    FLAG_ARCHIVE,
    FLAG_ARCHIVE_ENDPOINT,
    FLAG_ARCHIVE_REGION,
    FLAG_ARCHIVE_CREDENTIALS,
    FLAG_FOR,
    FLAG_UNCHECKED,
    FLAG_KEEP,
    FLAG_COUNT
};

enum flag_type {
    TYPE_SWITCH,
    TYPE_TEXT,
    TYPE_BOUND, /* a key, or empty for none */
    TYPE_FILE,
    TYPE_CHOICE, /* `value` lists the choices, with | between them */
    TYPE_NUMBER,
    TYPE_SIGNED, /* any int64_t */
    TYPE_DURATION,
    TYPE_SIZE
};

/* Flags of different commands may have one name.  Before the command, the first of them decides
 * whether a value follows. */
struct flag {
    const char *name;
    enum flag_type type;
    const char *value;
    const char *help;
    const char *fallback;
    const char *variable;
    uint64_t min, max; /* a `max` of 0 is INT64_MAX */
    char letter;
};

struct ctl;

struct command {
    const char *name;  /* one word or two */
    const char *alias; /* or NULL */
    const char *group; /* set on the first command of each */
    /* [A] is optional, A... repeats, and -- must be typed.  FILE and SHELL are completed. */
    const char *operands;
    const enum flag_id *flags; /* the local flags, ended by FLAG_COUNT; or NULL */
    const char *summary, *details, *example;
    bool is_offline;             /* it asks no node */
    bool is_patient;             /* it waits for nodes that do not listen yet */
    int (*run)(struct ctl *ctl); /* returns the exit code */
};

extern const struct flag flags[FLAG_COUNT];
extern const struct command commands[]; /* the last has no name */
extern const char *const exit_meanings[CTL_EXIT_COUNT];

#endif
