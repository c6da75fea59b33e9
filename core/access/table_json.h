/* The JSON form of the token table.  It is apart from table.h, so that code which only checks
 * rights does not depend on jansson.  Any thread. */
#ifndef ACCESS_TABLE_JSON_H
#define ACCESS_TABLE_JSON_H

#include <jansson.h>

#include "access/users.h"

json_t *access_hash_json(const struct access_hash *hash);
bool access_hash_read(const char *text, struct access_hash *hash_out);
/* Reads the member "max_writes", and gives 0 if it is absent or null. */
int access_limit_read(const json_t *object, uint32_t *max_writes_out, struct dkv_error *err);

/* Reads the members "maker", "origin" and "expires" of a token or user, and borrows from it. */
void access_maker_read(const json_t *object, struct access_token *token_out);
/* Sets the first two. */
void access_maker_write(json_t *object, const struct access_maker *maker);
/* What owes its secret or rights to two origins has none, since either may have been exposed. */
void access_origin_merge(json_t *object, const char *other_origin);

/* Reads one token of the document, and borrows from json.  The rules go into `rules`, which has
 * room for ACCESS_RULES_MAX. */
int access_token_read(const json_t *json, struct access_rule *rules, struct access_token *token_out,
                      struct dkv_error *err);

#endif
