/* The JSON form of the token table.  It is apart from table.h, so that code which only checks
 * rights does not depend on jansson.  Any thread. */
#ifndef ACCESS_TABLE_JSON_H
#define ACCESS_TABLE_JSON_H

#include <jansson.h>

#include "access/table.h"

/* Gives a copy of the document, to be changed. */
json_t *access_table_copy(const struct access_table *table);

/* Reads one token of the document, and borrows from json.  The rules go into `rules`, which has
 * room for ACCESS_RULES_MAX. */
int access_token_read(const json_t *json, struct access_rule *rules, struct access_token *token_out,
                      struct dkv_error *err);

#endif
