/* The running cluster of a directory.  Only the directory says whom to ask, because the environment
 * may name another cluster. */
#ifndef CLI_INIT_REMOTE_H
#define CLI_INIT_REMOTE_H

#include "cli/init/directory.h"

/* It must not move while it is open. */
struct remote {
    struct client *client;
    /* After a survey, each node's "name", and either an "error" with its HTTP "status", or the index
     * of its "endpoint", whether its "clock_is_behind", and the fields of GET /certificates. */
    json_t *nodes;
    json_t *members; /* as the leader sees them; NULL without a leader */

    json_t *topology; /* as it was at the opening */
    const char *shunned;
    size_t indexes[ENDPOINTS_MAX]; /* of each endpoint's node in the topology */
    struct args args;
    struct path ca, token;
    struct buf endpoints;
};

/* Opens ctl->client, and returns the exit code.  The node `shunned`, which may be NULL, is never
 * asked, so it gets no token.  Close it in any case. */
int remote_open(struct remote *remote, struct ctl *ctl, const struct directory *d,
                const char *shunned);
void remote_close(struct remote *remote);

/* Asks all nodes for their certificates, and the leader for the members.  It prints nothing. */
void remote_survey(struct remote *remote);
/* Whether the node that has answered would take a certificate issued now for not yet valid. */
bool remote_clock_is_behind(const struct call *call);
/* For a token or user, as the cluster shows it. */
bool remote_has_expired(const json_t *token);
/* Lets the call go only to a node that has answered the survey. */
void remote_aim(const struct remote *remote, const json_t *node, struct call *call);

#endif
