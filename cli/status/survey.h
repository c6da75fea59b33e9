/* Asks the endpoints, and every member that they name, what they know.  It needs no leader, and
 * waits for a node that hangs only for a second after the first answer.
 *
 * The result is one JSON object:
 *   nodes      the answers to GET /node, each with its "endpoint"
 *   cluster    the answer to GET /cluster, if one came
 *   listed     an object whose names are the client's endpoints
 *   joining    the nodes that ask to join
 *   failures   {endpoint, error, is_silent, is_unasked, is_refusal, is_foreign} for each address
 *              that gave no such answer, and "name" if it is a member's.  An address is unasked if
 *              the token may not go there.  A refusal shows that dkvd runs there.
 *              A foreign node has another cluster.name than the client accepts.
 *
 * For a report, the caller may add "commands", which has the command lines of "members add" and
 * "members replace" for this cluster. */
#ifndef CLI_STATUS_SURVEY_H
#define CLI_STATUS_SURVEY_H

#include "cli/client/client.h"

/* Gives the result, also if no node has answered. */
json_t *survey_take(struct client *client);
/* CTL_OK if a node has answered.  Otherwise it says why none has, and returns the exit code. */
int survey_check(const json_t *survey);
/* Whether a node or a failure is at one of the client's endpoints, and not only a member's. */
bool survey_lists(const json_t *survey, const json_t *node);
/* Names the nodes that have not answered. */
void survey_warn_of_failures(const json_t *survey);
/* Gives each entry the field "node", and inserts it into `all` by its "time", the newest first. */
void survey_merge_entries(json_t *all, const json_t *entries, const json_t *node);

#endif
