#include "raft/types.h"

#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "dkv/types.h"

#define VERSION_PLAIN        1
#define VERSION_WITH_CONTEXT 2
#define HEADER_BYTES         4
#define MEMBER_BYTES         12

static bool flags_are_valid(uint8_t flags)
{
    switch (flags) {
    case RAFT_MEMBER_VOTER:
    case RAFT_MEMBER_VOTER | RAFT_MEMBER_OUTGOING:
    case RAFT_MEMBER_OUTGOING:
    case RAFT_MEMBER_OUTGOING | RAFT_MEMBER_LEARNER:
    case RAFT_MEMBER_LEARNER:
        return true;
    default:
        return false;
    }
}

int raft_members_set(struct raft_members *m, raft_id id, uint8_t flags, const void *info,
                     size_t info_len)
{
    uint32_t at = 0;
    struct raft_member *member;

    if (id == 0 || !flags_are_valid(flags))
        return DKV_EINVAL;
    if (info_len > RAFT_MEMBER_INFO_MAX)
        return DKV_ETOOBIG;
    while (at < m->count && m->member[at].id < id)
        at++;
    member = &m->member[at];
    if (at == m->count || member->id != id) {
        if (m->count == MEMBERS_MAX)
            return DKV_ETOOBIG;
        memmove(member + 1, member, (m->count - at) * sizeof(*member));
        m->count++;
    }
    memset(member, 0, sizeof(*member));
    member->id = id;
    member->flags = flags;
    member->info_len = (uint16_t)info_len;
    if (info_len > 0)
        memcpy(member->info, info, info_len);
    return DKV_OK;
}

const struct raft_member *raft_members_find(const struct raft_members *m, raft_id id)
{
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->member[i].id == id)
            return &m->member[i];
    }
    return NULL;
}

bool raft_members_is_joint(const struct raft_members *m)
{
    for (uint32_t i = 0; i < m->count; i++) {
        if ((m->member[i].flags & RAFT_MEMBER_OUTGOING) != 0)
            return true;
    }
    return false;
}

/* --- changes --- */

static void remove_member(struct raft_members *m, raft_id id)
{
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->member[i].id != id)
            continue;
        m->count--;
        memmove(&m->member[i], &m->member[i + 1], (m->count - i) * sizeof(m->member[i]));
        return;
    }
}

static int change_member(struct raft_members *m, const struct raft_change *change)
{
    const struct raft_member *old = raft_members_find(m, change->id);
    uint8_t flags = old == NULL ? 0 : old->flags & RAFT_MEMBER_OUTGOING;
    uint8_t info[RAFT_MEMBER_INFO_MAX];
    size_t info_len = change->info_len;

    if (change->id == 0 || info_len > sizeof(info))
        return DKV_EINVAL;
    if (change->info != NULL)
        memcpy(info, change->info, info_len);
    else if ((info_len = old == NULL ? 0 : old->info_len) > 0)
        memcpy(info, old->info, info_len);
    if (change->to == RAFT_CHANGE_INFO)
        flags = old == NULL ? 0 : old->flags;
    else if (change->to != RAFT_CHANGE_GONE)
        flags |= change->to == RAFT_CHANGE_VOTER ? RAFT_MEMBER_VOTER : RAFT_MEMBER_LEARNER;
    if (flags != 0)
        return raft_members_set(m, change->id, flags, info, info_len);
    remove_member(m, change->id);
    return DKV_OK;
}

static int change_all(struct raft_members *m, const struct raft_change *changes, uint32_t count)
{
    int rc = DKV_OK;

    for (uint32_t i = 0; i < count && rc == DKV_OK; i++)
        rc = change_member(m, &changes[i]);
    return rc == DKV_OK ? raft_members_check(m) : rc;
}

int raft_members_enter(const struct raft_members *m, const struct raft_change *changes,
                       uint32_t count, struct raft_members *next_out)
{
    dkv_assert(!raft_members_is_joint(m));
    *next_out = *m;
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->member[i].flags == RAFT_MEMBER_VOTER)
            next_out->member[i].flags |= RAFT_MEMBER_OUTGOING;
    }
    return change_all(next_out, changes, count);
}

static bool is_voter(const struct raft_members *m, raft_id id)
{
    const struct raft_member *member = raft_members_find(m, id);

    return member != NULL && (member->flags & RAFT_MEMBER_VOTER) != 0;
}

static uint32_t count_changed_voters(const struct raft_members *a, const struct raft_members *b)
{
    uint32_t changed = 0;

    for (uint32_t i = 0; i < a->count; i++)
        changed += is_voter(a, a->member[i].id) && !is_voter(b, a->member[i].id);
    for (uint32_t i = 0; i < b->count; i++)
        changed += is_voter(b, b->member[i].id) && !is_voter(a, b->member[i].id);
    return changed;
}

int raft_members_change(const struct raft_members *m, const struct raft_change *changes,
                        uint32_t count, struct raft_members *next_out)
{
    int rc;

    dkv_assert(!raft_members_is_joint(m));
    *next_out = *m;
    rc = change_all(next_out, changes, count);
    if (rc != DKV_OK || count_changed_voters(m, next_out) <= 1)
        return rc;
    return raft_members_enter(m, changes, count, next_out);
}

void raft_members_leave(const struct raft_members *joint, struct raft_members *next_out)
{
    next_out->count = 0;
    next_out->context_len = joint->context_len;
    memcpy(next_out->context, joint->context, joint->context_len);
    for (uint32_t i = 0; i < joint->count; i++) {
        const struct raft_member *member = &joint->member[i];

        if (member->flags == RAFT_MEMBER_OUTGOING)
            continue;
        next_out->member[next_out->count] = *member;
        next_out->member[next_out->count++].flags &= (uint8_t)~RAFT_MEMBER_OUTGOING;
    }
}

/* --- comparing, checking, encoding --- */

bool raft_members_equal(const struct raft_members *a, const struct raft_members *b)
{
    if (a->count != b->count || a->context_len != b->context_len ||
        memcmp(a->context, b->context, a->context_len) != 0)
        return false;
    for (uint32_t i = 0; i < a->count; i++) {
        const struct raft_member *x = &a->member[i], *y = &b->member[i];

        if (x->id != y->id || x->flags != y->flags || x->info_len != y->info_len ||
            memcmp(x->info, y->info, x->info_len) != 0)
            return false;
    }
    return true;
}

int raft_members_check(const struct raft_members *m)
{
    raft_id before = 0;
    bool has_voter = false;

    if (m->count > MEMBERS_MAX || m->context_len > RAFT_CONTEXT_MAX)
        return DKV_EINVAL;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct raft_member *member = &m->member[i];

        if (member->id <= before || !flags_are_valid(member->flags) ||
            member->info_len > RAFT_MEMBER_INFO_MAX)
            return DKV_EINVAL;
        before = member->id;
        has_voter = has_voter || (member->flags & RAFT_MEMBER_VOTER) != 0;
    }
    if (raft_members_size(m) > RAFT_MEMBERS_BYTES_MAX)
        return DKV_ETOOBIG;
    return has_voter ? DKV_OK : DKV_EINVAL;
}

size_t raft_members_size(const struct raft_members *m)
{
    size_t size = HEADER_BYTES + (m->context_len > 0 ? 2u + m->context_len : 0);

    for (uint32_t i = 0; i < m->count; i++)
        size += MEMBER_BYTES + m->member[i].info_len;
    return size;
}

size_t raft_members_encode(const struct raft_members *m, uint8_t *to)
{
    uint8_t *at = to;

    at[0] = m->context_len > 0 ? VERSION_WITH_CONTEXT : VERSION_PLAIN;
    at[1] = 0;
    put_u16(at + 2, (uint16_t)m->count);
    at += HEADER_BYTES;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct raft_member *member = &m->member[i];

        put_u64(at, member->id);
        at[8] = member->flags;
        at[9] = 0;
        put_u16(at + 10, member->info_len);
        memcpy(at + MEMBER_BYTES, member->info, member->info_len);
        at += MEMBER_BYTES + member->info_len;
    }
    if (m->context_len > 0) {
        put_u16(at, m->context_len);
        memcpy(at + 2, m->context, m->context_len);
        at += 2 + m->context_len;
    }
    return (size_t)(at - to);
}

static void decode_member(struct decoder *d, struct raft_member *member)
{
    const uint8_t *info;

    member->id = decoder_u64(d);
    member->flags = decoder_u8(d);
    (void)decoder_u8(d);
    member->info_len = decoder_u16(d);
    if (member->info_len > RAFT_MEMBER_INFO_MAX) {
        d->failed = true;
        return;
    }
    info = decoder_bytes(d, member->info_len);
    if (info != NULL)
        memcpy(member->info, info, member->info_len);
}

static void decode_context(struct decoder *d, struct raft_members *m)
{
    uint16_t len = decoder_u16(d);
    const uint8_t *context = decoder_bytes(d, len);

    if (context == NULL || len == 0 || len > RAFT_CONTEXT_MAX) {
        d->failed = true;
        return;
    }
    m->context_len = len;
    memcpy(m->context, context, len);
}

int raft_members_decode(const void *data, size_t len, struct raft_members *members_out)
{
    struct raft_members m;
    struct decoder d;
    uint8_t version;

    memset(&m, 0, sizeof(m));
    d = decoder_of(data, len);
    version = decoder_u8(&d);
    (void)decoder_u8(&d);
    m.count = decoder_u16(&d);
    if (d.failed || version == 0)
        return DKV_ECORRUPT;
    if (version > VERSION_WITH_CONTEXT)
        return DKV_ENOTSUP;
    if (m.count > MEMBERS_MAX)
        return DKV_ECORRUPT;
    for (uint32_t i = 0; i < m.count; i++)
        decode_member(&d, &m.member[i]);
    if (version == VERSION_WITH_CONTEXT)
        decode_context(&d, &m);
    if (d.failed || decoder_left(&d) != 0 || raft_members_check(&m) != DKV_OK)
        return DKV_ECORRUPT;
    *members_out = m;
    return DKV_OK;
}
