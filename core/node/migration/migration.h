/* Moves a node's data to the backend that dkv.conf names, if the file STORAGE names another.
 *
 * The source is a durable backend, or the snapshot that a node keeps beside a volatile one. So a
 * former Redis is never contacted, and needs no password. The source is only read, the target
 * takes the copy atomically, and STORAGE names the target only once a start can rely on it. After
 * a crash the next start therefore begins again.
 *
 * Main thread, unless a call says otherwise. */
#ifndef NODE_MIGRATION_MIGRATION_H
#define NODE_MIGRATION_MIGRATION_H

#include "admission/identity.h"
#include "base/env.h"
#include "plugin/storage.h"

struct migration;

/* Call it before the log is opened. It writes nothing, opens no backend, and borrows conf. */
int migration_open(struct conf *conf, const struct identity *identity,
                   struct migration **migration_out, struct dkv_error *err);
void migration_close(struct migration **migration);          /* NULL is fine. */
bool migration_is_needed(const struct migration *migration); /* False for NULL. */

/* Opens the target like storage_open, and fills it. Any one thread; it may take hours. */
int migration_run(struct migration *migration, struct storage *target,
                  const struct storage_config *config, struct dkv_error *err);
/* After a run: whether it would only fail again, and whether it has written the target. */
bool migration_has_failed(const struct migration *migration);
bool migration_has_copied(const struct migration *migration);
/* During a run. The first leaves `text` alone unless data is being copied or verified. */
void migration_progress(const struct migration *migration, struct dkv_error *text);
void migration_cancel(struct migration *migration);

/* Call it once when the target is open, also if no migration was needed. */
void migration_finish(struct migration *migration, const struct dkv_store *target);
/* Then call this in each turn in which a start would need no other backend. It writes STORAGE,
 * and logs which copies can go. */
void migration_record(struct migration *migration, struct env *env);
/* For a purge, on any thread: fails, and names them, while an old copy has files. */
int migration_check_old_copies(const struct migration *migration, struct dkv_error *err);
/* Whether that check covers this directory, or the node needs something in it. */
bool migration_knows_folder(const struct migration *migration, const char *folder);

/* For --check-config: adds to conf what the next start would do, or why it would fail. */
void migration_check(struct conf *conf, const struct identity *identity);

#endif
