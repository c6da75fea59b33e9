/* Decides whether a configuration may leave access.mode, or client_certs, unset.
 *
 * On the thread that owns the conf. */
#ifndef NODE_ACCESS_MODE_H
#define NODE_ACCESS_MODE_H

#include "conf/conf.h"

bool access_mode_is_set(const struct conf *conf);

/* Whether the node needs a typed access.mode before it may serve anonymous clients. `ports` has the
 * ports and their transports, which a reload does not change. */
bool access_mode_is_needed(struct conf *conf, const struct settings *ports);

/* Adds an error for each such setting that is missing. It blocks to read the data directory. */
void access_mode_check(struct conf *conf);

#endif
