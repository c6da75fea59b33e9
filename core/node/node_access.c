/* Who may use this node: the mode and the first token from the configuration, the others from the storage. */
#include <string.h>

#include "base/address.h"
#include "base/error.h"
#include "base/log.h"
#include "os/first_token.h"
#include "os/jwt_file.h"
#include "node/node_private.h"

static bool asks_for_tokens(const struct node *n)
{
    return conf_settings(n->life->conf)->access.mode == SETTINGS_ACCESS_TOKEN;
}

static bool asks_for_certificates(const struct node *n, const char *transport)
{
    const struct conf_section *section = conf_section(n->life->conf, "transport", transport);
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
    if (i == listen->count || asks_for_tokens(n) || n->auth_mark.is_set ||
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
    if (asks_for_tokens(n) && conf_settings(n->life->conf)->access.token_file[0] == '\0' &&
        n->tokens.is_whole && access_board_revision(n->life->access) == 0)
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

    n->tokens = (struct token_sync){.env = n->env, .replica = n->replica, .board = n->life->access};
    /* A rebuilt cluster must read its revocations before a certificate selects a token. */
    n->tokens.is_held = n->life->trust != NULL;
    auth_mark_read(&n->auth_mark, n->datadir == NULL ? NULL : datadir_fs(n->datadir));
    if (!n->life->is_first)
        return DKV_OK;
    if (n->auth_mark.is_set)
        access_board_presume_enabled(n->life->access);
    has_first = first_token_read(n->conf, &hash);
    access_board_set_jwt_key(n->life->access, jwt_file_read(n->conf));
    if (conf_failed(n->conf))
        return dkv_error_set(err, DKV_EUNAVAIL,
                             "a file of [access] cannot be read any more; see dkvd --check-config");
    access_board_set_mode(n->life->access, n->settings->access.mode == SETTINGS_ACCESS_TOKEN,
                          has_first ? &hash : NULL);
    tell_open(n);
    return DKV_OK;
}

void node__watch_access(struct node *n)
{
    token_sync_turn(&n->tokens, n->stop != NODE_RUNNING);
    if (n->tokens.is_whole && !n->had_whole_tokens)
        tell_closed(n);
    n->had_whole_tokens = n->tokens.is_whole;
    if (n->tokens.is_whole)
        auth_mark_store(&n->auth_mark, n->env, access_board_is_enabled(n->life->access));
}
