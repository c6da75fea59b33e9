/* Redis keeps old values in its append-only file and its dump, so a purge has it write both again.
 * Redis runs one such job at a time, and one that has begun earlier does not count. */
#include <string.h>

#include "error.h"
#include "server.h"

enum step { STEP_FIRST, STEP_AWAITS_AOF, STEP_AWAITS_DUMP };

static bool says(const char *info, const char *name, const char *value)
{
    return strcmp(info_get(info, name).text, value) == 0;
}

/* A server without persistence must not get a dump. Redis 6 does not say whether it loaded one. */
static bool may_have_files(const char *info)
{
    return !says(info, "aof_enabled", "0") || !says(info, "rdb_saves", "0") ||
           !says(info, "rdb_last_bgsave_time_sec", "-1") ||
           !says(info, "rdb_last_load_keys_loaded", "0");
}

static bool is_busy(const char *info)
{
    return says(info, "rdb_bgsave_in_progress", "1") ||
           says(info, "aof_rewrite_in_progress", "1") || says(info, "aof_rewrite_scheduled", "1");
}

static int refused(const struct session *session, const char *command, struct dkv_error *err)
{
    if (session->fault.kind != FAULT_COMMAND_DENIED)
        return session_report(session, err);
    return redis_error(err, DKV_EPERM,
                       "Redis may keep old values in its files, and denies %s; allow that command",
                       command);
}

static int begin_job(struct session *session, struct dkv_rewrite *rewrite, enum step step,
                     struct dkv_error *err)
{
    const char *command = step == STEP_AWAITS_AOF ? "BGREWRITEAOF" : "BGSAVE";
    redisReply *reply = session_command(session, command);
    int status = session_failed(session, reply) ? refused(session, command, err) : DKV_PENDING;

    freeReplyObject(reply);
    rewrite->step = step;
    return status;
}

/* A server that has restarted meanwhile says "ok", but has no duration. */
static bool has_failed(const char *info, uint32_t step)
{
    if (step == STEP_AWAITS_AOF)
        return !says(info, "aof_last_bgrewrite_status", "ok") ||
               says(info, "aof_last_rewrite_time_sec", "-1");
    return step == STEP_AWAITS_DUMP && (!says(info, "rdb_last_bgsave_status", "ok") ||
                                        says(info, "rdb_last_bgsave_time_sec", "-1"));
}

static int take_step(struct session *session, struct dkv_rewrite *rewrite, const char *info,
                     struct dkv_error *err)
{
    if (is_busy(info))
        return DKV_PENDING;
    if (has_failed(info, rewrite->step))
        return redis_error(err, DKV_EIO, "Redis could not write its files again; see its log");
    if (rewrite->step == STEP_AWAITS_DUMP || !may_have_files(info))
        return DKV_OK;
    if (rewrite->step == STEP_FIRST &&
        (!says(info, "aof_enabled", "0") || !says(info, "aof_last_rewrite_time_sec", "-1")))
        return begin_job(session, rewrite, STEP_AWAITS_AOF, err);
    return begin_job(session, rewrite, STEP_AWAITS_DUMP, err);
}

/* A view and an unfinished restore keep old values under keys of their own. */
static int remove_copies(struct redis_store *store, struct session *session, struct dkv_error *err)
{
    redisReply *reply;
    int status;

    (void)snapshot_give_up(store);
    reply = session_command(session, "UNLINK", store->keys[KEY_OLD], store->keys[KEY_OLD_ORDER],
                            store->keys[KEY_NEW], store->keys[KEY_NEW_ORDER]);
    status = session_failed(session, reply) ? session_report(session, err) : DKV_OK;
    freeReplyObject(reply);
    return status;
}

/* Redis may have come back with older content, which a new dump would keep. */
static int check_content(struct redis_store *store, struct session *session, struct dkv_error *err)
{
    redisReply *reply = session_command(session, "HGET", store->keys[KEY_DATA], "");
    int status = session_failed(session, reply)
                     ? session_report(session, err)
                     : store_judge(store, store_moment(store), reply_text(reply));

    freeReplyObject(reply);
    return status;
}

int redis_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err)
{
    struct redis_store *store = store_of(base);
    struct session session;
    int status;

    if ((rewrite->flags & DKV_REWRITE_PURGE) == 0)
        return DKV_OK;
    if (session_open_store(&session, store) != DKV_OK)
        return session_report(&session, err);
    status = check_content(store, &session, err);
    if (status == DKV_OK && rewrite->step == STEP_FIRST)
        status = remove_copies(store, &session, err);
    if (status == DKV_OK) {
        redisReply *reply = session_command(&session, "INFO", "persistence");

        status = session_failed(&session, reply)
                     ? refused(&session, "INFO", err)
                     : take_step(&session, rewrite,
                                 reply->type == REDIS_REPLY_STRING ? reply->str : "", err);
        freeReplyObject(reply);
    }
    session_close(&session);
    return status;
}
