/* What hiredis makes of an answer. */
#ifndef REDIS_REPLY_H
#define REDIS_REPLY_H

#include <hiredis/hiredis.h>
#include <stdbool.h>

#include "dkv/types.h"

/* Of a page with all its pairs: fewer than half as many. */
enum { REPLY_ELEMENTS_MAX = 1 << 20 };

#if HIREDIS_MAJOR >= 1
typedef size_t reply_count;
#else
typedef int reply_count;
#endif

/* The first bytes of an array say how long it is, and hiredis takes memory for all of it: two billion
 * elements that never come would be 16 GB. */
static inline void *reply_create_array(const redisReadTask *task, reply_count count)
{
    const redisReplyObjectFunctions *of_hiredis = task->privdata;

    return count > REPLY_ELEMENTS_MAX ? NULL : of_hiredis->createArray(task, count);
}

/* The functions live as long as the reader.  NULL: no memory. */
static inline redisReader *reply_reader_new(redisReplyObjectFunctions *functions)
{
    redisReader *reader = redisReaderCreate();

    if (reader == NULL)
        return NULL;
    *functions = *reader->fn;
    functions->createArray = reply_create_array;
    reader->privdata = reader->fn;
    reader->fn = functions;
    return reader;
}

/* The text of a reply; empty if it is of another kind. */
static inline struct dkv_slice reply_text(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_STRING ? (struct dkv_slice){reply->str, reply->len}
                                             : (struct dkv_slice){"", 0};
}

/* What SCRIPT_GET and SCRIPT_PAGE answer when there is no content. */
static inline bool reply_is_gone(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY && reply->elements == 1 &&
           reply->element[0]->type == REDIS_REPLY_STRING && reply->element[0]->len == 0;
}

#endif
