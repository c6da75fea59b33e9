/* What a JSON object means in the exports of dkv, Consul and etcd. */
#ifndef CLI_IMPORT_JSON_RECORD_H
#define CLI_IMPORT_JSON_RECORD_H

#include <jansson.h>

#include "cli/import/reader.h"

struct json_records {
    struct import_reader *reader;
    enum import_format wanted; /* as --format says */
    bool is_in_bare_array;
    struct buf key, value;
};

bool json_record_deliver(struct json_records *records, json_t *object, uint64_t line);

/* Whether a member, whose value begins with `first`, marks a record or a list of them.  Lists of
 * names and counts are marked too, so that they do not pass for settings. */
bool json_record_is_mark(const char *name, int first);
/* Whether it is etcd's result for a range without keys. */
bool json_record_is_empty_result(json_t *object);
/* Warns if the object around the records says that they are not all. */
void json_record_check_result(struct json_records *records, json_t *object, uint64_t line);

#endif
