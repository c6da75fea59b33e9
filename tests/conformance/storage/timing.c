#include "timing.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The second field of a schedstat file is the time on the run queue, in nanoseconds. */
static uint64_t read_wait_us(const char *path)
{
    FILE *file = fopen(path, "re");
    char line[96];
    uint64_t wait_ns = 0;

    if (file == NULL)
        return 0;
    if (fgets(line, sizeof(line), file) != NULL)
        wait_ns = strtoull(line + strcspn(line, " "), NULL, 10);
    (void)fclose(file);
    return wait_ns / 1000;
}

uint64_t timing_thread_wait_us(void)
{
    return read_wait_us("/proc/thread-self/schedstat");
}

uint64_t timing_process_wait_us(void)
{
    glob_t files;
    uint64_t sum_us = 0;

    if (glob("/proc/self/task/*/schedstat", GLOB_NOSORT, NULL, &files) != 0)
        return 0;
    for (size_t i = 0; i < files.gl_pathc; i++)
        sum_us += read_wait_us(files.gl_pathv[i]);
    globfree(&files);
    return sum_us;
}
