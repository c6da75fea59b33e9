/* Private to core/api/native: the archive in GET /node and GET /metrics. */
#ifndef API_NATIVE_ARCHIVE_H
#define API_NATIVE_ARCHIVE_H

#include <jansson.h>

struct archive_view;
struct exposition;

/* Gives an object, or JSON's null without an archive. */
json_t *archive_describe(const struct archive_view *view);
void archive_add_metrics(struct exposition *to, const struct archive_view *view);

struct call;
/* Answers with the failure of a request that needs the archive. */
void archive_reply_status(struct call *call, int status, const char *why);

#endif
