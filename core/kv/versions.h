/* The version of commands from which a member has a feature.  New code outside core/kv adds a name
 * here, and uses no number.  Decision 0081 says how a member shows what it understands. */
#ifndef KV_VERSIONS_H
#define KV_VERSIONS_H

#include "kv/command.h"

/* A member of any release announces this if its storage cannot hold leases.  It equals the version
 * of release 0.2, so a comparison with the names below takes such a member for that release. */
#define KV_WITHOUT_LEASES (KV_COMMAND_VERSION_TXN - 1)

/* A cluster admits this version until it has logged a command of a later one. */
#define KV_WITHOUT_LARGE_WRITES KV_COMMAND_VERSION_TXN

/* Release 0.3 has these. */
#define KV_SINCE_TRANSACTIONS KV_COMMAND_VERSION_TXN /* with leases, receipts and restores */
#define KV_SINCE_TICKS        KV_COMMAND_VERSION_TXN /* KV_OP_TICK, the replicated clock */

/* Release 0.4 has these. */
#define KV_SINCE_LARGE_WRITES   KV_COMMAND_VERSION_4 /* keys and values beyond the base limits */
#define KV_SINCE_HISTORY_FILES  KV_COMMAND_VERSION_4 /* FRAME_HISTORY_WANTED and FRAME_HISTORY */
#define KV_SINCE_ARCHIVE_FRAMES KV_COMMAND_VERSION_4 /* FRAME_ARCHIVED and FRAME_FLUSH */

/* Release 0.5 has these. */
#define KV_SINCE_WRITERS      KV_COMMAND_VERSION_5 /* the writer in a command's trailer */
#define KV_SINCE_TIMES        KV_COMMAND_VERSION_5 /* the time in that trailer */
#define KV_SINCE_CLOCK_FRAMES KV_COMMAND_VERSION_5 /* FRAME_CLOCK_WANTED and FRAME_CLOCK */
#define KV_SINCE_REVOCATIONS  KV_COMMAND_VERSION_5 /* revoked certificates in the store */
#define KV_SINCE_WRITE_LIMITS KV_COMMAND_VERSION_5 /* max_writes of tokens and users */

/* Release 0.6 has this. */
#define KV_SINCE_COMPRESSION KV_COMMAND_VERSION_6 /* compressed values, also in backups */

/* Release 0.7 has these. */
#define KV_SINCE_KEY_REVISION          KV_COMMAND_VERSION_7 /* KV_OP_ADVANCE and kv_state.key_revision */
#define KV_SINCE_LEASE_EXTENSION_LIMIT KV_COMMAND_VERSION_7 /* on what a restart adds to a lease */

#endif
