/* Who may use this node: the mode and the first token from the configuration, the others from the storage. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/refusals.h"
#include "os/first_token.h"
#include "os/jwt_file.h"
#include "node/access_mode.h"
#include "node/node_private.h"
#include "setup/files.h"
#include "setup/lineage.h"
#include "trust/trust.h"

_Static_assert(FINGERPRINT_BYTES == DKV_SERIAL_BYTES, "a fingerprint fits into a revocation");

/* Only a node that is as far as the cluster knows that there are no tokens. */
void node__tell_access(const struct node *n)
{
    if ((n->life->demands_tokens || n->auth_mark.is_set) &&
        conf_settings(n->life->conf)->access.token_file[0] == '\0' && n->tokens.is_whole &&
        access_board_revision(n->life->access) == 0)
        log_warn("access", "access.no_first_token",
                 "this node refuses all clients, because there is no token yet and it has no "
                 "access.token_file; dkvd --make-token FILE makes the first token",
                 LOG_END);
}

static bool is_root_token_revoked(const struct life *life)
{
    struct dkv_certificate_id id = {0};

    memcpy(id.serial, life->root_token.bytes, sizeof(id.serial));
    return life->has_root_token && life->trust != NULL && trust_is_revoked(life->trust, &id);
}

void node__set_access(struct node *n, const struct access_hash *root_token)
{
    struct life *life = n->life;
    bool was_revoked = life->is_root_token_revoked;
    bool needs_mode = access_mode_is_needed(life->conf, n->settings);

    life->has_root_token = root_token != NULL;
    if (root_token != NULL)
        life->root_token = *root_token;
    life->is_root_token_revoked = is_root_token_revoked(life);
    if (life->is_root_token_revoked && !was_revoked)
        log_warn("access", "access.token_retired",
                 "access.token_file has a retired root token, which is refused; install the "
                 "present bundle, or run dkvctl bundle rotate-token",
                 LOG_END);
    /* An unset mode changes nothing, so that a lost line or file opens no node. */
    if (access_mode_is_set(life->conf))
        life->demands_tokens = conf_settings(life->conf)->access.mode == SETTINGS_ACCESS_TOKEN;
    life->follows_cluster = !access_mode_is_set(life->conf) && !life->demands_tokens;
    /* The board is closed by one of the two before the other opens it. */
    if (needs_mode)
        access_board_keep_closed(life->access, true);
    /* No token has this hash.  Without any, an open node would let everybody change users. */
    access_board_set_mode(life->access, life->demands_tokens,
                          life->is_root_token_revoked ? &(struct access_hash){0} : root_token);
    access_board_keep_closed(life->access, needs_mode);
}

static void close_node(struct node *n)
{
    struct life *life = n->life;
    struct access_hash token = life->root_token;

    log_info("access", "access.follows",
             "access.mode is not set, and this node or another member has demanded tokens, so this "
             "node does; access.mode = off opens it",
             LOG_END);
    life->demands_tokens = true;
    node__set_access(n, life->has_root_token ? &token : NULL);
    node__adopt_limits(n);
}

static void follow_cluster(struct node *n)
{
    if (n->life->follows_cluster && replica_members_demand_tokens(n->replica))
        close_node(n);
    auth_mark_store(&n->closed_mark, n->env, n->life->demands_tokens);
}

static void follow_revocations(struct node *n)
{
    struct life *life = n->life;
    struct access_hash token;

    if (life->trust == NULL || atomic_load(trust_epoch(life->trust)) == life->root_token_epoch)
        return;
    life->root_token_epoch = atomic_load(trust_epoch(life->trust));
    token = life->root_token;
    if (is_root_token_revoked(life) != life->is_root_token_revoked)
        node__set_access(n, &token);
}

/* A retired token is revoked like a certificate without an issuer.  So it also ends on nodes that
 * have an older file, and in a cluster that is recovered with one. */
static void revoke_retired_tokens(struct trust *trust, const char *token_path)
{
    struct revoked retired = {0};
    struct lineage_entry entry;
    struct buf text = {0};
    size_t added;

    (void)files_read(path_format("%s" LINEAGE_SUFFIX, token_path).text, &text, NULL);
    for (const char *at = buf_to_text(&text); lineage_next(&at, &entry);) {
        struct dkv_certificate_id id = {0};

        if (entry.state == LINEAGE_RETIRED && entry.kind == LINEAGE_TOKEN &&
            hex_parse(entry.id.text, sizeof(id.serial), id.serial))
            (void)revoked_add(&retired, &id);
    }
    (void)trust_revoke(trust, &retired, REVOKED_MAX, &added);
    free(retired.ids);
    buf_fini(&text);
}

static void read_token(struct node *n)
{
    struct node_token_file *file = &n->token_file;

    if (n->life->trust != NULL)
        revoke_retired_tokens(n->life->trust, file->path);
    file->err = (struct dkv_error){0};
    (void)first_token_read_file(file->path, &file->hash, &file->err);
}

/* The file may be half written, so an error is logged when it is seen for the second time. */
static void log_token_error(struct node_keys_trouble *trouble, const struct dkv_error *err)
{
    bool is_repeated = strcmp(trouble->text, err->text) == 0;

    if (err->status != DKV_OK && is_repeated && !trouble->is_reported) {
        refusals_add(REFUSED_FILE);
        log_error("access", "access.reload_failed",
                  "access.token_file cannot be used; the old root token stays valid",
                  LOG_STR("err", err->text), LOG_END);
    }
    trouble->is_reported = is_repeated;
    (void)snprintf(trouble->text, sizeof(trouble->text), "%s", err->text);
}

static void on_token_read(struct node *n)
{
    const struct node_token_file *file = &n->token_file;

    /* A SIGHUP may have named another file meanwhile. */
    if (strcmp(file->path, conf_settings(n->life->conf)->access.token_file) != 0)
        return;
    log_token_error(&n->life->token_trouble, &file->err);
    if (file->err.status != DKV_OK || access_hash_equal(&file->hash, &n->life->root_token))
        return;
    node__set_access(n, &file->hash);
    log_info("access", "access.reloaded", "access.token_file has a new root token", LOG_END);
}

void node__reload_token(struct node *n)
{
    const char *path = conf_settings(n->life->conf)->access.token_file;

    if (n->token_file.job.is_busy || path[0] == '\0')
        return;
    free(n->token_file.path);
    n->token_file.path = xstrdup(path);
    node__submit(n, ENV_QUEUE_NAMES, &n->token_file.job, read_token, on_token_read);
}

/* In a later life the board has what was read last.  The first may end before it gets here. */
int node__open_access(struct node *n, struct dkv_error *err)
{
    struct fs *fs = n->datadir == NULL ? NULL : datadir_fs(n->datadir);
    struct access_hash hash;
    bool has_first;

    n->tokens = (struct token_sync){.env = n->env, .replica = n->replica, .board = n->life->access};
    /* A rebuilt cluster must read its revocations before a certificate selects a token. */
    n->tokens.is_held = n->life->trust != NULL;
    auth_mark_read(&n->auth_mark, &STATE_AUTH, fs);
    auth_mark_read(&n->closed_mark, &STATE_CLOSED, fs);
    if (n->life->has_access)
        return DKV_OK;
    n->life->has_access = true;
    if (n->auth_mark.is_set)
        access_board_presume_enabled(n->life->access,
                                     n->identity.dir.alone_term != 0 ||
                                         (replica_identity(n->replica)->forked_us != 0 &&
                                          replica_member_at(n->replica, 1) == NULL));
    has_first = first_token_read(n->conf, &hash);
    access_board_set_jwt_key(n->life->access, jwt_file_read(n->conf));
    if (conf_failed(n->conf))
        return dkv_error_set(err, DKV_EUNAVAIL,
                             "a file of [access] cannot be read any more; see dkvd --check-config");
    node__set_access(n, has_first ? &hash : NULL);
    if (n->closed_mark.is_set && n->life->follows_cluster)
        close_node(n);
    node__adopt_limits(n);
    node__reload_token(n);
    return DKV_OK;
}

static void store_auth_mark(struct node *n)
{
    bool was_set = n->auth_mark.is_set;

    auth_mark_store(&n->auth_mark, n->env, access_board_is_enabled(n->life->access));
    if (was_set && !n->auth_mark.is_set && access_mode_is_needed(n->life->conf, n->settings))
        log_error(
            "access", "access.needs_mode",
            "authentication was disabled, and access.mode is not set; this node stays closed, "
            "and does not start again until the mode is off or token",
            LOG_END);
}

void node__watch_access(struct node *n)
{
    follow_revocations(n);
    token_sync_turn(&n->tokens, n->stop != NODE_RUNNING);
    follow_cluster(n);
    if (n->tokens.is_whole && !n->had_whole_tokens)
        node__tell_access(n);
    n->had_whole_tokens = n->tokens.is_whole;
    if (n->tokens.is_whole)
        store_auth_mark(n);
}
