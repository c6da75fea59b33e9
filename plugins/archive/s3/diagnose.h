/* Turns the outcome of a request into a status, and a text that begins with what to correct:
 * address, proxy, certificate, region, credentials, encryption, clock, bucket or server. */
#ifndef S3_DIAGNOSE_H
#define S3_DIAGNOSE_H

#include "http.h"
#include "location.h"
#include "provider.h"

/* is_transient_out: the same request may succeed in a moment. */
int diagnose_response(const struct http_response *response, const struct location *location,
                      bool *is_transient_out, struct dkv_error *err);
int diagnose_provider(const struct http_response *response, const struct provider *provider,
                      bool *is_transient_out, struct dkv_error *err);

/* Whether S3 has answered, and does not blame the credentials or the clock for its refusal. */
bool diagnose_may_be_about_object(const struct http_response *response);
/* Whether S3 refuses the region of the request, and names either this one or none. */
bool diagnose_may_be_in_region(const struct http_response *response, const char *region);

/* Adds the id of the request, if the server has given one, to the text.  Returns the status. */
int diagnose_add_request_id(const struct http_response *response, struct dkv_error *err);

#endif
