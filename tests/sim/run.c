#include "run.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "world.h"

enum { CPU_SECONDS_MAX = 600 };

static double cpu_s(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* After its time stamp, which is not of this world. */
static void log_line(void *ctx, enum log_level level, const char *line)
{
    const struct world *w = ctx;

    (void)level;
    printf("%6" PRIu64 ".%06" PRIu64 "   %s", w->now_us / 1000000, w->now_us % 1000000,
           line + strcspn(line, " "));
}

void run_here(const struct plan *plan, bool is_verbose)
{
    double began = cpu_s();
    struct world *w = world_open(plan, is_verbose);

    log_capture(log_line, w);
    world_follow_plan(w);
    printf("settled: trace %016" PRIx64 " events %" PRIu64 " writes %" PRIu64 " reads %" PRIu64
           " elections %" PRIu64 " changes %" PRIu64 " faults %" PRIu64 " cpu %.6f unknown %" PRIu64
           " refused %" PRIu64 " starts %" PRIu64 " snapshots %" PRIu64 " renewals %" PRIu64
           " expired %" PRIu64 " replays %" PRIu64 " watched %" PRIu64 " past %" PRIu64
           " restores %" PRIu64 " file_reads %" PRIu64 " adds %" PRIu64 "\n",
           w->trace, w->events, w->totals.writes, w->totals.reads, w->totals.elections,
           w->totals.changes, w->totals.faults, cpu_s() - began, w->totals.unknown,
           w->totals.refused, w->totals.starts, w->totals.snapshots, w->totals.renewals,
           w->totals.expired, w->totals.replays, w->totals.watched, w->totals.past_reads,
           w->totals.restores, w->totals.file_reads, w->totals.adds);
    for (int i = 0; i < JUDGED_COUNT && w->actors != NULL; i++)
        printf("judged: %s %" PRIu64 "\n", judged_name(i), w->judged[i]);
    world_close(w);
    log_capture(NULL, NULL);
}

void run_begin(struct run *run, const struct plan *plan)
{
    struct rlimit limit = {CPU_SECONDS_MAX, CPU_SECONDS_MAX};

    *run = (struct run){.output = tmpfile()};
    (void)fflush(stdout);
    run->pid = run->output == NULL ? -1 : fork();
    if (run->pid != 0)
        return;
    (void)dup2(fileno(run->output), STDOUT_FILENO);
    (void)dup2(fileno(run->output), STDERR_FILENO);
    (void)setrlimit(RLIMIT_CPU, &limit);
    run_here(plan, false);
    (void)fflush(stdout);
    exit(0);
}

size_t run_wait(const struct run *runs, size_t count)
{
    siginfo_t ended = {0};

    (void)waitid(P_ALL, 0, &ended, WEXITED | WNOWAIT);
    for (size_t i = 0; i < count; i++) {
        if (runs[i].pid == ended.si_pid)
            return i;
    }
    return 0;
}

static void read_judged(struct run *run, const char *text)
{
    for (int i = 0; i < JUDGED_COUNT; i++) {
        size_t len = strlen(judged_name(i));

        if (strncmp(text, judged_name(i), len) == 0 && text[len] == ' ')
            run->judged[i] = strtoull(text + len, NULL, 10);
    }
}

static void read_line(struct run *run, const char *line)
{
    if (strncmp(line, "judged: ", 8) == 0)
        read_judged(run, line + 8);
    if (strncmp(line, "violation: ", 11) == 0)
        (void)snprintf(run->what, sizeof(run->what), "%.*s", (int)strcspn(line + 11, "\n"),
                       line + 11);
    (void)sscanf(line,
                 "settled: trace %" SCNx64 " events %" SCNu64 " writes %" SCNu64 " reads %" SCNu64
                 " elections %" SCNu64 " changes %" SCNu64 " faults %" SCNu64 " cpu %lf",
                 &run->trace, &run->events, &run->writes, &run->reads, &run->elections,
                 &run->changes, &run->faults, &run->cpu_s);
}

void run_end(struct run *run)
{
    char line[512], last[300] = "";
    int how = 0;

    if (run->pid < 0 || waitpid(run->pid, &how, 0) != run->pid) {
        run->has_failed = true;
        (void)snprintf(run->what, sizeof(run->what), "the process could not be made");
        return;
    }
    rewind(run->output);
    while (fgets(line, sizeof(line), run->output) != NULL) {
        read_line(run, line);
        (void)snprintf(last, sizeof(last), "%.*s", (int)strcspn(line, "\n"), line);
    }
    run->has_failed = how != 0;
    if (run->has_failed && run->what[0] == '\0')
        (void)snprintf(run->what, sizeof(run->what), "%s (the process ended with %s %d)", last,
                       WIFSIGNALED(how) ? "signal" : "code",
                       WIFSIGNALED(how) ? WTERMSIG(how) : WEXITSTATUS(how));
}

void run_print(const struct run *run)
{
    char line[512];

    rewind(run->output);
    while (fgets(line, sizeof(line), run->output) != NULL)
        (void)fputs(line, stdout);
}

void run_close(struct run *run)
{
    if (run->output != NULL)
        (void)fclose(run->output);
    run->output = NULL;
}
