#include "kv/files/salvage_losses.h"

#include <stdlib.h>

#include "base/list.h"
#include "base/text.h"
#include "common/bisect.h"
#include "kv/txn.h"

/* A plugin may emit longer keys in any order (dkv/storage.h), so they bound no gap. */
enum { ORDERED_KEY_BYTES_MAX = 511 };

#define LITERAL(text)                                                                              \
    {                                                                                              \
        (text), sizeof(text) - 1                                                                   \
    }

static const struct dkv_slice BEYOND_ALL_KEYS = LITERAL("\xff");

/* The stored keys of each kind have from <= key < to. */
static const struct {
    struct dkv_slice from, to;
    const char *name;
} KINDS[KV_KINDS] = {
    [KV_KIND_USER] = {LITERAL("k"), LITERAL("l"), NULL},
    [KV_KIND_TOKENS] = {LITERAL("o" KV_KEY_TOKENS), LITERAL("o" KV_KEY_TOKENS "\0"),
                        "the tokens and users, if there were any"},
    [KV_KIND_RECEIPT] = {LITERAL("o" KV_RECEIPT_PREFIX), LITERAL("o\0j"),
                         "idempotency keys, so a write that is repeated may take effect twice"},
    [KV_KIND_LEASE] = {LITERAL("o" KV_LEASE_PREFIX), LITERAL("o\0m"), "leases, with their keys"},
    [KV_KIND_ATTACHMENT] = {LITERAL("o" KV_ATTACHMENT_PREFIX), LITERAL("o\0y"), NULL},
    [KV_KIND_QUEUE] = {LITERAL("o" KV_QUEUE_PREFIX), LITERAL("o\0u"), NULL},
};

static bool is_of_kind(struct dkv_slice key, enum kv_record_kind kind)
{
    return kv_key_compare(key, KINDS[kind].from) >= 0 && kv_key_compare(key, KINDS[kind].to) < 0;
}

/* The first gap that ends after the key, or NULL. */
static const struct kv_gap *gap_from(const struct kv_losses *losses, struct dkv_slice key)
{
    uint32_t low = 0, high = losses->gaps.count;

    BISECT(low, high, middle, kv_key_compare(losses->gaps.at[middle].before, key) <= 0);
    return low < losses->gaps.count ? &losses->gaps.at[low] : NULL;
}

static bool meets_gap(const struct kv_losses *losses, struct dkv_slice from, struct dkv_slice to)
{
    const struct kv_gap *gap = gap_from(losses, from);

    return gap != NULL && kv_key_compare(gap->after, to) < 0;
}

static bool is_in_gap(const struct kv_losses *losses, struct dkv_slice key)
{
    return meets_gap(losses, key, key) ||
           (losses->lacks_long_keys && key.len > ORDERED_KEY_BYTES_MAX);
}

bool kv_losses_have_key(const struct kv_losses *losses, struct dkv_slice key)
{
    for (enum kv_record_kind kind = 0; kind < KV_KINDS; kind++) {
        if (losses->lacks[kind] && is_of_kind(key, kind) && is_in_gap(losses, key))
            return true;
    }
    return losses->is_anywhere;
}

bool kv_losses_have_range(const struct kv_losses *losses, struct dkv_slice from,
                          struct dkv_slice to)
{
    return losses->is_anywhere || (losses->lacks[KV_KIND_USER] &&
                                   (losses->lacks_long_keys || meets_gap(losses, from, to)));
}

void kv_losses_fini(struct kv_losses *losses)
{
    free(losses->gaps.at);
    kv_arena_fini(&losses->arena);
    *losses = (struct kv_losses){0};
}

/* --- the gaps of one attempt --- */

struct survey {
    struct dkv_read read;
    struct kv_losses *losses;
    struct buf previous;
    bool is_in_gap;
    struct kv_state outside; /* The sums of the records that are in no gap. */
};

static bool is_all_zeros(struct dkv_slice bytes)
{
    const uint8_t *at = bytes.data;

    return bytes.len > 0 && at[0] == 0 && memcmp(at, at + 1, bytes.len - 1) == 0;
}

static void note_gap(struct survey *s, struct dkv_slice unverified_key)
{
    struct kv_losses *losses = s->losses;
    struct dkv_slice previous = {s->previous.data, s->previous.len};

    if (is_all_zeros(unverified_key)) {
        losses->lacks_long_keys = true;
        losses->is_anywhere |= unverified_key.len < ORDERED_KEY_BYTES_MAX;
    } else if (!s->is_in_gap) {
        s->is_in_gap = true;
        ARRAY_PUSH(&losses->gaps,
                   (struct kv_gap){.after = kv_arena_copy(&losses->arena, previous),
                                   .before = BEYOND_ALL_KEYS,
                                   .probable = kv_arena_copy(&losses->arena, unverified_key)});
    }
}

static int note_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct survey *s = container_of(read, struct survey, read);
    struct kv_losses *losses = s->losses;

    if (key.len == 0) {
        note_gap(s, stored);
    } else if (key.len <= ORDERED_KEY_BYTES_MAX) {
        if (s->is_in_gap)
            losses->gaps.at[losses->gaps.count - 1].before = kv_arena_copy(&losses->arena, key);
        s->is_in_gap = false;
        buf_set(&s->previous, key);
    }
    return 0;
}

static int add_if_outside(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct survey *s = container_of(read, struct survey, read);

    if (key.len > 0 && !is_in_gap(s->losses, key))
        (void)kv_state_add(&s->outside, key, stored);
    return 0;
}

/* DKV_ECORRUPT: the attempt has found another commit than the chosen one. */
static int run_survey(const struct kv_salvage *salvage, uint32_t attempt, struct survey *s)
{
    uint64_t index = 0;
    int status = salvage->plugin.salvage(salvage->folder, attempt, &s->read, &index);

    buf_fini(&s->previous);
    if (status != DKV_OK && status != DKV_ECORRUPT)
        return status;
    return index == salvage->index ? DKV_OK : DKV_ECORRUPT;
}

static int find_gaps(const struct kv_salvage *salvage, uint32_t attempt, struct kv_losses *losses)
{
    kv_losses_fini(losses);
    return run_survey(salvage, attempt,
                      &(struct survey){.read.emit = note_record, .losses = losses});
}

static bool has_gaps(const struct kv_losses *losses)
{
    return losses->gaps.count > 0 || losses->lacks_long_keys;
}

/* The gaps of one attempt hold for the chosen one if both have the same records outside of them. */
static bool gaps_hold(const struct kv_salvage *salvage, uint32_t attempt, struct kv_losses *losses)
{
    struct survey other = {.read.emit = add_if_outside, .losses = losses}, chosen = other;

    return run_survey(salvage, attempt, &other) == DKV_OK &&
           run_survey(salvage, salvage->attempt, &chosen) == DKV_OK &&
           kv_digest_equal(other.outside.digest, chosen.outside.digest);
}

/* An attempt that reads the records in no order finds more of them, but cannot see the gaps. */
static void borrow_gaps(const struct kv_salvage *salvage, struct kv_losses *losses)
{
    int status = DKV_OK;

    for (uint32_t attempt = 0; status == DKV_OK || status == DKV_ECORRUPT; attempt++) {
        status = find_gaps(salvage, attempt, losses);
        if (status == DKV_OK && has_gaps(losses) && gaps_hold(salvage, attempt, losses))
            return;
    }
    kv_losses_fini(losses);
    losses->is_anywhere = true;
}

/* --- what was in them --- */

static void find_kinds(struct kv_losses *losses, const struct kv_state *stored,
                       const struct kv_state *found, bool has_tokens)
{
    const bool differs[KV_KINDS] = {
        [KV_KIND_USER] = stored->keys != found->keys,
        [KV_KIND_RECEIPT] = stored->receipts != found->receipts,
        [KV_KIND_LEASE] = stored->leases != found->leases,
        [KV_KIND_ATTACHMENT] = stored->attachments != found->attachments,
    };
    bool is_counted = stored->term != 0, is_explained = !is_counted;

    for (enum kv_record_kind kind = 0; kind < KV_KINDS; kind++) {
        bool may_be_long = kind == KV_KIND_USER || kind == KV_KIND_ATTACHMENT;
        bool is_hit = meets_gap(losses, KINDS[kind].from, KINDS[kind].to) ||
                      (may_be_long && losses->lacks_long_keys);

        if (kind == KV_KIND_TOKENS)
            losses->lacks[kind] = is_hit && !has_tokens;
        else if (kind == KV_KIND_QUEUE) /* The state does not count these records. */
            losses->lacks[kind] = is_hit && stored->first_deadline_ms != 0;
        else
            losses->lacks[kind] = is_hit && (!is_counted || differs[kind]);
        losses->is_anywhere |= is_counted && differs[kind] && !is_hit;
        is_explained |= losses->lacks[kind];
    }
    losses->is_anywhere |= !is_explained || (is_counted && found->keys > stored->keys);
    losses->keys_max = is_counted ? stored->keys - found->keys : UINT64_MAX;
}

int kv_losses_find(const struct kv_salvage *salvage, const struct kv_state *stored,
                   const struct kv_state *found, bool has_tokens, struct kv_losses *losses_out)
{
    *losses_out = (struct kv_losses){0};
    if (find_gaps(salvage, salvage->attempt, losses_out) != DKV_OK)
        return DKV_EIO;
    if (!has_gaps(losses_out))
        borrow_gaps(salvage, losses_out);
    find_kinds(losses_out, stored, found, has_tokens);
    return DKV_OK;
}

/* --- the report --- */

void kv_losses_report_key(struct buf *report, struct dkv_slice key)
{
    const uint8_t *text = (const uint8_t *)key.data + 1;

    dkv_assert(is_of_kind(key, KV_KIND_USER));
    text_add_go_string(report, text, key.len - 1);
    if (!text_is_utf8(text, key.len - 1)) {
        buf_add_text(report, " (base64 ");
        text_add_base64(report, text, key.len - 1);
        buf_add_text(report, ")");
    }
}

static void report_gap(const struct kv_gap *gap, struct buf *report)
{
    buf_add_text(report, "lost        records after ");
    kv_losses_report_key(report, is_of_kind(gap->after, KV_KIND_USER) ? gap->after
                                                                      : KINDS[KV_KIND_USER].from);
    if (is_of_kind(gap->probable, KV_KIND_USER)) {
        buf_add_text(report, ", probably ");
        kv_losses_report_key(report, gap->probable);
    }
    if (is_of_kind(gap->before, KV_KIND_USER)) {
        buf_add_text(report, ", before ");
        kv_losses_report_key(report, gap->before);
    } else {
        buf_add_text(report, ", up to the last key");
    }
    buf_add_text(report, "\n");
}

void kv_losses_report(const struct kv_losses *losses, struct buf *report)
{
    static const char all_keys[] = "lost        records after \"\", up to the last key";
    bool lacks_keys = losses->lacks[KV_KIND_USER];

    for (uint32_t i = 0; lacks_keys && i < losses->gaps.count; i++) {
        if (kv_key_compare(losses->gaps.at[i].after, KINDS[KV_KIND_USER].to) < 0)
            report_gap(&losses->gaps.at[i], report);
    }
    if (losses->is_anywhere)
        buf_addf(report, "%s: any key or lease may be missing or old\n", all_keys);
    else if (lacks_keys && losses->lacks_long_keys)
        buf_addf(report, "%s, but only of keys with at least %d bytes\n", all_keys,
                 ORDERED_KEY_BYTES_MAX);
    for (enum kv_record_kind kind = 0; kind < KV_KINDS; kind++) {
        if (losses->lacks[kind] && KINDS[kind].name != NULL)
            buf_addf(report, "lost        %s\n", KINDS[kind].name);
    }
}
