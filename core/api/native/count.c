/* GET /kv/?count=1&prefix=: how many keys there are, and the revision of the newest.
 *
 * Some storages know.  For the others all keys are looked at, a page in each turn of the loop.  A page also ends
 * after about a mebibyte of values that the storage had to fetch: it can give more only while nobody writes. */
#include "api/routes.h"

#include <stdlib.h>

#include "api/reads.h"
#include "api/reply.h"
#include "base/assert.h"
#include "base/mem.h"

enum { PAGE_KEYS = 1000, PAGE_BYTES = 1 << 20 };

struct count_state {
    struct kv_summary summary;
    struct kv_list list;
    struct call *call;
    struct buf prefix, last; /* last: the key that the next page begins after */
    uint64_t count, revision, page, fetched;
    bool is_full; /* the page; there may be another one */
};

static void count_state_free(struct call *call)
{
    struct count_state *s = call->state;

    buf_fini(&s->prefix);
    buf_fini(&s->last);
    free(s);
}

static void finish(struct call *call, int status)
{
    struct count_state *s = call->state;
    json_t *body;

    if (status == DKV_ENOTSUP) {
        reply_problem(call, &problem_not_supported,
                      "this node's storage plugin cannot list keys in order");
        return;
    }
    if (status == DKV_EUNAVAIL) {
        reads_refuse(call);
        return;
    }
    if (status != DKV_OK) {
        reply_status(call, status);
        return;
    }
    call_shows(call, s->revision);
    body = json_object();
    json_object_set_new(body, "revision", json_integer((json_int_t)call->barrier.index));
    json_object_set_new(body, "count", json_integer((json_int_t)s->count));
    json_object_set_new(body, "newest", json_integer((json_int_t)s->revision));
    reply_json(call, body);
}

/* --- a storage that can only list --- */

static int count_item(struct kv_list *list, struct dkv_slice key, const struct kv_record *record)
{
    struct count_state *s = container_of(list, struct count_state, list);

    s->page++;
    s->revision = record->revision > s->revision ? record->revision : s->revision;
    s->fetched += s->call->is_held ? record->value.len : 0;
    s->is_full = s->page == PAGE_KEYS || s->fetched >= PAGE_BYTES;
    if (!s->is_full)
        return 0;
    buf_reset(&s->last);
    buf_add(&s->last, key.data, key.len);
    return 1;
}

static void count_page(struct call *call);

static void page_is_over(struct call *call, int status)
{
    struct count_state *s = call->state;

    s->count += s->page;
    if (status == DKV_OK && s->is_full)
        call_later(call, count_page);
    else
        finish(call, status);
}

static void page_done(struct kv_list *list, int status)
{
    struct call *call = container_of(list, struct count_state, list)->call;

    if (reads_end(call))
        page_is_over(call, status);
}

static void count_page(struct call *call)
{
    struct count_state *s = call->state;
    int status;

    s->page = s->fetched = 0;
    s->is_full = false;
    s->list.item = count_item;
    s->list.done = page_done;
    if (reads_list(call, &s->list, &s->prefix, &s->last, PAGE_KEYS, &status))
        page_is_over(call, status);
}

/* --- one that knows --- */

static void take_summary(struct call *call, int status)
{
    struct count_state *s = call->state;

    s->count = s->summary.op.count;
    s->revision = s->summary.op.revision;
    finish(call, status);
}

static void summary_done(struct kv_summary *summary, int status)
{
    struct call *call = container_of(summary, struct count_state, summary)->call;

    if (reads_end(call))
        take_summary(call, status);
}

static void ask_storage(struct call *call)
{
    struct count_state *s = call->state;
    int status;

    dkv_assert((call->rights & ACCESS_LIST) != 0);
    if (!reads_may_begin(call))
        return;
    s->summary.done = summary_done;
    s->summary.deadline_ms = reads_deadline_ms(call);
    status = kv_reader_summary(call->api->backend->reader, &s->summary,
                               (struct dkv_slice){s->prefix.data, s->prefix.len});
    if (status == DKV_ENOTSUP)
        count_page(call);
    else if (status == DKV_PENDING)
        reads_wait(call);
    else
        take_summary(call, status);
}

static void ask_later(struct call *call)
{
    call_later(call, ask_storage);
}

void route_count(struct call *call)
{
    static const char *const parameters[] = {"count", "prefix", "consistency", NULL};
    struct dkv_slice count = call_query(call, "count");
    struct count_state *s;
    bool is_bad = false;

    if (!call_check_query(call, parameters))
        return;
    if (!http_query_is(count, "1")) {
        reply_problem(call, &problem_bad_query, "count takes 1");
        return;
    }
    s = xcalloc(1, sizeof(*s));
    s->call = call;
    call->state = s;
    call->cleanup = count_state_free;
    call->is_list = true;
    (void)call_query_decoded(call, "prefix", &s->prefix, &is_bad);
    if (is_bad || s->prefix.len > KV_KEY_BYTES_MAX) {
        reply_problem(call, &problem_bad_query, "prefix takes a percent-encoded key");
        return;
    }
    if (rights_on_all(call, ACCESS_LIST, (struct dkv_slice){s->prefix.data, s->prefix.len}))
        call_when_readable(call, ask_later);
}
