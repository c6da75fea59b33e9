#include "conf/cmdline.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#include "base/exit_codes.h"
#include "base/mem.h"
#include "base/redact.h"
#include "conf/suggest.h"

#define DEFAULT_CONFIG DKV_SYSCONF_DIR "/dkv.conf"

struct flag {
    const char *name;
    int letter; /* or a number above the letters */
    const char *argument;
    int argument_kind;
    const char *help;
};

enum {
    FLAG_CHECK_CONFIG = 256,
    FLAG_PRINT_SAMPLE,
    FLAG_DUMP,
    FLAG_SET,
    FLAG_DEV,
    FLAG_CHECK_RECOVERY,
    FLAG_RECOVER_ALONE,
    FLAG_PLUGIN_HELP,
    FLAG_HEALTH,
    FLAG_ARCHIVE_CHECK,
    FLAG_FULL,
    FLAG_ARCHIVE_LIST,
    FLAG_ARCHIVE_PRUNE,
    FLAG_YES,
    FLAG_ARCHIVE_EXTRACT,
    FLAG_REVISION,
    FLAG_TIME,
    FLAG_TIMELINE,
    FLAG_SETUP,
    FLAG_ROOT,
    FLAG_ANY_HOST,
    FLAG_KEEP_DATA,
    FLAG_MAKE_TOKEN
};

static const struct flag FLAGS[] = {
    {"config", 'c', "FILE", required_argument,
     "read FILE and conf.d/*.conf beside it (default: " DEFAULT_CONFIG ")"},
    {"set", FLAG_SET, "SECTION.KEY=VALUE", required_argument,
     "overrule files and environment; may be repeated"},
    {"dev", FLAG_DEV, NULL, no_argument,
     "one node on the loopback interface that keeps everything in memory; needs no file"},
    {"setup", FLAG_SETUP, "BUNDLE", required_argument,
     "install a bundle of \"dkvctl init\", and start the service; - is standard input"},
    {"root", FLAG_ROOT, "DIR", required_argument,
     "with --setup: keep all files below DIR, and start nothing; needs no privileges"},
    {"any-host", FLAG_ANY_HOST, NULL, no_argument,
     "with --setup: accept a bundle whose host is no address of this machine, as behind NAT"},
    {"keep-data", FLAG_KEEP_DATA, NULL, no_argument,
     "with --setup: the data directory is this node's, although no bundle is installed"},
    {"check-config", FLAG_CHECK_CONFIG, NULL, no_argument,
     "say everything that is wrong with the configuration and exit; touches no data"},
    {"print-sample-config", FLAG_PRINT_SAMPLE, NULL, no_argument,
     "print a file with all keys, their defaults and what they do"},
    {"dump-config", FLAG_DUMP, "ini|json", optional_argument,
     "print the values in force and where each comes from"},
    {"check-recovery", FLAG_CHECK_RECOVERY, "DIR", required_argument,
     "say how a start with data directory DIR would end, without changing anything"},
    {"recover-alone", FLAG_RECOVER_ALONE, "DIR", required_argument,
     "when a majority is lost for good: let the node with data directory DIR go on alone, after a "
     "question"},
    {"plugin-help", FLAG_PLUGIN_HELP, "[NAME]", required_argument,
     "print the options of plugin NAME; without NAME: which plugins there are"},
    {"health", FLAG_HEALTH, NULL, no_argument,
     "ask the dkvd that runs with this configuration whether it is ready; 0 if it is"},
    {"make-token", FLAG_MAKE_TOKEN, "[FILE]", required_argument,
     "make a token with all rights, in a new FILE for access.token_file; without FILE: print it"},
    {"archive-check", FLAG_ARCHIVE_CHECK, NULL, no_argument,
     "try each kind of request on the archive, and say whether a recovery would work"},
    {"full", FLAG_FULL, NULL, no_argument,
     "let --archive-check also extract, and compare the digest"},
    {"archive-list", FLAG_ARCHIVE_LIST, NULL, no_argument,
     "print the timelines of the archive, with their revisions, times and gaps"},
    {"archive-prune", FLAG_ARCHIVE_PRUNE, NULL, no_argument,
     "show the timelines of the archive that no recovery needs"},
    {"yes", FLAG_YES, NULL, no_argument, "let --archive-prune remove them"},
    {"archive-extract", FLAG_ARCHIVE_EXTRACT, "FILE", required_argument,
     "write the newest state in the archive to the backup FILE"},
    {"revision", FLAG_REVISION, "N", required_argument, "extract the state at revision N"},
    {"time", FLAG_TIME, "TIME", required_argument,
     "extract the state at TIME, such as 2026-12-24T18:00:00Z"},
    {"timeline", FLAG_TIMELINE, "IDENTITY", required_argument,
     "list, prune or extract the timeline of this cluster identity"},
    {"help", 'h', NULL, no_argument, "print this text"},
    {"version", 'V', NULL, no_argument, "print the version"},
};
#define FLAGS_COUNT (sizeof(FLAGS) / sizeof(FLAGS[0]))

void cmdline_print_help(FILE *to)
{
    fputs(
        "Usage: dkvd [OPTION]...\n"
        "The dkv daemon: one node of a distributed key-value store.  Stays in the foreground.\n\n",
        to);
    for (size_t i = 0; i < FLAGS_COUNT; i++) {
        const struct flag *flag = &FLAGS[i];
        bool is_letter = flag->letter < FLAG_CHECK_CONFIG;
        const char *equals = flag->argument_kind == optional_argument ? "[=" : " ";
        const char *close = flag->argument_kind == optional_argument ? "]" : "";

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

static const struct flag *flag_of(int letter)
{
    for (size_t i = 0; i < FLAGS_COUNT; i++) {
        if (FLAGS[i].letter == letter)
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

static int take_action(struct cmdline *cmdline, int letter, const char *argument, FILE *to)
{
    switch (letter) {
    case FLAG_SETUP:
        return set_action(cmdline, CMDLINE_SETUP, argument, to);
    case FLAG_DUMP:
        return set_dump(cmdline, argument, to);
    case FLAG_CHECK_CONFIG:
        return set_action(cmdline, CMDLINE_CHECK_CONFIG, NULL, to);
    case FLAG_PRINT_SAMPLE:
        return set_action(cmdline, CMDLINE_PRINT_SAMPLE, NULL, to);
    case FLAG_CHECK_RECOVERY:
        return set_action(cmdline, CMDLINE_CHECK_RECOVERY, argument, to);
    case FLAG_RECOVER_ALONE:
        return set_action(cmdline, CMDLINE_RECOVER_ALONE, argument, to);
    case FLAG_PLUGIN_HELP:
        return set_action(cmdline, CMDLINE_PLUGIN_HELP, argument, to);
    case FLAG_HEALTH:
        return set_action(cmdline, CMDLINE_HEALTH, NULL, to);
    case FLAG_MAKE_TOKEN:
        return set_action(cmdline, CMDLINE_MAKE_TOKEN, argument, to);
    case FLAG_ARCHIVE_CHECK:
        return set_action(cmdline, CMDLINE_ARCHIVE_CHECK, NULL, to);
    case FLAG_ARCHIVE_LIST:
        return set_action(cmdline, CMDLINE_ARCHIVE_LIST, NULL, to);
    case FLAG_ARCHIVE_PRUNE:
        return set_action(cmdline, CMDLINE_ARCHIVE_PRUNE, NULL, to);
    case FLAG_ARCHIVE_EXTRACT:
        return set_action(cmdline, CMDLINE_ARCHIVE_EXTRACT, argument, to);
    case 'h':
        return set_action(cmdline, CMDLINE_HELP, NULL, to);
    default:
        return set_action(cmdline, CMDLINE_VERSION, NULL, to);
    }
}

static int take_flag(struct cmdline *cmdline, int letter, const char *argument, FILE *to)
{
    switch (letter) {
    case 'c':
        cmdline->config = argument;
        return EXIT_CODE_OK;
    case FLAG_SET:
        add_set(cmdline, argument);
        return EXIT_CODE_OK;
    case FLAG_DEV:
        cmdline->dev = true;
        return EXIT_CODE_OK;
    case FLAG_FULL:
        cmdline->is_full = true;
        return EXIT_CODE_OK;
    case FLAG_YES:
        cmdline->is_confirmed = true;
        return EXIT_CODE_OK;
    case FLAG_REVISION:
        cmdline->revision = argument;
        return EXIT_CODE_OK;
    case FLAG_TIME:
        cmdline->time = argument;
        return EXIT_CODE_OK;
    case FLAG_TIMELINE:
        cmdline->timeline = argument;
        return EXIT_CODE_OK;
    case FLAG_ROOT:
        cmdline->root = argument;
        return EXIT_CODE_OK;
    case FLAG_ANY_HOST:
        cmdline->any_host = true;
        return EXIT_CODE_OK;
    case FLAG_KEEP_DATA:
        cmdline->keep_data = true;
        return EXIT_CODE_OK;
    default:
        return take_action(cmdline, letter, argument, to);
    }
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
        if (found == ':' && (optopt == FLAG_PLUGIN_HELP || optopt == FLAG_MAKE_TOKEN))
            status = take_flag(cmdline, optopt, NULL, to);
        else if (found == '?' || found == ':')
            status = complain(found, argv[word], to);
        else
            status = take_flag(cmdline, found, optarg, to);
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
        options[i] = (struct option){FLAGS[i].name, FLAGS[i].argument_kind, NULL, FLAGS[i].letter};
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
