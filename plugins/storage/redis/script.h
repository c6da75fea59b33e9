/* The scripts that run in Redis.  Each is sent as its SHA-1 first, and as a whole when the server does not
 * know it, which happens after SCRIPT FLUSH and after a restart. */
#ifndef REDIS_SCRIPT_H
#define REDIS_SCRIPT_H

#include <stdbool.h>

#include "wire.h"

enum script { SCRIPT_APPLY, SCRIPT_GET, SCRIPT_PAGE, SCRIPT_OPEN, SCRIPT_COMMIT, SCRIPT_COUNT };

/* What the scripts answer with, where it is a number. */
enum script_answer {
    SCRIPT_DONE = 0,
    SCRIPT_REPEATED = 1, /* the same batch had come before */
    SCRIPT_DAMAGED = 2,  /* hash and sorted set do not fit together */
    SCRIPT_CHANGED = 3,  /* somebody else was quicker */
    SCRIPT_ANEW = 4,     /* begun with an empty store */
    SCRIPT_TOO_OLD = 5   /* the snapshot is not kept any more */
};

extern const char *const script_texts[SCRIPT_COUNT];

struct scripts {
    char sha[SCRIPT_COUNT][41]; /* as SCRIPT LOAD has answered; "": the server allows only EVAL */
};

struct script_keys {
    char *const *names;
    unsigned count;
};

/* EVALSHA, or EVAL with the whole text if scripts is NULL; so many arguments follow. */
void script_begin(struct wire *wire, const struct scripts *scripts, enum script script,
                  struct script_keys keys, size_t arguments);
/* A whole command, which stores one piece of a batch for SCRIPT_APPLY. */
void script_write_piece(struct wire *wire, const char *key, const char *field,
                        struct dkv_slice piece);
/* Whether the text of an error calls for EVAL: the server does not know the script, or
 * denies EVALSHA. */
bool script_is_unknown(const char *text);

#endif
