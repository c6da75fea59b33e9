#include "api/etcd/errors.h"

#include "base/assert.h"
#include "service/read/revisions.h"

/* Clients compare status and text byte for byte.  Texts without this prefix are dkv's own. */
#define ETCD "etcdserver: "

static const char too_large[] = ETCD "request is too large";
static const char too_many[] = ETCD "too many requests";
static const char too_many_ops[] = ETCD "too many operations in txn request";
static const char denied[] = ETCD "permission denied";
static const char timed_out[] = ETCD "request timed out";
static const char stopped[] = ETCD "server stopped";

static const struct {
    int status;
    struct etcd_error error;
} errors[] = {
    {SERVICE_EKEY_EMPTY, {GRPC_INVALID_ARGUMENT, ETCD "key is not provided"}},
    {SERVICE_EKEY_RESERVED,
     {GRPC_INVALID_ARGUMENT, "dkv: keys that begin with a zero byte are reserved"}},
    {ETCD_EDUPLICATE_KEY, {GRPC_INVALID_ARGUMENT, ETCD "duplicate key given in txn request"}},
    {ETCD_ESORT, {GRPC_INVALID_ARGUMENT, ETCD "invalid sort option"}},
    {SERVICE_ETOO_MANY_OPS, {GRPC_INVALID_ARGUMENT, too_many_ops}},
    {SERVICE_ETOO_DEEP, {GRPC_INVALID_ARGUMENT, too_many_ops}},
    {DKV_ETOOBIG, {GRPC_INVALID_ARGUMENT, too_large}},
    {SERVICE_EKEY_TOO_LONG, {GRPC_INVALID_ARGUMENT, too_large}},
    {SERVICE_EVALUE_TOO_LONG, {GRPC_INVALID_ARGUMENT, too_large}},
    {SERVICE_ETXN_TOO_LARGE, {GRPC_INVALID_ARGUMENT, too_large}},
    {SERVICE_ETOO_MANY_CHANGES, {GRPC_INVALID_ARGUMENT, too_large}},
    {SERVICE_ELEASE_FULL, {GRPC_INVALID_ARGUMENT, too_large}},
    {SERVICE_ELOCK_HELD,
     {GRPC_FAILED_PRECONDITION,
      "dkv: the key is a held lock, and this write would take it off its lease"}},
    {SERVICE_ENAME_TAKEN,
     {GRPC_FAILED_PRECONDITION,
      "dkv: the lock of this name is held through the REST API; try again"}},
    {SERVICE_ENO_KEY, {GRPC_INVALID_ARGUMENT, ETCD "key not found"}},
    {SERVICE_EVALUE_GIVEN, {GRPC_INVALID_ARGUMENT, ETCD "value is provided"}},
    {SERVICE_ELEASE_GIVEN, {GRPC_INVALID_ARGUMENT, ETCD "lease is provided"}},
    {SERVICE_ELOGIN,
     {GRPC_INVALID_ARGUMENT, ETCD "authentication failed, invalid user ID or password"}},
    {ETCD_ENO_USER, {GRPC_INVALID_ARGUMENT, ETCD "user name is empty"}},
    {ACCESS_EUSER_EMPTY, {GRPC_INVALID_ARGUMENT, ETCD "user name is empty"}},
    {ACCESS_EROLE_EMPTY, {GRPC_INVALID_ARGUMENT, ETCD "role name is empty"}},
    {ACCESS_ENAME,
     {GRPC_INVALID_ARGUMENT,
      "dkv: a name has at most 250 bytes of UTF-8, and no string has a zero byte"}},
    {ACCESS_EPASSWORD_TOO_LONG, {GRPC_UNKNOWN, "bcrypt: password length exceeds 72 bytes"}},
    {ACCESS_ERANGE, {GRPC_INVALID_ARGUMENT, ETCD "invalid auth management"}},
    {ACCESS_EUSER_EXISTS, {GRPC_FAILED_PRECONDITION, ETCD "user name already exists"}},
    {ACCESS_EROLE_EXISTS, {GRPC_FAILED_PRECONDITION, ETCD "role name already exists"}},
    {ACCESS_ENO_USER, {GRPC_FAILED_PRECONDITION, ETCD "user name not found"}},
    {ACCESS_ENO_ROLE, {GRPC_FAILED_PRECONDITION, ETCD "role name not found"}},
    {ACCESS_EROLE_NOT_GRANTED, {GRPC_FAILED_PRECONDITION, ETCD "role is not granted to the user"}},
    {ACCESS_ENO_PERMISSION,
     {GRPC_FAILED_PRECONDITION, ETCD "permission is not granted to the role"}},
    {ACCESS_ENO_ROOT_USER, {GRPC_FAILED_PRECONDITION, ETCD "root user does not exist"}},
    {ACCESS_ENO_ROOT_ROLE, {GRPC_FAILED_PRECONDITION, ETCD "root user does not have root role"}},
    {ACCESS_EROOT_NEEDED, {GRPC_INVALID_ARGUMENT, ETCD "invalid auth management"}},
    {SERVICE_EUSERS_GUARDED,
     {GRPC_PERMISSION_DENIED,
      "dkv: this node has access.token_file, so only an admin's token may change "
      "users and roles; use dkvctl with it"}},
    {SERVICE_ECERTIFICATE_ONLY,
     {GRPC_UNKNOWN, "auth: authentication failed, password was given for no password user"}},
    {SERVICE_EPASSWORDS_BUSY,
     {GRPC_UNAVAILABLE, "dkv: too many requests wait for a password check; try again"}},
    {SERVICE_ENO_BCRYPT, {GRPC_UNIMPLEMENTED, "dkv: this node's libcrypt has no bcrypt"}},
    {ETCD_ENO_PERMISSION, {GRPC_INVALID_ARGUMENT, ETCD "permission not given"}},
    {SERVICE_ETOKENS_TOO_LARGE,
     {GRPC_RESOURCE_EXHAUSTED,
      "dkv: users, roles and tokens together may take 512 KiB, and at most cluster.value_max"}},
    {SERVICE_ENO_LEASE, {GRPC_NOT_FOUND, ETCD "requested lease not found"}},
    {SERVICE_EFORBIDDEN, {GRPC_PERMISSION_DENIED, denied}},
    {SERVICE_ENOT_OWNER, {GRPC_PERMISSION_DENIED, denied}},
    {DKV_ENOSPC, {GRPC_RESOURCE_EXHAUSTED, ETCD "mvcc: database space exceeded"}},
    {DKV_ENOMEM, {GRPC_RESOURCE_EXHAUSTED, too_many}},
    {SERVICE_ERATE_LIMITED, {GRPC_RESOURCE_EXHAUSTED, too_many}},
    {REQUEST_EDEADLINES, {GRPC_RESOURCE_EXHAUSTED, too_many}},
    {ETCD_ETOO_MANY_WATCHES,
     {GRPC_RESOURCE_EXHAUSTED, "dkv: this node has as many watches as etcd.max_watches allows"}},
    {ETCD_ERESULTS_TOO_LARGE,
     {GRPC_UNKNOWN, "dkv: the write took effect, but its results exceed etcd.max_response_bytes"}},
    {ETCD_ERESULTS_COMPACTED,
     {GRPC_UNKNOWN, "dkv: the write took effect, but its results have left history.max_size"}},
    {SERVICE_ELEASE_EXISTS, {GRPC_FAILED_PRECONDITION, ETCD "lease already exists"}},
    {DKV_ENOTSUP, {GRPC_FAILED_PRECONDITION, ETCD "not capable"}},
    {SERVICE_EAUTH_OFF, {GRPC_FAILED_PRECONDITION, ETCD "authentication is not enabled"}},
    {ETCD_EBAD_TRANSFEREE, {GRPC_FAILED_PRECONDITION, ETCD "bad leader transferee"}},
    {ETCD_ENOT_LEADER, {GRPC_FAILED_PRECONDITION, ETCD "not leader"}},
    {SERVICE_ECANDIDATE_GONE, {GRPC_UNKNOWN, "mutex: session is expired"}},
    {SERVICE_ENO_CANDIDATE, {GRPC_UNKNOWN, "election: no leader"}},
    {ETCD_ENOT_ELECTED, {GRPC_UNKNOWN, "election: not leader"}},
    {ETCD_ENO_LEADER_KEY, {GRPC_UNKNOWN, "\"leader\" field must be provided"}},
    {SERVICE_ECOMPACTED, {GRPC_OUT_OF_RANGE, ETCD "mvcc: required revision has been compacted"}},
    {SERVICE_EFUTURE, {GRPC_OUT_OF_RANGE, ETCD "mvcc: required revision is a future revision"}},
    {SERVICE_ETTL, {GRPC_OUT_OF_RANGE, ETCD "too large lease TTL"}},
    {ETCD_ECOMPRESSED, {GRPC_UNIMPLEMENTED, "dkv: the only supported grpc-encoding is gzip"}},
    {ETCD_EBAD_GZIP, {GRPC_INTERNAL, "dkv: the compressed message is not valid gzip"}},
    {ETCD_ESTREAM_ORDER, {GRPC_UNIMPLEMENTED, "RangeStream does not support custom sort orders"}},
    {ETCD_ESTREAM_FILTER, {GRPC_UNIMPLEMENTED, "RangeStream does not support revision filters"}},
    {SERVICE_EUNORDERED,
     {GRPC_UNIMPLEMENTED, "dkv: this node's storage plugin cannot list keys in order"}},
    {BACKUP_EIMPOSSIBLE,
     {GRPC_UNIMPLEMENTED, "dkv: this node's storage plugin cannot make a backup"}},
    {ETCD_EMALFORMED, {GRPC_INTERNAL, "dkv: the request is not a valid message of its type"}},
    {ETCD_EINCOMPLETE, {GRPC_INTERNAL, "dkv: the request has ended before its message"}},
    {ETCD_ESLOW_REQUEST,
     {GRPC_INTERNAL, "dkv: the request did not arrive within http.body_timeout"}},
    {DKV_EIO, {GRPC_INTERNAL, "dkv: the storage has failed; see the log of the node"}},
    {BACKUP_EFAILED, {GRPC_INTERNAL, "dkv: the backup has failed; see the log of the node"}},
    {DKV_EUNAVAIL, {GRPC_UNAVAILABLE, ETCD "no leader"}},
    {ETCD_ETIMED_OUT, {GRPC_UNAVAILABLE, timed_out}},
    {DKV_EUNCERTAIN, {GRPC_UNAVAILABLE, timed_out}},
    {SERVICE_EUNAUTHENTICATED, {GRPC_UNAUTHENTICATED, ETCD "invalid auth token"}},
    {SERVICE_EGONE, {GRPC_CANCELED, "context canceled"}},

    /* Clients try another node after these, so the request must have had no effect. */
    {DKV_ECANCELED, {GRPC_UNAVAILABLE, stopped}},
    {DKV_ECORRUPT, {GRPC_UNAVAILABLE, stopped}},
    {DKV_ELOST, {GRPC_UNAVAILABLE, stopped}},
    {DKV_ENOENT, {GRPC_UNAVAILABLE, stopped}},
    {DKV_EINVAL, {GRPC_UNAVAILABLE, stopped}},
    {DKV_EPERM, {GRPC_UNAVAILABLE, stopped}},
    {REQUEST_EOUTDATED, {GRPC_UNAVAILABLE, stopped}},
    {REQUEST_EFENCED, {GRPC_UNAVAILABLE, stopped}},
    {REQUEST_ERESTORING, {GRPC_UNAVAILABLE, stopped}},
    {SERVICE_EAWAY, {GRPC_UNAVAILABLE, stopped}},
    {SERVICE_ESTARTING, {GRPC_UNAVAILABLE, stopped}},
    {SERVICE_EREBUILDING, {GRPC_UNAVAILABLE, stopped}},
    {SERVICE_EREPLACED, {GRPC_UNAVAILABLE, stopped}},
    {HISTORY_EFETCHING, {GRPC_UNAVAILABLE, stopped}},
    {SERVICE_EPROBES, {GRPC_UNAVAILABLE, stopped}},
    {SERVICE_ETOKENS_BEHIND, {GRPC_UNAVAILABLE, stopped}},
};

struct etcd_error etcd_error_of(int status)
{
    /* A plugin or a newer leader may give any number. */
    static const struct etcd_error unexpected = {
        GRPC_UNAVAILABLE, "dkv: unexpected failure; a write may or may not take effect"};

    dkv_assert(status != DKV_OK);
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        if (errors[i].status == status)
            return errors[i].error;
    }
    return unexpected;
}

const struct etcd_code etcd_codes[] = {
    [GRPC_OK] = {"OK", 200, "OK"},
    [GRPC_CANCELED] = {"Canceled", 499, "Client Closed Request"},
    [GRPC_UNKNOWN] = {"Unknown", 500, "Internal Server Error"},
    [GRPC_INVALID_ARGUMENT] = {"InvalidArgument", 400, "Bad Request"},
    [GRPC_DEADLINE_EXCEEDED] = {"DeadlineExceeded", 504, "Gateway Timeout"},
    [GRPC_NOT_FOUND] = {"NotFound", 404, "Not Found"},
    [GRPC_PERMISSION_DENIED] = {"PermissionDenied", 403, "Forbidden"},
    [GRPC_RESOURCE_EXHAUSTED] = {"ResourceExhausted", 429, "Too Many Requests"},
    [GRPC_FAILED_PRECONDITION] = {"FailedPrecondition", 412, "Precondition Failed"},
    [GRPC_OUT_OF_RANGE] = {"OutOfRange", 400, "Bad Request"},
    [GRPC_UNIMPLEMENTED] = {"Unimplemented", 501, "Not Implemented"},
    [GRPC_INTERNAL] = {"Internal", 500, "Internal Server Error"},
    [GRPC_UNAVAILABLE] = {"Unavailable", 503, "Service Unavailable"},
    [GRPC_UNAUTHENTICATED] = {"Unauthenticated", 401, "Unauthorized"},
};
