/* Every status of the core. Those of the plugin ABI are in dkv/types.h, and can reach every front
 * end.
 *
 * The last column names the front ends that need a row for the status in their table of errors,
 * which tests/unit/api/test_statuses.c checks. */
#ifndef BASE_STATUS_H
#define BASE_STATUS_H

enum status_reach {
    TO_CALLER = 0, /* The caller handles it, so it reaches no table. */
    TO_NATIVE = 1 << 0,
    TO_HRAFTD = 1 << 1,
    TO_ETCD = 1 << 2,
    TO_ALL = TO_NATIVE | TO_HRAFTD | TO_ETCD
};

/* clang-format off */

/* These travel between nodes of different versions, so their numbers never change. */
#define STATUS_WIRE_MAP(X)                                                                         \
    /* A request to the replica (replica/request.h) was certainly not carried out. */              \
    X(REQUEST_EOUTDATED, -2302, TO_ALL)  /* The tokens that admitted it were old. */               \
    X(REQUEST_EFENCED, -2310, TO_ALL)    /* This cluster has met an older one. */                  \
    X(REQUEST_EDEADLINES, -2340, TO_ALL) /* It would exceed cluster.max_deadlines. */              \
    X(REQUEST_ERESTORING, -2394, TO_ALL) /* A backup is being restored. */                         \
                                                                                                   \
    /* Raft's store has failed. A change of members passes this on. */                             \
    X(RAFT_EFATAL, -2005, TO_NATIVE)                                                               \
                                                                                                   \
    /* A backup file is refused. */                                                                \
    X(KV_BACKUP_EFOREIGN, -2390, TO_NATIVE)   /* It is no backup of dkv. */                        \
    X(KV_BACKUP_ETRUNCATED, -2391, TO_NATIVE)                                                      \
    X(KV_BACKUP_EDAMAGED, -2392, TO_NATIVE)                                                        \
    X(KV_BACKUP_ENEWER, -2393, TO_NATIVE)     /* A later version has written it. */                \
                                                                                                   \
    /* A backup or restore has failed, and the content is as it was. */                            \
    X(BACKUP_ELIMITS, -2395, TO_NATIVE)             /* The backup exceeds the cluster's limits. */ \
    X(BACKUP_EREFUSED, -2396, TO_NATIVE)              /* The restore is not possible now. */       \
    X(BACKUP_EFAILED, -2397, TO_NATIVE | TO_ETCD)     /* I/O failed, or the session expired. */    \
    X(BACKUP_EIMPOSSIBLE, -2398, TO_NATIVE | TO_ETCD) /* The storage cannot do it. */

/* The compiler numbers these, so they must be neither sent nor stored. */
#define STATUS_LOCAL_MAP(X)                                                                        \
    /* Raft refuses an event. */                                                                   \
    X(RAFT_ENOTLEADER, TO_CALLER) /* See raft_status().leader. */                                  \
    X(RAFT_ELIMIT, TO_CALLER)     /* The log has reached uncommitted_bytes_max. */                 \
    X(RAFT_EBUSY, TO_CALLER)      /* The leader is too new, hands over, or changes members. */     \
    X(RAFT_ESTALE, TO_CALLER)     /* It belongs to an older term, or to something that is over. */ \
                                                                                                   \
    /* Stored data cannot be used. */                                                              \
    X(STATUS_EFOREIGN, TO_CALLER)    /* It is of another cluster or node, or a newer version. */   \
    X(ARCHIVE_EKEY, TO_CALLER)       /* No key of this node decrypts the object. */                \
    X(KV_EELSEWHERE, TO_CALLER)      /* It belongs to another data directory. */                   \
    X(KV_EDAMAGED, TO_CALLER)        /* A stored record is damaged. */                             \
    X(KV_RESTORE_ESOURCE, TO_CALLER) /* The backup that an entry names cannot be read. */          \
                                                                                                   \
    /* A pass in core/kv ends early. */                                                            \
    X(KV_EYIELD, TO_CALLER)      /* The budget is spent. */                                        \
    X(KV_EREFUSED, TO_CALLER)    /* The transaction has a refusal as its outcome. */               \
    X(MACHINE__EFULL, TO_CALLER) /* The overlay is full, so this entry begins the next part. */    \
                                                                                                   \
    /* This node does not serve the operation. */                                                  \
    X(SERVICE_EAWAY, TO_ALL)                   /* The storage does not answer. */                  \
    X(SERVICE_EGONE, TO_ALL)                   /* The client has left. */                          \
    X(SERVICE_ESTARTING, TO_ALL)       /* A stale read would show less than before the restart. */ \
    X(SERVICE_EREBUILDING, TO_ALL)             /* The storage is being rebuilt. */                 \
    X(SERVICE_EUNORDERED, TO_NATIVE | TO_ETCD) /* The storage cannot list keys in order. */        \
    X(SERVICE_EPROBES, TO_NATIVE | TO_ETCD)    /* Too many probes are waiting. */                  \
    X(SERVICE_ELEADERLESS, TO_CALLER)          /* A probe found that no leader is known. */        \
                                                                                                   \
    /* Access is denied. */                                                                        \
    X(SERVICE_EUNAUTHENTICATED, TO_ALL) /* The credentials belong to no valid token. */            \
    X(SERVICE_ETOKENS_BEHIND, TO_ALL)   /* The same, but this node may lack some tokens. */        \
    X(SERVICE_EFORBIDDEN, TO_ALL)       /* The token lacks a right: see op->denial. */             \
    X(SERVICE_ERATE_LIMITED, TO_ALL)    /* The client exceeds max_writes: see op->limit. */        \
                                                                                                   \
    /* A login, or a change of users and roles, is refused; api/rest/auth.c has the texts. */      \
    X(ACCESS_EUSER_EMPTY, TO_NATIVE | TO_ETCD)                                                     \
    X(ACCESS_EROLE_EMPTY, TO_NATIVE | TO_ETCD)                                                     \
    X(ACCESS_ENAME, TO_NATIVE | TO_ETCD)                                                           \
    X(ACCESS_EPASSWORD_TOO_LONG, TO_NATIVE | TO_ETCD)                                              \
    X(ACCESS_ERANGE, TO_NATIVE | TO_ETCD)                                                          \
    X(ACCESS_EUSER_EXISTS, TO_NATIVE | TO_ETCD)                                                    \
    X(ACCESS_EROLE_EXISTS, TO_NATIVE | TO_ETCD)                                                    \
    X(ACCESS_ENO_USER, TO_NATIVE | TO_ETCD)                                                        \
    X(ACCESS_ENO_ROLE, TO_NATIVE | TO_ETCD)                                                        \
    X(ACCESS_EROLE_NOT_GRANTED, TO_NATIVE | TO_ETCD)                                               \
    X(ACCESS_ENO_PERMISSION, TO_NATIVE | TO_ETCD)                                                  \
    X(ACCESS_ENO_ROOT_USER, TO_NATIVE | TO_ETCD)                                                   \
    X(ACCESS_ENO_ROOT_ROLE, TO_NATIVE | TO_ETCD)                                                   \
    X(ACCESS_EROOT_NEEDED, TO_NATIVE | TO_ETCD)                                                    \
    X(SERVICE_EUSERS_GUARDED, TO_NATIVE | TO_ETCD)                                                 \
    X(SERVICE_EAUTH_OFF, TO_NATIVE | TO_ETCD)                                                      \
    X(SERVICE_ELOGIN, TO_NATIVE | TO_ETCD)                                                         \
    X(SERVICE_ECERTIFICATE_ONLY, TO_NATIVE | TO_ETCD)                                              \
    X(SERVICE_EPASSWORDS_BUSY, TO_NATIVE | TO_ETCD)                                                \
    X(SERVICE_ENO_BCRYPT, TO_NATIVE | TO_ETCD)                                                     \
                                                                                                   \
    /* The revision cannot be read. */                                                             \
    X(HISTORY_ECOMPACTED, TO_ALL)           /* It is below the floor. */                           \
    X(HISTORY_EREPLACED, TO_ALL)          /* A snapshot replaces the content, or did meanwhile. */ \
    X(HISTORY_EFETCHING, TO_ALL)            /* This node is fetching it from its peers. */         \
    X(SERVICE_EFUTURE, TO_NATIVE | TO_ETCD) /* No node has given it. */                            \
                                                                                                   \
    /* The request is not valid. */                                                                \
    X(SERVICE_EKEY_EMPTY, TO_ALL)                                                                  \
    X(SERVICE_EKEY_RESERVED, TO_ALL)              /* The key begins with a zero byte. */           \
    X(SERVICE_EKEY_TOO_LONG, TO_ALL)              /* See service_key_max. */                       \
    X(SERVICE_EVALUE_TOO_LONG, TO_ALL)            /* See service_value_max. */                     \
    X(SERVICE_ETXN_TOO_LARGE, TO_ALL)             /* See KV_TXN_BYTES_MAX. */                      \
    X(SERVICE_ETTL, TO_NATIVE | TO_ETCD)          /* It is 0, or exceeds KV_TTL_MS_MAX. */         \
    X(SERVICE_ETOO_MANY_OPS, TO_NATIVE | TO_ETCD) /* See KV_TXN_{LIST,MEMBERS}_MAX. */             \
    X(SERVICE_ETOO_DEEP, TO_NATIVE | TO_ETCD)     /* See KV_TXN_DEPTH_MAX. */                      \
    X(SERVICE_EVALUE_GIVEN, TO_ETCD)              /* It conflicts with KV_PUT_IGNORE_VALUE. */     \
    X(SERVICE_ELEASE_GIVEN, TO_ETCD)              /* It conflicts with KV_PUT_IGNORE_LEASE. */     \
    X(SERVICE_ETOKENS_TOO_LARGE, TO_NATIVE | TO_ETCD) /* See service_tokens_max. */                \
    X(SERVICE_EANSWER_TOO_LARGE, TO_NATIVE)       /* See service_txn.on_progress. */               \
                                                                                                   \
    /* The state does not allow it: these are the refusals of enum kv_txn_outcome. */              \
    X(SERVICE_ENO_LEASE, TO_NATIVE | TO_ETCD)                                                      \
    X(SERVICE_ELEASE_EXISTS, TO_NATIVE | TO_ETCD)                                                  \
    X(SERVICE_ELEASE_FULL, TO_NATIVE | TO_ETCD)                                                    \
    X(SERVICE_ENOT_OWNER, TO_NATIVE | TO_ETCD)                                                     \
    X(SERVICE_ENO_KEY, TO_ETCD)                                                                    \
    X(SERVICE_ETOO_MANY_CHANGES, TO_ALL)                                                           \
    X(SERVICE_EKEY_REUSED, TO_NATIVE | TO_HRAFTD)                                                  \
    X(SERVICE_EOUT_OF_BOUNDS, TO_NATIVE)                                                           \
    X(SERVICE_ENO_SEQUENCE, TO_NATIVE)                                                             \
    X(SERVICE_EPREFIX_TOO_LONG, TO_NATIVE) /* The keys of an append would be too long. */          \
    X(SERVICE_ENOT_A_NUMBER, TO_NATIVE)                                                            \
    X(SERVICE_ELOCK_HELD, TO_ALL)               /* A put would take a lock off its lease. */       \
    X(SERVICE_ENAME_TAKEN, TO_NATIVE | TO_ETCD) /* The other API has a lock of that name. */       \
                                                                                                   \
    /* A wait or an attempt at a lock ends. */                                                     \
    X(SERVICE_ETOO_MANY_WAITING, TO_NATIVE) /* There is no room for another waiter. */             \
    X(SERVICE_EWAIT_OVER, TO_CALLER)        /* The deadline has passed. */                         \
    X(SERVICE_ELOCKED, TO_CALLER)           /* Another lease has the key, or waits for it. */      \
    X(SERVICE_ECANDIDATE_GONE, TO_ETCD)     /* The key of a waiting candidate was deleted. */      \
    X(SERVICE_ENO_CANDIDATE, TO_ETCD)       /* The election has no key. */                         \
    X(SERVICE_ELOCK_GONE, TO_CALLER)        /* No lock has this fencing token. */                  \
                                                                                                   \
    /* etcd's API refuses a call; api/etcd/errors.c has the texts. */                              \
    X(ETCD_EMALFORMED, TO_ETCD)                                                                    \
    X(ETCD_EINCOMPLETE, TO_ETCD)                                                                   \
    X(ETCD_ECOMPRESSED, TO_ETCD)                                                                   \
    X(ETCD_EBAD_GZIP, TO_ETCD)                                                                     \
    X(ETCD_ENOT_LEADER, TO_ETCD)                                                                   \
    X(ETCD_ENOT_ELECTED, TO_ETCD)                                                                  \
    X(ETCD_ENO_LEADER_KEY, TO_ETCD)                                                                \
    X(ETCD_EDUPLICATE_KEY, TO_ETCD)                                                                \
    X(ETCD_ESORT, TO_ETCD)                                                                         \
    X(ETCD_ESTREAM_ORDER, TO_ETCD)                                                                 \
    X(ETCD_ESTREAM_FILTER, TO_ETCD)                                                                \
    X(ETCD_ENO_PERMISSION, TO_ETCD)                                                                \
    X(ETCD_ENO_USER, TO_ETCD)                                                                      \
    X(ETCD_EBAD_TRANSFEREE, TO_ETCD)                                                               \
    X(ETCD_ESLOW_REQUEST, TO_ETCD)                                                                 \
    X(ETCD_ETOO_MANY_WATCHES, TO_ETCD)                                                             \
                                                                                                   \
    /* A write through etcd's API has taken effect, or may have. */                                \
    X(ETCD_ETIMED_OUT, TO_ETCD)                                                                    \
    X(ETCD_ERESULTS_TOO_LARGE, TO_ETCD)                                                            \
    X(ETCD_ERESULTS_COMPACTED, TO_ETCD)

enum {
#define STATUS_WIRE(name, number, reach) name = (number),
#define STATUS_LOCAL(name, reach)        name,
    STATUS_WIRE_MAP(STATUS_WIRE)
    STATUS_LOCAL_BASE = -4000,
    STATUS_LOCAL_MAP(STATUS_LOCAL)
#undef STATUS_WIRE
#undef STATUS_LOCAL
};

/* clang-format on */

#endif
