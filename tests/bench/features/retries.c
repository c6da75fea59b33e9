/* Writes with an Idempotency-Key, each repeated until it is acknowledged, while the script kills
 * leaders. Every write creates a key of its own.
 *
 * A write that took effect twice has either replaced its own key, which 204 shows, or has left a
 * revision other than the acknowledged one. */
#include "bench/features/features.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

enum { WRITERS = 6, READERS = 64, WRITES_MAX = 20 * 1000 * 1000 };

struct retries {
    const volatile int *stop;
    bool is_reading;
    uint64_t next, writes;
    uint64_t *revisions;       /* as acknowledged, for each write */
    uint64_t pending[READERS]; /* for each connection: the number of its request plus one, or 0 */
    unsigned pending_count;
    uint64_t unknown, doubled, lost;
};

static bool has_more(const struct retries *r)
{
    return r->is_reading ? r->next < r->writes : *r->stop == 0 && r->next < WRITES_MAX;
}

static enum next next_request(void *context, struct connection *c, uint64_t now_ns, uint64_t *wake)
{
    struct retries *r = context;
    char target[48], header[64];

    if (r->pending[c->number] == 0) {
        *wake = now_ns + 10000000;
        if (!has_more(r))
            return r->pending_count == 0 ? NEXT_END : NEXT_LATER;
        r->pending[c->number] = ++r->next;
        r->pending_count++;
    }
    c->tag = r->pending[c->number] - 1;
    snprintf(target, sizeof(target), "/kv/r/%09llu", (unsigned long long)c->tag);
    snprintf(header, sizeof(header), "Idempotency-Key: write-%llu\r\n", (unsigned long long)c->tag);
    if (r->is_reading)
        add_request(&c->out, "GET", target, "", (struct dkv_slice){NULL, 0});
    else
        add_request(&c->out, "PUT", target, header, (struct dkv_slice){"x", 1});
    return NEXT_REQUEST;
}

static void request_ended(void *context, struct connection *c, enum ending ending, uint64_t now_ns)
{
    struct retries *r = context;
    int status = ending == ENDING_ANSWER ? c->response.status : 0;
    const char *etag = c->response.etag;
    uint64_t revision = strtoull(etag + (etag[0] == '"'), NULL, 10);

    (void)now_ns;
    if (status == 0 || status == 429 || status >= 500) {
        r->unknown += !r->is_reading && ending != ENDING_REFUSED && (status == 0 || status == 504);
        c->move = true;
        return;
    }
    if (!r->is_reading && (status == 201 || status == 204)) {
        r->revisions[c->tag] = revision;
        r->doubled += status == 204;
    } else if (r->is_reading && (status == 200 || status == 404)) {
        r->lost += status == 404;
        r->doubled += status == 200 && revision != r->revisions[c->tag];
    } else {
        die("a request is answered with %d: %.*s", status, (int)c->response.body_len,
            c->response.body);
    }
    r->pending[c->number] = 0;
    r->pending_count--;
}

static bool go_on(void *context, uint64_t now_ns)
{
    (void)context;
    (void)now_ns;
    return true;
}

static void run_phase(struct retries *r, const struct setup *setup, unsigned connections)
{
    static const int never = 0;
    struct engine engine = {.servers = setup->servers,
                            .servers_count = 3,
                            .connections_count = connections,
                            .body_max = 4096,
                            .timeout_ns = UINT64_C(10000000000),
                            .workload = {next_request, request_ended, go_on, r}};

    if (engine_open(&engine) != 0)
        die("cannot set up epoll");
    engine_run(&engine, &never);
    engine_close(&engine);
}

void run_retries(const struct setup *setup)
{
    struct retries r = {.stop = setup->stop, .revisions = xcalloc(WRITES_MAX, sizeof(uint64_t))};

    run_phase(&r, setup, WRITERS);
    r.writes = r.next;
    r.next = 0;
    r.is_reading = true;
    run_phase(&r, setup, READERS);
    printf("{\"writes\":%llu,\"unknown_outcomes\":%llu,\"doubled\":%llu,\"lost\":%llu}\n",
           (unsigned long long)r.writes, (unsigned long long)r.unknown,
           (unsigned long long)r.doubled, (unsigned long long)r.lost);
    free(r.revisions);
}
