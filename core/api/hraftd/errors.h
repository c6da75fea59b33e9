/* How the routes of hraftd answer a status of the service, on the thread of the call. */
#ifndef API_HRAFTD_ERRORS_H
#define API_HRAFTD_ERRORS_H

#include "api/rest/call.h"

/* Answers, and frees the call. */
void hraftd_reply_status(struct call *call, int status);
/* Whether the table has a row for it. */
bool hraftd_knows_status(int status);

#endif
