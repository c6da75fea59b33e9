#include "cli/args/help.h"

#include <string.h>

#include "cli/args/parse.h"
#include "cli/fields.h"

enum { WIDTH = 80, COMMAND_COLUMN = 20, FLAG_COLUMN = 26 };

/* The line is at column `indent` already. */
static void add_wrapped(struct buf *to, const char *text, size_t indent)
{
    for (size_t column = indent; *text != '\0'; text += strspn(text, " ")) {
        size_t len = strcspn(text, " ");

        if (column > indent && column + 1 + len > WIDTH) {
            buf_addf(to, "\n%*s", (int)indent, "");
            column = indent;
        } else if (column > indent) {
            buf_add_text(to, " ");
            column++;
        }
        buf_add(to, text, len);
        column += len;
        text += len;
    }
    buf_add_text(to, "\n");
}

static void add_entry(struct buf *to, const char *name, const char *text, int column)
{
    if ((int)strlen(name) + 4 > column)
        buf_addf(to, "  %s\n%*s", name, column, "");
    else
        buf_addf(to, "  %-*s", column - 2, name);
    add_wrapped(to, text, (size_t)column);
}

void help_flag_name(struct buf *to, const struct flag *flag)
{
    if (flag->letter != '\0')
        buf_addf(to, "-%c, ", flag->letter);
    buf_addf(to, "--%s", flag->name);
    if (flag->value != NULL)
        buf_addf(to, " %s", flag->value);
}

static void add_flag(struct buf *to, const struct flag *flag)
{
    struct buf name = {0}, text = {0};

    help_flag_name(&name, flag);
    buf_add_text(&text, flag->help);
    if (flag->fallback != NULL)
        buf_addf(&text, " Default: %s.", flag->fallback);
    add_entry(to, buf_to_text(&name), buf_to_text(&text), FLAG_COLUMN);
    buf_fini(&name);
    buf_fini(&text);
}

void help_overview(struct buf *to)
{
    buf_add_text(to, "dkvctl reads and writes the keys of a dkv cluster, and operates it.\n\n"
                     "Usage: dkvctl [FLAGS] COMMAND [OPERANDS]\n");
    for (const struct command *command = commands; command->name != NULL; command++) {
        if (command->group != NULL)
            buf_addf(to, "\n%s:\n", command->group);
        add_entry(to, command->name, command->summary, COMMAND_COLUMN);
    }
    buf_add_text(to, "\nGlobal flags:\n");
    for (int i = 0; i < FLAG_FIRST_LOCAL; i++)
        add_flag(to, &flags[i]);
    buf_add_text(to, "\n");
    add_wrapped(to,
                "Global flags can also be set in the environment, such as DKVCTL_ENDPOINTS or "
                "DKVCTL_TOKEN_FILE. \"dkvctl COMMAND --help\" describes a command, and dkvctl(1) "
                "the exit codes.",
                0);
}

void help_family(struct buf *to, const char *family)
{
    buf_addf(to, "Commands of dkvctl %s:\n", family);
    for (const struct command *command = commands; command->name != NULL; command++) {
        if (args_subcommand(command, family) != NULL)
            add_entry(to, command->name, command->summary, COMMAND_COLUMN);
    }
}

void help_usage(struct buf *to, const struct command *command)
{
    buf_addf(to, "dkvctl %s%s%s%s", command->name, command->flags != NULL ? " [FLAGS]" : "",
             command->operands[0] != '\0' ? " " : "", command->operands);
}

void help_command(struct buf *to, const struct command *command)
{
    buf_addf(to, "%s.\n\nUsage: ", command->summary);
    help_usage(to, command);
    buf_add_text(to, "\n");
    if (command->details != NULL) {
        buf_add_text(to, "\n");
        add_wrapped(to, command->details, 0);
    }
    if (command->flags != NULL)
        buf_add_text(to, "\nFlags:\n");
    for (int i = FLAG_FIRST_LOCAL; i < FLAG_COUNT; i++) {
        if (command_takes(command, i))
            add_flag(to, &flags[i]);
    }
    if (command->example != NULL)
        buf_addf(to, "\nExample:\n  %s\n", command->example);
    buf_add_text(to, "\n\"dkvctl --help\" lists the global flags.\n");
}
