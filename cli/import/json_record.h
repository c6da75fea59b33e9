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

/* What a member says about the file's first object.  The strongest sign, which is the last here,
 * decides.  Lists of names and counts are results too, so that they do not pass for settings. */
enum json_sign { SIGN_NONE, SIGN_RESULT, SIGN_SETTINGS, SIGN_RECORD };

/* The object's own members have the depth 1.  The value begins with `first`. */
enum json_sign json_record_sign(const char *name, unsigned depth, int first);
/* Whether it is etcd's result for a range without keys. */
bool json_record_is_empty_result(json_t *object);
/* Fails if the object around the records says that they are not all, or has more than them. */
bool json_record_check_result(struct json_records *records, json_t *object, uint64_t line);

#endif
