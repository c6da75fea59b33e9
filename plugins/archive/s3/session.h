/* Parses temporary credentials, from the XML of STS or the JSON of a container's endpoint. */
#ifndef S3_SESSION_H
#define S3_SESSION_H

#include <stdbool.h>
#include <time.h>

#include "credentials.h"

struct session {
    struct credentials credentials;
    bool has_expiration;
    time_t expiration; /* by the provider's clock */
};

/* False unless the answer is complete and fit for headers.  The caller wipes the result. */
bool session_parse_xml(struct dkv_slice body, struct session *session_out);
bool session_parse_json(struct dkv_slice body, struct session *session_out);

#endif
