/* Three formats, told apart by the first line.
 *
 * dkv:     CLIENT START END KEY WHAT, where WHAT is one of
 *            get VALUE | put VALUE created|replaced|done|unknown |
 *            cas OLD NEW done|failed|unknown | delete found|missing|unknown | refused CODE
 *          times are nanoseconds of one clock; the value `-` is none; # begins a comment
 * Jepsen:  one register, `INFO jepsen.util - CLIENT :invoke :write 3` and the like
 * maps:    `{:process 0, :type :invoke, :f :append, :key "0", :value "x"}` */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "blackbox/history.h"

#define SECOND UINT64_C(1000000000) /* the other formats have no times, only an order */

enum { CLIENTS_MAX = 65536 };
#define NONE UINT32_MAX

struct reader {
    struct history *history;
    uint32_t line;
    struct operation *pending; /* by client; `client` is NONE where there is none */
};

static uint32_t value_of(struct history *history, const char *text)
{
    if (strcmp(text, "-") == 0 || strcmp(text, "nil") == 0)
        return VALUE_ABSENT;
    return texts_number(&history->values, text, strlen(text));
}

static bool read_put(struct history *h, char *const *words, struct operation *op)
{
    op->change = SET;
    op->value = value_of(h, words[0]);
    op->wanted = VALUE_ABSENT;
    op->condition = strcmp(words[1], "created") == 0 ? IS : IS_NOT;
    op->answered = strcmp(words[1], "unknown") != 0;
    if (!op->answered || strcmp(words[1], "done") == 0) {
        op->condition = ALWAYS;
        return true;
    }
    return op->condition == IS || strcmp(words[1], "replaced") == 0;
}

static bool read_cas(struct history *h, char *const *words, struct operation *op)
{
    op->condition = IS;
    op->wanted = value_of(h, words[0]);
    op->change = SET;
    op->value = value_of(h, words[1]);
    if (strcmp(words[2], "failed") == 0) {
        op->condition = IS_NOT;
        op->change = KEEP;
        return true;
    }
    op->answered = strcmp(words[2], "unknown") != 0;
    return !op->answered || strcmp(words[2], "done") == 0;
}

static bool read_delete(char *const *words, struct operation *op)
{
    op->condition = IS_NOT;
    op->wanted = VALUE_ABSENT;
    op->change = SET;
    op->value = VALUE_ABSENT;
    if (strcmp(words[0], "missing") == 0) {
        op->condition = IS;
        op->change = KEEP;
        return true;
    }
    op->answered = strcmp(words[0], "unknown") != 0;
    return !op->answered || strcmp(words[0], "found") == 0;
}

static bool read_what(struct history *h, char *const *words, int count, struct operation *op)
{
    if (strcmp(words[0], "get") == 0 && count == 2) {
        op->condition = IS;
        op->wanted = value_of(h, words[1]);
        op->change = KEEP;
        return true;
    }
    if (strcmp(words[0], "put") == 0 && count == 3)
        return read_put(h, words + 1, op);
    if (strcmp(words[0], "cas") == 0 && count == 4)
        return read_cas(h, words + 1, op);
    return strcmp(words[0], "delete") == 0 && count == 2 && read_delete(words + 1, op);
}

static bool read_dkv(struct reader *reader, char *text)
{
    struct operation op = {.answered = true, .line = reader->line};
    char *words[8], *rest = NULL, *end;
    int count = 0;

    for (char *word = strtok_r(text, " \n", &rest); word != NULL && count < 8;
         word = strtok_r(NULL, " \n", &rest))
        words[count++] = word;
    if (count == 0 || words[0][0] == '#')
        return true;
    if (count < 6)
        return false;
    op.client = (uint32_t)strtoul(words[0], &end, 10);
    op.start = strtoull(words[1], &end, 10);
    op.end = strtoull(words[2], &end, 10);
    if (*end != '\0' || op.end < op.start)
        return false;
    if (strcmp(words[4], "refused") == 0) {
        reader->history->refused++;
        return true;
    }
    op.key = texts_number(&reader->history->keys, words[3], strlen(words[3]));
    if (!read_what(reader->history, words + 4, count - 4, &op))
        return false;
    history_add(reader->history, &op);
    return true;
}

/* The operation that the client has begun and not ended. */
static struct operation *pending_of(struct reader *reader, unsigned long client)
{
    if (client >= CLIENTS_MAX)
        return NULL;
    return &reader->pending[client];
}

static bool begin(struct reader *reader, unsigned long client, struct operation op)
{
    struct operation *pending = pending_of(reader, client);

    if (pending == NULL || pending->client != NONE)
        return false;
    op.client = (uint32_t)client;
    op.line = reader->line;
    op.start = reader->line * SECOND;
    *pending = op;
    return true;
}

static void end_pending(struct reader *reader, struct operation *pending, bool answered)
{
    pending->answered = answered;
    pending->end = reader->line * SECOND;
    history_add(reader->history, pending);
    pending->client = NONE;
}

static bool begin_jepsen(struct reader *reader, unsigned long client, const char *what, char *value)
{
    struct operation op = {.condition = ALWAYS, .change = SET};
    char old[32], new[32];

    if (strcmp(what, ":read") == 0) {
        op.condition = IS;
        op.change = KEEP;
    } else if (strcmp(what, ":cas") == 0) {
        if (sscanf(value, "[%31[^] ] %31[^] ]]", old, new) != 2)
            return false;
        op.condition = IS;
        op.wanted = value_of(reader->history, old);
        op.value = value_of(reader->history, new);
    } else {
        op.value = value_of(reader->history, value);
    }
    return begin(reader, client, op);
}

static bool read_jepsen(struct reader *reader, char *text)
{
    char type[16], what[16], value[64];
    struct operation *pending;
    unsigned long client;

    if (sscanf(text, "INFO jepsen.util - %lu %15s %15s %63[^\n]", &client, type, what, value) != 4)
        return strstr(text, "jepsen.util") == NULL;
    if (strcmp(type, ":invoke") == 0)
        return begin_jepsen(reader, client, what, value);
    pending = pending_of(reader, client);
    if (pending == NULL || pending->client == NONE)
        return false;
    if (strcmp(type, ":ok") == 0) {
        if (pending->change == KEEP)
            pending->wanted = value_of(reader->history, value);
        end_pending(reader, pending, true);
    } else if (strcmp(type, ":fail") == 0 && strcmp(what, ":cas") == 0 &&
               strstr(value, "timed-out") == NULL) {
        pending->condition = IS_NOT;
        pending->change = KEEP;
        end_pending(reader, pending, true);
    } else {
        end_pending(reader, pending, false);
    }
    return true;
}

/* The text between the quotes behind NAME; NULL if there is none. */
static char *quoted(char *text, const char *name, size_t *size_out)
{
    char *at = strstr(text, name), *end;

    at = at == NULL ? NULL : at + strlen(name);
    if (at == NULL || at[0] != ' ' || at[1] != '"')
        return NULL;
    end = strchr(at + 2, '"');
    *size_out = end == NULL ? 0 : (size_t)(end - at - 2);
    return end == NULL ? NULL : at + 2;
}

/* A key that is missing is an empty text here, so both have the number 0. */
static bool read_map(struct reader *reader, char *text)
{
    size_t key_size = 0, value_size = 0;
    char *key = quoted(text, ":key", &key_size), *value = quoted(text, ":value", &value_size);
    struct operation op = {.condition = ALWAYS, .change = SET}, *pending;
    char type[16], what[16];
    unsigned long client;

    if (sscanf(text, "{:process %lu, :type %15[^,], :f %15[^,],", &client, type, what) != 3 ||
        key == NULL)
        return false;
    pending = pending_of(reader, client);
    if (strcmp(type, ":invoke") == 0) {
        op.key = texts_number(&reader->history->keys, key, key_size);
        if (strcmp(what, ":get") == 0) {
            op.condition = IS;
            op.change = KEEP;
        } else if (value != NULL) {
            op.change = strcmp(what, ":append") == 0 ? APPEND : SET;
            op.value = texts_number(&reader->history->values, value, value_size);
        }
        return begin(reader, client, op);
    }
    if (pending == NULL || pending->client == NONE || strcmp(type, ":ok") != 0)
        return false;
    if (pending->change == KEEP) {
        if (value == NULL)
            return false;
        pending->wanted = texts_number(&reader->history->values, value, value_size);
    }
    end_pending(reader, pending, true);
    return true;
}

int history_read(struct history *history, FILE *from, const char *name)
{
    bool (*read_line)(struct reader *, char *) = NULL;
    struct reader reader = {.history = history};
    char *text = NULL;
    size_t size = 0;
    int rc = 0;

    reader.pending = xcalloc(CLIENTS_MAX, sizeof(*reader.pending));
    for (size_t i = 0; i < CLIENTS_MAX; i++)
        reader.pending[i].client = NONE;
    while (rc == 0 && getline(&text, &size, from) > 0) {
        reader.line++;
        if (read_line == NULL)
            read_line = text[0] == '{'                  ? read_map
                        : strncmp(text, "INFO", 4) == 0 ? read_jepsen
                                                        : read_dkv;
        if (!read_line(&reader, text)) {
            fprintf(stderr, "%s:%u: this is no line of a history\n", name, reader.line);
            rc = -1;
        }
    }
    for (size_t i = 0; i < CLIENTS_MAX && rc == 0; i++) {
        if (reader.pending[i].client != NONE)
            end_pending(&reader, &reader.pending[i], false);
    }
    if (ferror(from)) {
        perror(name);
        rc = -1;
    }
    free(text);
    free(reader.pending);
    return rc;
}
