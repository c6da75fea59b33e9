/* From a status of the service or of this module to gRPC's status and etcd's text.  Pure. */
#ifndef API_ETCD_ERRORS_H
#define API_ETCD_ERRORS_H

enum grpc_code {
    GRPC_OK = 0,
    GRPC_CANCELED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_UNAUTHENTICATED = 16
};

enum {
    ETCD_EMALFORMED = -2500,
    ETCD_EINCOMPLETE = -2501,
    ETCD_ECOMPRESSED = -2502,
    ETCD_EDUPLICATE_KEY = -2503,
    ETCD_ESORT = -2504,
    ETCD_EPAST_IN_WRITE = -2505,
    ETCD_ESTREAM_ORDER = -2506,
    ETCD_ESTREAM_FILTER = -2507,
    ETCD_ETIMED_OUT = -2508,         /* The outcome is unknown, or its records cannot be shown. */
    ETCD_ERESULTS_TOO_LARGE = -2530, /* After this and the next, the write has taken effect. */
    ETCD_ERESULTS_COMPACTED = -2531,
    ETCD_EAUTH_OFF = -2509,
    ETCD_EAUTH_FAILED = -2510,
    ETCD_ENO_USER = -2511,
    ETCD_EBAD_TRANSFEREE = -2512,
    ETCD_ESLOW_REQUEST = -2513,
    ETCD_ETOO_MANY_WATCHES = -2514
};

struct etcd_error {
    enum grpc_code code;
    const char *text;
};

/* Any status but DKV_OK.  The text is static. */
struct etcd_error etcd_error_of(int status);
/* The name that Go gives the code, and the HTTP status of the gateway. */
const char *etcd_code_name(enum grpc_code code);
int etcd_code_http_status(enum grpc_code code);
const char *etcd_code_http_reason(enum grpc_code code);

#endif
