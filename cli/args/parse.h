/* The command line, the DKVCTL_ variables and the configuration file, checked against the table.
 * It prints nothing. */
#ifndef CLI_ARGS_PARSE_H
#define CLI_ARGS_PARSE_H

#include "base/buf.h"
#include "cli/args/config.h"
#include "cli/args/table.h"

struct args {
    const struct command *command; /* NULL if only help or the version is wanted */
    const char *family;            /* the first word of a command, if only that was given */
    const char **operands;         /* the last is NULL */
    size_t count;
    size_t separator;     /* how many operands precede --, or SIZE_MAX */
    bool has[FLAG_COUNT]; /* set in any of these ways; for a switch, that it is on */
    bool is_on_command_line[FLAG_COUNT];
    const char *text[FLAG_COUNT];
    uint64_t number[FLAG_COUNT];      /* durations in microseconds; a choice as its index */
    const char **exclusions;          /* each --exclude; the last is NULL */
    const char **optional_exclusions; /* the same for --exclude-optional */
    const char **kept;                /* the same for --keep */
    struct config config;             /* only the settings that are in effect */
    char error[512];
};

/* Borrows the words, which lack the program's name.  False with `error`.  Either way the result
 * is freed with args_fini. */
bool args_parse(struct args *args, const char *const *words, size_t count);
void args_fini(struct args *args);

/* Reads a decimal int64_t, which may have a sign.  Returns NULL, or what is wrong with the text. */
const char *args_parse_signed(const char *text, int64_t *number_out);

/* Without a command, only the global flags count. */
bool command_takes(const struct command *command, int flag);
/* The flag that a word such as --ttl=5s or -o names, or -1.  It prefers those of the command. */
int args_find_flag(const struct command *command, const char *word);
/* The value within such a word, or NULL. */
const char *args_attached_value(const char *word);
bool args_is_flag(const char *word);
/* The command that the first words name, or NULL; *used_out is how many they are. */
const struct command *args_find_command(const char *const *words, size_t count, size_t *used_out);
/* The second word of the command's name if the first is `family`, or NULL. */
const char *args_subcommand(const struct command *command, const char *family);

#endif
