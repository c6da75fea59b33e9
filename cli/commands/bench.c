/* bench: a closed loop of writes, then one of reads, on the first endpoint that works. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "cli/commands/commands.h"
#include "cli/ctl/target.h"

enum { KEYS = 1000, SAMPLES_MAX = 100000 };

struct bench {
    struct ctl *ctl;
    char prefix[64];
    struct dkv_slice value;
    struct call *calls;
    size_t connections;
    uint64_t keys; /* that may exist */

    /* The present phase. */
    const char *method;
    uint64_t started, done, limit, end_us;
    uint64_t latencies_us[SAMPLES_MAX]; /* a uniform sample */
    struct rng rng;
};

static volatile sig_atomic_t is_interrupted;

static void on_signal(int number)
{
    is_interrupted = 1;
    (void)signal(number, SIG_DFL);
}

static bool start_next(struct bench *bench, struct call *call)
{
    bool is_cleanup = bench->end_us == UINT64_MAX;
    bool is_put = !is_cleanup && bench->method != NULL;
    char key[96];

    if (bench->started >= bench->limit || (is_interrupted && !is_cleanup) ||
        (bench->started > 0 && clock_now_us() >= bench->end_us))
        return false;
    if (is_put && bench->keys < KEYS)
        bench->keys++;
    snprintf(key, sizeof(key), "%s%" PRIu64, bench->prefix,
             bench->started++ % (is_put ? KEYS : bench->keys));
    call_path(call, "/kv/", slice_of(key));
    call->method = bench->method;
    call->body = is_put ? bench->value : slice_of("");
    call->is_text = true;
    client_start(&bench->ctl->client, call);
    return true;
}

static void record(struct bench *bench, uint64_t latency_us)
{
    uint64_t slot =
        bench->done < SAMPLES_MAX ? bench->done : rng_below(&bench->rng, bench->done + 1);

    if (slot < SAMPLES_MAX)
        bench->latencies_us[slot] = latency_us;
    bench->done++;
}

/* Leaves the first call that has failed in *failed_out. */
static double run_phase(struct bench *bench, const char *label, struct call **failed_out)
{
    struct progress progress;
    size_t flying = 0;

    bench->started = bench->done = 0;
    progress_start(&progress, label, "requests", 0);
    while (flying < bench->connections && start_next(bench, &bench->calls[flying]))
        flying++;
    while (flying > 0) {
        struct call *call = client_wait(&bench->ctl->client, CLIENT_FOREVER, -1);

        record(bench, clock_now_us() - call->started_us);
        progress_update(&progress, bench->done);
        if (call->verdict.exit != CTL_OK && call->verdict.exit != CTL_NOT_FOUND &&
            *failed_out == NULL)
            *failed_out = call;
        flying -= *failed_out != NULL || !start_next(bench, call);
    }
    return progress_finish(&progress);
}

static int compare(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;

    return (a > b) - (a < b);
}

static int measure(struct bench *bench, const char *method, json_t *results)
{
    struct call *failed = NULL;
    double seconds;
    size_t count;

    bench->method = method;
    bench->limit = UINT64_MAX;
    bench->end_us = clock_now_us() + bench->ctl->args.number[FLAG_DURATION];
    seconds = run_phase(bench, method != NULL ? "Writing" : "Reading", &failed);
    if (failed != NULL)
        return call_report(failed);
    if (is_interrupted)
        return say_error(CTL_FAILED, "interrupted");
    count = bench->done < SAMPLES_MAX ? bench->done : SAMPLES_MAX;
    qsort(bench->latencies_us, count, sizeof(bench->latencies_us[0]), compare);
    json_array_append_new(results,
                          json_pack("{s:s,s:I,s:f,s:I,s:I}", "operation",
                                    method != NULL ? "write" : "read", "requests",
                                    (json_int_t)bench->done, "per_s", (double)bench->done / seconds,
                                    "p50_us", (json_int_t)bench->latencies_us[count / 2], "p99_us",
                                    (json_int_t)bench->latencies_us[count * 99 / 100]));
    return CTL_OK;
}

/* Single deletes work on every version. */
static void clean_up(struct bench *bench)
{
    struct call *failed = NULL;

    bench->method = "DELETE";
    bench->limit = bench->keys;
    bench->end_us = UINT64_MAX;
    run_phase(bench, "Deleting", &failed);
    if (failed != NULL) {
        char *command = target_command(bench->ctl, "del", WORDS("--prefix", bench->prefix));

        say_warning("keys may be left; run: %s", command);
        free(command);
    }
}

static void print_table(const struct ctl *ctl, const json_t *results)
{
    static const char *const titles[] = {"OPERATION", ">REQUESTS", ">PER SECOND",
                                         ">P50",      ">P99",      NULL};
    struct grid grid;

    grid_init(&grid, titles, ctl->output == OUTPUT_RAW);
    FOR_EACH_JSON (result, results) {
        grid_add_text(&grid, field_text(result, "operation"));
        grid_add(&grid, "%" PRIu64, field_u64(result, "requests"));
        grid_add(&grid, "%.0f", field_number(result, "per_s"));
        grid_add_text(&grid, human_duration(field_number(result, "p50_us") / 1e6).text);
        grid_add_text(&grid, human_duration(field_number(result, "p99_us") / 1e6).text);
    }
    grid_finish(&grid);
}

static int run_phases(struct bench *bench)
{
    int exit = client_identify_cluster(&bench->ctl->client);
    json_t *results;

    if (exit != CTL_OK)
        return exit;
    target_show(bench->ctl);
    results = json_array();
    (void)signal(SIGINT, on_signal);
    (void)signal(SIGTERM, on_signal);
    exit = measure(bench, "PUT", results);
    if (exit == CTL_OK)
        exit = measure(bench, NULL, results);
    /* If the first requests have failed, there is nothing to delete. */
    if (exit == CTL_OK || is_interrupted || bench->done > bench->connections)
        clean_up(bench);
    if (exit == CTL_OK && bench->ctl->output == OUTPUT_JSON)
        print_json(results);
    else if (exit == CTL_OK)
        print_table(bench->ctl, results);
    json_decref(results);
    return exit;
}

int run_bench(struct ctl *ctl)
{
    struct bench *bench = xcalloc(1, sizeof(*bench));
    size_t size = ctl->args.number[FLAG_SIZE];
    char *value = memset(xmalloc(size), 'v', size), id[33];
    int exit;

    client_random_id(id);
    snprintf(bench->prefix, sizeof(bench->prefix), "dkvctl-bench/%.16s/", id);
    rng_init(&bench->rng, clock_now_us());
    bench->ctl = ctl;
    bench->value = (struct dkv_slice){value, size};
    bench->connections = ctl->args.number[FLAG_CONNECTIONS];
    bench->calls = xcalloc(bench->connections, sizeof(*bench->calls));
    exit = run_phases(bench);
    for (size_t i = 0; i < bench->connections; i++)
        call_fini(&bench->calls[i]);
    free(bench->calls);
    free(bench);
    free(value);
    return exit;
}
