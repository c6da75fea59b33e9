/* Turns the outcome of a request into a status, and a text that begins with what to correct:
 * address, proxy, certificate, region, credentials, encryption, clock, bucket or server. */
#ifndef S3_DIAGNOSE_H
#define S3_DIAGNOSE_H

#include "http.h"
#include "location.h"

/* is_transient_out: the same request may succeed in a moment. */
int diagnose_response(const struct http_response *response, const struct location *location,
                      bool *is_transient_out, struct dkv_error *err);

/* Adds the id of the request, if the server has given one, to the text.  Returns the status. */
int diagnose_add_request_id(const struct http_response *response, struct dkv_error *err);

#endif
