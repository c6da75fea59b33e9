/* A first pass over the history finds the writer's keys.  A second one, over the changes of all
 * writers, follows each of these keys back from the present. */
#include "cli/revert/writer.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/buf_text.h"
#include "base/clock.h"
#include "base/shell.h"
#include "base/table.h"

enum phase {
    PHASE_UNSEEN,
    PHASE_AFTER_RUN, /* The changes so far are later than the writer's last. */
    PHASE_IN_RUN
};

struct written_key {
    struct kv_table_link link;
    uint64_t first_revision; /* of the writer's changes */
    enum phase phase;
    bool was_absent; /* before the oldest change of the run so far */
    struct version present;
    char *obstacle;
    size_t len;
    uint8_t bytes[];
};

struct search {
    struct kv_table keys; /* whose run has not been followed to its start */
    char *name, *kind;    /* of the writer, once it has a change */
    struct buf key, value;
    difference_fn *each;
    void *context;
};

static struct dkv_slice key_of(const struct kv_table_link *link)
{
    const struct written_key *key = container_of(link, struct written_key, link);

    return (struct dkv_slice){key->bytes, key->len};
}

static void release(struct kv_table_link *link)
{
    struct written_key *key = container_of(link, struct written_key, link);

    free(key->obstacle);
    free(key);
}

static struct written_key *find_key(struct search *s, const json_t *change)
{
    struct kv_table_link *link;

    field_bytes(change, "key", &s->key);
    link = kv_table_find(&s->keys, kv_table_hash(&s->keys, slice_of_buf(&s->key)),
                         slice_of_buf(&s->key));
    return link != NULL ? container_of(link, struct written_key, link) : NULL;
}

static bool is_by_writer(const struct search *s, const json_t *change)
{
    return field_is(change, "by", s->name) && field_is(change, "by_kind", s->kind);
}

static int collect_key(void *context, const json_t *change)
{
    struct search *s = context;
    struct written_key *key = find_key(s, change);

    if (field_is(change, "by_kind", "expiry"))
        return say_error(CTL_USAGE, "an expiry cannot be reverted, because its lease has ended");
    if (s->name == NULL) {
        s->name = xstrdup(field_text(change, "by"));
        s->kind = xstrdup(field_text(change, "by_kind"));
    }
    if (!is_by_writer(s, change)) {
        char *name = shell_word(s->name);

        say_error(CTL_USAGE, "two writers have that name; give --by %s:%s or --by %s:%s", s->kind,
                  name, field_text(change, "by_kind"), name);
        free(name);
        return CTL_USAGE;
    }
    if (key == NULL) {
        key = xcalloc(1, sizeof(*key) + s->key.len);
        key->len = s->key.len;
        memcpy(key->bytes, slice_of_buf(&s->key).data, key->len);
        kv_table_add(&s->keys, kv_table_hash(&s->keys, key_of(&key->link)), &key->link);
    }
    key->first_revision = field_u64(change, "revision");
    return CTL_OK;
}

/* `before` is what the key held before the run. */
static int end_run(struct search *s, struct written_key *key, const json_t *before)
{
    struct difference difference = {.key = key_of(&key->link),
                                    .past = version_of_json(before, &s->value),
                                    .present = key->present,
                                    .obstacle = key->obstacle};
    int exit;

    dkv_assert(key->phase == PHASE_IN_RUN);
    difference.past_value = slice_of_buf(&s->value);
    exit = s->each(s->context, &difference);
    kv_table_remove(&s->keys, &key->link);
    release(&key->link);
    return exit;
}

static char *describe_other(const json_t *change)
{
    struct buf text = {0};

    buf_addf(&text, "changed since by %s, at revision %" PRIu64,
             field_exists(change, "by") ? field_text(change, "by") : "a client without a name",
             field_u64(change, "revision"));
    return buf_to_text(&text);
}

static int follow_key(void *context, const json_t *change)
{
    struct search *s = context;
    struct written_key *key = find_key(s, change);
    const json_t *previous = json_object_get(change, "previous");
    uint64_t revision = field_u64(change, "revision");

    if (!field_exists(change, "by_kind"))
        return say_error(CTL_FAILED,
                         "the writer of revision %" PRIu64 " is unknown, because a member ran dkv "
                         "0.4 or older; nothing was reverted. Give --revision %" PRIu64
                         " or later, or revert without --by",
                         revision, revision);
    if (key == NULL)
        return CTL_OK;
    if (key->phase == PHASE_UNSEEN) {
        key->present = version_of_json(change, &s->value);
        key->phase = PHASE_AFTER_RUN;
    }
    /* A key that the writer has given a TTL must come back although it has expired. */
    if (field_is(change, "by_kind", "expiry"))
        return CTL_OK;
    if (is_by_writer(s, change)) {
        key->phase = PHASE_IN_RUN;
        key->was_absent = previous == NULL;
        return revision == key->first_revision ? end_run(s, key, previous) : CTL_OK;
    }
    if (key->phase == PHASE_IN_RUN)
        return end_run(s, key, key->was_absent ? NULL : change);
    if (key->obstacle == NULL)
        key->obstacle = describe_other(change);
    return CTL_OK;
}

int writer_find_differences(struct ctl *ctl, uint64_t since, uint64_t until, difference_fn *each,
                            void *context)
{
    struct search s = {.each = each, .context = context};
    struct changes_query query = {.key = ctl_operand(ctl, 0),
                                  .is_prefix = ctl->args.has[FLAG_PREFIX],
                                  .keys_only = true,
                                  .since = since,
                                  .until = until,
                                  .by = ctl->args.text[FLAG_BY],
                                  .each = collect_key,
                                  .context = &s};
    const uint64_t hash_key[2] = {clock_now_us(), until};
    int exit;

    kv_table_init(&s.keys, hash_key, key_of);
    exit = changes_read(ctl, &query);
    query.keys_only = s.keys.count == 0;
    query.by = NULL;
    query.each = follow_key;
    if (exit == CTL_OK)
        exit = changes_read(ctl, &query);
    if (exit == CTL_OK && s.keys.count > 0)
        exit = say_error(CTL_FAILED, "the history has changed meanwhile; nothing was reverted");
    if (exit == CTL_OK && s.name == NULL)
        exit =
            say_error(CTL_NOT_FOUND,
                      "\"%s\" has not changed %s since revision %" PRIu64
                      "; \"dkvctl history\" shows who has",
                      ctl->args.text[FLAG_BY], query.is_prefix ? "these keys" : "this key", since);
    kv_table_clear(&s.keys, release);
    kv_table_fini(&s.keys);
    free(s.name);
    free(s.kind);
    buf_fini(&s.key);
    buf_fini(&s.value);
    return exit;
}
