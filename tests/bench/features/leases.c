/* Many leases end within 20 s, and the leader is killed in the middle of that time.
 *
 * A lease is due at the time its request was sent plus its TTL. The time of its end is when a
 * watcher on a follower reads the deletion of its key. */
#include "bench/features/features.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

enum { PER_TXN = 128, CONNECTIONS = 8, LINE_BYTES = 1 << 20 };
#define SPAN_NS UINT64_C(20000000000)

struct leases {
    unsigned count, next, granted;
    uint64_t first_due_ns;
    uint64_t *due_ns; /* for each lease; 0 once it has ended */
    struct buf body;
};

static enum next next_grants(void *context, struct connection *c, uint64_t now_ns, uint64_t *wake)
{
    struct leases *leases = context;

    (void)wake;
    if (leases->next == leases->count)
        return NEXT_END;
    if (now_ns + 1000000000u > leases->first_due_ns)
        die("only %u leases were granted before the first was due", leases->granted);
    buf_reset(&leases->body);
    buf_add_text(&leases->body, "{\"then\":[");
    for (c->tag = 0; c->tag < PER_TXN && leases->next < leases->count; c->tag++) {
        unsigned i = leases->next++;
        uint64_t ttl_ms = (leases->first_due_ns + SPAN_NS / leases->count * i - now_ns) / 1000000;

        leases->due_ns[i] = now_ns + ttl_ms * 1000000;
        buf_addf(&leases->body,
                 "%s{\"put\":{\"key\":\"l/%07u\",\"value\":\"\",\"ttl\":\"%llums\"}}",
                 c->tag > 0 ? "," : "", i, (unsigned long long)ttl_ms);
    }
    buf_add_text(&leases->body, "]}");
    add_request(&c->out, "POST", "/txn", "",
                (struct dkv_slice){leases->body.data, leases->body.len});
    return NEXT_REQUEST;
}

static void granted(void *context, struct connection *c, enum ending ending, uint64_t now_ns)
{
    struct leases *leases = context;

    (void)now_ns;
    if (ending != ENDING_ANSWER || c->response.status != 200)
        die("a grant has failed: %.*s", (int)c->response.body_len, c->response.body);
    leases->granted += (unsigned)c->tag;
}

static bool go_on(void *context, uint64_t now_ns)
{
    return now_ns < ((const struct leases *)context)->first_due_ns;
}

static void grant_all(struct leases *leases, const struct setup *setup)
{
    struct engine engine = {.servers = setup->servers,
                            .servers_count = 1,
                            .connections_count = CONNECTIONS,
                            .body_max = 4096,
                            .timeout_ns = SPAN_NS,
                            .workload = {next_grants, granted, go_on, leases}};

    if (engine_open(&engine) != 0)
        die("cannot set up epoll");
    engine_run(&engine, setup->stop);
    engine_close(&engine);
    if (leases->granted != leases->count)
        die("only %u leases were granted", leases->granted);
}

struct ends {
    unsigned count, early;
    int64_t least_late_ns, most_late_ns;
};

static void note_ends(struct leases *leases, const char *line, struct ends *ends)
{
    int64_t now_ns = (int64_t)engine_now_ns();

    if (strstr(line, "\"put\"") != NULL)
        die("a watch shows a put from before its start");
    for (const char *key = strstr(line, "\"l/"); key != NULL; key = strstr(key + 1, "\"l/")) {
        unsigned long i = strtoul(key + 3, NULL, 10);
        int64_t late_ns;

        if (i >= leases->count || leases->due_ns[i] == 0)
            die("the lease %lu ends twice, or was never granted", i);
        late_ns = now_ns - (int64_t)leases->due_ns[i];
        leases->due_ns[i] = 0;
        ends->count++;
        ends->early += late_ns < 0;
        ends->least_late_ns = late_ns < ends->least_late_ns ? late_ns : ends->least_late_ns;
        ends->most_late_ns = late_ns > ends->most_late_ns ? late_ns : ends->most_late_ns;
    }
}

void run_leases(const struct setup *setup)
{
    uint64_t began_ns = engine_now_ns(), granting_ns;
    struct leases leases = {.count = setup->count,
                            .first_due_ns = began_ns + setup->seconds * UINT64_C(1000000000),
                            .due_ns = xcalloc(setup->count, sizeof(uint64_t))};
    struct ends ends = {.least_late_ns = INT64_MAX, .most_late_ns = INT64_MIN};
    bool is_killed = false;
    struct stream watch;

    grant_all(&leases, setup);
    granting_ns = engine_now_ns() - began_ns;
    stream_open(&watch, &setup->servers[1], LINE_BYTES);
    stream_send(&watch, "GET", "/watch?prefix=l/&keys=1", "");
    while (ends.count < leases.count) {
        note_ends(&leases, stream_line(&watch), &ends);
        if (!is_killed && engine_now_ns() >= leases.first_due_ns + SPAN_NS / 2)
            is_killed = kill(setup->leader_pid, SIGKILL) == 0;
        if (engine_now_ns() > leases.first_due_ns + 5 * SPAN_NS)
            die("only %u leases have ended", ends.count);
    }
    if (!is_killed)
        die("the leader was not killed");
    printf("{\"leases\":%u,\"granted_in_s\":%.1f,\"early\":%u,\"least_late_s\":%.3f,"
           "\"most_late_s\":%.3f}\n",
           ends.count, (double)granting_ns / 1e9, ends.early, (double)ends.least_late_ns / 1e9,
           (double)ends.most_late_ns / 1e9);
    stream_close(&watch);
    buf_fini(&leases.body);
    free(leases.due_ns);
}
