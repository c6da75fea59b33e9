#include "node/token_sync.h"

#include "base/log.h"

/* One line for the whole table, because every change of a token leads here. */
static void warn_of_typos(const struct access_table *table)
{
    const struct access_token *token, *first = NULL;
    const char *why = NULL;
    uint64_t count = 0;

    for (size_t i = 0; (token = access_table_at(table, i)) != NULL; i++) {
        for (size_t k = 0; token->has_typo && k < token->rules_count; k++) {
            struct access_typo typo = access_token_typo(token, k);

            if (typo.is_certain && count++ == 0) {
                first = token;
                why = typo.why;
            }
        }
    }
    if (first != NULL)
        log_warn("access", "access.suspicious_rule",
                 "a stored rule looks mistyped and may not cover the keys that were meant; see "
                 "the warnings in GET /access/tokens",
                 LOG_STR("token", first->name), LOG_STR("err", why), LOG_U64("rules", count),
                 LOG_END);
}

/* A table that was not read must not let anybody in, nor keep those out that the last one let in. */
void token_sync_take(void *board, uint64_t revision, struct dkv_slice value)
{
    struct access_table *previous = access_board_table(board), *table = NULL;
    struct dkv_error err = {0};
    int status = access_table_next(previous, value, revision, &table, &err);

    access_table_unref(previous);
    if (status != DKV_OK) {
        log_error("access", "access.unreadable",
                  "the table of tokens cannot be read; the one before stays in force",
                  LOG_U64("revision", revision), LOG_STR("err", err.text), LOG_END);
        return;
    }
    warn_of_typos(table);
    access_board_put_table(board, table);
}

/* --- the tokens of the cluster count once this node has been as far as the cluster --- */

enum { ASK_AGAIN_US = 100 * 1000 };
/* Two changes may follow each other, and the second must still be in force within a second. */
enum { BEHIND_MAX_US = 400 * 1000 };

static uint64_t now_us(const struct token_sync *sync)
{
    return sync->env->ops->now_us(sync->env);
}

/* If no table explains why the leader is closed, its mode does, which this node is about to adopt. */
static bool is_mode_undecided(const struct token_sync *sync)
{
    return replica_awaits_leaders_report(sync->replica) ||
           (replica_follows_closed_leader(sync->replica) && !access_board_is_enabled(sync->board));
}

static void barrier_done(struct request *request)
{
    struct token_sync *sync = container_of(request, struct token_sync, barrier.head);

    sync->is_asking = false;
    sync->ask_us = now_us(sync) + ASK_AGAIN_US;
    /* It may have heard of a change since it has asked, or be unable to read the newest table. */
    if (request->status != DKV_OK || access_board_revision(sync->board) < sync->lacks ||
        is_mode_undecided(sync))
        return;
    sync->is_whole = true;
    if (!sync->is_held)
        access_board_set_whole(sync->board, true);
}

void token_sync_release(struct token_sync *sync)
{
    if (sync->is_held && sync->is_whole)
        access_board_set_whole(sync->board, true);
    sync->is_held = false;
}

/* Its storage may be away, or its disk full.  It would go on forwarding or proposing writes for
 * tokens that were revoked. */
static void compare_with_others(struct token_sync *sync)
{
    uint64_t own = access_board_revision(sync->board),
             newest = replica_newest_tokens_revision(sync->replica);

    if (own >= sync->lacks) {
        sync->lacks = newest;
        sync->lacks_us = newest > own ? now_us(sync) : 0;
    } else if (sync->lacks_us != 0 && now_us(sync) >= sync->lacks_us + BEHIND_MAX_US) {
        log_warn("access", "access.behind",
                 "the tokens have changed, and this node has not applied that: until it has, it "
                 "takes only the token of access.token_file",
                 LOG_U64("revision", own), LOG_U64("newest_revision", sync->lacks), LOG_END);
        sync->lacks_us = 0;
        sync->is_whole = false;
        access_board_set_whole(sync->board, false);
    }
}

/* What the storage has at a start may be a week old, and tokens were revoked since. */
void token_sync_turn(struct token_sync *sync, bool is_stopping)
{
    replica_set_tokens_revision(sync->replica, access_board_revision(sync->board));
    replica_set_auth(sync->replica, access_board_has_users(sync->board),
                     access_board_is_enabled(sync->board));
    compare_with_others(sync);
    if (!sync->is_whole &&
        (replica_leader_has_auth(sync->replica) || replica_awaits_leaders_report(sync->replica)))
        access_board_close_until_whole(sync->board);
    if (sync->is_whole || sync->is_asking || is_stopping || now_us(sync) < sync->ask_us)
        return;
    sync->is_asking = true;
    sync->barrier = (struct request_barrier){
        .head = {.kind = REQUEST_BARRIER, .done = barrier_done}, .ignores_fence = true};
    replica_ask(sync->replica, &sync->barrier.head);
}

int token_sync_check(struct dkv_slice text, struct dkv_error *err)
{
    struct access_table *table = NULL;
    int status = access_table_new(text, 0, &table, err);

    access_table_unref(table);
    return status;
}
