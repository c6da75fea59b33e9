/* Why a connection failed, in one sentence for the log. */
#ifndef TLS_EXPLAIN_H
#define TLS_EXPLAIN_H

#include "conn.h"

/* error: errno of the socket when the failure was reported. */
void explain_failure(struct conn *conn, int error, struct dkv_error *why_out);

#endif
