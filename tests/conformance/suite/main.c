/* dkv-plugin-check PLUGIN [option=value...]: does this plugin keep what include/dkv says? */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/thread.h"
#include "disk.h"
#include "plugins.h"
#include "suite_run.h"

static const struct suite_kind *kind;
static const struct suite_case *running;
static const char *only; /* numbers, or NULL for all */
static const char *skip; /* numbers, or NULL for none */
static unsigned skipped;

static void usage(FILE *to)
{
    fputs(
        "usage: dkv-plugin-check [--only N[,N...]] [--skip N[,N...]] [--seed N] [--long]\n"
        "                        [--max-kills N] PLUGIN [option=value...]\n"
        "\n"
        "Checks a storage, transport or archive plugin against dkv's interface; prints TAP, and\n"
        "ends with 0 if nothing has failed.\n"
        "\n"
        "PLUGIN is a file (./mine.so) or the name of an installed plugin (lmdb).  A decorator is\n"
        "checked around another plugin: ./mine.so wraps=memory, or cache(lmdb).\n"
        "option=value is an option of PLUGIN, NAME.option=value one of a plugin inside of it.\n"
        "A transport that proves names is also checked with somebody whom it must refuse, who has\n"
        "stranger.option=value in the place of option=value.\n"
        "An archive plugin takes the keys of [archive] too, and needs url=SCHEME://...; its\n"
        "stranger.option=value names a store that cannot be used.\n"
        "\n"
        "  --only N[,N...]  these cases only\n"
        "  --skip N[,N...]  not these cases\n"
        "  --seed N         other random content\n"
        "  --max-kills N    kill a durable storage at no more than N random moments\n"
        "  --long           ten times the work\n",
        to);
}

/* Of the next case. */
static void folder_make(void)
{
    char path[4200];

    suite_rename_node();

    (void)snprintf(path, sizeof(path), "%s/store", suite.folder);
    if (mkdir(suite.folder, 0700) != 0 || mkdir(path, 0700) != 0) {
        fprintf(stderr, "%s: %s\n", path, strerror(errno));
        exit(1);
    }
}

static unsigned stall_seconds(void)
{
    return kind->stall_seconds * (suite.is_long || SUITE_SANITIZED ? 10 : 1);
}

static bool probe(void)
{
    struct run_result result;
    struct suite_probed probed;

    folder_make();
    run_child(kind->probe, stall_seconds(), &result);
    remove_tree(suite.folder);
    memcpy(&probed, result.reason, sizeof(probed));
    suite.caps = probed.caps;
    suite.is_slow = probed.is_slow != 0;
    return result.outcome == RUN_OK;
}

static void run_running(void)
{
    uint32_t lacks = running->caps & ~suite.caps;

    if (lacks != 0)
        suite_skip("the plugin does not say %s", kind->capability(lacks));
    if (kind->before != NULL)
        kind->before();
    running->run();
    if (kind->after != NULL)
        kind->after();
}

static bool is_listed(const char *list, unsigned number)
{
    const char *at = list;

    while (at != NULL && *at != '\0') {
        char *end;

        if (strtoul(at, &end, 10) == number)
            return true;
        at = *end == '\0' ? NULL : end + 1;
    }
    return false;
}

static bool is_wanted(unsigned number)
{
    return (only == NULL || is_listed(only, number)) && !is_listed(skip, number);
}

static bool run_case(const struct suite_case *c, unsigned at)
{
    struct run_result result;

    running = c;
    disk_count();
    folder_make();
    run_child(run_running, stall_seconds(), &result);
    remove_tree(suite.folder);
    if (result.outcome == RUN_SKIPPED) {
        printf("ok %u - %u: %s # SKIP %s\n", at, c->number, c->sentence, result.reason);
        skipped++;
        return true;
    }
    if (result.outcome != RUN_OK && result.reason[0] != '\0')
        suite_note("%s", result.reason);
    printf("%s %u - %u: %s\n", result.outcome == RUN_OK ? "ok" : "not ok", at, c->number,
           c->sentence);
    return result.outcome == RUN_OK;
}

static int run_all(void)
{
    unsigned count = 0, failed = 0;

    printf("# %s, seed %" PRIu64 "\n", suite.spec, suite.seed);
    if (!probe()) {
        printf("Bail out! %s does not open\n", suite.spec);
        return 1;
    }
    for (size_t g = 0; kind->groups[g] != NULL; g++)
        for (const struct suite_case *c = kind->groups[g]; c->sentence != NULL; c++)
            if (is_wanted(c->number))
                failed += !run_case(c, ++count);
    if (count == 0) {
        puts("Bail out! --only and --skip select no case");
        return 1;
    }
    printf("1..%u\n", count);
    printf("# %s: %u passed, %u failed, %u skipped\n", suite.spec, count - failed - skipped, failed,
           skipped);
    return failed != 0;
}

/* The number of words taken, or 0: wrong usage. */
static int parse(int argc, char **argv)
{
    static const struct option options[] = {{"only", required_argument, NULL, 'o'},
                                            {"skip", required_argument, NULL, 'k'},
                                            {"seed", required_argument, NULL, 's'},
                                            {"long", no_argument, NULL, 'l'},
                                            {"help", no_argument, NULL, 'h'},
                                            {"max-kills", required_argument, NULL, 'm'},
                                            {NULL, 0, NULL, 0}};
    int option;

    suite.seed = 20240229;
    suite.kills_max = UINT64_MAX;
    while ((option = getopt_long(argc, argv, "h", options, NULL)) != -1) {
        if (option == 'o')
            only = optarg;
        else if (option == 'k')
            skip = optarg;
        else if (option == 's')
            suite.seed = strtoull(optarg, NULL, 10);
        else if (option == 'm')
            suite.kills_max = strtoull(optarg, NULL, 10);
        else if (option == 'l')
            suite.is_long = true;
        else if (option == 'h') {
            usage(stdout);
            exit(0);
        } else
            return 0;
    }
    if (suite.kills_max < 3) {
        fputs("--max-kills: needs a number from 3 on\n", stderr);
        return 0;
    }
    for (int i = optind + 1; i < argc; i++)
        if (strchr(argv[i], '=') == NULL) {
            fprintf(stderr, "%s: not an option=value\n", argv[i]);
            return 0;
        }
    return optind == argc ? 0 : optind;
}

/* The loader keeps a library's file open, once for each time a case opens the store. */
static void raise_files(void)
{
    struct rlimit files;

    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
}

/* Cases open a store thousands of times, and glibc would give its memory back to the kernel each
 * time.  Page faults would then take most of the run. */
static void keep_freed_memory(void)
{
#if defined(M_TRIM_THRESHOLD) && defined(M_MMAP_THRESHOLD)
    (void)mallopt(M_TRIM_THRESHOLD, 256 << 20);
    (void)mallopt(M_MMAP_THRESHOLD, 32 << 20);
#endif
}

int main(int argc, char **argv)
{
    char scratch[] = "/var/tmp/dkv-check-XXXXXX", folder[64], conf[64];
    int at = parse(argc, argv), failed = 1;

    thread_raise_default_stack();
    if (at == 0) {
        usage(stderr);
        return 64;
    }
    raise_files();
    keep_freed_memory();
    (void)signal(SIGPIPE, SIG_IGN);
    if (mkdtemp(scratch) == NULL) {
        fprintf(stderr, "%s: %s\n", scratch, strerror(errno));
        return 1;
    }
    (void)snprintf(folder, sizeof(folder), "%s/data", scratch);
    (void)snprintf(conf, sizeof(conf), "%s/dkv.conf", scratch);
    suite.folder = folder;
    suite.conf_path = conf;
    run_init(scratch);
    disk_init();
    kind = plugins_find(scratch, argv[at], argv + at + 1, argc - at - 1);
    if (kind != NULL) {
        suite_write_conf(NULL);
        failed = run_all();
    }
    remove_tree(scratch);
    return failed;
}
