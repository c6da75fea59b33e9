#include "suite.h"

#include <dirent.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "suite_run.h"

struct suite suite;

static void note(const char *fmt, va_list ap) DKV_PRINTF(1, 0);

static void note(const char *fmt, va_list ap)
{
    char text[1024];

    (void)vsnprintf(text, sizeof(text), fmt, ap);
    flockfile(stdout);
    (void)printf("# %s\n", text);
    (void)fflush(stdout);
    funlockfile(stdout);
}

void suite_note(const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    note(fmt, ap);
    va_end(ap);
}

enum { TRAIL = 30 };
static struct {
    const char *names[TRAIL]; /* a ring */
    unsigned count;
} trail;

void suite_trail(const char *what)
{
    trail.names[trail.count++ % TRAIL] = what;
}

static void print_trail(void)
{
    char text[900] = "";
    size_t used = 0;

    for (unsigned i = trail.count > TRAIL ? trail.count - TRAIL : 0; i < trail.count; i++)
        used += (size_t)snprintf(text + used, sizeof(text) - used, " %s;", trail.names[i % TRAIL]);
    if (used > 0)
        suite_note("before that, call %u was the last of:%s", trail.count, text);
}

void suite_fail(const char *file, int line, const char *fmt, ...)
{
    const char *slash = strrchr(file, '/');
    char text[900];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    suite_note("%s:%d: %s", slash == NULL ? file : slash + 1, line, text);
    print_trail();
    _exit(RUN_FAILED);
}

void suite_skip(const char *fmt, ...)
{
    char reason[256];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(reason, sizeof(reason), fmt, ap);
    va_end(ap);
    run_report_skip(reason);
    (void)fflush(stdout);
    _exit(RUN_SKIPPED);
}

const char *suite_status_text(int status)
{
    return status == DKV_OK ? "ok" : status == DKV_PENDING ? "pending" : status_text(status);
}

void suite_check_equal(const char *file, int line, const char *what, uint64_t got, uint64_t want)
{
    run_note_progress();
    if (got != want)
        suite_fail(file, line, "%s is %" PRIu64 ", not %" PRIu64, what, got, want);
}

void suite_check_int(const char *file, int line, const char *what, long long got, long long want)
{
    run_note_progress();
    if (got != want)
        suite_fail(file, line, "%s is %lld, not %lld", what, got, want);
}

void suite_check_status(const char *file, int line, const char *what, int got, int want)
{
    run_note_progress();
    if (got != want)
        suite_fail(file, line, "%s is \"%s\", not \"%s\"", what, suite_status_text(got),
                   suite_status_text(want));
}

void suite_rename_node(void)
{
    static unsigned count;

    (void)snprintf(suite.node, sizeof(suite.node), "suite-%d-%u", (int)getpid(), ++count);
}

bool suite_is_decorated(void)
{
    return strchr(suite.spec, '(') != NULL;
}

uint64_t suite_amount(uint64_t usual)
{
    uint64_t amount = suite.is_long ? usual * 10 : usual;

    if (SUITE_SANITIZED)
        amount /= 5;
    if (suite.is_slow)
        amount /= 8;
    return amount == 0 ? 1 : amount;
}

/* Blocks that are preallocated beyond the end of a file are a reserve, and no leak. */
static uint64_t file_kb(const struct stat *st)
{
    uint64_t allocated = (uint64_t)st->st_blocks / 2, size = (uint64_t)st->st_size / 1024;

    return allocated < size ? allocated : size;
}

uint64_t disk_kb(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    uint64_t sum = 0;

    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        char below[4600];
        struct stat st;

        (void)snprintf(below, sizeof(below), "%s/%s", path, entry->d_name);
        if (entry->d_name[0] == '.' || lstat(below, &st) != 0)
            continue;
        sum += S_ISDIR(st.st_mode) ? disk_kb(below) : file_kb(&st);
    }
    if (dir != NULL)
        (void)closedir(dir);
    return sum;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path);
}

void remove_tree(const char *path)
{
    (void)nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

unsigned count_threads(void)
{
    DIR *dir = opendir("/proc/self/task");
    unsigned count = 0;

    while (dir != NULL && readdir(dir) != NULL)
        count++;
    if (dir != NULL)
        (void)closedir(dir);
    return count;
}

uint64_t memory_kb(void)
{
    FILE *file = fopen("/proc/self/statm", "r");
    unsigned long total, resident = 0;

    if (file == NULL || fscanf(file, "%lu %lu", &total, &resident) != 2)
        suite_skip("/proc/self/statm is not readable here");
    fclose(file);
    return (uint64_t)resident * (uint64_t)sysconf(_SC_PAGESIZE) / 1024;
}
