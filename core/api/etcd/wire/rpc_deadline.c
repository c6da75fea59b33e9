/* The deadline of a call.  It is checked before a request is carried out, and by the sweeps. */
#include "api/etcd/wire/rpc.h"

/* The form is that of gRPC over HTTP/2: at most eight digits, and a unit. */
bool rpc_set_timeout(struct rpc *rpc, struct dkv_slice timeout, uint64_t passed_us)
{
    enum { DIGITS_MAX = 8, NS_PER_US = 1000 };
    static const char units[] = "numSMH";
    static const uint64_t unit_us[] = {0, 1, 1000, 1000000, 60000000, 3600000000};
    const char *text = timeout.data, *unit;
    uint64_t count = 0, timeout_us;

    if (timeout.len < 2 || timeout.len > DIGITS_MAX + 1)
        return false;
    for (size_t i = 0; i + 1 < timeout.len; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        count = count * 10 + (uint64_t)(text[i] - '0');
    }
    unit = memchr(units, text[timeout.len - 1], sizeof(units) - 1);
    if (unit == NULL)
        return false;
    timeout_us = *unit == 'n' ? count / NS_PER_US : count * unit_us[unit - units];
    rpc->deadline_us = rpc->began_us + (timeout_us > passed_us ? timeout_us - passed_us : 0);
    return true;
}

bool rpc__is_past_deadline(const struct rpc *rpc)
{
    return rpc->deadline_us != 0 && rpc->server->clock_us() >= rpc->deadline_us;
}

void rpc__end_for_deadline(struct rpc *rpc)
{
    rpc_fail(rpc, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
}
