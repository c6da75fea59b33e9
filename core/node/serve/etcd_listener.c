#include "node/serve/etcd_listener.h"

#include "api/etcd/module.h"
#include "base/assert.h"
#include "base/clock.h"

static struct etcd_limits limits_of(const struct rest_limits *limits)
{
    return (struct etcd_limits){.calls_max = limits->requests_in_flight_max,
                                .request_bytes_max = limits->bytes_in_flight_max,
                                .response_bytes_max = limits->etcd_response_bytes_max,
                                .watches_max = limits->etcd_watches_max,
                                .header_timeout_us = limits->header_timeout_us,
                                .body_timeout_us = limits->body_timeout_us,
                                .idle_timeout_us = limits->idle_timeout_us,
                                .write_timeout_us = limits->write_timeout_us,
                                .slow_request_us = limits->slow_request_us,
                                .leaderless_max_us = 3 * limits->election_timeout_us};
}

void etcd_listener_open(struct etcd_listener *listener, const struct rest_config *config,
                        struct service *service, struct api *api, struct http_handler *handler_out)
{
    const struct etcd_config etcd = {.base = config->base,
                                     .service = service,
                                     .api = api,
                                     .clock_us = clock_now_us,
                                     .limits = limits_of(&config->limits)};

    listener->module = config->etcd_module;
    listener->server = listener->module->open(&etcd, handler_out);
    dkv_assert(listener->server != NULL);
}

void etcd_listener_set_limits(struct etcd_listener *listener, const struct rest_limits *limits)
{
    const struct etcd_limits etcd = limits_of(limits);

    listener->module->set_limits(listener->server, &etcd);
}

uint32_t etcd_listener_flush(struct etcd_listener *listener)
{
    listener->module->flush(listener->server);
    http_server_flush(listener->http);
    return http_server_stats(listener->http)->connections;
}

void etcd_listener_drain(struct etcd_listener *listener)
{
    listener->module->drain(listener->server);
}

void etcd_listener_close(struct etcd_listener *listener)
{
    http_server_free(&listener->http);
    listener->module->close(listener->server);
    *listener = (struct etcd_listener){0};
}
