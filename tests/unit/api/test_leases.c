/* /leases, and keys with a lease or a TTL. */
#include "txn_world.h"

#include "kv/txn.h"

#define UNKNOWN "00000000000000aa"

/* After a millisecond a grant comes with a TICK, from which the remaining time is counted. */
static int setup(void **state)
{
    (void)client_setup(state);
    solo_run(&((struct client *)*state)->world->ask.solo, 1000);
    return 0;
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, client_teardown)

static void grant(struct client *c, char id_out[LEASE_SIZE])
{
    assert_int_equal(send_to(c, "POST /leases", "{'ttl':'30s'}"), 201);
    lease_after(c, "{'id':'", id_out);
    assert_has(c, "','ttl_ms':30000}");
}

/* The id goes between the two parts of "METHOD TARGET". */
static int send_id(struct client *c, const char *before, const char *id, const char *after)
{
    char what[100];

    snprintf(what, sizeof(what), "%s%s%s", before, id, after);
    return send_to(c, what, NULL);
}

static void a_lease_holds_its_keys_until_it_is_revoked(void **state)
{
    struct client *c = *state;
    char id[LEASE_SIZE], shown[LEASE_SIZE];

    grant(c, id);
    assert_int_equal(send_id(c, "PUT /kv/k%FF?lease=", id, ""), 201);
    lease_after(c, "Dkv-Lease: ", shown);
    assert_string_equal(shown, id);
    sendf(c, "POST /txn", "{'then':[{'put':{'key':'a','value':'x','lease':'%s'}}]}", id);
    assert_has(c, "'results':[{}]");
    assert_value(c, "a", "x");
    assert_has(c, id);
    solo_run(&c->world->ask.solo, 10000000);
    assert_int_equal(send_id(c, "GET /leases/", id, ""), 200);
    assert_has(
        c, "'ttl_ms':30000,'remaining_ms':20000,'owner':'root','keys':['a',{'key_b64':'a/8='}]}");
    assert_int_equal(send_id(c, "POST /leases/", id, "/renew"), 200);
    assert_has(c, "','ttl_ms':30000}");
    send_id(c, "GET /leases/", id, "");
    assert_has(c, "'remaining_ms':30000");
    assert_int_equal(send_id(c, "DELETE /leases/", id, ""), 204);
    assert_value(c, "a", NULL);
    assert_value(c, "b", "v");
    assert_false(answer_has(c, "Dkv-Lease"));
}

static void a_ttl_makes_a_lease_that_ends_with_its_key(void **state)
{
    struct client *c = *state;
    char id[LEASE_SIZE];

    assert_int_equal(send_to(c, "PUT /kv/a?ttl=100ms", "x"), 204);
    lease_after(c, "Dkv-Lease: ", id);
    send_id(c, "GET /leases/", id, "");
    assert_has(c, "'ttl_ms':100,'remaining_ms':100,'owner':'root','keys':['a']}");
    assert_int_equal(send_to(c, "PUT /kv/a", "y"), 204);
    assert_int_equal(send_id(c, "GET /leases/", id, ""), 404);
}

static void a_lease_that_has_ended_changes_nothing(void **state)
{
    static const char *const requests[] = {"GET /leases/" UNKNOWN, "DELETE /leases/" UNKNOWN,
                                           "POST /leases/" UNKNOWN "/renew",
                                           "PUT /kv/a?lease=" UNKNOWN};
    struct client *c = *state;

    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        send_to(c, requests[i], NULL);
        assert_problem(c, 404, "lease_not_found", "has ended");
        assert_false(answer_has(c, "Dkv-Lease"));
    }
    send_to(c, "POST /txn",
            "{'then':[{'delete':{'key':'a'}},{'put':{'key':'b','value':'','lease':'" UNKNOWN
            "'}}]}");
    assert_problem(c, 404, "lease_not_found", "then[1].put.lease: ");
    assert_value(c, "a", "v");
}

static void bad_input_makes_no_entry(void **state)
{
    static const struct {
        const char *what, *body;
        int status;
        const char *code, *detail;
    } cases[] = {
        {"POST /leases", NULL, 400, "bad_body", "empty; write {\\'ttl"},
        {"POST /leases", "{}", 400, "bad_ttl", "ttl: it is missing"},
        {"POST /leases", "{'TTL':30}", 400, "unknown_field", "TTL: "},
        {"POST /leases", "{'ttl':30}", 400, "wrong_type", "ttl: it is a number"},
        {"POST /leases", "{'ttl':'0'}", 400, "bad_ttl", "too short"},
        {"POST /leases", "{'ttl':'-1s'}", 400, "bad_ttl", "negative"},
        {"POST /leases?ttl=1s", NULL, 400, "bad_query", "ttl"},
        {"PUT /leases", NULL, 405, "method_not_allowed", "POST"},
        {"DELETE /leases", NULL, 405, "method_not_allowed", ""},
        {"DELETE /leases/", NULL, 400, "bad_lease", "not a lease id"},
        {"GET /leases/0x000000000000aa", NULL, 400, "bad_lease", ""},
        {"GET /leases/0000000000000000", NULL, 400, "bad_lease", ""},
        {"GET /leases/" UNKNOWN "0", NULL, 400, "bad_lease", ""},
        {"GET /leases/" UNKNOWN "/renew", NULL, 405, "method_not_allowed", "POST"},
        {"POST /leases/" UNKNOWN "/keep", NULL, 404, "no_route", "/renew"},
        {"POST /leases/" UNKNOWN "/renew", "{'ttl':'1h'}", 400, "unknown_field", "ttl: "},
        {"POST /leases/" UNKNOWN "/renew?ttl=1h", NULL, 400, "bad_query", ""},
        {"GET /leases?limit=0", NULL, 400, "bad_query", "limit"},
        {"GET /leases?limit=x", NULL, 400, "bad_query", "limit: "},
        {"GET /leases?after=1", NULL, 400, "bad_lease", "after: "},
        {"PUT /kv/a?ttl=", "x", 400, "bad_ttl", "ttl: "},
        {"PUT /kv/a?ttl=30", "x", 400, "bad_ttl", "has no unit"},
        {"PUT /kv/a?ttl=50ms", "x", 400, "bad_ttl", "too short"},
        {"PUT /kv/a?ttl=999999d", "x", 400, "bad_ttl", "too long"},
        {"PUT /kv/a?lease=", "x", 400, "bad_lease", "lease: "},
        {"PUT /kv/a?lease=" UNKNOWN "&ttl=1s", "x", 400, "bad_query", "exclude"},
        {"DELETE /kv/a?lease=" UNKNOWN, NULL, 400, "bad_query", "lease"},
    };
    struct client *c = *state;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        send_to(c, cases[i].what, cases[i].body);
        assert_problem(c, cases[i].status, cases[i].code, cases[i].detail);
    }
    assert_int_equal(last_index(c), 12);
}

static void a_repetition_names_the_same_lease(void **state)
{
    struct client *c = *state;
    char first[LEASE_SIZE], again[LEASE_SIZE];

    c->header = "Idempotency-Key: grant";
    grant(c, first);
    grant(c, again);
    assert_has(c, "Dkv-Replayed: true");
    assert_string_equal(first, again);
    c->header = "Idempotency-Key: revoke";
    assert_int_equal(send_id(c, "DELETE /leases/", first, ""), 204);
    assert_int_equal(send_id(c, "DELETE /leases/", first, ""), 204);
    assert_has(c, "Dkv-Replayed: true");
    c->header = "Idempotency-Key: put";
    send_to(c, "PUT /kv/a?ttl=1m", "x");
    lease_after(c, "Dkv-Lease: ", first);
    assert_string_not_equal(first, again);
    assert_int_equal(send_to(c, "PUT /kv/a?ttl=1m", "x"), 204);
    assert_has(c, first);
}

static void only_the_owner_and_admins_use_a_lease(void **state)
{
    static const char *const uses[][2] = {{"GET /leases/", ""},
                                          {"POST /leases/", "/renew"},
                                          {"PUT /kv/a?lease=", ""},
                                          {"DELETE /leases/", ""}};
    static const struct {
        const char *name, *rules, *code; /* NULL: all is allowed */
    } callers[] = {{"owner", "'allow write a'", NULL},
                   {"owner", "'allow read *'", "right_missing"},
                   {"other", "'allow write *','allow read *'", "lease_not_owned"},
                   {"other", "'allow write *','allow admin a'", "lease_not_owned"},
                   {"other", "'allow write a','allow admin *'", NULL}};
    struct client *c = *state;
    static char token[TOKEN_SIZE];
    char id[LEASE_SIZE];

    c->token = token;
    for (size_t i = 0; i < sizeof(callers) / sizeof(callers[0]); i++) {
        make_token(c, "owner", "'allow write a'", token);
        grant(c, id);
        make_token(c, callers[i].name, callers[i].rules, token);
        send_to(c, "GET /leases", NULL);
        assert_int_equal(answer_has(c, id), callers[i].code == NULL);
        for (size_t use = 0; use < sizeof(uses) / sizeof(uses[0]); use++) {
            send_id(c, uses[use][0], id, uses[use][1]);
            if (callers[i].code != NULL)
                assert_problem(c, 403, callers[i].code, "");
            else
                assert_in_range(c->world->status, 200, 204);
        }
    }
    make_token(c, "reader", "'allow read *','allow admin *'", token);
    send_to(c, "POST /leases", "{'ttl':'30s'}");
    assert_problem(c, 403, "right_missing", "write on no key");
}

static void a_lease_without_owner_is_for_every_writer(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];
    char id[LEASE_SIZE];

    make_token(c, "t", "'allow write a'", token);
    ask_set_mode(&c->world->ask, false);
    grant(c, id);
    send_id(c, "PUT /kv/b?lease=", id, "");
    ask_set_mode(&c->world->ask, true);
    c->token = token;
    assert_int_equal(send_id(c, "PUT /kv/a?lease=", id, ""), 204);
    send_id(c, "GET /leases/", id, "");
    assert_has(c, "'keys':['a']}");
}

static void apply_grant(struct ask *ask, struct request *request)
{
    const struct kv_txn_op op = {.kind = KV_TXN_GRANT, .lease = 0xaa, .ttl_ms = 5000};
    const struct kv_txn txn = {.caller = {"t", 1}, .block = {.then_ops = &op, .then_count = 1}};
    struct blob *command;

    assert_int_equal(request->kind, REQUEST_BARRIER);
    assert_int_equal(kv_txn_encode(&txn, &command), DKV_OK);
    (void)solo_apply(&ask->solo, command);
    ask->after_request = NULL;
}

static void a_renewal_waits_for_a_grant_that_this_node_lacks(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];
    uint64_t barriers;

    make_token(c, "t", "'allow write a'", token);
    c->token = token;
    c->world->ask.after_request = apply_grant;
    assert_int_equal(send_to(c, "POST /leases/" UNKNOWN "/renew", NULL), 200);
    barriers = c->world->ask.serving->asked[REQUEST_BARRIER];
    assert_int_equal(send_to(c, "POST /leases/" UNKNOWN "/renew", "{}"), 200);
    assert_body(c, "{'id':'" UNKNOWN "','ttl_ms':5000}");
    assert_int_equal(c->world->ask.serving->asked[REQUEST_BARRIER], barriers);
}

static int compare_ids(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void leases_are_listed_in_pages(void **state)
{
    struct client *c = *state, admin = *c;
    static char token[TOKEN_SIZE];
    char ids[4][LEASE_SIZE], foreign[LEASE_SIZE], page[200];

    make_token(c, "t", "'allow write a'", token);
    c->token = token;
    send_to(c, "GET /leases", NULL);
    assert_body(c, "{'leases':[]}");
    for (size_t i = 0; i < 4; i++) {
        grant(c, ids[i]);
        grant(&admin, foreign);
    }
    qsort(ids, 4, sizeof(ids[0]), compare_ids);
    send_id(c, "GET /leases?limit=1&after=", ids[0], "");
    snprintf(page, sizeof(page),
             "{'leases':[{'id':'%s','ttl_ms':30000,'remaining_ms':30000,'owner':'t'}],'next':'%s'}",
             ids[1], ids[1]);
    assert_body(c, page);
    send_id(c, "GET /leases?limit=2&after=", ids[1], "");
    assert_true(answer_has(c, ids[2]) && answer_has(c, ids[3]) && !answer_has(c, "next"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(a_lease_holds_its_keys_until_it_is_revoked),
        WITH(a_ttl_makes_a_lease_that_ends_with_its_key),
        WITH(a_lease_that_has_ended_changes_nothing),
        WITH(bad_input_makes_no_entry),
        WITH(a_repetition_names_the_same_lease),
        WITH(only_the_owner_and_admins_use_a_lease),
        WITH(a_lease_without_owner_is_for_every_writer),
        WITH(a_renewal_waits_for_a_grant_that_this_node_lacks),
        WITH(leases_are_listed_in_pages),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
