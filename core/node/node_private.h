/* Private to core/node/node*.c: everything a running daemon consists of, in the order in which it
 * is opened. */
#ifndef NODE_NODE_PRIVATE_H
#define NODE_NODE_PRIVATE_H

#include <event2/event.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>

#include "admission/admission.h"
#include "conf/conf.h"
#include "net/links.h"
#include "node/size_limits.h"
#include "node/storage/applier.h"
#include "node/daemon_env.h"
#include "node/token_sync.h"
#include "datadir/auth_mark.h"
#include "datadir/client_urls.h"
#include "datadir/datadir.h"
#include "datadir/removal.h"
#include "node/node.h"
#include "node/storage/opener.h"
#include "node/plugins.h"
#include "overload/overload.h"
#include "replica/identity/identity.h"
#include "replica/replica.h"
#include "replica/stats.h"
#include "replica/warnings.h"
#include "node/serve/rest.h"
#include "node/serve/worker.h"
#include "trust/trust.h"

enum { NODE_MORE_MEMBERS = 8 /* that may join in one life, with descriptors for all */ };
enum { NODE_TRANSPORTS = 3 /* of http, peer and etcd */ };
enum { NODE_WORKERS_MAX = 64, NODE_EVENTS_MAX = 11 };

enum node_stop {
    NODE_RUNNING,
    NODE_RESIGNING, /* leadership is handed over */
    NODE_DRAINING,  /* what clients have asked is finished */
    NODE_QUIESCING, /* the write of the log that is under way ends */
    NODE_STOPPED
};

struct node;

/* Work beside the loop, for node__submit. */
struct node_job {
    struct env_job base;
    struct node *node;
    void (*work)(struct node *n), (*done)(struct node *n);
    bool is_busy;
};

/* Of node_cluster.c. */
struct node_cluster {
    /* Both are what was read or last submitted, and a job borrows them while their file is busy. */
    struct cluster_identity stored;
    struct datadir_identity dir;
    struct state_file identity_file, node_file;
};

struct node_keys_trouble {
    bool is_reported;
    char text[512];
};

/* What outlasts an in-process restart. A node restarts after it has joined, and when its storage
 * was corrupted, has lost data or has opened late. Each such life has a new struct node. */
struct life {
    const struct node_source *source;
    struct conf *conf; /* in force: that of the start, or its own from the last reload */
    struct access_board *access;
    struct overload *overload;
    struct plugins plugins; /* the transports, with their reloaded options and files */
    struct node_keys_trouble keys_trouble[NODE_TRANSPORTS];
    struct node_keys_trouble token_trouble;
    struct access_hash root_token; /* in force, if access.token_file is set */
    struct trust *trust;           /* NULL if no transport has certificates */
    unsigned root_token_epoch;     /* of the trust, when it was last asked about that token */
    bool has_access;               /* The board has the mode of the configuration. */
    bool demands_tokens;           /* By access.mode, or by the cluster if that is unset. */
    bool follows_cluster;          /* The mode is unset, and nobody has demanded tokens yet. */
    bool has_root_token, is_root_token_revoked;
    bool has_long_crl;
    struct opener *opener;           /* kept only if the storage has opened late */
    struct event_base *storage_base; /* the loop that the opener opens it for */
    uint64_t damaged_us;             /* when the storage was last corrupted; 0: never */

    bool is_first;
    bool is_anew;           /* the stored data is set aside when the storage is opened */
    bool was_gone;          /* the previous life lost its storage during the start */
    bool begins_again;      /* another life follows this one */
    bool forgets_cluster;   /* the next life asks to join an existing cluster */
    bool records_cluster;   /* it also notes that this cluster exists */
    bool resumes_bootstrap; /* the next life stops joining if its configuration allows that */
    bool resets;            /* the next life starts empty, unless the log has a write */
    bool wants_reload;      /* a SIGHUP waits for the running reload, or for the next life */
};

struct node {
    struct life *life;
    struct conf *conf;
    const struct settings *settings;
    struct identity identity;
    struct node_cluster cluster;
    struct removal_mark removal; /* until the storage has been emptied too */
    bool is_removed;             /* `removal` is yet to be written */
    bool lists_no_member;        /* at the removal, in cluster.peers */
    bool has_other_peers;        /* cluster.peers has changed since the first start */
    char cluster_text[33];       /* its id, for plugins */

    struct datadir *datadir;    /* NULL with --dev */
    const char *corrupted_file; /* A state file that the start found corrupted, or NULL. */
    char *backup_dir;
    bool had_empty_backup_dir;
    struct archive_host archive;
    uint64_t archive_bucket, archive_location; /* for the file ARCHIVE */
    struct state_file archive_file;            /* The replica schedules its writes. */
    /* The storage, or what stands in for it until the opener has it. */
    struct dkv_store *store;
    bool is_storage_away, is_storage_stuck; /* stuck: its plugin does not even return from open() */
    bool is_migrating;                      /* The backend has changed since the last start. */
    bool may_commit_in_apply;
    struct migration *migration; /* The opener's, once the storage is open; may be NULL. */
    char store_dir[PATH_MAX];    /* the folder in store/ that the storage uses, or empty */
    struct env *env;
    struct event_base *base; /* storage_base, if the storage lives on this thread */
    struct event *events[NODE_EVENTS_MAX], *timer; /* The timer is one of them. */
    size_t events_count;
    struct history *history;
    struct history_disk *history_disk; /* NULL without a data directory or a cluster */
    pthread_mutex_t history_lock, history_disk_lock;
    uint64_t history_version; /* that the workers were told of */
    struct applier *applier;
    struct kv_state state; /* of the storage, at start */
    struct replica *replica;
    struct links *links;         /* NULL: this node is alone */
    struct mailbox from_workers; /* of struct request */
    bool has_from_workers;
    /* For the workers, which may not ask the replica. */
    struct node_published {
        pthread_mutex_t lock; /* guards the rest; held for a copy only */
        struct node_view view;
        uint64_t turned_us;
        struct cluster_view members;
        struct node_stats stats;
        struct warning_list peer_warnings;
    } published;
    struct node_header header; /* the replica writes it, and any thread reads it */
    struct token_sync tokens;
    bool had_whole_tokens; /* in the last turn */
    struct auth_mark auth_mark, closed_mark;
    struct rest *rest; /* threads.workers = 0 */
    struct worker *workers[NODE_WORKERS_MAX];
    size_t workers_count;
    uint32_t connections_max;      /* of clients, for each server */
    char etcd_url[MEMBER_URL_MAX]; /* "" without etcd.listen */
    struct client_urls urls;
    uint64_t urls_due_us;

    struct admission *admission;
    uint32_t key_max, value_max; /* of writes; every member that was met holds them */

    struct node_monitor *monitor;
    uint64_t reported_roles;
    char role_text[192]; /* for the service manager and for a failed assertion */

    /* A look at the addresses of the configuration, beside the loop. */
    struct node_job addresses_job;
    atomic_bool addresses_are_left; /* the node closes */

    struct node_reload {
        struct node_job job; /* It owns the rest while it is busy. */
        struct conf *conf;
        struct access_hash first; /* of access.token_file */
        bool has_first;
    } reload;
    struct node_token_file {
        struct node_job job; /* It owns the rest while it is busy. */
        char *path;
        struct access_hash hash;
        struct dkv_error err;
    } token_file;
    struct node_job keys_job; /* of the transports; see node_certificates.c */
    struct node_trust *trust; /* NULL if that of the life is */
    struct node_revoked *revoked;

    atomic_int verdict; /* as kv_reader_open's; on any thread */
    bool begins_anew;   /* is_anew of the next life */
    bool is_gone;       /* was_gone of the next life */
    uint64_t begun_us;

    enum node_stop stop;
    uint64_t stop_deadline_us;
    int exit_code;
};

/* node.c */
int node__start_log(const struct settings *settings, struct dkv_error *err);
void node__configure_replica(struct node *n, struct replica_config *config_out);

/* node_loop.c */
struct event_base *node__new_base(void); /* for one thread; cannot fail */
void node__open_loop(struct node *n);
void node__close_loop(struct node *n);
/* The event is not added yet, gets the node as its argument, and is freed with the loop. */
struct event *node__new_event(struct node *n, int fd, short what, event_callback_fn callback);
/* The job is busy until just before done(), which may be NULL. */
void node__submit(struct node *n, enum env_queue queue, struct node_job *job,
                  void (*work)(struct node *n), void (*done)(struct node *n));
void node__watch_mail(struct node *n);
void node__run_loop(struct node *n);
/* The last that came in this life; later ones wait for the next. */
void node__hear_signals(struct node *n);
void node__stop(struct node *n, int exit_code);
void node__begin_anew(struct node *n);  /* the storage is damaged */
void node__begin_again(struct node *n); /* it has lost something, or is there at last */

/* node_serve.c */
/* Opens the transports and etcd's module, unless an earlier life has. */
int node__open_plugins(struct node *n, struct dkv_error *err);
int node__open_rest(struct node *n, struct dkv_error *err);
void node__close_rest(struct node *n);

/* node_limits.c */
struct rest_limits node__rest_limits(const struct node *n);
struct replica_limits node__replica_limits(const struct node *n);
/* Of this node alone, with the storage and its state as they were at the start. */
struct size_limits node__size_limits(const struct node *n);
uint64_t node__free_disk_bytes(void *ctx);                         /* as in struct replica_ops */
int node__check_unused_storages(void *ctx, struct dkv_error *err); /* likewise */
void node__find_store_dir(struct node *n);
int node__reserve_descriptors(struct node *n, struct dkv_error *err);
void node__adopt_limits(struct node *n); /* after a change of the settings */
void node__set_size_limits(void *ctx, uint32_t key_max, uint32_t value_max); /* ctx is the node */

/* node_storage.c */
/* DKV_ECANCELED: the process was asked to stop. */
int node__find_storage(struct node *n, struct dkv_error *err); /* before the loop is opened */
int node__open_storage(struct node *n, struct dkv_error *err); /* after */
/* Whether the start failed because the storage, which was open, cannot be reached any more.  Then the node
 * begins again, unless it was asked to stop. */
bool node__storage_is_gone(struct node *n, int status, const struct dkv_error *err);
void node__watch_storage(struct node *n); /* each turn of the loop */
raft_index node__sync_storage(void *ctx);
bool node__is_storage_intact(void *ctx);

/* node_archive.c */
int node__open_archive(struct node *n, struct dkv_error *err);
void node__cancel_archive(
    struct node *n); /* before the env closes, whose jobs wait for the bucket */
void node__close_archive(struct node *n); /* after the replica */

/* node_backup.c */
char *node__backup_dir(const struct settings *settings); /* Gives the path. */
const char *node__storage_dir(const struct node *n);
struct backup_host node__backup_host(struct node *n);
/* Whether backup.dir has some that a new cluster must not pass over.  It blocks. */
/* `pass_over_out` is "" unless archive.restore = no is a leftover (archive/marker.h). */
bool node__has_scheduled_backups(const struct node *n,
                                 char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1]);
struct archive_marking node__marking(const struct node *n);
int node__restore(void *ctx, const char *path, struct kv_state *state_out, struct dkv_error *err);
void node__close_storage(struct node *n);

/* node_revoked.c */
void node__record_revoked(struct node *n); /* each turn of the loop */
void node__close_revoked(struct node *n);  /* before the storage; free() it after the replica */

/* node_history.c */
void node__open_history(struct node *n, struct kv_history_hooks *hooks_out);
void node__close_history(struct node *n);
void node__limit_history(struct node *n, const struct settings_history *limits);
void node__wake_followers(struct node *n); /* each turn of the loop */

/* node_access.c */
int node__open_access(struct node *n, struct dkv_error *err);
void node__set_access(struct node *n, const struct access_hash *root_token); /* NULL: none */
void node__reload_token(struct node *n);                                     /* beside the loop */
void node__tell_access(const struct node *n); /* warns if nobody gets in */
void node__watch_access(struct node *n);      /* before each turn of the replica */

/* node_rejoin.c */
void node__leave_cluster(struct node *n);  /* It was removed. */
void node__record_removal(struct node *n); /* once the log is closed */
int node__delete_large_copy(struct node *n, struct dkv_error *err);
int node__check_unwritten(struct node *n, struct dkv_error *err); /* before the log is opened */
/* At the start, before and after the storage is opened. They do nothing unless it was removed. */
int node__set_data_aside(struct node *n, const struct datadir_identity *configured,
                         struct dkv_error *err);
int node__finish_removal(struct node *n, struct dkv_error *err);

/* node_reload.c */
void node__reload(struct node *n);            /* answers in the log, later */
void node__show_conf(struct conf *conf);      /* at GET /config */
void node__apply_latest_conf(struct node *n); /* what an earlier life has reloaded */
void node__set_log_levels(const struct conf_log_levels *levels);

/* node_certificates.c */
void node__attach_trust(struct life *life);   /* once, when the transports are open */
void node__list_certificates(struct node *n); /* not while keys are being read */
void node__watch_keys(struct node *n);
/* Beside the loop.  With the options in conf, which gets the errors; NULL: only if the files have changed. */
void node__read_keys(struct node *n, struct conf *conf);

/* node_trust.c */
int node__open_trust(struct node *n, struct dkv_error *err);     /* before the first connection */
void node__close_trust(struct node *n);                          /* after the env and the replica */
const struct state_file *node__trust_file(const struct node *n); /* NULL without TLS */
/* Sends each peer what is new, and all to the one that has reconnected, unless that is 0. */
void node__send_trust(struct node *n, uint64_t reconnected);
void node__receive_trust(struct node *n, uint64_t from, const struct blob *lines);

/* node_peers.c */
extern const struct replica_ops node__replica_ops;
int node__open_peers(struct node *n, struct dkv_error *err);
void node__follow_members(struct node *n); /* connects to who came, forgets who went */

/* node_disk.c; as in struct replica_ops. */
void node__measure_disk(void *ctx, struct replica_disk *disk_out);

/* node_monitor.c */
/* As in struct replica_ops. */
uint64_t node__storage_bytes(void *ctx);
bool node__storage_has_files(void *ctx, uint64_t *spare_bytes_out);
void node__open_monitor(struct node *n);  /* free() closes it, after the workers and the env */
void node__monitor(struct node *n);       /* each turn of the loop */
void node__report_status(struct node *n); /* to the service manager, if it has changed */
void node__measure(const struct node *n, struct node_stats *stats_out);

/* node_cluster.c */
int node__read_cluster_identity(struct node *n, struct dkv_error *err); /* at the start */
void node__open_urls(struct node *n);                                   /* before the first hello */
void node__store_urls(struct node *n);                                  /* each turn of the loop */
void node__store_cluster(struct node *n);                               /* each turn of the loop */
/* A file whose last write has failed, or NULL. */
const struct state_file *node__failing_state_file(const struct node *n);
/* Writes what a NET_JOINED answer says, and blocks for that. */
int node__store_joined_cluster(struct node *n, const struct net_hello_answer *answer);

/* node_backend.c */
void node__tell_role(struct node *n);
extern const struct service_backend_ops node__local_ops; /* for REST on the raft thread */
extern const struct service_backend_ops node__worker_ops;
bool node__take_requests(struct node *n); /* from the workers */
void node__publish(struct node *n);
void node__publish_stats(struct node *n);

#endif
