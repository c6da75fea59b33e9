/* What a transport plugin is checked with. */
#include "ends.h"
#include "suite_run.h"

extern const struct suite_case transport_basic_cases[], transport_flush_cases[],
    transport_trouble_cases[];

static const struct suite_case *const groups[] = {transport_basic_cases, transport_flush_cases,
                                                  transport_trouble_cases, NULL};

static void probe(void)
{
    struct suite_probed probed = {.is_slow = false};

    net_open();
    probed.caps = net_of_case()->transport->caps;
    run_report(&probed, sizeof(probed));
    net_close();
}

static const char *capability(uint32_t caps)
{
    if ((caps & DKV_CAP_GRPC) != 0)
        return "GRPC";
    return (caps & DKV_CAP_PEER_NAME) != 0 ? "PEER_NAME" : "ENCRYPTED";
}

const struct suite_kind transport_kind = {.section = "transport",
                                          .groups = groups,
                                          .probe = probe,
                                          .stall_seconds = 15,
                                          .before = net_open,
                                          .after = net_close,
                                          .capability = capability};
