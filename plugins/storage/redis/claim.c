/* Keeps a copy of a running node away from that node's keys.
 *
 * The hash `process` names the process that has the store open.  A crash leaves that name behind, so
 * a newcomer that finds one sets the field `asked`.  A running process deletes it within a second. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "claim.h"
#include "common/error.h"

enum { ANSWER_MS = 3000, POLL_MS = 100 };

/* ARGV: the holder that was seen or "", a field, its new value.
 * The first write is one that Redis allows also when its memory is used up. */
static const char set_script[] = "local now = redis.call('HGET', KEYS[1], 'holder') or ''\n"
                                 "if now ~= ARGV[1] then return 0 end\n"
                                 "redis.call('HDEL', KEYS[1], 'asked')\n"
                                 "redis.call('HSET', KEYS[1], ARGV[2], ARGV[3])\n"
                                 "return 1\n";

static const char release_script[] =
    "if redis.call('HGET', KEYS[1], 'holder') == ARGV[1] then redis.call('UNLINK', KEYS[1]) end\n";

/* "BOOT_ID PID_NAMESPACE PID", of which the first two say where the third is valid. */
static void name_process(char name_out[CLAIM_NAME_MAX])
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    struct stat pids = {0};
    char boot[37] = "";

    if (file != NULL) {
        if (fgets(boot, sizeof(boot), file) == NULL)
            boot[0] = '\0';
        (void)fclose(file);
    }
    (void)stat("/proc/self/ns/pid", &pids);
    (void)snprintf(name_out, CLAIM_NAME_MAX, "%s %llu %ld", boot, (unsigned long long)pids.st_ino,
                   (long)getpid());
}

/* A restart on the same machine need not wait for an answer. */
static bool is_known_to_be_gone(const char *holder, const char *own)
{
    size_t place_len = (size_t)(strrchr(own, ' ') + 1 - own);
    long pid;

    if (own[0] == ' ' || strncmp(holder, own, place_len) != 0)
        return false;
    pid = strtol(holder + place_len, NULL, 10);
    return pid == getpid() || (kill((pid_t)pid, 0) != 0 && errno == ESRCH);
}

/* An absent field is empty. */
static int get_field(struct session *session, const char *field, char value_out[CLAIM_NAME_MAX],
                     struct dkv_error *err)
{
    redisReply *reply = session_command(session, "HGET", session->store->claim_key, field);
    int status = session_failed(session, reply) ? session_report(session, err) : DKV_OK;

    (void)snprintf(value_out, CLAIM_NAME_MAX, "%s",
                   status == DKV_OK && reply->type == REDIS_REPLY_STRING ? reply->str : "");
    freeReplyObject(reply);
    return status;
}

/* DKV_PENDING if the holder has changed meanwhile. */
static int set_field(struct session *session, const char *holder, const char *field,
                     struct dkv_error *err)
{
    const struct redis_store *store = session->store;
    redisReply *reply = session_command(session, "EVAL", set_script, "1", store->claim_key, holder,
                                        field, store->process);
    int status = DKV_OK;

    if (session_failed(session, reply))
        status = session_report(session, err);
    else if (reply->type != REDIS_REPLY_INTEGER || reply->integer != 1)
        status = DKV_PENDING;
    freeReplyObject(reply);
    return status;
}

static int refuse_if_held(struct session *session, struct dkv_error *err)
{
    char holder[CLAIM_NAME_MAX];
    int status = get_field(session, "holder", holder, err);

    if (status != DKV_OK || holder[0] == '\0')
        return status == DKV_OK ? DKV_PENDING : status;
    return error_set(err, DKV_EINVAL,
                     "a running node uses these keys in Redis: if this is a copy of it, or of "
                     "another cluster with the same names, give it another \"database\"; to "
                     "replace that node, stop it first");
}

/* DKV_OK if nobody answers, and DKV_PENDING if the holder has closed the store. */
static int ask_holder(struct session *session, const char *holder, struct dkv_error *err)
{
    const struct dkv_host *host = session->store->host;
    int status = set_field(session, holder, "asked", err);

    for (int waited_ms = 0; status == DKV_OK && waited_ms < ANSWER_MS; waited_ms += POLL_MS) {
        char asked[CLAIM_NAME_MAX];

        if (host->is_stopping != NULL && host->is_stopping(host->ctx))
            return error_set(err, DKV_ECANCELED, "the node stops");
        (void)poll(NULL, 0, POLL_MS);
        status = get_field(session, "asked", asked, err);
        if (status == DKV_OK && asked[0] == '\0')
            return refuse_if_held(session, err);
    }
    return status;
}

int claim_take(struct redis_store *store, struct session *session, struct dkv_error *err)
{
    char holder[CLAIM_NAME_MAX];
    int status = get_field(session, "holder", holder, err);

    name_process(store->process);
    if (status == DKV_OK && holder[0] != '\0' && !is_known_to_be_gone(holder, store->process))
        status = ask_holder(session, holder, err);
    return status == DKV_OK ? set_field(session, holder, "holder", err) : status;
}

void claim_write_answer(const struct redis_store *store, struct wire *wire)
{
    wire_command(wire, "HDEL", store->claim_key, "asked", NULL);
}

void claim_release(const struct redis_store *store, struct session *session)
{
    freeReplyObject(
        session_command(session, "EVAL", release_script, "1", store->claim_key, store->process));
}
