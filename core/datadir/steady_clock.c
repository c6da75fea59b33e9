#include "datadir/steady_clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf_text.h"

/* The two clocks are read one after the other. */
enum { STEP_MIN_MS = 500 };

static bool is_never_legacy(const char *text)
{
    (void)text;
    return false;
}

static const struct state_file_kind kind = {.name = "CLOCK",
                                            .level = LOG_WARN,
                                            .component = "node",
                                            .event = "node.file_not_written",
                                            .layout = CHECKSUM_OF_FILE,
                                            .bytes_max = 1024,
                                            .is_legacy = is_never_legacy};

static int write_clock(struct state_file *file, struct fs *fs)
{
    return state_file_write(fs, &kind, container_of(file, struct steady_clock, file)->text);
}

static void read_boot(char boot_out[STEADY_CLOCK_BOOT_SIZE])
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");

    if (file == NULL)
        return;
    if (fgets(boot_out, STEADY_CLOCK_BOOT_SIZE, file) == NULL)
        boot_out[0] = '\0';
    boot_out[strcspn(boot_out, "\n")] = '\0';
    (void)fclose(file);
}

static void parse(struct steady_clock *clock, const char *text)
{
    size_t len = strlen(clock->boot);
    char *rest;

    if (len == 0 || strncmp(text, clock->boot, len) != 0 || text[len] != ' ')
        return;
    clock->booted_ms = strtoll(text + len, &rest, 10);
    clock->since_ms = strtoull(rest, NULL, 10);
}

void steady_clock_read(struct steady_clock *clock, struct fs *fs)
{
    enum checksum_result result;
    struct buf text = {0};

    *clock = (struct steady_clock){.file = {.kind = &kind, .write = write_clock}};
    read_boot(clock->boot);
    if (fs != NULL && state_file_read(fs, &kind, &text, &result) == DKV_OK &&
        result == CHECKSUM_INTACT)
        parse(clock, buf_to_text(&text));
    buf_fini(&text);
}

uint64_t steady_clock_check(struct steady_clock *clock, struct env *env, uint64_t wall_ms)
{
    int64_t booted_ms = (int64_t)(wall_ms - env->ops->now_us(env) / 1000);

    if (clock->since_ms == 0 || clock->booted_ms < booted_ms - STEP_MIN_MS ||
        clock->booted_ms > booted_ms + STEP_MIN_MS) {
        clock->booted_ms = booted_ms;
        clock->since_ms = wall_ms;
        clock->file.is_dirty = true;
    }
    if (state_file_is_due(&clock->file, env)) {
        (void)snprintf(clock->text, sizeof(clock->text), "%s %" PRId64 " %" PRIu64 "\n",
                       clock->boot, clock->booted_ms, clock->since_ms);
        state_file_submit(&clock->file, env);
    }
    return clock->since_ms;
}
