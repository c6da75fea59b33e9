/* Counts the requests of this process by route, method and status.
 *
 * Each serving thread has a meter that only it writes, so counting takes no lock and no atomic
 * read-modify-write. Any thread may read the sums. A meter keeps its counts when it is released. */
#ifndef API_METER_H
#define API_METER_H

#include <stdbool.h>

#include "base/histogram.h"

enum { METER_ROUTES = 64, METER_METHODS = 6, METER_CODES = 1 + 4 * 32 };
enum { METER_ETCD_METHODS = 64, METER_GRPC_CODES = 17, METER_GRPC_BOUNDS = 11 };

struct meter;

struct meter_route {
    uint64_t requests[METER_METHODS][METER_CODES];
    struct histogram duration;
};

struct meter *meter_acquire(void);
void meter_release(struct meter **meter);

/* status 0: the client had left. elapsed_us UINT64_MAX: the request is not timed. */
void meter_count(struct meter *meter, unsigned route, unsigned method, int status,
                 uint64_t elapsed_us);
void meter_count_data_request(struct meter *meter, bool is_write);
void meter_set_gauges(struct meter *meter, uint64_t connections, uint64_t watchers);

/* False if the route has had no request. */
bool meter_sum_route(unsigned route, struct meter_route *sum_out);
/* The HTTP status that an index into meter_route.requests stands for. */
int meter_status(unsigned code);

/* ---- etcd's API ---- */

extern const char *const meter_grpc_code_names[METER_GRPC_CODES];
extern const uint64_t meter_grpc_bounds_us[METER_GRPC_BOUNDS];

/* The counts of a method. Those below METER_GRPC_CODES are the calls that ended with that status. */
enum meter_etcd_count {
    METER_STARTED = METER_GRPC_CODES,
    METER_RECEIVED_BYTES,
    METER_SENT_BYTES,
    METER_GRPC_BUCKETS, /* the first of the durations by meter_grpc_bounds_us */
    METER_ETCD_COUNTS = METER_GRPC_BUCKETS + METER_GRPC_BOUNDS + 1
};

struct meter_etcd_name {
    const char *method;
    char service[32]; /* empty for a page, such as /health */
    const char *type; /* such as "unary" */
};

struct meter_etcd_method {
    uint64_t counts[METER_ETCD_COUNTS];
    struct histogram duration;
};

/* Before the serving threads start. The names are borrowed until the process ends. */
void meter_name_etcd_methods(const struct meter_etcd_name *names, unsigned count);
/* Returns NULL behind the last method. */
const struct meter_etcd_name *meter_etcd_name_at(unsigned method);
/* method is an index into those names. is_data: the call counts as a read or as a write.
 * elapsed_us UINT64_MAX: the call is not timed. */
void meter_count_etcd_call(struct meter *meter, unsigned method, unsigned grpc_status, bool is_data,
                           bool is_write, uint64_t elapsed_us);
void meter_add_etcd(struct meter *meter, unsigned method, enum meter_etcd_count count, uint64_t n);
/* Returns the name of the method, or NULL if it has had no call. */
const char *meter_sum_etcd_method(unsigned method, struct meter_etcd_method *sum_out);

struct meter_totals {
    uint64_t reads, writes, connections, watchers;
};
struct meter_totals meter_sum_totals(void);

#endif
