#include "blackbox/history.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/siphash.h"

static const uint64_t hash_key[2] = {1, 2};

void texts_init(struct texts *texts)
{
    *texts = (struct texts){0};
    (void)texts_number(texts, "", 0);
}

void texts_fini(struct texts *texts)
{
    for (uint32_t i = 0; i < texts->count; i++)
        free(texts->names[i]);
    free(texts->names);
    free(texts->sizes);
    free(texts->slots);
}

static uint32_t *find_slot(const struct texts *texts, const char *text, size_t size)
{
    uint64_t at = siphash13(text, size, hash_key);

    for (;; at++) {
        uint32_t *slot = &texts->slots[at % texts->slots_count], number = *slot - 1;

        if (*slot == 0 ||
            (texts->sizes[number] == size && memcmp(texts->names[number], text, size) == 0))
            return slot;
    }
}

static void resize(struct texts *texts, uint32_t room)
{
    free(texts->slots);
    texts->slots = xcalloc(room, sizeof(*texts->slots));
    texts->slots_count = room;
    texts->names = xreallocarray(texts->names, room, sizeof(*texts->names));
    texts->sizes = xreallocarray(texts->sizes, room, sizeof(*texts->sizes));
    for (uint32_t i = 0; i < texts->count; i++)
        *find_slot(texts, texts->names[i], texts->sizes[i]) = i + 1;
}

uint32_t texts_number(struct texts *texts, const char *text, size_t size)
{
    uint32_t *slot;

    if (texts->count * 2 >= texts->slots_count)
        resize(texts, texts->slots_count == 0 ? 64 : texts->slots_count * 2);
    slot = find_slot(texts, text, size);
    if (*slot == 0) {
        texts->names[texts->count] = xmalloc(size + 1);
        memcpy(texts->names[texts->count], text, size);
        texts->names[texts->count][size] = '\0';
        texts->sizes[texts->count] = size;
        *slot = ++texts->count;
    }
    return *slot - 1;
}

void texts_truncate(struct texts *texts, uint32_t count)
{
    uint32_t room = texts->slots_count;

    /* The newest text goes first, so no probe sequence of an older one gets a gap. */
    while (texts->count > count) {
        uint32_t last = texts->count - 1;

        *find_slot(texts, texts->names[last], texts->sizes[last]) = 0;
        free(texts->names[last]);
        texts->count = last;
    }
    while (room > 64 && room / 8 > count)
        room /= 2;
    if (room != texts->slots_count)
        resize(texts, room);
}

void history_init(struct history *history)
{
    *history = (struct history){0};
    texts_init(&history->values);
    texts_init(&history->keys);
}

void history_fini(struct history *history)
{
    texts_fini(&history->values);
    texts_fini(&history->keys);
    free(history->operations);
}

void history_add(struct history *history, const struct operation *operation)
{
    /* What only looks and was not answered says nothing. */
    if (!operation->answered && operation->change == KEEP)
        return;
    if (history->count == history->room) {
        history->room = history->room == 0 ? 1024 : history->room * 2;
        history->operations =
            xreallocarray(history->operations, history->room, sizeof(*history->operations));
    }
    history->operations[history->count++] = *operation;
}

static const char *name_of(const struct history *history, uint32_t value)
{
    return value == VALUE_ABSENT ? "nothing" : history->values.names[value];
}

/* What an operation that changes the value was told about the one before. */
static void print_condition(const struct history *history, const struct operation *op, FILE *to)
{
    if (op->condition == ALWAYS)
        return;
    if (op->wanted == VALUE_ABSENT)
        fputs(op->condition == IS ? ", there was nothing" : ", there was something", to);
    else
        fprintf(to, ", there was %s%s", op->condition == IS ? "" : "something else than ",
                name_of(history, op->wanted));
}

void history_print(const struct history *history, const struct operation *op, FILE *to)
{
    fprintf(to, "  line %-7u %12.6f to ", op->line, (double)op->start / 1e9);
    if (op->answered)
        fprintf(to, "%12.6f", (double)op->end / 1e9);
    else
        fputs("     unknown", to);
    fprintf(to, "  client %-4u ", op->client);
    if (op->change == KEEP) {
        fprintf(to, "found %s%s\n", op->condition == IS ? "" : "something else than ",
                name_of(history, op->wanted));
        return;
    }
    if (op->change == SET && op->value == VALUE_ABSENT)
        fputs("deleted it", to);
    else
        fprintf(to, "%s %s", op->change == SET ? "set" : "appended", name_of(history, op->value));
    print_condition(history, op, to);
    fputs(op->answered ? "\n" : ", no answer\n", to);
}
