/* The addresses that the configuration names, seen from this machine: can it listen there, and do the
 * names lead where they lead elsewhere?  Used at the start and by --check-config. */
#ifndef OS_ADDRESSES_H
#define OS_ADDRESSES_H

#include <stdatomic.h>

#include "conf/conf.h"

/* Tries each address to listen on, so that one in use is found before anything is made on disk.  It
 * fails as address_listen does, with DKV_ENOENT for a name that cannot be resolved. */
int addresses_probe(const struct conf *conf, struct dkv_error *err);

/* Replaces port 0 in the client addresses with a free one, so that all workers share it and the log
 * and the members can name it. A socket keeps each port for this process until it exits. */
void addresses_choose_ports(struct conf *conf);

/* status is DKV_ENOENT for a name that cannot be resolved now, DKV_EUNAVAIL for an address that the
 * machine does not have now, DKV_EINVAL for a name that leads to loopback and should not.  The text begins with
 * the key and a colon. */
typedef void addresses_say_fn(void *ctx, int status, const char *text);

/* Reports every failure of addresses_probe. Its text begins with the key and a colon. */
typedef void addresses_failure_fn(void *ctx, const struct conf_address *at,
                                  const struct dkv_error *failure);
void addresses_probe_each(const struct conf *conf, addresses_failure_fn *say, void *ctx);

/* Any thread; waits for the resolver, name by name, until *is_over (may be NULL).  Nothing of what it
 * says keeps a node from starting. */
void addresses_check(const struct settings *settings, addresses_say_fn *say, void *ctx,
                     const atomic_bool *is_over);

#endif
