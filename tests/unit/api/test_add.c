/* Adds, conditions on numbers, lease=keep and the bounds of a get, as clients write them. */
#include "replica/internal.h"
#include "txn_world.h"

#define TXN "POST /txn"

static void an_add_answers_its_sum(void **state)
{
    struct client *c = *state;

    assert_int_equal(send_to(c, "POST /kv/n?add=-9223372036854775808", NULL), 200);
    assert_has(c, "ETag: '13'");
    assert_has(c, "\r\n\r\n-9223372036854775808");
    (void)send_to(c, "POST /kv/n?add=-1", NULL);
    assert_problem(c, 409, "out_of_bounds", "nothing was changed");
    assert_int_equal(send_to(c, "POST /kv/n?add=9223372036854775807&min=-1&max=-1", NULL), 200);
    (void)send_to(c, "POST /kv/a?add=1", NULL);
    assert_problem(c, 409, "not_a_number", "whole number");
    c->header = "If-Match: \"13\"";
    (void)send_to(c, "POST /kv/n?add=1", NULL);
    assert_problem(c, 412, "condition_failed", "15");
    c->header = NULL;
    assert_value(c, "n", "-1");
    assert_value(c, "a", "v");
}

static bool has_an_hour_left(const struct client *c)
{
    return answer_has(c, "Dkv-Expires-In: 3599") || answer_has(c, "Dkv-Expires-In: 3600");
}

static void an_add_tells_the_time_that_is_left(void **state)
{
    struct client *c = *state;

    assert_int_equal(send_to(c, "POST /kv/n?add=1&ttl=1h", NULL), 200);
    assert_has(c, "Dkv-Lease: ");
    assert_int_equal(send_to(c, "POST /kv/n?add=1&ttl=1s", NULL), 200);
    assert_true(has_an_hour_left(c));
    assert_int_equal(send_to(c, "POST /kv/n?add=1&max=2", NULL), 409);
    assert_true(has_an_hour_left(c));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(send_to(c, "POST /kv/permanent?add=1", NULL), 200);
        assert_false(answer_has(c, "Dkv-Expires-In"));
    }
}

static void end_window(struct ask *ask, struct request *request)
{
    const struct kv_command delete = {.op = KV_OP_DELETE, .key = slice_of("n")};

    (void)request;
    ask->after_request = NULL;
    (void)solo_apply(&ask->solo, kv_command_encode(&delete));
}

static void replace_window(struct ask *ask, struct request *request)
{
    end_window(ask, request);
    (void)solo_put(&ask->solo, slice_of("n"), "0");
}

/* Without the header, a client would take the counter for a permanent one. */
static void a_counter_that_ends_before_the_answer_has_no_time_left(void **state)
{
    struct client *c = *state;

    for (int i = 0; i < 4; i++) {
        assert_int_equal(send_to(c, "PUT /kv/n?ttl=1h", "1") / 100, 2);
        c->world->ask.after_request = i < 2 ? end_window : replace_window;
        assert_int_equal(send_to(c, i % 2 ? "POST /kv/n?add=1&max=1" : "POST /kv/n?add=1", NULL),
                         i % 2 ? 409 : 200);
        assert_has(c, "Dkv-Expires-In: 0\r\n");
    }
}

static void an_add_gives_its_ttl_to_a_key_without_a_lease(void **state)
{
    struct client *c = *state;

    assert_int_equal(send_to(c, "PUT /kv/n", "5"), 201);
    assert_int_equal(send_to(c, "POST /kv/n?add=1&max=5&ttl=1h", NULL), 409);
    assert_false(answer_has(c, "Dkv-Lease"));
    assert_int_equal(send_to(c, "POST /kv/n?add=1&ttl=1h", NULL), 200);
    assert_has(c, "Dkv-Expires-In: ");
    (void)send_to(c, TXN,
                  "{'then':[{'put':{'key':'n','value':'0'}},{'add':{'key':'n','by':1,'ttl':'1h'}},"
                  "{'get':{'key':'n'}}]}");
    assert_has(c, "'value':'1','lease':'");
    assert_int_equal(send_to(c, "GET /kv/n", NULL), 200);
    assert_has(c, "Dkv-Expires-In: ");
}

static void an_add_keeps_its_ttl_during_an_upgrade(void **state)
{
    struct client *c = *state;
    struct replica *leader = c->world->ask.solo.host.replica;

    leader->config.entry_version = KV_COMMAND_VERSION_8;
    assert_int_equal(send_to(c, "PUT /kv/n", "5"), 201);
    assert_int_equal(send_to(c, "POST /kv/n?add=1&max=5&ttl=1h", NULL), 409);
    assert_false(answer_has(c, "Dkv-Lease"));
    /* In a transaction, members of 0.11 give the TTL only to a new key, so this one must too. */
    (void)send_to(c, TXN, "{'then':[{'add':{'key':'n','by':0,'ttl':'1h'}},{'get':{'key':'n'}}]}");
    assert_has(c, "'value':'5','revision'");
    assert_int_equal(send_to(c, TXN, "{'then':[{'add':{'key':'m','by':1,'ttl':'1h'}}]}"), 200);
    assert_int_equal(send_to(c, "POST /kv/m?add=1&ttl=1s", NULL), 200);
    assert_true(has_an_hour_left(c));
    c->header = "Idempotency-Key: once";
    assert_int_equal(send_to(c, "POST /kv/n?add=1&ttl=1h", NULL), 200);
    assert_true(has_an_hour_left(c));
    assert_false(leader->state.needs_version_9);
    leader->config.entry_version = KV_COMMAND_VERSION;
    assert_int_equal(send_to(c, "POST /kv/n?add=1&ttl=1h", NULL), 200);
    assert_has(c, "Dkv-Replayed: true");
    c->header = NULL;
    assert_value(c, "n", "6");
}

static const struct {
    const char *request, *body, *code, *detail;
} mistakes[] = {
    {"POST /kv/n", "1", "bad_query", "add=N, append=1 or touch=1"},
    {"POST /kv/n?add=", NULL, "bad_query", "add: "},
    {"POST /kv/n?add=9223372036854775808", NULL, "bad_query", "add: "},
    {"POST /kv/n?add=1&min=x", NULL, "bad_query", "min: "},
    {"POST /kv/n?add=1&max=1.5", NULL, "bad_query", "max: "},
    {"POST /kv/n?add=1&min=2&max=1", NULL, "bad_query", "min is above max"},
    {"POST /kv/n?add=1&ttl=30", NULL, "bad_ttl", "ttl: "},
    {"POST /kv/n?add=1&touch=1", NULL, "bad_query", "touch"},
    {"POST /kv/n?add=1", "5", "bad_body", "no body"},
    {"PUT /kv/a?lease=keep&ttl=1s", "x", "bad_query", "exclude each other"},
    {"POST /lock/a?lease=keep", NULL, "bad_lease", "lease: "},
    {TXN, "{'then':[{'add':{'key':'n'}}]}", "bad_body", "then[0].add.by: "},
    {TXN, "{'then':[{'add':{'key':'n','by':'1'}}]}", "wrong_type", "then[0].add.by: "},
    {TXN, "{'else':[{'add':{'key':'n','by':1,'max':1.5}}]}", "wrong_type", "else[0].add.max: "},
    {TXN, "{'then':[{'add':{'key':'n','by':1,'min':2,'max':1}}]}", "bad_body", "add.min: "},
    {TXN, "{'then':[{'add':{'key':'','by':1,'ttl':'1s'}}]}", "bad_key", "then[0].add.key: "},
    {TXN, "{'if':[{'key':'n','value':1.5}]}", "wrong_type", "if[0].value: "},
    {TXN, "{'then':[{'put':{'key':'','value':'','lease':'keep'}}]}", "bad_key", "put.key: "},
    {TXN, "{'then':[{'put':{'key':'a','value':'','lease':'keep','ttl':'1s'}}]}", "bad_body",
     "exclude"},
    {TXN, "{'then':[{'get':{'from':'b','to':'a'}}]}", "bad_body", "then[0].get.from: "},
    {TXN, "{'then':[{'get':{'from':'a','key':'a'}}]}", "bad_body", "do not go with key"},
    {TXN, "{'then':[{'get':{'to':'a','reverse':true}}]}", "unknown_field", "get.reverse: "},
    {TXN, "{'then':[{'delete':{'from':'a'}}]}", "bad_key", "delete.prefix: "},
};

static void a_mistake_is_named_and_makes_no_entry(void **state)
{
    struct client *c = *state;

    for (size_t i = 0; i < sizeof(mistakes) / sizeof(mistakes[0]); i++) {
        (void)send_to(c, mistakes[i].request, mistakes[i].body);
        assert_problem(c, 400, mistakes[i].code, mistakes[i].detail);
    }
    assert_int_equal(last_index(c), 12);
}

static void each_add_of_a_transaction_has_its_result(void **state)
{
    struct client *c = *state;

    (void)send_to(c, TXN, "{'then':[{'add':{'key':'n','by':5}},{'delete':{'key':'a'}}]}");
    assert_body(c, "{'revision':13,'succeeded':true,'results':[{'value':'5'},{'deleted':1}]}");
    (void)send_to(
        c, TXN,
        "{'then':[{'add':{'key':'n','by':1}},{'add':{'key':'n','by':-9}},"
        "{'put':{'key':'n','value':'7'}},{'add':{'key':'n','by':1}},{'get':{'key':'n'}}]}");
    assert_body(c, "{'revision':14,'succeeded':true,'results':[{'value':'6'},{'value':'-3'},{},"
                   "{'value':'8'},{'items':[{'key':'n','value':'8','revision':14}]}]}");
    (void)send_to(c, TXN, "{'then':[{'add':{'key':'m','by':2}},{'delete':{'key':'m'}}]}");
    assert_body(c, "{'revision':15,'succeeded':true,'results':[{'value':'2'},{'deleted':1}]}");
    (void)send_to(c, TXN,
                  "{'then':[{'add':{'key':'m','by':5,'ttl':'1h'}},{'delete':{'key':'b'}}]}");
    assert_has(c, "'succeeded':true,'results':[{'value':'5'},{'deleted':1}]}");
}

static void a_refusal_names_its_member(void **state)
{
    struct client *c = *state;

    (void)send_to(
        c, TXN,
        "{'if':[{'key':'n','value':1}],'then':[{'delete':{'key':'a'}}],"
        "'else':[{'delete':{'key':'b'}},{'add':{'key':'n','by':-1,'min':0,'ttl':'1s'}}]}");
    assert_problem(c, 409, "out_of_bounds", "'place':'else[1].add.key'");
    (void)send_to(c, TXN, "{'if':[{'key':'n','value':0},{'key':'a','value':0,'is':'>'}]}");
    assert_problem(c, 409, "not_a_number", "'place':'if[1].key'");
    assert_value(c, "b", "v");
}

static void keep_changes_only_the_value(void **state)
{
    struct client *c = *state;
    char lease[LEASE_SIZE];

    assert_int_equal(send_to(c, "PUT /kv/s?ttl=1h", "1"), 201);
    lease_after(c, "Dkv-Lease: ", lease);
    assert_int_equal(send_to(c, "PUT /kv/s?lease=keep", "2"), 204);
    assert_value(c, "s", "2");
    (void)send_to(c, TXN,
                  "{'then':[{'put':{'key':'s','value':'3','lease':'keep'}},"
                  "{'put':{'key':'a','value':'3','lease':'keep'}}]}");
    assert_has(c, "'results':[{},{}]");
    (void)sendf(c, TXN,
                "{'if':[{'key':'s','lease':'%s'},{'key':'s','value':3},"
                "{'key':'a','lease':'0000000000000000'}]}",
                lease);
    assert_has(c, "'succeeded':true");
}

static void keep_creates_no_key_even_when_it_is_repeated(void **state)
{
    static const char *const requests[][2] = {
        {"PUT /kv/s?lease=keep", "late"},
        {TXN,
         "{'then':[{'delete':{'key':'a'}},{'put':{'key':'s','value':'late','lease':'keep'}}]}"}};
    struct client *c = *state;

    for (size_t i = 0; i < 2; i++) {
        for (int is_repeated = 0; is_repeated <= 1; is_repeated++) {
            c->header = i == 0 ? "Idempotency-Key: 0" : "Idempotency-Key: 1";
            (void)send_to(c, requests[i][0], requests[i][1]);
            assert_problem(c, 404, "not_found", i == 0 ? "no lease to keep" : "then[1].put.key: ");
            assert_int_equal(answer_has(c, "Dkv-Replayed: true"), is_repeated);
            c->header = NULL;
            assert_value(c, "s", is_repeated ? "new" : NULL);
            (void)send_to(c, is_repeated ? "DELETE /kv/s" : "PUT /kv/s",
                          is_repeated ? NULL : "new");
        }
    }
    assert_value(c, "a", "v");
}

static void a_get_takes_bounds(void **state)
{
    struct client *c = *state;

    (void)send_to(c, TXN,
                  "{'then':[{'get':{'from':'a','to':'b'}},{'get':{'from_b64':'YQA='}},"
                  "{'get':{'to':'','limit':1}},{'get':{'from':'a','to':'a'}}]}");
    assert_body(c, "{'revision':12,'succeeded':true,'results':["
                   "{'items':[{'key':'a','value':'v','revision':11}]},"
                   "{'items':[{'key':'b','value':'v','revision':12}]},"
                   "{'items':[{'key':'a','value':'v','revision':11}],'next':'a'},{'items':[]}]}");
    (void)send_to(
        c, TXN, "{'then':[{'add':{'key':'aa','by':1}},{'delete':{'key':'a'}},{'get':{'to':'b'}}]}");
    assert_has(c, "{'items':[{'key':'aa','value':'1','revision':13}]}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(an_add_answers_its_sum),
        WITH_CLIENT(an_add_tells_the_time_that_is_left),
        WITH_CLIENT(a_counter_that_ends_before_the_answer_has_no_time_left),
        WITH_CLIENT(an_add_gives_its_ttl_to_a_key_without_a_lease),
        WITH_CLIENT(an_add_keeps_its_ttl_during_an_upgrade),
        WITH_CLIENT(a_mistake_is_named_and_makes_no_entry),
        WITH_CLIENT(each_add_of_a_transaction_has_its_result),
        WITH_CLIENT(a_refusal_names_its_member),
        WITH_CLIENT(keep_changes_only_the_value),
        WITH_CLIENT(keep_creates_no_key_even_when_it_is_repeated),
        WITH_CLIENT(a_get_takes_bounds),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
