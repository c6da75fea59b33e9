/* The rules by which a node warns of itself.  Pure functions, for any thread.
 *
 * A new kind needs a function and a row in warnings.c, and a row in docs/monitoring.md.  It reads
 * its facts from node_view or node_stats.  Peers, clients, the metric and an alert then show it. */
#ifndef SERVICE_WARNINGS_H
#define SERVICE_WARNINGS_H

#include "history/files.h"
#include "replica/stats.h"
#include "replica/warnings.h"
#include "service/service.h"
#include "trust/report.h"

/* All is borrowed. */
struct warning_facts {
    const struct node_view *view;
    const struct node_stats *stats;
    struct storage_size storage;
    struct history_reach history;
    size_t tokens_bytes, tokens_bytes_max; /* of the table with all tokens, users and roles */
    struct trust_rows certificates;
    int64_t certificate_expires_s, now_s; /* since 1970 */
};

/* Gives the list. */
struct warning_list service_list_warnings(const struct warning_facts *facts);
/* Removes the names and addresses of clients from a warning of any member. */
void service_warning_hide_clients(struct warning *warning);
/* Returns the kinds of this version, and NULL after the last. */
const char *service_warning_kind(size_t index);

#endif
