#include "access/guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "access/jwt.h"
#include "access/users.h"
#include "base/hex.h"
#include "base/mem.h"
#include "base/siphash.h"

enum { SLOTS = 64 };

typedef const struct access_token *find_fn(const struct access_guard *guard, struct dkv_slice text);

struct slot {
    uint64_t hash[2];                 /* stands for the text */
    const struct access_token *token; /* NULL: free */
    find_fn *find; /* a secret that somebody sends may be the name in a certificate */
};

struct access_guard {
    struct access_board *board;
    struct access_meters meters;
    uint64_t version;
    struct access_state state;
    uint64_t key[2];
    struct slot slots[SLOTS];
    struct jwt_verifier *verifier; /* NULL until the first JWT */
    bool was_busy;
};

/* Stored leases and receipts have this name. */
static const struct access_token first_token = {.name = "access.token_file",
                                                .rules = access_root_rules,
                                                .rules_count = ACCESS_ROOT_RULES,
                                                .rights = ACCESS_ALL};

static const struct access_user unknown_user = {
    .name = "", .token = {.name = ACCESS_USER_PREFIX, .user = &unknown_user}};

struct access_guard *access_guard_new(struct access_board *board, const uint64_t hash_key[2])
{
    struct access_guard *guard = xcalloc(1, sizeof(*guard));

    memcpy(guard->key, hash_key, sizeof(guard->key));
    guard->board = board;
    guard->meters = access_board_meters(board, hash_key);
    (void)access_guard_refresh(guard);
    return guard;
}

void access_guard_free(struct access_guard **guard)
{
    if (*guard == NULL)
        return;
    access_table_unref((*guard)->state.table);
    free((*guard)->verifier);
    free(*guard);
    *guard = NULL;
}

uint64_t access_guard_refresh(struct access_guard *guard)
{
    struct access_table *old = guard->state.table;

    if (access_board_look(guard->board, &guard->version, &guard->state)) {
        memset(guard->slots, 0, sizeof(guard->slots));
        access_table_unref(old);
    }
    return guard->version;
}

uint64_t access_guard_version(const struct access_guard *guard)
{
    return guard->version;
}

bool access_guard_is_on(const struct access_guard *guard)
{
    return guard->state.is_on || guard->state.stays_closed || guard->state.was_enabled ||
           guard->state.is_held || access_table_users(guard->state.table)->is_enabled;
}

bool access_guard_has_first(const struct access_guard *guard)
{
    return guard->state.has_first;
}

bool access_guard_is_on_by_mode(const struct access_guard *guard)
{
    return guard->state.is_on;
}

bool access_guard_may_lack(const struct access_guard *guard)
{
    return !guard->state.is_whole;
}

struct access_meters access_guard_meters(const struct access_guard *guard)
{
    return guard->meters;
}

const struct access_table *access_guard_table(const struct access_guard *guard)
{
    return guard->state.table;
}

/* The first token is compared also where another was found, so that it takes the same time. */
static const struct access_token *find_secret(const struct access_guard *guard,
                                              struct dkv_slice text)
{
    const struct access_token *token;
    struct access_hash hash;
    bool is_first;

    access_hash_of(text, &hash);
    token = access_table_with_hash(guard->state.table, &hash);
    is_first = guard->state.has_first && access_hash_equal(&guard->state.first, &hash);
    return is_first ? &first_token : guard->state.is_whole ? token : NULL;
}

static const struct access_token *find_certificate(const struct access_guard *guard,
                                                   struct dkv_slice name)
{
    return guard->state.is_whole ? access_table_with_certificate(guard->state.table, name.data)
                                 : NULL;
}

static const struct access_token *look_up(struct access_guard *guard, struct dkv_slice text,
                                          int64_t now_s, find_fn *find)
{
    const struct access_token *token;
    struct slot *slot;
    uint64_t hash[2];

    siphash13_wide(text.data, text.len, guard->key, hash);
    slot = &guard->slots[hash[0] % SLOTS];
    if (slot->token == NULL || slot->find != find || slot->hash[0] != hash[0] ||
        slot->hash[1] != hash[1]) {
        token = find(guard, text);
        if (token == NULL)
            return NULL;
        *slot = (struct slot){{hash[0], hash[1]}, token, find};
    }
    token = slot->token;
    return access_token_has_expired(token, now_s) ? NULL : token;
}

const struct access_token *access_guard_by_secret(struct access_guard *guard, struct dkv_slice text,
                                                  int64_t now_s)
{
    return look_up(guard, text, now_s, find_secret);
}

const struct access_token *access_guard_by_certificate(struct access_guard *guard, const char *name,
                                                       int64_t now_s)
{
    return name[0] == '\0'
               ? NULL
               : look_up(guard, (struct dkv_slice){name, strlen(name)}, now_s, find_certificate);
}

const struct access_token *access_guard_by_user(const struct access_guard *guard, const char *name,
                                                int64_t now_s)
{
    const struct access_user *user =
        access_users_find(access_table_users(guard->state.table), name);

    return user != NULL && guard->state.is_whole && !access_token_has_expired(&user->token, now_s)
               ? &user->token
               : NULL;
}

const struct access_token *access_guard_unknown_user(const struct access_guard *guard)
{
    bool is_enabled = access_table_users(guard->state.table)->is_enabled;

    return is_enabled && !guard->state.is_on && guard->state.is_whole ? &unknown_user.token : NULL;
}

/* The auth revision is one more than the number of changes. */
static bool is_current(const struct access_guard *guard, const struct jwt_claims *claims,
                       int64_t now_s)
{
    return claims->not_before_s <= now_s && (claims->expires_s == 0 || now_s < claims->expires_s) &&
           (claims->revision == 0 ||
            (uint64_t)claims->revision > access_table_users(guard->state.table)->changes);
}

const struct access_token *access_guard_by_bearer(struct access_guard *guard, struct dkv_slice text,
                                                  int64_t now_s)
{
    struct jwt_claims claims;
    enum jwt_verdict verdict;

    guard->was_busy = false;
    if (guard->state.jwt_key == NULL || !jwt_is_shaped(text))
        return access_guard_by_secret(guard, text, now_s);
    if (guard->verifier == NULL)
        guard->verifier = jwt_verifier_new(guard->state.jwt_key);
    verdict = jwt_verify(guard->verifier, text);
    guard->was_busy = verdict == JWT_BUSY;
    if (verdict != JWT_SIGNED || !jwt_read_claims(text, &claims) ||
        !is_current(guard, &claims, now_s))
        return NULL;
    return access_guard_by_user(guard, claims.user, now_s);
}

bool access_guard_was_busy(const struct access_guard *guard)
{
    return guard->was_busy;
}

int64_t access_guard_bearer_expiry(struct dkv_slice text)
{
    struct jwt_claims claims;

    return jwt_read_claims(text, &claims) ? claims.expires_s : 0;
}

const char *access_guard_name_of(const struct access_token *token)
{
    if (token->user != NULL)
        return token->user->name;
    return token == &first_token ? ACCESS_ROOT : token->name;
}

void access_guard_describe_maker(const struct access_guard *guard, const struct access_token *admin,
                                 struct access_maker *maker_out)
{
    _Static_assert(sizeof(ACCESS_USER_PREFIX) + ACCESS_USER_NAME_MAX <= ACCESS_MAKER_SIZE,
                   "no name is cut");
    *maker_out = (struct access_maker){.name = ACCESS_ROOT, .expires_s = admin->expires_s};
    if (admin == &first_token) {
        hex_format(guard->state.first.bytes, ACCESS_ORIGIN_BYTES, maker_out->origin);
        return;
    }
    /* An ordinary token may be named root too. */
    (void)snprintf(maker_out->name, sizeof(maker_out->name), "%s%s",
                   strcmp(admin->name, ACCESS_ROOT) == 0 ? "token:" : "", admin->name);
    if (admin->origin != NULL)
        (void)snprintf(maker_out->origin, sizeof(maker_out->origin), "%s", admin->origin);
}

uint64_t access_guard_revision_of(const struct access_guard *guard,
                                  const struct access_token *token)
{
    return token == &first_token ? 0 : access_table_revision(guard->state.table);
}

bool access_guard_is_first(const struct access_token *token)
{
    return token == &first_token;
}
