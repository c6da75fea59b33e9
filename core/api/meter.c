#include "api/meter.h"

#include <stdatomic.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

enum { METERS_MAX = 72, CODES_PER_CLASS = 32, CACHE_LINE = 64 };

/* A series is a route, or behind those a method of etcd's API. */
enum { SERIES = METER_ROUTES + METER_ETCD_METHODS };

struct counters {
    _Atomic uint64_t buckets[HISTOGRAM_BUCKETS], sum_us;
    _Atomic uint64_t counts[]; /* the rows of meter_route.requests, or meter_etcd_method.counts */
};

struct meter {
    _Alignas(CACHE_LINE) atomic_bool is_taken;
    _Atomic uint64_t reads, writes, connections, watchers;
    struct counters *_Atomic series[SERIES]; /* each is allocated by its first request */
};

const char *const meter_grpc_code_names[METER_GRPC_CODES] = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};
const uint64_t meter_grpc_bounds_us[METER_GRPC_BOUNDS] = {
    5000, 10000, 25000, 50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000};

static struct meter meters[METERS_MAX];
static const struct meter_etcd_name *etcd_method_names;
static unsigned etcd_method_count;

static uint64_t load(const _Atomic uint64_t *counter)
{
    return atomic_load_explicit(counter, memory_order_relaxed);
}

static void add(_Atomic uint64_t *counter, uint64_t n)
{
    atomic_store_explicit(counter, load(counter) + n, memory_order_relaxed);
}

static size_t counts_of(unsigned series)
{
    return series < METER_ROUTES ? METER_METHODS * METER_CODES : METER_ETCD_COUNTS;
}

static struct counters *counters_of(struct meter *meter, unsigned series)
{
    struct counters *counters = atomic_load_explicit(&meter->series[series], memory_order_relaxed);

    if (counters == NULL) {
        counters = xcalloc(1, sizeof(*counters) + counts_of(series) * sizeof(counters->counts[0]));
        atomic_store(&meter->series[series], counters);
    }
    return counters;
}

static void count_one(struct counters *counters, size_t at, uint64_t elapsed_us)
{
    add(&counters->counts[at], 1);
    if (elapsed_us == UINT64_MAX)
        return;
    add(&counters->buckets[histogram_bucket(elapsed_us)], 1);
    add(&counters->sum_us, elapsed_us);
}

/* False if no meter has counted the series. */
static bool sum_series(unsigned series, void *counts_out, struct histogram *duration_out)
{
    uint64_t *counts = memset(counts_out, 0, counts_of(series) * sizeof(*counts));
    bool is_used = false;

    *duration_out = (struct histogram){0};
    for (size_t i = 0; i < METERS_MAX; i++) {
        const struct counters *counters = atomic_load(&meters[i].series[series]);

        if (counters == NULL)
            continue;
        is_used = true;
        for (size_t k = 0; k < counts_of(series); k++)
            counts[k] += load(&counters->counts[k]);
        for (size_t k = 0; k < HISTOGRAM_BUCKETS; k++)
            duration_out->buckets[k] += load(&counters->buckets[k]);
        duration_out->sum_us += load(&counters->sum_us);
    }
    return is_used;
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
    dkv_assert(route < METER_ROUTES && method < METER_METHODS);
    count_one(counters_of(meter, route), method * METER_CODES + code_of(status), elapsed_us);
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

bool meter_sum_route(unsigned route, struct meter_route *sum_out)
{
    dkv_assert(route < METER_ROUTES);
    return sum_series(route, sum_out->requests, &sum_out->duration);
}

void meter_name_etcd_methods(const struct meter_etcd_name *names, unsigned count)
{
    dkv_assert(count <= METER_ETCD_METHODS);
    etcd_method_names = names;
    etcd_method_count = count;
}

const struct meter_etcd_name *meter_etcd_name_at(unsigned method)
{
    return method < etcd_method_count ? &etcd_method_names[method] : NULL;
}

void meter_add_etcd(struct meter *meter, unsigned method, enum meter_etcd_count count, uint64_t n)
{
    dkv_assert(method < etcd_method_count && count < METER_ETCD_COUNTS);
    add(&counters_of(meter, METER_ROUTES + method)->counts[count], n);
}

static unsigned grpc_bucket(uint64_t us)
{
    unsigned bucket = 0;

    while (bucket < METER_GRPC_BOUNDS && us > meter_grpc_bounds_us[bucket])
        bucket++;
    return bucket;
}

void meter_count_etcd_call(struct meter *meter, unsigned method, unsigned grpc_status, bool is_data,
                           bool is_write, uint64_t elapsed_us)
{
    struct counters *counters;

    dkv_assert(method < etcd_method_count && grpc_status < METER_GRPC_CODES);
    counters = counters_of(meter, METER_ROUTES + method);
    count_one(counters, grpc_status, elapsed_us);
    if (elapsed_us != UINT64_MAX)
        add(&counters->counts[METER_GRPC_BUCKETS + grpc_bucket(elapsed_us)], 1);
    if (is_data)
        meter_count_data_request(meter, is_write);
}

const char *meter_sum_etcd_method(unsigned method, struct meter_etcd_method *sum_out)
{
    dkv_assert(method < METER_ETCD_METHODS);
    return sum_series(METER_ROUTES + method, sum_out->counts, &sum_out->duration)
               ? etcd_method_names[method].method
               : NULL;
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
