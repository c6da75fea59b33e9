/* The addresses that the configuration names, seen from this machine: can it listen there, and do the
 * names lead where they lead elsewhere?  Used at the start and by --check-config. */
#ifndef OS_ADDRESSES_H
#define OS_ADDRESSES_H

#include <stdatomic.h>

#include "conf/conf.h"

/* Main thread, before others serve anybody.  Listens once on each address of http.listen and
 * peer.listen, and stops again: an address in use is found out before anything is made on disk.  It fails
 * as address_listen does, with DKV_ENOENT for a name that cannot be resolved. */
int addresses_probe(const struct conf *conf, struct dkv_error *err);

/* status is DKV_ENOENT for a name that cannot be resolved now, DKV_EUNAVAIL for an address that the
 * machine does not have now, DKV_EINVAL for a name that leads to loopback and should not.  The text begins with
 * the key and a colon. */
typedef void addresses_say_fn(void *ctx, int status, const char *text);

/* Any thread; waits for the resolver, name by name, until *is_over (may be NULL).  Nothing of what it
 * says keeps a node from starting. */
void addresses_check(const struct settings *settings, addresses_say_fn *say, void *ctx,
                     const atomic_bool *is_over);

#endif
