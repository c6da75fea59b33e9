/* LMDB reads its file through a map and trusts what it finds.  A damaged page can lead it out of the file
 * or into an assertion, and a sector that the disk cannot read is a SIGBUS.  A guard turns each of these
 * into a status:
 *
 *     struct guard guard;
 *     if (GUARD_ENTERED(&guard)) { ...calls into LMDB...; guard_leave(&guard); }
 *     else { ...damaged, and the guard is left already... }
 *
 * One thread's guards do not nest.  What the guarded part takes (locks, memory) is recorded outside
 * the guarded function, whose caller releases it.  Locals that it changes are volatile or unused. */
#ifndef LMDB_GUARD_H
#define LMDB_GUARD_H

#include <lmdb.h>
#include <setjmp.h>
#include <signal.h>

struct guard {
    sigjmp_buf back;
};

#define GUARD_ENTERED(guard) (guard_enter(guard), sigsetjmp((guard)->back, 0) == 0)

void guard_install(void); /* before the first; any number of times */
void guard_enter(struct guard *guard);
void guard_leave(struct guard *guard);
void guard_env(MDB_env *env); /* its failed assertions too */

/* A fault ends the process if its signal is blocked, so a thread's mask must not have these. */
void guard_signals_remove(sigset_t *mask);

#endif
