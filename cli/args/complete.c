#include "cli/args/complete.h"

#include <stdio.h>
#include <string.h>

#include "cli/args/parse.h"

#define SHELLS "bash|zsh|fish"

/* Bash splits words at = and :, so the script splits the line again at spaces. */
static const char bash[] =
    "_dkvctl() {\n"
    "    local line=${COMP_LINE:0:COMP_POINT} words found\n"
    "    read -ra words <<<\"$line\"\n"
    "    [[ $line != *' ' ]] || words+=('')\n"
    "    mapfile -t found < <(\"$1\" __complete \"${words[@]:1}\" 2>/dev/null)\n"
    "    COMPREPLY=()\n"
    "    if [[ ${found[0]-} = :files ]]; then\n"
    "        compopt -o default\n"
    "    else\n"
    "        found=(\"${found[@]%%$'\\t'*}\")\n"
    "        COMPREPLY=(\"${found[@]#*=}\")\n"
    "    fi\n"
    "}\n"
    "complete -F _dkvctl dkvctl\n";

static const char zsh[] =
    "#compdef dkvctl\n"
    "_dkvctl() {\n"
    "    local -a found\n"
    "    found=(${(f)\"$(\"$words[1]\" __complete \"${(@)words[2,CURRENT]}\" 2>/dev/null)\"})\n"
    "    if [[ $found[1] = :files ]]; then\n"
    "        compset -P '--*='\n"
    "        _files\n"
    "    else\n"
    "        found=(\"${(@)found/$'\\t'/:}\")\n"
    "        _describe dkvctl found\n"
    "    fi\n"
    "}\n"
    "if [[ $funcstack[1] = _dkvctl ]]; then _dkvctl; else compdef _dkvctl dkvctl; fi\n";

static const char fish[] = "function __dkvctl_complete\n"
                           "    set -l words (commandline -opc)\n"
                           "    set -l typed (commandline -ct)\n"
                           "    set -l found ($words[1] __complete $words[2..] \"$typed\")\n"
                           "    if test \"$found[1]\" = :files\n"
                           "        __fish_complete_path \"$typed\"\n"
                           "    else\n"
                           "        string join -- \\n $found\n"
                           "    end\n"
                           "end\n"
                           "complete -c dkvctl -f -a '(__dkvctl_complete)'\n";

const char *complete_script(const char *shell)
{
    if (strcmp(shell, "bash") == 0)
        return bash;
    if (strcmp(shell, "zsh") == 0)
        return zsh;
    return strcmp(shell, "fish") == 0 ? fish : NULL;
}

static void offer(struct buf *to, const char *typed, const char *candidate, const char *description)
{
    if (strncmp(candidate, typed, strlen(typed)) == 0)
        buf_addf(to, "%s%s%s\n", candidate, description[0] == '\0' ? "" : "\t", description);
}

/* The first `kept` bytes of what is typed stand before each choice. */
static void offer_choices(struct buf *to, const char *typed, size_t kept, const char *choices)
{
    for (; *choices != '\0'; choices += strspn(choices, "|")) {
        int len = (int)strcspn(choices, "|");
        char candidate[64];

        snprintf(candidate, sizeof(candidate), "%.*s%.*s", (int)kept, typed, len, choices);
        offer(to, typed, candidate, "");
        choices += len;
    }
}

static void offer_values(struct buf *to, const char *typed, size_t kept, int id)
{
    if (id >= 0 && flags[id].type == TYPE_FILE)
        buf_add_text(to, ":files\n");
    else if (id >= 0 && flags[id].type == TYPE_CHOICE)
        offer_choices(to, typed, kept, flags[id].value);
    else if (id == FLAG_LEASE)
        offer_choices(to, typed, kept, "keep");
}

static void offer_flags(struct buf *to, const char *typed, const struct command *command)
{
    const char *equals = strchr(typed, '=');

    if (equals != NULL && args_is_flag(typed)) {
        offer_values(to, typed, (size_t)(equals + 1 - typed), args_find_flag(command, typed));
        return;
    }
    for (int id = 0; id < FLAG_COUNT; id++) {
        char candidate[64];

        snprintf(candidate, sizeof(candidate), "--%s", flags[id].name);
        if (command_takes(command, id))
            offer(to, typed, candidate, flags[id].help);
    }
}

static void offer_commands(struct buf *to, const char *typed)
{
    char previous[32] = "";

    for (const struct command *command = commands; command->name != NULL; command++) {
        int len = (int)strcspn(command->name, " ");

        if (args_subcommand(command, previous) != NULL)
            continue;
        snprintf(previous, sizeof(previous), "%.*s", len, command->name);
        offer(to, typed, previous,
              command->name[len] == '\0' || command->alias != NULL ? command->summary : "");
    }
}

static void offer_operand(struct buf *to, const char *typed, const char *const *given, size_t count)
{
    size_t used;
    const struct command *found = args_find_command(given, count, &used);

    if (count == 0)
        offer_commands(to, typed);
    for (const struct command *command = commands; count == 1 && command->name != NULL; command++) {
        const char *second = args_subcommand(command, given[0]);

        if (second != NULL)
            offer(to, typed, second, command->summary);
    }
    if (found == NULL || count != used)
        return;
    if (strstr(found->operands, "FILE") != NULL)
        buf_add_text(to, ":files\n");
    else if (strcmp(found->operands, "SHELL") == 0)
        offer_choices(to, typed, 0, SHELLS);
}

void complete_words(struct buf *to, const char *const *words, size_t count)
{
    enum { GIVEN_MAX = 3 };
    const char *typed = count == 0 ? "" : words[count - 1], *given[GIVEN_MAX] = {0};
    size_t given_count = 0, used;

    for (size_t i = 0; i + 1 < count; i++) {
        const struct command *command = args_find_command(given, given_count, &used);
        int id = args_is_flag(words[i]) ? args_find_flag(command, words[i]) : -1;

        if (strcmp(words[i], "--") == 0) {
            buf_add_text(to, ":files\n");
            return;
        }
        if (!args_is_flag(words[i]) && given_count < GIVEN_MAX)
            given[given_count++] = words[i];
        if (id < 0 || flags[id].type == TYPE_SWITCH || args_attached_value(words[i]) != NULL)
            continue;
        if (++i + 1 == count) {
            offer_values(to, typed, 0, id);
            return;
        }
    }
    if (typed[0] == '-')
        offer_flags(to, typed, args_find_command(given, given_count, &used));
    else
        offer_operand(to, typed, given, given_count);
}
