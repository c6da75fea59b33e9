/* Calls to a running etcd, 3.4 or later, through its JSON gateway.
 *
 * Functions that return an exit code have said why they failed, unless they are named "try". */
#ifndef CLI_ETCD_GATEWAY_H
#define CLI_ETCD_GATEWAY_H

#include "cli/client/client.h"

/* It starts zeroed. */
struct gateway {
    struct client client;
    struct call call; /* the last one, with its answer */
    char *login;      /* the request of Authenticate; NULL without --user */
};

/* Borrows `args`, and authenticates if they have --user.  Close it in any case. */
int gateway_open(struct gateway *gateway, const struct args *args, const char *url);
void gateway_close(struct gateway *gateway);

/* Posts a request that may be repeated, and takes it.  The answer is gateway->call.json. */
int gateway_try(struct gateway *gateway, const char *path, json_t *request);
int gateway_do(struct gateway *gateway, const char *path, json_t *request);
/* Says that the answer is none that etcd gives. */
int gateway_refuse_answer(const struct gateway *gateway);

/* The gateway writes integers of 64 bits as strings and bytes as base64, and leaves out zeros.  These
 * return false if the field is there and malformed. */
bool gateway_get_number(const json_t *object, const char *name, int64_t *number_out);
bool gateway_get_bytes(const json_t *object, const char *name, struct buf *bytes_out);
/* That of the answer's header; 0 if it has none. */
int64_t gateway_revision_of(const json_t *answer);
/* Each gives a new reference. */
json_t *gateway_number(int64_t number);
json_t *gateway_bytes(struct dkv_slice bytes);
/* A request for all keys from this one on; an empty one stands for the first. */
json_t *gateway_keys_from(struct dkv_slice key);

/* Appends the key in quotes, escaped and shortened. */
void gateway_show_key(struct buf *to, struct dkv_slice key);
/* Asks whether to go on, unless --yes is given. */
int gateway_confirm(const struct gateway *gateway, const char *format, ...) DKV_PRINTF(2, 3);

#endif
