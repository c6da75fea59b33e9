#include "admission/identity.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/codec.h"
#include "base/error.h"
#include "base/name.h"

raft_id identity_node_id(const char *name)
{
    raft_id id = XXH3_64bits(name, strlen(name));

    return id == 0 ? 1 : id;
}

/* Another one for each data directory: a node that lost its data is not the member that it was. */
static raft_id joiner_id(const struct datadir_identity *dir)
{
    raft_id id = XXH3_64bits_withSeed(dir->node_name, strlen(dir->node_name), dir->incarnation);

    return id == 0 ? 1 : id;
}

static int by_name(const void *a, const void *b)
{
    const struct replica_member *x = a, *y = b;

    return strcmp(x->name, y->name);
}

static int add_members(struct identity *identity, const struct conf_peer_list *peers,
                       struct dkv_error *err)
{
    if (peers->count > MEMBERS_MAX)
        return dkv_error_set(err, DKV_EINVAL,
                             "cluster.peers has %zu nodes, at most %d are possible", peers->count,
                             MEMBERS_MAX);
    for (size_t i = 0; i < peers->count; i++) {
        struct replica_member *m = &identity->members[i];

        m->id = identity_node_id(peers->items[i].name);
        snprintf(m->name, sizeof(m->name), "%s", peers->items[i].name);
        snprintf(m->address, sizeof(m->address), "%s", peers->items[i].address.text);
        for (size_t k = 0; k < i; k++) {
            if (identity->members[k].id == m->id)
                return dkv_error_set(
                    err, DKV_EINVAL,
                    "cluster.peers: the names %s and %s give the same id; rename one",
                    identity->members[k].name, m->name);
        }
    }
    identity->members_count = peers->count;
    qsort(identity->members, identity->members_count, sizeof(identity->members[0]), by_name);
    return DKV_OK;
}

/* All nodes make the same id from the same line, in any order of its entries, without asking. */
static void make_cluster_id(struct identity *identity)
{
    struct buf text = {0};
    XXH128_hash_t hash;

    buf_addf(&text, "%s\n", identity->dir.cluster_name);
    for (size_t i = 0; i < identity->members_count; i++)
        buf_addf(&text, "%s=%s\n", identity->members[i].name, identity->members[i].address);
    hash = XXH3_128bits(text.data, text.len);
    put_u64(identity->dir.cluster_id, hash.high64);
    put_u64(identity->dir.cluster_id + 8, hash.low64);
    buf_fini(&text);
}

static const struct replica_member *find_name(const struct replica_member *members, size_t count,
                                              const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(members[i].name, name) == 0)
            return &members[i];
    }
    return NULL;
}

bool identity_is_valid(const char *name, const char *address)
{
    struct address parsed;

    return name_is_valid((struct dkv_slice){name, strlen(name)}, MEMBER_NAME_MAX - 1) &&
           (address[0] == '\0' || address_parse(address, &parsed) == NULL);
}

int identity_write_members(char text[DATADIR_MEMBERS_TEXT_MAX],
                           const struct replica_member *members, size_t count)
{
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < count && used < DATADIR_MEMBERS_TEXT_MAX; i++) {
        char *to = text + used;
        size_t room = DATADIR_MEMBERS_TEXT_MAX - used;
        const char *between = i == 0 ? "" : ", ";

        /* One of the two replaces the other.  The text has each name once, and the log tells the rest. */
        if (find_name(members, i, members[i].name) != NULL)
            continue;
        used += (size_t)(members[i].id == identity_node_id(members[i].name)
                             ? snprintf(to, room, "%s%s=%s", between, members[i].name,
                                        members[i].address)
                             : snprintf(to, room, "%s%s=%s#%llx", between, members[i].name,
                                        members[i].address, (unsigned long long)members[i].id));
    }
    return used < DATADIR_MEMBERS_TEXT_MAX ? DKV_OK : DKV_ETOOBIG;
}

static void add_addresses(struct identity *identity, const struct conf_peer_list *peers)
{
    for (size_t i = 0; i < peers->count && i < MEMBERS_MAX; i++) {
        struct replica_member *m = &identity->addresses[identity->addresses_count++];

        snprintf(m->name, sizeof(m->name), "%s", peers->items[i].name);
        snprintf(m->address, sizeof(m->address), "%s", peers->items[i].address.text);
    }
}

int identity_init(struct identity *identity, const struct settings *settings, uint64_t random,
                  struct dkv_error *err)
{
    struct datadir_identity *dir = &identity->dir;
    int status;

    memset(identity, 0, sizeof(*identity));
    snprintf(dir->node_name, sizeof(dir->node_name), "%s", settings->node.name);
    snprintf(dir->cluster_name, sizeof(dir->cluster_name), "%s", settings->cluster.name);
    dir->incarnation = random == 0 ? 1 : random;
    identity->self = identity_node_id(settings->node.name);
    status = add_members(identity, &settings->cluster.peers, err);
    if (status != DKV_OK)
        return status;
    add_addresses(identity, &settings->cluster.peers);
    add_addresses(identity, &settings->cluster.join);
    dir->is_joining = settings->cluster.join.count > 0 ||
                      settings->cluster.self == settings->cluster.peers.count ||
                      (settings->cluster.bootstrap == SETTINGS_BOOTSTRAP_NO && !settings->dev);
    if (dir->is_joining)
        return DKV_OK; /* it learns later which cluster it is in */
    make_cluster_id(identity);
    /* The data directory keeps this text, and a list that was cut would be another cluster's. */
    if (identity_write_members(dir->members, identity->members, identity->members_count) != DKV_OK)
        return dkv_error_set(
            err, DKV_EINVAL,
            "cluster.peers: the names and addresses of all nodes have more than %zu "
            "bytes together; use shorter ones",
            sizeof(dir->members) - 1);
    return DKV_OK;
}

/* "name=host:port" or "name=host:port#id" */
static bool parse_member(const char *text, struct replica_member *member_out)
{
    const char *equals = strchr(text, '=');
    size_t name_len = equals == NULL ? 0 : (size_t)(equals - text);
    size_t address_len = equals == NULL ? 0 : strcspn(equals + 1, "#");
    const char *id = equals == NULL ? "" : equals + 1 + address_len;

    if (name_len == 0 || name_len >= sizeof(member_out->name) || address_len == 0 ||
        address_len >= sizeof(member_out->address))
        return false;
    *member_out = (struct replica_member){0};
    memcpy(member_out->name, text, name_len);
    memcpy(member_out->address, equals + 1, address_len);
    member_out->id = id[0] == '#' ? strtoull(id + 1, NULL, 16) : identity_node_id(member_out->name);
    return member_out->id != 0;
}

static bool has_id(const struct replica_member *members, size_t count, raft_id id)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == id)
            return true;
    }
    return false;
}

/* False if the text makes no sense. */
static bool parse_members(const char *text, struct replica_member kept_out[MEMBERS_MAX],
                          size_t *count_out)
{
    char copy[DATADIR_MEMBERS_TEXT_MAX], *at = copy, *part;

    *count_out = 0;
    snprintf(copy, sizeof(copy), "%s", text);
    while ((part = strsep(&at, ",")) != NULL) {
        part += strspn(part, " ");
        if (*count_out == MEMBERS_MAX || !parse_member(part, &kept_out[*count_out]) ||
            find_name(kept_out, *count_out, kept_out[*count_out].name) != NULL ||
            has_id(kept_out, *count_out, kept_out[*count_out].id))
            return false;
        ++*count_out;
    }
    return true;
}

bool identity_is_among(const struct identity *identity, const char *members)
{
    struct replica_member all[MEMBERS_MAX];
    const struct replica_member *self = NULL;
    size_t count;

    if (parse_members(members, all, &count) && strchr(members, '\n') == NULL)
        self = find_name(all, count, identity->dir.node_name);
    return self != NULL && self->id == identity->self && count > 1;
}

/* The replica of a node that joins knows nobody.  Raft needs a voter all the same: it is one that nobody can be. */
static void wait_for_cluster(struct identity *identity)
{
    identity->is_joining = true;
    identity->self = joiner_id(&identity->dir);
    identity->members[0] = (struct replica_member){.id = identity->self == 1 ? 2 : 1};
    identity->members[1] = (struct replica_member){.id = identity->self, .is_learner = true};
    snprintf(identity->members[1].name, sizeof(identity->members[1].name), "%s",
             identity->dir.node_name);
    identity->members_count = 2;
}

int identity_adopt_members(struct identity *identity, const char *path, struct dkv_error *err)
{
    struct replica_member kept[MEMBERS_MAX];
    const struct replica_member *self;
    size_t count;

    if (identity->dir.is_joining) {
        wait_for_cluster(identity);
        return DKV_OK;
    }
    if (!parse_members(identity->dir.members, kept, &count) ||
        (self = find_name(kept, count, identity->dir.node_name)) == NULL)
        return dkv_error_set(err, DKV_ECORRUPT,
                             "data directory %s: the members in file NODE make no sense", path);
    identity->self = self->id;
    for (size_t i = 0; i < identity->members_count; i++) {
        const struct replica_member *now = &identity->members[i];
        struct replica_member *member = (void *)(uintptr_t)find_name(kept, count, now->name);

        if (member != NULL)
            memcpy(member->address, now->address, sizeof(now->address));
    }
    /* Who joined begins with the members that it got then, and has no vote until the log says so. */
    for (size_t i = 0; i < count; i++)
        kept[i].is_learner = kept[i].id == identity->self && identity->dir.joined_index != 0;
    memcpy(identity->members, kept, count * sizeof(*kept));
    identity->members_count = count;
    return DKV_OK;
}
