/* Private to core/api: the moment that a request names, by ?revision= or by ?time=. */
#ifndef API_REST_MOMENT_H
#define API_REST_MOMENT_H

#include <jansson.h>

#include "service/read/changelog.h"

struct call;

typedef void moment_fn(struct call *call);

/* A part of each call, which only moment_take sets. */
struct moment {
    uint64_t revision; /* 0: the present */
    enum service_consistency consistency;

    /* The rest serves the look-up of a time. */
    uint64_t time_ms;
    bool is_age; /* time_ms is still an age, because the node did not know the time yet. */
    struct history_moment found;
    moment_fn *then;
};

/* Reads ?revision, ?time and ?consistency, once the rights are checked.  It calls then(), now or
 * later, or else answers with a problem. */
void moment_take(struct call *call, moment_fn *then);
/* Answers 410, with the revisions and times that this node has. */
void moment_refuse_revision(struct call *call);

/* A new reference: RFC 3339 with milliseconds, or null for 0. */
json_t *moment_json(uint64_t time_ms);

#endif
