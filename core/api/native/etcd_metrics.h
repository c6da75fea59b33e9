/* The series of etcd's alerts and dashboard, with etcd's names, types, labels and buckets.
 * docs/reference/etcd-metrics.md lists them, and those for which dkv has no such quantity. */
#ifndef API_NATIVE_ETCD_METRICS_H
#define API_NATIVE_ETCD_METRICS_H

#include "api/exposition.h"
#include "replica/stats.h"
#include "service/service.h"

/* Runs on the service's thread, and borrows all arguments. */
void etcd_metrics_add(struct exposition *to, const struct service *service,
                      const struct node_view *view, const struct replica_stats *stats);

#endif
