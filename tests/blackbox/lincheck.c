/* lincheck: says whether histories are linearizable, key by key.  See --help. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "blackbox/linear.h"

static const char help[] =
    "usage: lincheck [--time S] [--memory MIB] [--stale N] HISTORY...\n"
    "\n"
    "Says of each history whether it is linearizable, and shows the few operations of which it is "
    "not.\n"
    "\n"
    "  --time S       for each history (300)\n"
    "  --memory MIB   for one key (1024)\n"
    "  --stale N      first change a copy of the history: N reads find what was replaced before "
    "they\n"
    "                 began.  Each alone must be noticed\n"
    "\n"
    "Exit status: 0 all are linearizable, or with --stale all changed reads were noticed; 1 not; 2 "
    "a limit was\n"
    "reached, so that nobody knows; 65 a file is no history.  Formats: see history_read.c.\n";

struct options {
    uint64_t time_s, memory_mib, stale;
};

enum { EXIT_NO = 1, EXIT_UNKNOWN = 2, EXIT_USAGE = 64, EXIT_DATA = 65 };

static uint64_t now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static int by_key(const void *a, const void *b)
{
    const struct operation *one = a, *other = b;

    if (one->key != other->key)
        return one->key < other->key ? -1 : 1;
    return one->start < other->start ? -1 : one->start > other->start;
}

/* The number of operations from `at` on that have the same key. */
static size_t length_of_key(const struct history *history, size_t at)
{
    size_t end = at;

    while (end < history->count && history->operations[end].key == history->operations[at].key)
        end++;
    return end - at;
}

static void show(struct linear_search *search, struct history *history,
                 const struct linear_key *key)
{
    size_t count = key->count;
    struct operation *operations = xcalloc(count, sizeof(*operations));

    memcpy(operations, key->operations, count * sizeof(*operations));
    count = linear_window(search, operations, count, &history->values);
    printf("key %s, %zu operations:\n", history->keys.names[operations[0].key], count);
    for (size_t i = 0; i < count; i++)
        history_print(history, &operations[i], stdout);
    free(operations);
}

static enum linear check_keys(struct linear_search *search, struct history *history)
{
    struct linear_key *keys = xcalloc(history->keys.count, sizeof(*keys));
    enum linear worst = LINEAR_YES;
    size_t count = 0;

    for (size_t at = 0; at < history->count; at += keys[count++].count)
        keys[count] = (struct linear_key){.operations = &history->operations[at],
                                          .count = length_of_key(history, at)};
    linear_check_keys(search, keys, count, &history->values);
    for (size_t i = 0; i < count; i++) {
        if (keys[i].result == LINEAR_NO)
            show(search, history, &keys[i]);
        else if (keys[i].result == LINEAR_UNKNOWN)
            printf("key %s: a limit was reached\n", history->keys.names[keys[i].operations->key]);
        if (keys[i].result == LINEAR_NO || worst == LINEAR_YES)
            worst = keys[i].result;
    }
    free(keys);
    return worst;
}

static bool is_set_once(const struct operation *operations, size_t count, uint32_t value)
{
    unsigned times = 0;

    for (size_t i = 0; i < count; i++)
        times += operations[i].change == SET && operations[i].value == value;
    return times == 1;
}

/* Lets the read find a value that another had replaced, for sure, before it began. */
static bool make_stale(const struct operation *operations, size_t count, struct operation *read)
{
    const struct operation *newer = NULL, *older = NULL;

    for (size_t i = 0; i < count; i++) {
        const struct operation *op = &operations[i];

        if (op->answered && op->change == SET && op->end < read->start &&
            (newer == NULL || op->start > newer->start))
            newer = op;
    }
    for (size_t i = 0; i < count && newer != NULL; i++) {
        const struct operation *op = &operations[i];

        /* What is set again, perhaps by an operation without an answer, may be there again. */
        if (op->answered && op->change == SET && op->end < newer->start &&
            op->value != VALUE_ABSENT && is_set_once(operations, count, op->value))
            older = op;
    }
    if (older == NULL)
        return false;
    read->wanted = older->value;
    return true;
}

/* Plants stale reads, one at a time, all over the history. */
static enum linear find_planted(struct linear_search *search, struct history *history,
                                uint64_t wanted)
{
    size_t stride = history->count / (wanted * 4) + 1, planted = 0, noticed = 0, unknown = 0;

    for (size_t i = history->count; i-- > 0 && planted < wanted;) {
        struct operation *read = &history->operations[i], saved = *read;
        size_t first = i, count;
        enum linear result;

        if (i % stride != 0 || read->change != KEEP || read->condition != IS)
            continue;
        while (first > 0 && history->operations[first - 1].key == read->key)
            first--;
        count = length_of_key(history, first);
        if (!make_stale(&history->operations[first], count, read))
            continue;
        planted++;
        result = linear_check(search, &history->operations[first], count, &history->values);
        noticed += result == LINEAR_NO;
        unknown += result == LINEAR_UNKNOWN;
        *read = saved;
    }
    printf("%zu stale reads planted, %zu noticed\n", planted, noticed);
    if (planted == 0 || noticed + unknown < planted)
        return LINEAR_NO;
    return unknown > 0 ? LINEAR_UNKNOWN : LINEAR_YES;
}

static int check_file(const char *name, const struct options *options)
{
    static const char *const verdicts[] = {"linearizable", "violation", "unknown"};
    static const char *const planted[] = {"all were noticed", "not all were noticed", "unknown"};
    struct linear_limits limits = {.end_ns = now_ns() + options->time_s * 1000000000u,
                                   .memory = options->memory_mib << 20};
    struct linear_search search = {.limits = &limits};
    struct history history;
    uint64_t began = now_ns();
    enum linear result;
    FILE *file = fopen(name, "re");

    if (file == NULL) {
        fprintf(stderr, "%s: %s\n", name, strerror(errno));
        return EXIT_DATA;
    }
    history_init(&history);
    if (history_read(&history, file, name) != 0) {
        fclose(file);
        history_fini(&history);
        return EXIT_DATA;
    }
    fclose(file);
    qsort(history.operations, history.count, sizeof(*history.operations), by_key);
    if (options->stale > 0)
        result = find_planted(&search, &history, options->stale);
    else
        result = check_keys(&search, &history);
    printf("%s: %s (%zu operations, %llu configurations, %.3f s)\n", name,
           options->stale > 0 ? planted[result] : verdicts[result], history.count,
           (unsigned long long)search.configurations, (double)(now_ns() - began) / 1e9);
    history_fini(&history);
    return (int)result;
}

static int take_options(int argc, char **argv, struct options *options)
{
    int at = 1;

    for (; at + 1 < argc && argv[at][0] == '-'; at += 2) {
        uint64_t *to = strcmp(argv[at], "--time") == 0     ? &options->time_s
                       : strcmp(argv[at], "--memory") == 0 ? &options->memory_mib
                       : strcmp(argv[at], "--stale") == 0  ? &options->stale
                                                           : NULL;
        char *end;

        if (to == NULL)
            return -1;
        *to = strtoull(argv[at + 1], &end, 10);
        if (*end != '\0' || *to == 0 || *to > 1000000)
            return -1;
    }
    return at;
}

int main(int argc, char **argv)
{
    struct options options = {.time_s = 300, .memory_mib = 1024};
    int at = take_options(argc, argv, &options), worst = 0;

    if (argc == 2 && strcmp(argv[1], "--help") == 0) {
        fputs(help, stdout);
        return 0;
    }
    if (at < 0 || at >= argc) {
        fputs(help, stderr);
        return EXIT_USAGE;
    }
    for (; at < argc; at++) {
        int rc = check_file(argv[at], &options);

        /* What is unknown must not hide a violation. */
        if (rc == EXIT_DATA || (rc == EXIT_NO && worst != EXIT_DATA) || worst == 0)
            worst = rc;
    }
    return worst;
}
