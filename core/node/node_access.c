/* Who may use this node: the mode and the first token from the configuration, the others from the storage. */
#include <stdlib.h>
#include <string.h>

#include "access/table.h"
#include "base/address.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/mem.h"
#include "datadir/auth_mark.h"
#include "os/first_token.h"
#include "os/jwt_file.h"
#include "node/node_private.h"

struct node_access {
    struct node *node;
    struct request_barrier barrier;
    uint64_t ask_us;
    uint64_t lacks, lacks_us; /* a revision of another node's tokens, and since when */
    bool is_asking, is_whole;
    struct auth_mark mark;
};

static struct conf *conf_in_force(const struct node *n)
{
    return n->life->latest != NULL ? n->life->latest : n->conf;
}

static bool asks_for_tokens(const struct node *n)
{
    return conf_settings(conf_in_force(n))->access.mode == SETTINGS_ACCESS_TOKEN;
}

static bool asks_for_certificates(const struct node *n, const char *transport)
{
    const struct conf_section *section = conf_section(conf_in_force(n), "transport", transport);
    const struct conf_item *item = conf_section_get(section, "client_certs");

    return item != NULL && strcmp(item->text, "required") == 0;
}

/* The first address at which other machines get in without a token or a certificate, or NULL. */
static const char *find_open(const struct node *n, const struct conf_address_list *listen,
                             const char *transport)
{
    size_t i = 0;

    while (i < listen->count && address_is_local_text(listen->items[i].host))
        i++;
    if (i == listen->count || asks_for_tokens(n) || n->access->mark.is_set ||
        asks_for_certificates(n, transport))
        return NULL;
    return listen->items[i].text;
}

static void tell_open(const struct node *n)
{
    const struct settings *s = n->settings;
    const char *http = find_open(n, &s->http.listen, s->http.transport);
    const char *etcd = find_open(n, &s->etcd.listen, s->etcd.transport);

    if (http != NULL)
        log_warn("access", "access.open",
                 "everybody who reaches http.listen may read and write everything: set "
                 "access.mode = token (docs/security.md), or let nobody but clients reach it",
                 LOG_STR("listen", http), LOG_END);
    if (etcd != NULL)
        log_warn("access", "access.open",
                 "everybody who reaches etcd.listen may read and write everything: set "
                 "access.mode = token (docs/security.md), or let nobody but clients reach it",
                 LOG_STR("listen", etcd), LOG_END);
}

/* Only a node that is as far as the cluster knows that there are no tokens. */
static void tell_closed(const struct node *n)
{
    if (asks_for_tokens(n) && conf_settings(conf_in_force(n))->access.token_file[0] == '\0' &&
        n->access->is_whole && access_board_revision(n->life->access) == 0)
        log_warn("access", "access.no_first_token",
                 "this node refuses all clients, because there is no token yet and it has no "
                 "access.token_file; dkvd --make-token FILE makes the first token",
                 LOG_END);
}

void node__tell_access(const struct node *n)
{
    tell_open(n);
    tell_closed(n);
}

/* In a later life the board has what was read last. */
int node__open_access(struct node *n, struct dkv_error *err)
{
    struct access_hash hash;
    bool has_first;

    n->access = xcalloc(1, sizeof(*n->access));
    n->access->node = n;
    auth_mark_read(&n->access->mark, n->datadir == NULL ? NULL : datadir_fs(n->datadir));
    if (!n->life->is_first)
        return DKV_OK;
    if (n->access->mark.is_set)
        access_board_presume_enabled(n->life->access);
    has_first = first_token_read(n->conf, &hash);
    access_board_set_jwt_key(n->life->access, jwt_file_read(n->conf));
    if (conf_failed(n->conf))
        return dkv_error_set(err, DKV_EINVAL,
                             "a file of [access] cannot be read any more; see dkvd --check-config");
    access_board_set_mode(n->life->access, n->settings->access.mode == SETTINGS_ACCESS_TOKEN,
                          has_first ? &hash : NULL);
    tell_open(n);
    return DKV_OK;
}

void node__close_access(struct node *n)
{
    free(n->access);
    n->access = NULL;
}

/* One line for the whole table, because every change of a token leads here. */
static void warn_of_typos(const struct access_table *table)
{
    const struct access_token *token, *first = NULL;
    const char *why = NULL;
    uint64_t count = 0;

    for (size_t i = 0; (token = access_table_at(table, i)) != NULL; i++) {
        for (size_t k = 0; k < token->rules_count; k++) {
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
void node__take_tokens(void *ctx, uint64_t revision, struct dkv_slice value)
{
    struct access_board *board = ctx;
    struct access_table *table = NULL;
    struct dkv_error err = {0};

    if (access_table_new(value, revision, &table, &err) != DKV_OK) {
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

static void barrier_done(struct request *request)
{
    struct node *n = container_of(request, struct node_access, barrier.head)->node;

    n->access->is_asking = false;
    n->access->ask_us = clock_now_us() + ASK_AGAIN_US;
    /* It may have heard of a change since it has asked, or be unable to read the newest table. */
    if (request->status != DKV_OK || access_board_revision(n->life->access) < n->access->lacks)
        return;
    n->access->is_whole = true;
    access_board_set_whole(n->life->access, true);
    tell_closed(n);
}

/* Its storage may be away, or its disk full.  It would go on forwarding or proposing writes for
 * tokens that were taken back. */
static void compare_with_others(struct node *n)
{
    uint64_t own = access_board_revision(n->life->access),
             newest = replica_newest_tokens_revision(n->replica);

    if (own >= n->access->lacks) {
        n->access->lacks = newest;
        n->access->lacks_us = newest > own ? clock_now_us() : 0;
    } else if (n->access->lacks_us != 0 && clock_now_us() >= n->access->lacks_us + BEHIND_MAX_US) {
        log_warn("access", "access.behind",
                 "the tokens have changed, and this node has not applied that: until it has, it "
                 "takes only the token of access.token_file",
                 LOG_U64("revision", own), LOG_U64("newest_revision", n->access->lacks), LOG_END);
        n->access->lacks_us = 0;
        n->access->is_whole = false;
        access_board_set_whole(n->life->access, false);
    }
}

/* What the storage has at a start may be a week old, and tokens were taken back since. */
void node__watch_access(struct node *n)
{
    compare_with_others(n);
    if (n->access->is_whole)
        auth_mark_store(&n->access->mark, daemon_env_base(n->env),
                        access_board_is_enabled(n->life->access));
    if (n->access->is_whole || n->access->is_asking || n->stop != NODE_RUNNING ||
        clock_now_us() < n->access->ask_us)
        return;
    n->access->is_asking = true;
    n->access->barrier = (struct request_barrier){
        .head = {.kind = REQUEST_BARRIER, .done = barrier_done}, .ignores_fence = true};
    replica_ask(n->replica, &n->access->barrier.head);
}

int node__check_tokens(struct dkv_slice text, struct dkv_error *err)
{
    struct access_table *table = NULL;
    int status = access_table_new(text, 0, &table, err);

    access_table_unref(table);
    return status;
}
