/* dkv-sim: whole clusters in one process, from a seed or a plan.  See tests/sim/README.md. */
#include <getopt.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "run.h"

enum { JOBS_MAX = 64 };

static const char usage[] =
    "usage: dkv-sim [--profile NAME] [--minutes N] --seed N | --seeds A..B\n"
    "       dkv-sim [--seed N | --seeds A..B] --plan FILE...\n"
    "\n"
    "Runs clusters of replicas in virtual time and checks what dkv promises after every event.\n"
    "\n"
    "  --profile NAME  what the plans of seeds are like: light, swarm, heavy, members, long,\n"
    "                  archive, history, service, clusters, slow [swarm]\n"
    "  --minutes N     simulated, before everything heals [10]\n"
    "  --jobs N        runs at a time [1]\n"
    "  --stop          begins no more runs when one has failed\n"
    "  --bug N         plants one of tests/sim/host.h, which must be found\n"
    "  --print         writes the plan and runs nothing\n"
    "  --shrink FILE   a plan that fails is made as short as possible, and written there\n"
    "  --trace         every event (one plan only)\n"
    "  --log           what the nodes log as well\n"
    "\n"
    "Exit code: 0 all was right, 1 something was not, 64 usage.\n";

struct options {
    const char *profile;
    uint64_t first, last, minutes, jobs, bug;
    const char *shrink_to; /* NULL: no */
    bool is_plan, has_seed, prints, traces, logs, stops;
};

static struct {
    uint64_t runs, failed, events, writes, reads, elections, changes, faults, seconds;
    uint64_t judged[JUDGED_COUNT];
    bool has_service;
    double cpu_s;
} totals;

static void write_shortest(struct plan *plan, const char *what, const char *path)
{
    FILE *file = fopen(path, "w");

    if (file == NULL) {
        fprintf(stderr, "dkv-sim: %s cannot be written\n", path);
        return;
    }
    shrink(plan, what);
    fprintf(file, "# %s\n", what);
    plan_write(plan, file);
    (void)fclose(file);
}

static void report(struct run *run, struct plan *plan, const struct options *o)
{
    run_end(run);
    totals.runs++;
    if (run->has_failed) {
        totals.failed++;
        run_print(run);
        printf("FAILED: %s seed %" PRIu64 ": %s\n", plan->profile, plan->settings.seed, run->what);
        if (o->shrink_to != NULL)
            write_shortest(plan, run->what, o->shrink_to);
    } else {
        totals.events += run->events;
        totals.writes += run->writes;
        totals.reads += run->reads;
        totals.elections += run->elections;
        totals.changes += run->changes;
        totals.faults += run->faults;
        totals.seconds += plan->settings.seconds;
        totals.cpu_s += run->cpu_s;
        totals.has_service = totals.has_service || plan->settings.service_clients != 0;
        for (int i = 0; i < JUDGED_COUNT; i++)
            totals.judged[i] += run->judged[i];
    }
    (void)fflush(stdout);
    run_close(run);
    plan_fini(plan);
}

/* False: there is no such plan. */
static bool get_plan(struct plan *plan, const struct options *o, uint64_t seed, const char *path)
{
    struct dkv_error err = {0};

    if (path != NULL) {
        if (plan_read(plan, path, &err) != DKV_OK) {
            fprintf(stderr, "dkv-sim: %s\n", err.text);
            return false;
        }
        if (o->has_seed)
            plan->settings.seed = seed;
        return true;
    }
    if (plan_make(plan, o->profile, seed, o->minutes * 60)) {
        plan->settings.bug = o->bug;
        return true;
    }
    fprintf(stderr, "dkv-sim: there is no profile %s\n", o->profile);
    return false;
}

/* Some runs take ten times as long as others, so the next one begins when any has ended. */
static bool run_all(const struct options *o, char **paths, uint64_t paths_count)
{
    static struct run runs[JOBS_MAX];
    static struct plan plans[JOBS_MAX];
    uint64_t seeds = o->last - o->first + 1;
    uint64_t begun = 0, count = o->is_plan ? seeds * paths_count : seeds;
    size_t running = 0, ended;

    while (begun < count || running > 0) {
        struct plan *plan = &plans[running];

        if (begun < count && running < o->jobs) {
            if (!get_plan(plan, o, o->first + begun % seeds,
                          o->is_plan ? paths[begun / seeds] : NULL))
                return false;
            if (o->prints)
                plan_write(plan, stdout);
            else if (o->traces)
                run_here(plan, true);
            else
                run_begin(&runs[running++], plan);
            begun++;
            continue;
        }
        ended = run_wait(runs, running);
        report(&runs[ended], &plans[ended], o);
        runs[ended] = runs[--running];
        plans[ended] = plans[running];
        if (o->stops && totals.failed > 0)
            count = begun;
    }
    return true;
}

static bool read_seeds(const char *text, struct options *o)
{
    char *end;

    o->first = o->last = strtoull(text, &end, 10);
    if (end == text)
        return false;
    if (strncmp(end, "..", 2) == 0)
        o->last = strtoull(end + 2, &end, 10);
    return *end == '\0' && o->first <= o->last;
}

static bool read_options(int argc, char **argv, struct options *o)
{
    static const struct option names[] = {{"profile", required_argument, NULL, 'p'},
                                          {"seed", required_argument, NULL, 's'},
                                          {"seeds", required_argument, NULL, 's'},
                                          {"minutes", required_argument, NULL, 'm'},
                                          {"jobs", required_argument, NULL, 'j'},
                                          {"bug", required_argument, NULL, 'b'},
                                          {"plan", no_argument, NULL, 'f'},
                                          {"print", no_argument, NULL, 'w'},
                                          {"shrink", required_argument, NULL, 'k'},
                                          {"trace", no_argument, NULL, 't'},
                                          {"log", no_argument, NULL, 'l'},
                                          {"stop", no_argument, NULL, 'x'},
                                          {NULL, 0, NULL, 0}};
    bool shapes_plan = false;
    int c;

    while ((c = getopt_long(argc, argv, "", names, NULL)) != -1) {
        shapes_plan = shapes_plan || c == 'p' || c == 'm' || c == 'b';
        if (c == 'p')
            o->profile = optarg;
        else if (c == 's' && read_seeds(optarg, o))
            o->has_seed = true;
        else if (c == 'm')
            o->minutes = strtoull(optarg, NULL, 10);
        else if (c == 'j')
            o->jobs = strtoull(optarg, NULL, 10);
        else if (c == 'b')
            o->bug = strtoull(optarg, NULL, 10);
        else if (c == 'f')
            o->is_plan = true;
        else if (c == 'w')
            o->prints = true;
        else if (c == 'k')
            o->shrink_to = optarg;
        else if (c == 't')
            o->traces = true;
        else if (c == 'l')
            o->logs = true;
        else if (c == 'x')
            o->stops = true;
        else
            return false;
    }
    return (o->is_plan ? optind < argc && !shapes_plan : o->has_seed && optind == argc) &&
           o->minutes > 0 && o->jobs > 0 && o->jobs <= JOBS_MAX;
}

int main(int argc, char **argv)
{
    struct options o = {.profile = "swarm", .minutes = 10, .jobs = 1};

    if (!read_options(argc, argv, &o)) {
        (void)fputs(usage, stderr);
        return 64;
    }
    if (!o.logs)
        (void)log_set_level(NULL, LOG_FATAL);
    if (!run_all(&o, argv + optind, (uint64_t)(argc - optind)))
        return 64;
    if (totals.runs == 0)
        return 0;
    for (int i = 0; i < JUDGED_COUNT && totals.has_service; i++)
        printf("%s %s %" PRIu64 "%s", i == 0 ? "judged:" : ",", judged_name(i), totals.judged[i],
               i == JUDGED_COUNT - 1 ? "\n" : "");
    printf("%" PRIu64 " runs, %" PRIu64 " failed: %" PRIu64 " simulated s in %.1f s of CPU",
           totals.runs, totals.failed, totals.seconds, totals.cpu_s);
    if (totals.cpu_s > 0)
        printf(" (%.0f x real time, %.2f million events/s)", (double)totals.seconds / totals.cpu_s,
               (double)totals.events / totals.cpu_s / 1e6);
    printf(", %" PRIu64 " writes, %" PRIu64 " reads, %" PRIu64 " elections, %" PRIu64
           " changes, %" PRIu64 " faults\n",
           totals.writes, totals.reads, totals.elections, totals.changes, totals.faults);
    return totals.failed == 0 ? 0 : 1;
}
