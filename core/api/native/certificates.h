/* What GET /node and GET /metrics say about certificates. */
#ifndef API_NATIVE_CERTIFICATES_H
#define API_NATIVE_CERTIFICATES_H

#include <jansson.h>

struct call;
struct exposition;

void certificates_describe(const struct call *call, const char *node, json_t *body);
void certificates_add_metrics(const struct call *call, struct exposition *to);

#endif
