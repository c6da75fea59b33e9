#include "conf/cmdline.h"

#include <getopt.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/exit_codes.h"
#include "base/mem.h"
#include "base/redact.h"
#include "conf/suggest.h"

#define DEFAULT_CONFIG DKV_SYSCONF_DIR "/dkv.conf"

#define FIELD(name) offsetof(struct cmdline, name)

/* A flag either chooses the action, or sets a field: to its argument, or without one to true. */
struct flag {
    const char *name;
    const char *argument; /* NULL: none; in brackets: it may be missing at the end of the line */
    const char *help;
    size_t field;
    enum cmdline_action action;
    char letter;
};

static const struct flag FLAGS[] = {
    {"config", "FILE", "read FILE and conf.d/*.conf beside it (default: " DEFAULT_CONFIG ")",
     .field = FIELD(config), .letter = 'c'},
    {"set", "SECTION.KEY=VALUE", "overrule files and environment; may be repeated",
     .field = FIELD(sets)},
    {"dev", NULL,
     "one node on the loopback interface that keeps everything in memory; needs no file",
     .field = FIELD(dev)},
    {"setup", "BUNDLE",
     "install a bundle of \"dkvctl init\", and start the service; - is standard input",
     .action = CMDLINE_SETUP},
    {"root", "DIR",
     "with --setup: keep all files below DIR, and start nothing; needs no privileges",
     .field = FIELD(root)},
    {"any-host", NULL,
     "with --setup: accept a bundle whose host is no address of this machine, as behind NAT",
     .field = FIELD(any_host)},
    {"keep-data", NULL,
     "with --setup: the data directory is this node's, although no bundle of this CA is installed",
     .field = FIELD(keep_data)},
    {"check-config", NULL,
     "say everything that is wrong with the configuration and exit; touches no data",
     .action = CMDLINE_CHECK_CONFIG},
    {"print-sample-config", NULL, "print a file with all keys, their defaults and what they do",
     .action = CMDLINE_PRINT_SAMPLE},
    {"dump-config", "ini|json", "print the values in force and where each comes from",
     .action = CMDLINE_DUMP_CONFIG},
    {"check-recovery", "DIR",
     "say how a start with data directory DIR would end, without changing anything",
     .action = CMDLINE_CHECK_RECOVERY},
    {"recover-alone", "DIR",
     "when a majority is lost permanently: let the node with data directory DIR go on alone, after "
     "a confirmation",
     .action = CMDLINE_RECOVER_ALONE},
    {"plugin-help", "[NAME]",
     "print the options of plugin NAME; without NAME: which plugins there are",
     .action = CMDLINE_PLUGIN_HELP},
    {"health", NULL,
     "ask the dkvd that runs with this configuration whether it is ready; 0 if it is",
     .action = CMDLINE_HEALTH},
    {"make-token", "[FILE]",
     "make a root token, in a new FILE for access.token_file; without FILE: print it",
     .action = CMDLINE_MAKE_TOKEN},
    {"archive-check", NULL,
     "try each kind of request on the archive, and say whether a recovery would work",
     .action = CMDLINE_ARCHIVE_CHECK},
    {"full", NULL, "let --archive-check also extract, and compare the digest",
     .field = FIELD(is_full)},
    {"archive-list", NULL,
     "print the timelines of the archive, with their revisions, times and gaps",
     .action = CMDLINE_ARCHIVE_LIST},
    {"archive-prune", NULL, "show the timelines of the archive that no recovery needs",
     .action = CMDLINE_ARCHIVE_PRUNE},
    {"yes", NULL, "let --archive-prune remove them", .field = FIELD(is_confirmed)},
    {"archive-extract", "FILE", "write the newest state in the archive to the backup FILE",
     .action = CMDLINE_ARCHIVE_EXTRACT},
    {"overwrite", NULL, "replace FILE whatever it is, and keep no copy of it",
     .field = FIELD(overwrites)},
    {"revision", "N", "extract the state at revision N", .field = FIELD(revision)},
    {"time", "TIME", "extract the state at TIME, such as 2026-12-24T18:00:00Z",
     .field = FIELD(time)},
    {"timeline", "IDENTITY", "list, prune or extract the timeline of this cluster identity",
     .field = FIELD(timeline)},
    {"help", NULL, "print this text", .action = CMDLINE_HELP, .letter = 'h'},
    {"version", NULL, "print the version", .action = CMDLINE_VERSION, .letter = 'V'},
};
#define FLAGS_COUNT (sizeof(FLAGS) / sizeof(FLAGS[0]))

/* What getopt_long returns for the flag. */
static int code_of(const struct flag *flag)
{
    return flag->letter != '\0' ? flag->letter : UCHAR_MAX + 1 + (int)(flag - FLAGS);
}

static int argument_kind(const struct flag *flag)
{
    if (flag->argument == NULL)
        return no_argument;
    return flag->action == CMDLINE_DUMP_CONFIG ? optional_argument : required_argument;
}

void cmdline_print_help(FILE *to)
{
    fputs(
        "Usage: dkvd [OPTION]...\n"
        "The dkv daemon: one node of a distributed key-value store.  Stays in the foreground.\n\n",
        to);
    for (size_t i = 0; i < FLAGS_COUNT; i++) {
        const struct flag *flag = &FLAGS[i];
        bool is_letter = flag->letter != '\0';
        const char *equals = argument_kind(flag) == optional_argument ? "[=" : " ";
        const char *close = argument_kind(flag) == optional_argument ? "]" : "";

        fprintf(to, "  %c%c%s--%s", is_letter ? '-' : ' ', is_letter ? flag->letter : ' ',
                is_letter ? ", " : "  ", flag->name);
        if (flag->argument != NULL)
            fprintf(to, "%s%s%s", equals, flag->argument, close);
        fprintf(to, "\n          %s\n", flag->help);
    }
    fputs("\nManual: dkvd(8), dkv.conf(5).\n", to);
}

/* The flag that was meant: one that begins like it, or the nearest. */
static const struct flag *nearest_flag(const char *word)
{
    const struct flag *best = NULL;
    size_t least = 4;

    for (size_t i = 0; i < FLAGS_COUNT; i++) {
        char dashed[64];
        size_t distance;

        snprintf(dashed, sizeof(dashed), "--%s", FLAGS[i].name);
        distance = suggest_distance(word, dashed);
        if (strlen(word) > 3 && strncmp(dashed, word, strlen(word)) == 0)
            distance = 0;
        if (distance < least) {
            least = distance;
            best = &FLAGS[i];
        }
    }
    return best;
}

static int complain_about_flag(const char *word, FILE *to)
{
    char *name = xstrndup(word, strcspn(word, "="));
    const struct flag *near = nearest_flag(name);

    fprintf(to, "dkvd: unknown option '%s'", name);
    if (near != NULL)
        fprintf(to, " (did you mean '--%s'?)", near->name);
    fputs("; 'dkvd --help' lists all\n", to);
    free(name);
    return EXIT_CODE_USAGE;
}

static const struct flag *flag_of(int code)
{
    for (size_t i = 0; i < FLAGS_COUNT; i++) {
        if (code_of(&FLAGS[i]) == code)
            return &FLAGS[i];
    }
    return NULL;
}

/* Two commands at once: neither can be what was meant. */
static int set_action(struct cmdline *cmdline, enum cmdline_action action, const char *argument,
                      FILE *to)
{
    if (cmdline->action != CMDLINE_RUN && cmdline->action != action) {
        fputs("dkvd: only one of --check-config, --print-sample-config, --dump-config, "
              "--check-recovery, --recover-alone, --plugin-help, --health, --make-token, "
              "--archive-check, --archive-list, --archive-prune, --archive-extract, --setup, "
              "--help and --version at a time\n",
              to);
        return EXIT_CODE_USAGE;
    }
    cmdline->action = action;
    cmdline->argument = argument;
    return EXIT_CODE_OK;
}

static int set_dump(struct cmdline *cmdline, const char *format, FILE *to)
{
    cmdline->dump_format = format != NULL && strcmp(format, "json") == 0 ? CONF_JSON : CONF_INI;
    if (format != NULL && strcmp(format, "json") != 0 && strcmp(format, "ini") != 0) {
        fprintf(to, "dkvd: --dump-config=%s: the format is ini or json\n", format);
        return EXIT_CODE_USAGE;
    }
    return set_action(cmdline, CMDLINE_DUMP_CONFIG, NULL, to);
}

static void add_set(struct cmdline *cmdline, const char *set)
{
    cmdline->sets = xreallocarray(cmdline->sets, cmdline->sets_count + 1, sizeof(*cmdline->sets));
    cmdline->sets[cmdline->sets_count++] = set;
}

static int take_flag(struct cmdline *cmdline, const struct flag *flag, const char *argument,
                     FILE *to)
{
    void *field = (char *)cmdline + flag->field;

    if (flag->action == CMDLINE_DUMP_CONFIG)
        return set_dump(cmdline, argument, to);
    if (flag->action != CMDLINE_RUN)
        return set_action(cmdline, flag->action, flag->argument != NULL ? argument : NULL, to);
    if (flag->field == FIELD(sets))
        add_set(cmdline, argument);
    else if (flag->argument != NULL)
        *(const char **)field = argument;
    else
        *(bool *)field = true;
    return EXIT_CODE_OK;
}

/* `word` is the argument that getopt_long was looking at. */
static int complain(int found, const char *word, FILE *to)
{
    const struct flag *flag = flag_of(optopt);

    if (found == ':' && flag != NULL) {
        fprintf(to, "dkvd: --%s needs %s\n", flag->name, flag->argument);
        return EXIT_CODE_USAGE;
    }
    if (flag != NULL && flag->argument == NULL && strchr(word, '=') != NULL) {
        fprintf(to, "dkvd: --%s takes no argument\n", flag->name);
        return EXIT_CODE_USAGE;
    }
    return complain_about_flag(word, to);
}

/* After --set, the word is probably a value that a space has cut off, and may be a password. */
static void complain_about_word(const struct cmdline *cmdline, const char *word, FILE *to)
{
    char *shown = xstrdup(word);

    redact_value(shown);
    if (cmdline->sets_count > 0)
        fputs("dkvd: a word after --set is not an option; write --set section.key=value as one "
              "argument, in quotes if it has spaces\n",
              to);
    else
        fprintf(to, "dkvd: '%s' is not an option; dkvd takes options only, see 'dkvd --help'\n",
                shown);
    free(shown);
}

static int parse_flags(int argc, char **argv, const struct option *options, struct cmdline *cmdline,
                       FILE *to)
{
    int status = EXIT_CODE_OK;

    opterr = 0;
    optind = 0;
    while (status == EXIT_CODE_OK) {
        int word = optind == 0 ? 1 : optind;
        int found = getopt_long(argc, argv, "+:c:hV", options, NULL);

        if (found == -1)
            break;
        if (found == ':' && flag_of(optopt)->argument[0] == '[')
            status = take_flag(cmdline, flag_of(optopt), NULL, to);
        else if (found == '?' || found == ':')
            status = complain(found, argv[word], to);
        else
            status = take_flag(cmdline, flag_of(found), optarg, to);
    }
    if (status == EXIT_CODE_OK && optind < argc) {
        complain_about_word(cmdline, argv[optind], to);
        status = EXIT_CODE_USAGE;
    }
    return status;
}

static int check_archive_flags(const struct cmdline *c, FILE *to)
{
    bool extracts = c->action == CMDLINE_ARCHIVE_EXTRACT,
         prunes = c->action == CMDLINE_ARCHIVE_PRUNE;

    if (c->revision != NULL && c->time != NULL)
        fputs("dkvd: give either --revision or --time\n", to);
    else if ((c->revision != NULL || c->time != NULL) && !extracts)
        fputs("dkvd: --revision and --time need --archive-extract\n", to);
    else if (c->overwrites && !extracts)
        fputs("dkvd: --overwrite needs --archive-extract\n", to);
    else if (c->is_full && c->action != CMDLINE_ARCHIVE_CHECK)
        fputs("dkvd: --full needs --archive-check\n", to);
    else if (c->is_confirmed && !prunes)
        fputs("dkvd: --yes needs --archive-prune\n", to);
    else if (c->timeline != NULL && !extracts && !prunes && c->action != CMDLINE_ARCHIVE_LIST)
        fputs("dkvd: --timeline needs --archive-list, --archive-prune or --archive-extract\n", to);
    else
        return EXIT_CODE_OK;
    return EXIT_CODE_USAGE;
}

static int check_setup_flags(const struct cmdline *c, FILE *to)
{
    bool sets_up = c->action == CMDLINE_SETUP;

    if (!sets_up && (c->root != NULL || c->any_host || c->keep_data))
        fputs("dkvd: --root, --any-host and --keep-data need --setup\n", to);
    else if (sets_up && (c->config != NULL || c->sets_count > 0 || c->dev))
        fputs("dkvd: --setup takes no --config, --set or --dev; use --root, and conf.d\n", to);
    else if (c->root != NULL && c->root[0] == '\0')
        fputs("dkvd: --root needs DIR\n", to);
    else
        return EXIT_CODE_OK;
    return EXIT_CODE_USAGE;
}

int cmdline_parse(int argc, char **argv, struct cmdline *cmdline_out, FILE *to)
{
    struct option options[FLAGS_COUNT + 1] = {0};
    struct cmdline cmdline = {.action = CMDLINE_RUN};
    int status;

    for (size_t i = 0; i < FLAGS_COUNT; i++)
        options[i] =
            (struct option){FLAGS[i].name, argument_kind(&FLAGS[i]), NULL, code_of(&FLAGS[i])};
    status = parse_flags(argc, argv, options, &cmdline, to);
    if (status == EXIT_CODE_OK)
        status = check_archive_flags(&cmdline, to);
    if (status == EXIT_CODE_OK)
        status = check_setup_flags(&cmdline, to);
    if (status == EXIT_CODE_OK)
        *cmdline_out = cmdline;
    else
        cmdline_fini(&cmdline);
    return status;
}

void cmdline_fini(struct cmdline *cmdline)
{
    free(cmdline->sets);
    cmdline->sets = NULL;
    cmdline->sets_count = 0;
}

void cmdline_conf_input(const struct cmdline *cmdline, const char *const *environment,
                        struct conf_input *input_out)
{
    const char *fallback = cmdline->dev ? NULL : DEFAULT_CONFIG;

    *input_out = (struct conf_input){.path = cmdline->config != NULL ? cmdline->config : fallback,
                                     .path_may_be_absent = cmdline->config == NULL,
                                     .dev = cmdline->dev,
                                     .environment = environment,
                                     .sets = cmdline->sets,
                                     .sets_count = cmdline->sets_count};
}
