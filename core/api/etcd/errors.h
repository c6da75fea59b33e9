/* From a status of the service or of this module to gRPC's status and etcd's text.  Pure. */
#ifndef API_ETCD_ERRORS_H
#define API_ETCD_ERRORS_H

#include "base/status.h"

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

struct etcd_error {
    enum grpc_code code;
    const char *text;
};

/* Any status but DKV_OK.  The text is static. */
struct etcd_error etcd_error_of(int status);
/* By enum grpc_code: the name that Go gives the code, and the HTTP status of the gateway. */
extern const struct etcd_code {
    const char *name;
    int http_status;
    const char *http_reason;
} etcd_codes[];

#endif
