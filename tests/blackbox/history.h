/* What clients did and what they were told: the input of the linearizability checker.
 *
 * Every operation is a condition on the value of its key and a change of it, so that the checker knows
 * neither HTTP nor the formats.  An operation without an answer may have taken effect at any time after its
 * start, or never. */
#ifndef BLACKBOX_HISTORY_H
#define BLACKBOX_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* Values are numbers of texts. */
enum { VALUE_ABSENT = 0 };

enum condition { ALWAYS, IS, IS_NOT };
enum change { KEEP, SET, APPEND };

struct operation {
    uint32_t client, key;
    uint32_t line; /* in the file, for messages */
    bool answered;
    uint8_t condition, change;
    uint32_t wanted; /* the value that the condition speaks of */
    uint32_t value;  /* what is set or appended */
    uint64_t start, end;
};

/* Texts with numbers: the same text has the same number. */
struct texts {
    char **names;
    size_t *sizes;
    uint32_t *slots; /* open addressing; 0 is free */
    uint32_t count, slots_count;
};

struct history {
    struct operation *operations;
    size_t count, room;
    size_t refused; /* operations that were told that they did not take effect */
    struct texts values, keys;
};

enum format { FORMAT_DKV, FORMAT_JEPSEN, FORMAT_KV };

void texts_init(struct texts *texts); /* number 0 is the empty text */
void texts_fini(struct texts *texts);
uint32_t texts_number(struct texts *texts, const char *text, size_t size);
void texts_truncate(struct texts *texts, uint32_t count); /* keeps the first `count` */

void history_init(struct history *history);
void history_fini(struct history *history);
void history_add(struct history *history, const struct operation *operation);
/* Recognises the format.  0, or -1 after a message on stderr. */
int history_read(struct history *history, FILE *from, const char *name);
/* One line for people. */
void history_print(const struct history *history, const struct operation *operation, FILE *to);

#endif
