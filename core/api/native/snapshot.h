/* Private to core/api/native: what GET /snapshot, PUT /snapshot and GET /node share. */
#ifndef API_NATIVE_SNAPSHOT_H
#define API_NATIVE_SNAPSHOT_H

#include "api/rest/reply.h"
#include "service/backup.h"

/* Answers with the problem for a failed operation of service/backup.h, and frees the call. */
void snapshot_reply_status(struct call *call, int status, const char *why);
/* Whether these routes have a problem of their own for it. */
bool snapshot_knows_status(int status);
json_t *snapshot_time(uint64_t time_s);  /* RFC 3339 */
json_t *snapshot_text(const char *text); /* null if it is empty; any bytes become valid UTF-8 */
json_t *snapshot_describe_schedule(const struct backup_view *view);

void snapshot_restore(struct call *call); /* PUT */
/* Streams a backup that this node has saved.  The name is percent-encoded. */
void snapshot_send_file(struct call *call, struct dkv_slice name);

#endif
