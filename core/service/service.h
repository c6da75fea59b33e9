/* The service below all client protocols: authentication, authorization, reads, writes and
 * membership changes.  It knows no wire format.  A front end parses a request, runs operations
 * (op.h) and translates their status into its own answer.
 *
 * Each thread that serves clients has one service, which its front ends share.  All calls and
 * callbacks happen on that thread.  The service owns only its queues, and borrows the backend. */
#ifndef SERVICE_SERVICE_H
#define SERVICE_SERVICE_H

#include "replica/request.h"

struct node_stats;
struct service;
struct service_backend;

/* --- for the owner of the event loop --- */

struct service *service_new(struct service_backend *backend);
/* Nothing may be pending in the backend or the storage. */
void service_free(struct service **service);

/* Runs deferred operations until the budget of one turn is spent.  A list may take milliseconds,
 * and heartbeats must not wait for all of them. */
void service_turn(struct service *service);
/* Fails the reads that the storage has not answered in time.  Returns true while the storage still
 * has reads; the owner then calls it again soon. */
bool service_sweep(struct service *service);
/* Tells the listeners if the history window has moved.  Call it in each pass of the loop. */
void service_follow_history(struct service *service);
/* The same for watches, which need it four times a second as long as there are any. */
bool service_sweep_watches(struct service *service);
/* The node is stopping: tells all watches how far they are, ends them, and refuses new ones.
 * Many watches take further turns. */
void service_drain(struct service *service);
/* Fails all deferred operations with DKV_ECANCELED, because the node is stopping. */
void service_cancel(struct service *service);

/* --- for front ends; none of these waits --- */

/* The cluster's limits in bytes.  A reload may change them. */
uint32_t service_key_max(const struct service *service);
uint32_t service_value_max(const struct service *service);
/* The conditions or operations in one list of a transaction, and in all of its lists. */
uint32_t service_txn_list_max(const struct service *service);
uint32_t service_txn_members_max(const struct service *service);

uint64_t service_now_us(const struct service *service); /* the clock of a watch's deadline */

/* It costs four loads, so that every answer can have it. */
struct service_header {
    uint64_t cluster_id; /* the low half of the cluster's id */
    uint64_t member_id;
    uint64_t leader_id;      /* 0 if none is known */
    uint64_t leader_lost_us; /* 0 if there has been none */
    uint64_t term; /* Raft's, plus what restores have added to the revision, so it never falls */
};
struct service_header service_header(const struct service *service);

void service_node_view(const struct service *service, struct node_view *view_out);
void service_node_stats(const struct service *service, struct node_stats *stats_out);
struct warning_list;
void service_add_peer_warnings(const struct service *service, struct warning_list *list);
/* The members that this node knows, without their indexes. */
void service_known_members(const struct service *service, struct cluster_view *view_out);
/* In seconds since 1970; 0 if the node has no certificate. */
int64_t service_certificate_expires(const struct service *service);
void service_storage_stats(const struct service *service,
                           void (*each)(void *ctx, const char *name, uint64_t value), void *ctx);

/* 0 stands for what the storage plugin does not report. */
struct storage_size {
    uint64_t bytes;         /* in use */
    uint64_t total_bytes;   /* with the free space in its files */
    uint64_t limit_bytes;   /* as configured */
    uint64_t quota_bytes;   /* that limit, or less if its files would fill the disk first */
    uint64_t reserve_bytes; /* taken of the disk in advance, for deletes */
    uint64_t disk_bytes;
    bool has_files;
};
struct storage_size service_storage_size(const struct service *service);
/* Takes one of a plugin's statistics into `ctx`, which is a struct storage_size.  Any thread. */
void service_note_storage_size(void *ctx, const char *name, uint64_t value);
/* The bytes in use, or without them a guess; never 0. */
uint64_t service_storage_estimate(const struct service *service);

#endif
