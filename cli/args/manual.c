#include <string.h>

#include "cli/args/help.h"
#include "cli/args/parse.h"
#include "cli/fields.h"

enum { SOURCE_WIDTH = 72 };

static const char head[] =
    ".\\\" Generated from cli/args/table.c by: dkvctl __manual > docs/reference/man/dkvctl.1\n"
    ".TH DKVCTL 1 2026-12-30 dkv \"dkv manual\"\n"
    ".SH NAME\n"
    "dkvctl \\- use and operate a dkv cluster\n"
    ".SH SYNOPSIS\n"
    ".B dkvctl\n"
    ".RI [ FLAGS ] \" COMMAND \" [ OPERANDS ]\n"
    ".SH DESCRIPTION\n";

static const char tail[] = ".SH SEE ALSO\n"
                           ".BR dkvd (8),\n"
                           ".BR dkv.conf (5),\n"
                           "and dkvctl.md and operations.md in the documentation of dkv.\n";

static void add_escaped(struct buf *to, const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        bool begins_line = to->len == 0 || to->data[to->len - 1] == '\n';

        if (text[i] == '-')
            buf_add_text(to, "\\-");
        else if (text[i] == '\\')
            buf_add_text(to, "\\e");
        else if (text[i] == '\'')
            buf_add_text(to, "\\(aq");
        else
            buf_addf(to, "%s%c", begins_line && text[i] == '.' ? "\\&" : "", text[i]);
    }
}

static void add_text(struct buf *to, const char *text)
{
    for (size_t start = to->len; *text != '\0'; text += strspn(text, " ")) {
        size_t len = strcspn(text, " ");
        bool ends_line;

        add_escaped(to, text, len);
        text += len;
        ends_line = *text == '\0' || to->data[to->len - 1] == '.' ||
                    to->len - start + strcspn(text + 1, " ") >= SOURCE_WIDTH;
        buf_add_text(to, ends_line ? "\n" : " ");
        if (ends_line)
            start = to->len;
    }
}

static void add_tag(struct buf *to, const char *tag)
{
    buf_add_text(to, ".TP\n\\fB");
    add_escaped(to, tag, strlen(tag));
    buf_add_text(to, "\\fR\n");
}

static void add_flag(struct buf *to, const struct flag *flag)
{
    struct buf text = {0};

    help_flag_name(&text, flag);
    add_tag(to, buf_to_text(&text));
    buf_reset(&text);
    buf_add_text(&text, flag->help);
    if (flag->fallback != NULL)
        buf_addf(&text, " Default: %s.", flag->fallback);
    if (flag->variable != NULL)
        buf_addf(&text, " Variable: %s.", flag->variable);
    add_text(to, buf_to_text(&text));
    buf_fini(&text);
}

static void add_command(struct buf *to, const struct command *command)
{
    struct buf text = {0};

    if (command->group != NULL)
        buf_addf(to, ".SS %s\n", command->group);
    help_usage(&text, command);
    add_tag(to, buf_to_text(&text));
    buf_reset(&text);
    buf_addf(&text, "%s. %s", command->summary, command->details == NULL ? "" : command->details);
    if (command->alias != NULL)
        buf_addf(&text, " Short form: dkvctl %s.", command->alias);
    add_text(to, buf_to_text(&text));
    buf_fini(&text);
    if (command->flags == NULL)
        return;
    buf_add_text(to, ".RS\n");
    for (int i = FLAG_FIRST_LOCAL; i < FLAG_COUNT; i++) {
        if (command_takes(command, i))
            add_flag(to, &flags[i]);
    }
    buf_add_text(to, ".RE\n");
}

static void add_description(struct buf *to)
{
    add_text(to, "dkvctl is the command-line client of dkv. Data goes to standard output, and "
                 "messages to standard error. Flags may stand before or after the command. "
                 "Durations and sizes have a unit, as in 500ms, 30s, 12h, 90d or 64KiB.");
    buf_add_text(to, ".PP\n");
    add_text(to, "If a node fails, dkvctl tries the next endpoint. It repeats a write only if that "
                 "cannot take effect twice; otherwise the exit code is 7.");
    buf_add_text(to, ".PP\n");
    add_text(to, "A command that destroys data asks first. Without a terminal it needs --yes.");
}

static void add_clusters(struct buf *to)
{
    static const char *const rules[] = {
        "dkvctl shows its target before each question, and with each change of many keys, members "
        "or access.",
        "A command that it prints names the node that has answered, so it reaches the same cluster "
        "from any shell. If that node is down, put in another. A token in DKVCTL_TOKEN is not "
        "printed, so set that variable there too.",
        "watch, lock, export and the commands that show a target stay with the cluster that they "
        "began with, even if another has the same name. They skip other nodes with a warning. If "
        "that cluster is rebuilt at an endpoint that they have used, watch --initial starts over, "
        "and the others end with exit code 1. All end so if only another cluster of that name "
        "answers for --timeout.",
        "status exits with 5 if its endpoints answer for two clusters, or if one has another CA "
        "than all members, or refuses a token that they accept.",
        "bundle acts on a directory, so it refuses --config and --endpoints without --dir.",
        "Under the lock of another cluster, dkvctl needs --config or --endpoints. The command of a "
        "lock inherits variables but no flags, so select the cluster of both with DKVCTL_CONFIG."};

    buf_add_text(to, ".SH SEVERAL CLUSTERS\n");
    add_text(to, "These rules hold also without --cluster.");
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        buf_add_text(to, ".PP\n");
        add_text(to, rules[i]);
    }
}

static void add_environment(struct buf *to)
{
    static const char *const variables[][2] = {
        {"DKVCTL_TOKEN", "The access token itself, if no file is named."},
        {"DKVCTL_RECOVER_COMMAND",
         "What status advises after a lost majority, with {node} filled in."},
        {"DKVCTL_PASSWORD", "The password of --user, if no file is named."},
        {"DKVCTL_LOCK_CLUSTER, DKVCTL_LOCK_ENDPOINTS, DKVCTL_LOCK_IDENTITY",
         "Set by lock for its command. There dkvctl goes to another cluster only with --config "
         "or --endpoints."},
        {"XDG_CONFIG_HOME", "Replaces ~/.config."},
        {"NO_COLOR", "If it is not empty, nothing is colored."},
        {"TMPDIR",
         "Where import keeps the checked keys, and restore a piped backup. Default: /var/tmp."},
        {"http_proxy, https_proxy, no_proxy", "As for curl. Loopback never goes through a proxy."}};

    buf_add_text(to, ".SH ENVIRONMENT\n");
    add_text(to,
             "A global flag overrides its variable. The DKV_ variables of dkvd have no effect.");
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        add_tag(to, variables[i][0]);
        add_text(to, variables[i][1]);
    }
}

static void add_files(struct buf *to)
{
    buf_add_text(to, ".SH FILES\n");
    add_tag(to, "~/.config/dkv/dkvctl.conf, /etc/dkv/dkvctl.conf");
    add_text(to, "Without --config, the first that exists is read. Its lines are NAME = VALUE, for "
                 "endpoints, cluster, cacert, cert, key, token, token_file, user, password_file, "
                 "timeout and output. Paths are relative to the file. Flags override it, and so do "
                 "variables unless --config has named it. "
                 "Its CA and credentials are not used with endpoints that it does not list.");
}

void help_manual(struct buf *to)
{
    buf_add_text(to, head);
    add_description(to);
    buf_add_text(to, ".SH COMMANDS\n");
    for (const struct command *command = commands; command->name != NULL; command++)
        add_command(to, command);
    buf_add_text(to, ".SH GLOBAL FLAGS\n");
    for (int i = 0; i < FLAG_FIRST_LOCAL; i++)
        add_flag(to, &flags[i]);
    add_clusters(to);
    add_environment(to);
    add_files(to);
    buf_add_text(to, ".SH EXIT STATUS\n");
    for (int i = 0; i < CTL_EXIT_COUNT; i++) {
        buf_addf(to, ".TP\n.B %d\n", i);
        add_text(to, exit_meanings[i]);
    }
    buf_add_text(to, ".SH EXAMPLES\n.nf\n");
    for (const struct command *command = commands; command->name != NULL; command++) {
        if (command->example != NULL) {
            add_escaped(to, command->example, strlen(command->example));
            buf_add_text(to, "\n");
        }
    }
    buf_addf(to, ".fi\n%s", tail);
}
