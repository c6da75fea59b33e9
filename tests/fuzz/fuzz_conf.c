/* Any bytes as dkv.conf: must end, in order, with settings or with errors.  Includes are switched
 * off, so that a run depends on its input only.
 *
 * Behind each SEPARATOR follows a variable of the environment, or a --set. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "conf/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SEPARATOR = '\f', WORDS_MAX = 8 };

struct layers {
    const char *environment[1 + WORDS_MAX + 1], *sets[WORDS_MAX];
    size_t sets_count, file_len;
};

/* A variable with _FILE is left out, because it reads a file. */
static struct layers split(char *text, size_t size)
{
    static const char separators[] = {SEPARATOR, '\0'};
    struct layers l = {.environment = {"CREDENTIALS_DIRECTORY=/run/credentials/dkvd"}};
    char *rest = text;
    size_t variables = 1;

    (void)strsep(&rest, separators);
    l.file_len = rest == NULL ? size : strlen(text);
    for (int i = 0; i < WORDS_MAX && rest != NULL; i++) {
        const char *word = strsep(&rest, separators);

        if (word[0] != 'D')
            l.sets[l.sets_count++] = word;
        else if (strstr(word, "_FILE=") == NULL)
            l.environment[variables++] = word;
    }
    return l;
}

/* What was accepted must be accepted again from its own dump. */
static void check_dump(struct conf *conf, const struct conf_input *input)
{
    struct conf_reading reading = {.file = "dump", .depth = CONF_INCLUDE_DEPTH};
    struct conf *again;
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    conf_dump(conf, CONF_INI, NULL, NULL, to);
    fclose(to);
    again = conf__new(input);
    conf__parse(again, &reading, text, len);
    conf__finish(again);
    dkv_assert(!conf_failed(again));
    conf_free(&again);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct conf_reading reading = {.file = "fuzz.conf", .depth = CONF_INCLUDE_DEPTH};
    char *text = xstrndup((const char *)data, size);
    struct layers layers = split(text, size);
    const struct conf_input input = {.environment = layers.environment,
                                     .sets = layers.sets,
                                     .sets_count = layers.sets_count,
                                     .host_name = "fuzz"};
    char *report = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&report, &len);
    struct conf *conf = conf__new(&input);

    conf__parse(conf, &reading, text, layers.file_len);
    conf__read_environment(conf);
    conf__read_sets(conf);
    conf__finish(conf);
    conf_report(conf, to);
    fclose(to);
    dkv_assert(!conf_failed(conf) || len != 0);
    if (!conf_failed(conf))
        check_dump(conf, &input);
    conf_free(&conf);
    free(report);
    free(text);
    return 0;
}
