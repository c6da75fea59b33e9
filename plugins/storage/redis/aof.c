#include "aof.h"

#include "common/error.h"
#include "link.h"
#include "server.h"

int aof_recall(struct redis_store *store, struct session *session, struct dkv_error *err)
{
    redisReply *reply = session_command(session, "EXISTS", store->aof_key);
    int status = session_failed(session, reply) ? session_report(session, err) : DKV_OK;

    if (status != DKV_OK && session->fault.kind == FAULT_COMMAND_DENIED)
        status = error_set(err, session->status, "EXISTS is denied: %s", session->fault.text);
    store->has_had_aof =
        status == DKV_OK && reply->type == REDIS_REPLY_INTEGER && reply->integer != 0;
    freeReplyObject(reply);
    return status;
}

void aof_observe(struct redis_store *store, const char *info)
{
    struct wire *wire;

    if (store->has_had_aof || info_number(info, "aof_enabled") == 0)
        return;
    store->has_had_aof = true;
    wire = link_begin(store->home);
    if (wire == NULL)
        return;
    wire_command(wire, "HSET", store->aof_key, "seen", "1", NULL);
    link_end_unanswered(store->home);
}

void aof_record(const struct redis_store *store, struct session *session)
{
    if (store->has_had_aof)
        freeReplyObject(session_command(session, "HSET", store->aof_key, "seen", "1"));
}
