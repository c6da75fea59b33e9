/* Counts the requests of this process by route, method and status.
 *
 * Each serving thread has a meter that only it writes, so counting takes no lock and no atomic
 * read-modify-write. Any thread may read the sums. A meter keeps its counts when it is released. */
#ifndef API_METER_H
#define API_METER_H

#include <stdbool.h>

#include "base/histogram.h"

enum { METER_ROUTES = 64, METER_METHODS = 6, METER_CODES = 1 + 4 * 32 };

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

struct meter_totals {
    uint64_t reads, writes, connections, watchers;
};
struct meter_totals meter_sum_totals(void);

#endif
