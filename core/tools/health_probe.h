/* `dkvd --health`: asks a running daemon for /readyz, for health checks in containers that have
 * neither shell nor curl.  Blocking, a process of its own. */
#ifndef TOOLS_HEALTH_PROBE_H
#define TOOLS_HEALTH_PROBE_H

#include "conf/conf.h"
#include "dkv/types.h"

/* DKV_OK if /readyz on http.listen answers 200 within two seconds; else err says what it said. */
int health_probe(struct conf *conf, struct dkv_error *err);

#endif
