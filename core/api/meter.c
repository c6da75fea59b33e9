#include "api/meter.h"

#include <stdatomic.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

enum { METERS_MAX = 72, CODES_PER_CLASS = 32, CACHE_LINE = 64 };

struct durations {
    _Atomic uint64_t buckets[HISTOGRAM_BUCKETS], sum_us;
};

struct route_counters {
    _Atomic uint64_t requests[METER_METHODS][METER_CODES];
    struct durations durations;
};

struct etcd_counters {
    _Atomic uint64_t calls[METER_GRPC_CODES];
    struct durations durations;
};

struct meter {
    _Alignas(CACHE_LINE) atomic_bool is_taken;
    _Atomic uint64_t reads, writes, connections, watchers;
    struct route_counters *_Atomic routes[METER_ROUTES]; /* allocated by the first request */
    struct etcd_counters *_Atomic etcd; /* one for each method; allocated by the first call */
};

static struct meter meters[METERS_MAX];
static const char *const *etcd_method_names;
static unsigned etcd_method_count;

static uint64_t load(const _Atomic uint64_t *counter)
{
    return atomic_load_explicit(counter, memory_order_relaxed);
}

static void add(_Atomic uint64_t *counter, uint64_t n)
{
    atomic_store_explicit(counter, load(counter) + n, memory_order_relaxed);
}

static void add_duration(struct durations *durations, uint64_t elapsed_us)
{
    if (elapsed_us == UINT64_MAX)
        return;
    add(&durations->buckets[histogram_bucket(elapsed_us)], 1);
    add(&durations->sum_us, elapsed_us);
}

static void merge_durations(struct histogram *sum, const struct durations *durations)
{
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        sum->buckets[i] += load(&durations->buckets[i]);
    sum->sum_us += load(&durations->sum_us);
}

struct meter *meter_acquire(void)
{
    size_t i = 0;

    while (i < METERS_MAX && atomic_exchange(&meters[i].is_taken, true))
        i++;
    dkv_assert(i < METERS_MAX);
    return &meters[i];
}

void meter_release(struct meter **meter)
{
    meter_set_gauges(*meter, 0, 0);
    atomic_store(&(*meter)->is_taken, false);
    *meter = NULL;
}

/* HTTP says to treat an unknown status as the first of its class. */
static unsigned code_of(int status)
{
    int detail = status % 100 < CODES_PER_CLASS ? status % 100 : 0;

    if (status < 200 || status > 599)
        return 0;
    return (unsigned)(1 + (status / 100 - 2) * CODES_PER_CLASS + detail);
}

int meter_status(unsigned code)
{
    dkv_assert(code < METER_CODES);
    if (code == 0)
        return 0;
    return (int)(200 + (code - 1) / CODES_PER_CLASS * 100 + (code - 1) % CODES_PER_CLASS);
}

void meter_count(struct meter *meter, unsigned route, unsigned method, int status,
                 uint64_t elapsed_us)
{
    struct route_counters *counters;

    dkv_assert(route < METER_ROUTES && method < METER_METHODS);
    counters = atomic_load_explicit(&meter->routes[route], memory_order_relaxed);
    if (counters == NULL) {
        counters = xcalloc(1, sizeof(*counters));
        atomic_store(&meter->routes[route], counters);
    }
    add(&counters->requests[method][code_of(status)], 1);
    add_duration(&counters->durations, elapsed_us);
}

void meter_count_data_request(struct meter *meter, bool is_write)
{
    add(is_write ? &meter->writes : &meter->reads, 1);
}

void meter_set_gauges(struct meter *meter, uint64_t connections, uint64_t watchers)
{
    atomic_store_explicit(&meter->watchers, watchers, memory_order_relaxed);
    atomic_store_explicit(&meter->connections, connections, memory_order_relaxed);
}

static void merge(struct meter_route *sum, const struct route_counters *counters)
{
    for (size_t method = 0; method < METER_METHODS; method++) {
        for (size_t code = 0; code < METER_CODES; code++)
            sum->requests[method][code] += load(&counters->requests[method][code]);
    }
    merge_durations(&sum->duration, &counters->durations);
}

bool meter_sum_route(unsigned route, struct meter_route *sum_out)
{
    bool is_used = false;

    dkv_assert(route < METER_ROUTES);
    for (size_t i = 0; i < METERS_MAX; i++) {
        const struct route_counters *counters = atomic_load(&meters[i].routes[route]);

        if (counters == NULL)
            continue;
        if (!is_used)
            memset(sum_out, 0, sizeof(*sum_out));
        is_used = true;
        merge(sum_out, counters);
    }
    return is_used;
}

void meter_name_etcd_methods(const char *const *names, unsigned count)
{
    dkv_assert(count <= METER_ETCD_METHODS);
    etcd_method_names = names;
    etcd_method_count = count;
}

void meter_count_etcd_call(struct meter *meter, unsigned method, unsigned grpc_status, bool is_data,
                           bool is_write, uint64_t elapsed_us)
{
    struct etcd_counters *counters = atomic_load_explicit(&meter->etcd, memory_order_relaxed);

    dkv_assert(method < etcd_method_count && grpc_status < METER_GRPC_CODES);
    if (counters == NULL) {
        counters = xcalloc(METER_ETCD_METHODS, sizeof(*counters));
        atomic_store(&meter->etcd, counters);
    }
    add(&counters[method].calls[grpc_status], 1);
    add_duration(&counters[method].durations, elapsed_us);
    if (is_data)
        meter_count_data_request(meter, is_write);
}

const char *meter_sum_etcd_method(unsigned method, struct meter_etcd_method *sum_out)
{
    uint64_t all = 0;

    if (method >= etcd_method_count)
        return NULL;
    memset(sum_out, 0, sizeof(*sum_out));
    for (size_t i = 0; i < METERS_MAX; i++) {
        const struct etcd_counters *counters = atomic_load(&meters[i].etcd);

        if (counters == NULL)
            continue;
        for (size_t code = 0; code < METER_GRPC_CODES; code++) {
            uint64_t calls = load(&counters[method].calls[code]);

            sum_out->calls[code] += calls;
            all += calls;
        }
        merge_durations(&sum_out->duration, &counters[method].durations);
    }
    return all > 0 ? etcd_method_names[method] : NULL;
}

struct meter_totals meter_sum_totals(void)
{
    struct meter_totals totals = {0};

    for (size_t i = 0; i < METERS_MAX; i++) {
        totals.reads += load(&meters[i].reads);
        totals.writes += load(&meters[i].writes);
        totals.watchers += load(&meters[i].watchers);
        totals.connections += load(&meters[i].connections);
    }
    return totals;
}
