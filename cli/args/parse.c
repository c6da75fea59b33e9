#include "cli/args/parse.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "conf/suggest.h"
#include "conf/units.h"

struct given {
    const char *word, *value; /* A bare switch has no value. */
};

struct parser {
    struct args *args;
    struct given *given;
    size_t given_count;
};

static bool DKV_PRINTF(2, 3) fail(struct args *args, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(args->error, sizeof(args->error), format, arguments);
    va_end(arguments);
    return false;
}

/* --- looking words up --- */

bool args_is_flag(const char *word)
{
    /* A negative number is a value. */
    return word[0] == '-' && word[1] != '\0' && (word[1] < '0' || word[1] > '9');
}

static bool lists_flag(const struct command *command, int flag)
{
    if (command == NULL || command->flags == NULL)
        return false;
    for (const enum flag_id *id = command->flags; *id != FLAG_COUNT; id++) {
        if ((int)*id == flag)
            return true;
    }
    return false;
}

bool command_takes(const struct command *command, int flag)
{
    /* The --cluster of init gives a name, and expects none. */
    if (flag == FLAG_EXPECTED_CLUSTER)
        return !lists_flag(command, FLAG_CLUSTER);
    return flag < FLAG_FIRST_LOCAL || lists_flag(command, flag);
}

static bool names_flag(const char *word, const struct flag *flag)
{
    size_t len = strlen(flag->name);

    if (word[1] != '-')
        return word[1] == flag->letter;
    return strncmp(word + 2, flag->name, len) == 0 && strcspn(word + 2, "=") == len;
}

int args_find_flag(const struct command *command, const char *word)
{
    int found = -1;

    dkv_assert(args_is_flag(word));
    for (int i = 0; i < FLAG_COUNT; i++) {
        if (names_flag(word, &flags[i]) && (found < 0 || command_takes(command, i)))
            found = i;
    }
    return found;
}

const char *args_attached_value(const char *word)
{
    const char *equals = strchr(word, '=');

    if (word[1] == '-')
        return equals == NULL ? NULL : equals + 1;
    return word[2] == '\0' ? NULL : word + 2 + (word[2] == '=');
}

const char *args_subcommand(const struct command *command, const char *family)
{
    size_t len = strlen(family);

    if (strncmp(command->name, family, len) != 0 || command->name[len] != ' ')
        return NULL;
    return command->name + len + 1;
}

const struct command *args_find_command(const char *const *words, size_t count, size_t *used_out)
{
    const struct command *found = NULL;

    *used_out = 0;
    for (const struct command *command = commands; count > 0 && command->name != NULL; command++) {
        const char *second = args_subcommand(command, words[0]);

        if (second != NULL && count > 1 && strcmp(second, words[1]) == 0) {
            *used_out = 2;
            return command;
        }
        if (strcmp(command->alias != NULL ? command->alias : command->name, words[0]) == 0) {
            *used_out = 1;
            found = command;
        }
    }
    return found;
}

/* --- flags --- */

const char *args_parse_signed(const char *text, int64_t *number_out)
{
    const char *digits = text + (text[0] == '-' || text[0] == '+');

    if (digits[0] == '\0' || digits[strspn(digits, "0123456789")] != '\0')
        return "is not a whole number";
    errno = 0;
    *number_out = strtoll(text, NULL, 10);
    return errno == 0 ? NULL : "does not fit into a signed 64-bit number";
}

static bool set_choice(struct args *args, int id, const char *origin)
{
    const char *text = args->text[id], *choice = flags[id].value;

    for (args->number[id] = 0;; args->number[id]++) {
        size_t len = strcspn(choice, "|");

        if (strlen(text) == len && strncmp(text, choice, len) == 0)
            return true;
        if (choice[len] == '\0')
            return fail(args, "%s: \"%s\" is none of %s", origin, text, flags[id].value);
        choice += len + 1;
    }
}

static bool check_range(struct args *args, int id, const char *origin)
{
    const struct flag *flag = &flags[id];
    bool is_small = args->number[id] < flag->min;
    uint64_t limit = is_small ? flag->min : flag->max;
    char text[UNITS_TEXT_SIZE];

    if (!is_small && (flag->max == 0 || args->number[id] <= flag->max))
        return true;
    if (flag->type == TYPE_DURATION)
        units_format_duration(limit, text);
    else if (flag->type == TYPE_SIZE)
        units_format_size(limit, text);
    else
        snprintf(text, sizeof(text), "%" PRIu64, limit);
    return fail(args, "%s must be at %s %s", origin, is_small ? "least" : "most", text);
}

static bool set_flag(struct args *args, int id, const char *text, const char *origin)
{
    const char *wrong = NULL;
    int64_t number = 0;

    args->text[id] = text;
    args->has[id] = true;
    switch (flags[id].type) {
    case TYPE_SWITCH:
        args->has[id] = strcmp(text, "1") == 0;
        if (!args->has[id] && strcmp(text, "0") != 0)
            wrong = units_parse_bool(text, &args->has[id]);
        break;
    case TYPE_TEXT:
    case TYPE_FILE:
        wrong = text[0] == '\0' ? "is empty" : NULL;
        break;
    case TYPE_BOUND:
        break;
    case TYPE_CHOICE:
        return set_choice(args, id, origin);
    case TYPE_NUMBER:
        wrong = text[0] == '-' ? "is negative" : units_parse_int(text, &number);
        args->number[id] = (uint64_t)number;
        break;
    case TYPE_SIGNED:
        wrong = args_parse_signed(text, &number);
        args->number[id] = (uint64_t)number;
        break;
    case TYPE_DURATION:
        wrong = units_parse_duration(text, &args->number[id]);
        break;
    case TYPE_SIZE:
        wrong = units_parse_size(text, &args->number[id]);
        break;
    }
    return wrong == NULL ? check_range(args, id, origin)
                         : fail(args, "%s: \"%s\" %s", origin, text, wrong);
}

static bool refuse_flag(struct args *args, const char *word)
{
    char name[64];
    struct suggest suggest = {.word = name};
    const char *bare = word + strspn(word, "-");
    int len = (int)strcspn(word, "=");

    snprintf(name, sizeof(name), "%.*s", (int)strcspn(bare, "="), bare);
    for (int i = 0; i < FLAG_COUNT; i++) {
        if (args->command == NULL || command_takes(args->command, i))
            suggest_offer(&suggest, flags[i].name);
    }
    if (strcmp(name, "token") == 0)
        return fail(args, "other users can read command lines; use --token-file or DKVCTL_TOKEN");
    if (suggest.best != NULL)
        return fail(args, "unknown flag %.*s; did you mean --%s?", len, word, suggest.best);
    return fail(args, "unknown flag %.*s; write -- before an operand that begins with a dash", len,
                word);
}

static bool bind_flags(struct parser *parser)
{
    struct args *args = parser->args;
    size_t exclusions = 0, optional_exclusions = 0, kept = 0;

    for (size_t i = 0; i < parser->given_count; i++) {
        const struct given *given = &parser->given[i];
        int id = args_find_flag(args->command, given->word);
        char origin[64];

        snprintf(origin, sizeof(origin), "--%s", flags[id].name);
        if (args->command != NULL && id == FLAG_PREFIX && strcmp(args->command->name, "get") == 0)
            return fail(args, "get reads one key; use \"dkvctl list --values PREFIX\"");
        if (args->command != NULL && !command_takes(args->command, id))
            return fail(args, "%s does not take %s", args->command->name, origin);
        if (given->value == NULL && flags[id].type != TYPE_SWITCH)
            return fail(args, "write %s %s after the command", origin, flags[id].value);
        if (!set_flag(args, id, given->value != NULL ? given->value : "1", origin))
            return false;
        args->is_on_command_line[id] = true;
        if (id == FLAG_EXCLUDE)
            args->exclusions[exclusions++] = given->value;
        if (id == FLAG_EXCLUDE_OPTIONAL)
            args->optional_exclusions[optional_exclusions++] = given->value;
        if (id == FLAG_KEEP)
            args->kept[kept++] = given->value;
    }
    return true;
}

static bool bind_variables(struct args *args)
{
    for (int id = 0; id < FLAG_COUNT; id++) {
        const char *name = flags[id].variable, *value = name == NULL ? NULL : getenv(name);
        bool is_hidden = id < FLAG_FIRST_LOCAL && args->config.hides[id];

        if (args->text[id] == NULL && value != NULL && value[0] != '\0' && !is_hidden &&
            command_takes(args->command, id) && !set_flag(args, id, value, name))
            return false;
    }
    return true;
}

static bool bind_config(struct args *args)
{
    struct config *config = &args->config;

    /* Some of these commands talk to etcd, which must not get dkv's credentials. */
    if (args->command->is_offline)
        return true;
    if (!config_load(config, args->text[FLAG_CONFIG]))
        return fail(args, "%s", config->error);
    config_yield(config, args->text);
    for (int id = 0; id < FLAG_FIRST_LOCAL; id++) {
        char origin[320];

        if (config->values[id] == NULL)
            continue;
        snprintf(origin, sizeof(origin), "%.280s:%u: %.20s", config->path, config->lines[id],
                 flags[id].name);
        if (!set_flag(args, id, config->values[id], origin))
            return false;
    }
    return true;
}

static bool bind_defaults(struct args *args)
{
    args->config.is_typed = args->is_on_command_line[FLAG_CONFIG];
    if (args->config.is_typed ? !bind_config(args) || !bind_variables(args)
                              : !bind_variables(args) || !bind_config(args))
        return false;
    for (int id = 0; id < FLAG_COUNT; id++) {
        if (args->text[id] == NULL && flags[id].fallback != NULL) {
            dkv_assert(set_flag(args, id, flags[id].fallback, flags[id].name));
            args->has[id] = false;
        }
    }
    return true;
}

/* --- the command and its operands --- */

static bool split(struct parser *parser, const char *const *words, size_t count)
{
    struct args *args = parser->args;
    size_t used;

    for (size_t i = 0; i < count; i++) {
        struct given given = {words[i], NULL};
        int id;

        if (args->separator != SIZE_MAX || !args_is_flag(words[i])) {
            args->operands[args->count++] = words[i];
            continue;
        }
        if (strcmp(words[i], "--") == 0) {
            args->separator = args->count;
            continue;
        }
        id = args_find_flag(args_find_command(args->operands, args->count, &used), words[i]);
        given.value = args_attached_value(words[i]);
        if (id < 0 ||
            (flags[id].type == TYPE_SWITCH && words[i][1] != '-' && given.value != NULL)) {
            args->command = args_find_command(args->operands, args->count, &used);
            return refuse_flag(args, words[i]);
        }
        if (given.value == NULL && flags[id].type != TYPE_SWITCH && i + 1 == count)
            return fail(args, "%s needs a value: %s", words[i], flags[id].value);
        if (given.value == NULL && flags[id].type != TYPE_SWITCH)
            given.value = words[++i];
        parser->given[parser->given_count++] = given;
    }
    return true;
}

static void drop_operands(struct args *args, size_t count)
{
    dkv_assert(count <= args->count);
    args->count -= count;
    memmove(args->operands, args->operands + count, (args->count + 1) * sizeof(*args->operands));
    if (args->separator != SIZE_MAX)
        args->separator -= args->separator < count ? args->separator : count;
}

static bool refuse_command(struct args *args)
{
    /* The first are the names that other tools have for a command. */
    static const char *const synonyms[][2] = {
        {"set", "put"},     {"delete", "del"},           {"rm", "del"},
        {"ls", "list"},     {"backup", "snapshot save"}, {"restore", "snapshot restore"},
        {"keys", "list"},   {"member", "members"},       {"leases", "lease list"},
        {"info", "status"}, {"tokens", "token list"},    {"incr", "add"},
        {"decr", "add"}};
    const char *word = args->operands[0];
    struct suggest suggest = {.word = word};
    char typed[128];

    snprintf(typed, sizeof(typed), "%s %s", word, args->count > 1 ? args->operands[1] : "");
    for (const struct command *command = commands; command->name != NULL; command++) {
        suggest.word = strchr(command->name, ' ') != NULL ? typed : word;
        suggest_offer(&suggest, command->name);
    }
    for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
        if (strcmp(word, synonyms[i][0]) == 0)
            suggest.best = synonyms[i][1];
    }
    if (args->family != NULL)
        word = typed;
    if (suggest.best == NULL)
        return fail(args, "unknown command \"%s\"", word);
    return fail(args, "unknown command \"%s\"; did you mean \"%s\"?", word, suggest.best);
}

static bool bind_command(struct parser *parser)
{
    struct args *args = parser->args;
    size_t used;

    if (args->count > 0 && strcmp(args->operands[0], "help") == 0) {
        parser->given[parser->given_count++] = (struct given){"--help", "1"};
        drop_operands(args, 1);
    }
    if (args->count == 0)
        return true;
    args->command = args_find_command(args->operands, args->count, &used);
    for (const struct command *command = commands; used < 2 && command->name != NULL; command++) {
        if (args_subcommand(command, args->operands[0]) != NULL)
            args->family = args->operands[0];
    }
    if (args->family != NULL ? args->count > 1 : args->command == NULL) {
        args->command = NULL;
        return refuse_command(args);
    }
    drop_operands(args, used);
    return true;
}

/* The first -- may instead protect a key that begins with a dash, and a second one then follows. */
static bool check_optional_command(struct args *args, size_t position)
{
    const char **rest = args->operands + position;

    if (args->count <= position || args->separator == position)
        return true;
    if (strcmp(rest[0], "--") != 0)
        return fail(args, "\"%s\" is one operand too many; write -- between the key and a command",
                    rest[0]);
    memmove(rest, rest + 1, (args->count-- - position) * sizeof(*rest));
    return true;
}

/* For operands such as "A... -- COMMAND...". */
static bool check_list_and_command(struct args *args, const char *word)
{
    if (args->separator == 0)
        return fail(args, "%.*s is missing", (int)strcspn(word, "."), word);
    if (args->separator == SIZE_MAX)
        return fail(args, "write -- before the command");
    return args->count > args->separator || fail(args, "COMMAND is missing");
}

static bool check_operands(struct args *args)
{
    size_t position = 0;

    for (const char *word = args->command->operands; *word != '\0'; word += strspn(word, " ")) {
        int len = (int)strcspn(word, " ");

        if (strncmp(word, "[--", 3) == 0)
            return check_optional_command(args, position);
        if (word[0] == '-' && args->separator != position)
            return fail(args, "write -- after the name and before the command");
        if (word[0] != '-' && word[0] != '[' && position >= args->count)
            return fail(args, "%.*s is missing", (int)strcspn(word, " ."), word);
        if (memchr(word, '.', (size_t)len) != NULL)
            return word[len] == '\0' || check_list_and_command(args, word);
        position += word[0] != '-';
        word += len;
    }
    if (args->count <= position)
        return true;
    return fail(args, "\"%s\" is one operand too many; put one that has spaces in quotes",
                args->operands[position]);
}

bool args_parse(struct args *args, const char *const *words, size_t count)
{
    struct parser parser = {args, xcalloc(count + 1, sizeof(struct given)), 0};
    bool is_good;

    *args = (struct args){.operands = xcalloc(count + 1, sizeof(*args->operands)),
                          .exclusions = xcalloc(count + 1, sizeof(*args->exclusions)),
                          .optional_exclusions = xcalloc(count + 1, sizeof(*args->exclusions)),
                          .kept = xcalloc(count + 1, sizeof(*args->kept)),
                          .separator = SIZE_MAX};
    is_good = split(&parser, words, count) && bind_command(&parser) && bind_flags(&parser);
    if (is_good && args->command != NULL && !args->has[FLAG_HELP] && !args->has[FLAG_VERSION])
        is_good = bind_defaults(args) && check_operands(args);
    free(parser.given);
    return is_good;
}

void args_fini(struct args *args)
{
    config_fini(&args->config);
    free(args->operands);
    free(args->exclusions);
    free(args->optional_exclusions);
    free(args->kept);
    args->operands = args->exclusions = args->optional_exclusions = args->kept = NULL;
}
