/* POST /txn, DELETE /kv/?prefix= and Idempotency-Key. */
#include "txn_world.h"

#include <sys/socket.h>
#include <unistd.h>

#include "http/http.h"

#define TXN "POST /txn"

/* --- what a transaction does --- */

static void a_branch_runs_by_the_conditions(void **state)
{
    static const char body[] = "{'if':[{'key':'a','revision':11}],"
                               "'then':[{'put':{'key':'a','value':'x'}},{'delete':{'prefix':'b'}}],"
                               "'else':[{'get':{'key':'a'}},{'get':{'key':'b'}}]}";
    struct client *c = *state;

    assert_int_equal(send_to(c, TXN, body), 200);
    assert_body(c, "{'revision':13,'succeeded':true,'results':[{},{'deleted':1}]}");
    assert_int_equal(send_to(c, TXN, body), 200);
    assert_body(c, "{'revision':14,'succeeded':false,'results':"
                   "[{'items':[{'key':'a','value':'x','revision':13}]},{'items':[]}]}");
}

static void each_condition_is_judged(void **state)
{
    static const struct {
        const char *condition;
        bool holds;
    } cases[] = {
        {"'key':'a','exists':true", true},
        {"'key':'a','exists':false", false},
        {"'key':'z','exists':true,'is':'!='", true},
        {"'key':'a','revision':13", true},
        {"'key':'a','revision':13,'is':'<'", false},
        {"'key':'a','revision':12,'is':'>'", true},
        {"'key':'a','created':11", true},
        {"'key':'z','created':0", true},
        {"'key':'a','value':'w'", true},
        {"'key_b64':'YQ==','value_b64':'dw=='", true},
        {"'key':'a','value':'x','is':'<'", true},
        {"'key':'z','value':'w','is':'!='", false},
        {"'key':'a','lease':'0000000000000000'", true},
        {"'key':'a','lease':'00000000000000A1','revision':null", false},
    };
    struct client *c = *state;

    assert_int_equal(send_to(c, "PUT /kv/a", "w"), 204);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(sendf(c, TXN, "{'if':[{%s}]}", cases[i].condition), 200);
        assert_body(c, cases[i].holds ? "{'revision':13,'succeeded':true,'results':[]}"
                                      : "{'revision':13,'succeeded':false,'results':[]}");
    }
    assert_int_equal(last_index(c), 13);
}

static void check_results_in_order(struct client *c)
{
    send_to(c, TXN,
            "{'then':[{'get':{'key':'a'}},{'put':{'key':'a','value':'1'}},{'delete':{'key':'b'}},"
            "{'put':{'key':'c','value':''}},{'get':{'prefix':''}},{'delete':{'key':'z'}}]}");
    assert_body(c, "{'revision':13,'succeeded':true,'results':["
                   "{'items':[{'key':'a','value':'v','revision':11}]},{},{'deleted':1},{},"
                   "{'items':[{'key':'a','value':'1','revision':13},"
                   "{'key':'c','value':'','revision':13}]},{'deleted':0}]}");
    send_to(c, TXN, "{'then':[{'delete':{'key':'a'}},{'put':{'key':'a','value':'2'}}]}");
    assert_body(c, "{'revision':14,'succeeded':true,'results':[{'deleted':1},{}]}");
}

static void operations_see_the_earlier_ones(void **state)
{
    check_results_in_order(*state);
}

static void a_storage_may_answer_later(void **state)
{
    struct client *c = *state;

    c->world->ask.is_storage_late = true;
    check_results_in_order(c);
}

static void any_bytes_come_back(void **state)
{
    struct client *c = *state;

    send_to(c, TXN,
            "{'then':[{'put':{'key_b64':'/w==','value_b64':'//4='}},{'get':{'prefix_b64':'/w'}},"
            "{'put':{'key':'ä','value':'\\u0000\\n\\\\\\'\\u001f'}},{'get':{'key':'ä'}}]}");
    assert_has(c, "{'items':[{'key_b64':'/w==','value_b64':'//4=','revision':13}]}");
    assert_has(c, "{'key':'ä','value':'\\u0000\\n\\\\\\'\\u001F','revision':13}");
}

static void a_get_is_a_page(void **state)
{
    struct client *c = *state;

    fill(c, "k", 2300, 1);
    send_to(c, TXN, "{'then':[{'get':{'prefix':'k','limit':2}},{'get':{'prefix':'k'}}]}");
    assert_has(c, "'next':'k00001'}");
    assert_has(c, "'next':'k00999'}");
    /* The page now begins beyond the piece that is read first. */
    send_to(
        c, TXN,
        "{'then':[{'delete':{'prefix':'k00'}},{'get':{'prefix':'k'}},{'delete':{'prefix':'l'}}]}");
    assert_has(c, "[{'deleted':1000},{'items':[{'key':'k01000',");
    assert_has(c, "'next':'k01999'},{'deleted':0}]");
    fill(c, "m", 5, 400000);
    send_to(c, TXN, "{'then':[{'get':{'prefix':'m'}}]}");
    assert_has(c, "'next':'m00002'}");
}

static void a_get_shows_all_that_is_deleted_after_it(void **state)
{
    struct client *c = *state;

    fill(c, "k", 1100, 1);
    send_to(c, TXN, "{'then':[{'get':{'prefix':'k'}},{'delete':{'prefix':'k'}}]}");
    assert_has(c, "{'key':'k01099',");
    assert_has(c, "}]},{'deleted':1100}]");
    c->world->ask.backend->value_max = 400000;
    fill(c, "m", 50, 400000);
    send_to(c, TXN, "{'then':[{'get':{'prefix':'m'}},{'delete':{'prefix':'m'}}]}");
    assert_problem(c, 413, "answer_too_large", "16 MiB");
    send_to(c, TXN, "{'then':[{'get':{'prefix':'m','limit':4}},{'delete':{'key':'m00003'}}]}");
    assert_has(c, "'next':'m00003'},{'deleted':1}]");
}

static void a_get_shows_all_that_is_overwritten_after_it(void **state)
{
    struct client *c = *state;

    fill(c, "k", 1100, 1);
    send_to(c, TXN, "{'then':[{'get':{'prefix':'k'}},{'put':{'key':'k01099','value':'new'}}]}");
    assert_has(c, "{'key':'k01099',");
    c->world->ask.backend->value_max = 400000;
    fill(c, "m", 5, 400000);
    send_to(c, TXN, "{'then':[{'get':{'prefix':'m'}},{'put':{'key':'m00004','value':'new'}}]}");
    assert_has(c, "{'key':'m00004',");
    fill(c, "mm", 45, 400000);
    send_to(c, TXN, "{'then':[{'get':{'prefix':'m'}},{'put':{'key':'m00004','value':'x'}}]}");
    assert_problem(c, 413, "answer_too_large", "16 MiB");
    assert_value(c, "m00004", "new");
}

static void an_answer_has_a_limit(void **state)
{
    struct client *c = *state;
    struct buf gets = {0};

    c->world->ask.backend->value_max = 400000;
    fill(c, "m", 1, 400000);
    for (unsigned i = 0; i < 50; i++)
        buf_add_text(&gets, ",{'get':{'key':'m00000'}}");
    sendf(c, TXN, "{'then':[{'get':{'key':'a'}}%.*s]}", (int)gets.len, (char *)gets.data);
    assert_problem(c, 413, "answer_too_large", "16 MiB");
    sendf(c, TXN, "{'then':[{'delete':{'key':'a'}}%.*s]}", (int)gets.len, (char *)gets.data);
    assert_problem(c, 413, "answer_too_large", "16 MiB");
    assert_value(c, "a", "v");
    sendf(c, TXN,
          "{'if':[{'key':'a','exists':false}],'then':[{'delete':{'key':'a'}}],"
          "'else':[%.*s]}",
          (int)gets.len - 1, (char *)gets.data + 1);
    assert_problem(c, 413, "answer_too_large", "16 MiB");
    buf_fini(&gets);
}

static void long_results_are_shed_while_answers_are_unread(void **state)
{
    static const char unread[] = TXN " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 33\r\n"
                                     "Authorization: Bearer " API_WORLD_TOKEN "\r\n\r\n"
                                     "{\"then\":[{\"get\":{\"prefix\":\"m\"}}]}";
    struct client *c = *state;
    struct http_config config;
    int fd = ask_connect(&c->world->ask);

    ask_http_config(&c->world->ask, &config);
    config.in_flight_bytes_max = 2 << 20;
    http_server_set_limits(c->world->ask.server, &config);
    fill(c, "m", 2, 900000);
    assert_int_equal(send(fd, unread, strlen(unread), 0), strlen(unread));
    for (unsigned turns = 0; recv(fd, (char[1]){0}, 1, 0) != 1; turns++) {
        assert_true(turns < 1000);
        (void)ask_turn(&c->world->ask);
    }
    send_to(c, TXN, "{'then':[{'get':{'key':'m00000'}}]}");
    assert_has(c, "'key':'m00000'");
    send_to(c, TXN,
            "{'then':[{'get':{'key':'m00000'}},{'get':{'key':'m00000'}},"
            "{'get':{'key':'m00001'}},{'get':{'key':'m00001'}},{'get':{'key':'m00001'}}]}");
    assert_problem(c, 429, "overloaded", "http.max_bytes_in_flight");
    send_to(c, TXN, "{'then':[{'delete':{'key':'b'}},{'get':{'prefix':'m','limit':1}}]}");
    assert_body(c, "{'revision':14,'succeeded':true,'results':null}");
    send_to(c, TXN, "{'then':[{'get':{'key':'a'}}]}");
    assert_has(c, "'value':'v'");
    send_to(c, TXN, "{'then':[{'get':{'key':'m00000'}},{'delete':{'key':'m00000'}}]}");
    assert_has(c, "'results':[{'items':[{'key':'m00000'");
    close(fd);
}

static void overwrite_a(struct ask *ask, struct request *request)
{
    (void)request;
    (void)solo_put(&ask->solo, slice_of("a"), "later");
}

static void results_are_those_of_the_entry(void **state)
{
    struct client *c = *state;

    c->world->ask.after_request = overwrite_a;
    send_to(c, TXN, "{'then':[{'get':{'key':'a'}},{'put':{'key':'a','value':'x'}}]}");
    assert_has(c, "'results':[{'items':[{'key':'a','value':'v','revision':11}]},{}]");
}

static void only_results_with_records_need_the_storage(void **state)
{
    struct client *c = *state;

    strcpy(solo_edit_view(&c->world->ask.solo)->storage_trouble, "away");
    send_to(c, TXN, "{'then':[{'put':{'key':'a','value':'x'}}],'else':[{'get':{'key':'a'}}]}");
    assert_problem(c, 503, "storage_away", "ask another node");
    assert_int_equal(last_index(c), 12);
    send_to(c, TXN, "{'then':[{'put':{'key':'a','value':'x','ttl':'1s'}},{'delete':{'key':'b'}}]}");
    assert_has(c, "'results':[{'lease':'");
    assert_has(c, "'},{'deleted':1}]");
    assert_int_equal(c->world->ask.serving->asked[REQUEST_BARRIER], 0);
}

static void a_full_list_may_have_a_ttl_on_each_put(void **state)
{
    struct client *c = *state;
    struct buf body = {0};

    for (unsigned i = 0; i < 128; i++)
        buf_addf(&body, "%s{'put':{'key':'k%u','value':'%0200d','ttl':'1m'}}",
                 i == 0 ? "{'then':[" : ",", i, 0);
    buf_add(&body, "]}", 3);
    assert_int_equal(send_to(c, TXN, (char *)body.data), 200);
    send_to(c, "GET /leases?limit=127", NULL);
    assert_has(c, "'next'");
    buf_fini(&body);
}

/* --- bad input --- */

#define PUT(fields) "{'then':[{'get':{'key':'a'}},{'delete':{'key':'b'}},{'put':{" fields "}}]}"
#define IF(fields)  "{'if':[{" fields "}],'then':[{'delete':{'key':'b'}}]}"

static const struct {
    const char *body;
    int status;
    const char *code, *detail;
} bad_bodies[] = {
    {"", 400, "bad_body", "the body is empty"},
    {"[]", 400, "bad_body", "no JSON object"},
    {"{'then':[],}", 400, "bad_body", "trailing comma"},
    {"{'then':[],'then':[]}", 400, "bad_body", "twice"},
    {"{'success':[]}", 400, "unknown_field", "success: "},
    {"{'then':{}}", 400, "wrong_type", "then: it is an object"},
    {"{'else':[7]}", 400, "wrong_type", "else[0]: it is a number"},
    {"{'else':[null]}", 400, "wrong_type", "else[0]: it is null"},
    {"{'then':[{}]}", 400, "bad_body", "then[0]: give exactly one"},
    {"{'then':[{'get':{'key':'a'},'delete':{'key':'a'}}]}", 400, "bad_body", "then[0]: give"},
    {"{'then':[{'set':{}}]}", 400, "unknown_field", "then[0].set: "},
    {"{'then':[{'get':'a'}]}", 400, "wrong_type", "then[0].get: it is a string"},
    {"{'then':[{'get':{}}]}", 400, "bad_body", "then[0].get: give either"},
    {"{'then':[{'get':{'key':'a','prefix':'a'}}]}", 400, "bad_body", "then[0].get: give either"},
    {"{'then':[{'get':{'prefix':'a','limit':0}}]}", 400, "bad_body", "then[0].get.limit: "},
    {"{'then':[{'delete':{'prefix':''}}]}", 400, "bad_key", "then[0].delete.prefix: it is empty"},
    {"{'then':[{'delete':{'prefix_b64':''}}]}", 400, "bad_key", "then[0].delete.prefix: "},
    {"{'then':[{'delete':{'key':'a','all':true}}]}", 400, "bad_body", "then[0].delete.all: "},
    {"{'else':[{'delete':{'key':''}}]}", 400, "bad_key", "else[0].delete.key: the key is empty"},
    {"{'then':[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]}", 400, "too_deep", "then: "},
    {PUT("'value':'x'"), 400, "bad_body", "then[2].put.key: it is missing"},
    {PUT("'key':'a'"), 400, "bad_body", "then[2].put.value: it is missing"},
    {PUT("'key':'a','value':7"), 400, "wrong_type", "then[2].put.value: it is a number"},
    {PUT("'key':'a','value':'','value_b64':''"), 400, "bad_body", "then[2].put: give value or"},
    {PUT("'key':'a','value_b64':'*'"), 400, "bad_body", "then[2].put.value_b64: it is not base64"},
    {PUT("'key':'a\\n','value':''"), 400, "bad_key", "then[2].put.key: it has a control byte"},
    {PUT("'key':'\\u0000access','value':''"), 400, "bad_key", "then[2].put.key: "},
    {PUT("'key':'','value':'','ttl':'1s'"), 400, "bad_key", "then[2].put.key: the key is empty"},
    {PUT("'key':'a','value':'','TTL':'1s'"), 400, "unknown_field", "then[2].put.TTL: "},
    {PUT("'key':'a','value':'','ttl':30"), 400, "wrong_type", "then[2].put.ttl: it is a number"},
    {PUT("'key':'a','value':'','ttl':'30'"), 400, "bad_ttl", "has no unit"},
    {PUT("'key':'a','value':'','ttl':''"), 400, "bad_ttl", "then[2].put.ttl: "},
    {PUT("'key':'a','value':'','ttl':'99ms'"), 400, "bad_ttl", "too short"},
    {PUT("'key':'a','value':'','ttl':'9000000001s'"), 400, "bad_ttl", "too long"},
    {PUT("'key':'a','value':'','ttl':'1s\\u0000x'"), 400, "bad_ttl", "then[2].put.ttl: "},
    {PUT("'key':'a','value':'','lease':'12'"), 400, "bad_lease", "then[2].put.lease: "},
    {PUT("'key':'a','value':'','lease':'0000000000000001','ttl':'1s'"), 400, "bad_body", "exclude"},
    {IF("'key':'a'"), 400, "bad_body", "if[0]: give exactly one"},
    {IF("'key':'a','exists':true,'revision':1"), 400, "bad_body", "if[0]: give exactly one"},
    {IF("'prefix':'a','exists':true"), 400, "unknown_field", "if[0].prefix: "},
    {IF("'key':'','exists':true"), 400, "bad_key", "if[0].key: the key is empty"},
    {IF("'key':'a','exists':'true'"), 400, "wrong_type", "if[0].exists: it is a string"},
    {IF("'key':'a','revision':'1'"), 400, "wrong_type", "if[0].revision: it is a string"},
    {IF("'key':'a','revision':1.0"), 400, "wrong_type", "if[0].revision: "},
    {IF("'key':'a','revision':-1"), 400, "bad_body", "if[0].revision: it is negative"},
    {IF("'key':'a','revision':99999999999999999999"), 400, "bad_body", "too big"},
    {IF("'key':'a','lease':''"), 400, "bad_lease", "if[0].lease: "},
    {IF("'key':'a','revision':1,'is':'=='"), 400, "bad_body", "if[0].is: "},
    {IF("'key':'a','exists':true,'is':'<'"), 400, "bad_body", "if[0].is: "},
};

static void a_bad_body_names_its_place_and_makes_no_entry(void **state)
{
    struct client *c = *state;

    for (size_t i = 0; i < sizeof(bad_bodies) / sizeof(bad_bodies[0]); i++) {
        send_to(c, TXN, bad_bodies[i].body);
        assert_problem(c, bad_bodies[i].status, bad_bodies[i].code, bad_bodies[i].detail);
    }
    sendf(c, TXN, PUT("'key':'%0501d','value':''"), 0);
    assert_problem(c, 400, "bad_key", "then[2].put.key: it is longer than cluster.key_max");
    sendf(c, TXN, PUT("'key':'a','value':'%01001d'"), 0);
    assert_problem(c, 413, "value_too_long", "then[2].put.value: ");
    sendf(c, TXN, "{'then':[{'get':{'prefix':'%04097d'}}]}", 0);
    assert_problem(c, 400, "bad_key", "then[0].get.prefix: ");
    assert_int_equal(last_index(c), 12);
}

static void send_repeated(struct client *c, const char *member, unsigned count)
{
    struct buf body = {0};

    for (unsigned i = 0; i < count; i++)
        buf_addf(&body, "%s%s", i == 0 ? "{'else':[" : ",", member);
    buf_add(&body, "]}", 3);
    send_to(c, TXN, (char *)body.data);
    buf_fini(&body);
}

static void a_body_has_limits(void **state)
{
    struct client *c = *state;
    struct buf head = {0};

    send_repeated(c, "{'delete':{'key':'a'}}", 129);
    assert_problem(c, 400, "too_many_operations", "else: it has 129 members");
    send_repeated(c, "{}", 20000);
    assert_problem(c, 400, "too_many_operations", "else: it has far too many");
    buf_add_text(&head, TXN " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 600000\r\n"
                            "Authorization: Bearer " API_WORLD_TOKEN "\r\n\r\n");
    (void)api_world_send(c->world, &head);
    assert_problem(c, 413, "body_too_large", "split");
    assert_int_equal(last_index(c), 12);
    buf_fini(&head);
}

static void a_bad_request_line_or_header_makes_no_entry(void **state)
{
    static const struct {
        const char *what, *header;
        int status;
        const char *code;
    } cases[] = {
        {"PUT /txn", NULL, 405, "method_not_allowed"},
        {"POST /txn?ttl=1s", NULL, 400, "bad_query"},
        {"POST /txn?consistency=stale", NULL, 400, "bad_query"},
        {TXN, "If-Match: *", 400, "bad_header"},
        {TXN, "Idempotency-Key: ", 400, "bad_header"},
        {"PUT /kv/a", "Idempotency-Key: \"\"", 400, "bad_header"},
        {"POST /key", "Idempotency-Key: 1", 400, "idempotency_not_supported"},
        {"PUT /access/tokens/t", "Idempotency-Key: 1", 400, "idempotency_not_supported"},
        {"DELETE /kv/", NULL, 400, "bad_key"},
        {"DELETE /kv/?", NULL, 400, "bad_key"},
        {"DELETE /kv/?all=yes", NULL, 400, "bad_key"},
        {"DELETE /kv/?prefix", NULL, 400, "bad_key"},
        {"DELETE /kv/?prefix=", NULL, 400, "bad_key"},
        {"DELETE /kv/?prefix=&all=", NULL, 400, "bad_query"},
        {"DELETE /kv/?prefix=a&all=yes", NULL, 400, "bad_query"},
        {"DELETE /kv/?prefix=a&limit=1", NULL, 400, "bad_query"},
        {"DELETE /kv/?prefix=%zz", NULL, 400, "bad_query"},
        {"DELETE /kv/?prefix=a", "If-Match: \"1\"", 400, "bad_header"},
        {"DELETE /kv/a?prefix=a", NULL, 400, "bad_query"},
    };
    struct client *c = *state;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        c->header = cases[i].header;
        send_to(c, cases[i].what,
                cases[i].what[0] == 'P' ? "{'then':[{'delete':{'key':'a'}}]}" : NULL);
        assert_problem(c, cases[i].status, cases[i].code, "");
    }
    assert_int_equal(last_index(c), 12);
}

/* --- a prefix --- */

static void a_prefix_is_deleted(void **state)
{
    struct client *c = *state;

    send_to(c, "DELETE /kv/?prefix=a", NULL);
    assert_body(c, "{'revision':13,'deleted':1}");
    assert_value(c, "b", "v");
    send_to(c, "DELETE /kv/?prefix=&all=yes", NULL);
    assert_body(c, "{'revision':14,'deleted':1}");
    send_to(c, TXN, "{'then':[{'delete':{'prefix':'','all':true}}]}");
    assert_has(c, "[{'deleted':0}]");
}

static bool is_step(struct request *request)
{
    return request->kind == REQUEST_WRITE &&
           kv_result_deleted(&container_of(request, struct request_write, head)->result) > 0;
}

static void revoke_after_step(struct ask *ask, struct request *request)
{
    if (is_step(request))
        revoke_once(ask, request);
}

static void lose_answer_of_step(struct ask *ask, struct request *request)
{
    if (!is_step(request))
        return;
    request->status = DKV_EUNCERTAIN;
    ask->after_request = NULL;
}

static void a_large_prefix_goes_in_steps(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];
    uint64_t before;

    fill(c, "k", 20005, 0);
    send_to(c, TXN, "{'then':[{'delete':{'prefix':'k'}}]}");
    assert_problem(c, 413, "too_many_changes", "10000");
    c->header = "Idempotency-Key: 1";
    send_to(c, "DELETE /kv/?prefix=k", NULL);
    assert_problem(c, 413, "too_many_changes", "without Idempotency-Key");
    make_token(c, "t", "'allow write k','allow list k'", token);
    *c = (struct client){c->world, token, NULL};
    c->world->ask.after_request = revoke_after_step;
    assert_int_equal(send_to(c, "DELETE /kv/?prefix=k", NULL), 503);
    assert_has(c, "'code':'partly_deleted','detail':'10000 keys");
    assert_has(c, "'outcome':'unknown'");
    c->token = API_WORLD_TOKEN;
    before = last_index(c);
    c->world->ask.after_request = lose_answer_of_step;
    send_to(c, "DELETE /kv/?prefix=k", NULL);
    assert_has(c, "'deleted':10005}");
    assert_null(c->world->ask.after_request);
    assert_true(last_index(c) >= before + 4);
}

/* --- Idempotency-Key --- */

static void a_repetition_gets_the_first_answer(void **state)
{
    static const struct {
        const char *what, *body, *shown;
        int status;
    } writes[] = {
        {"PUT /kv/new", "1", "ETag: '13'", 201},
        {"DELETE /kv/new", NULL, "ETag: '16'", 204},
        {"DELETE /kv/absent", NULL, "not_found", 404},
        {"DELETE /kv/?prefix=b", NULL, "{'revision':22,'deleted':1}", 200},
        {"DELETE /key/new", NULL, "", 200},
        {TXN, "{'then':[{'get':{'key':'a'}},{'delete':{'key':'new'}}]}",
         "{'revision':28,'succeeded':true,'results':[{'items':[{'key':'a',", 200},
    };
    struct client *c = *state;
    static char header[32];

    for (size_t i = 0; i < sizeof(writes) / sizeof(writes[0]); i++) {
        for (int is_replay = 0; is_replay <= 1; is_replay++) {
            snprintf(header, sizeof(header),
                     is_replay ? "Idempotency-Key: \"%zu\"" : "Idempotency-Key: %zu", i);
            c->header = header;
            assert_int_equal(send_to(c, writes[i].what, writes[i].body), writes[i].status);
            assert_has(c, writes[i].shown);
            assert_int_equal(answer_has(c, "Dkv-Replayed: true\r\n"), is_replay);
            c->header = NULL;
            if (!is_replay)
                send_to(c, "PUT /kv/new", "between");
        }
        assert_value(c, "new", "between");
    }
}

static void a_failed_condition_is_replayed_too(void **state)
{
    struct client *c = *state, other = *c;

    c->header = "Idempotency-Key: 1\r\nIf-None-Match: *";
    assert_int_equal(send_to(c, "PUT /kv/a?ttl=1m", "x"), 412);
    assert_false(answer_has(c, "Dkv-Lease"));
    assert_int_equal(send_to(&other, "DELETE /kv/a", NULL), 204);
    assert_int_equal(send_to(c, "PUT /kv/a?ttl=1m", "x"), 412);
    assert_has(c, "Dkv-Replayed: true");
    assert_value(c, "a", NULL);
}

static void a_key_belongs_to_one_request_of_one_token(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];

    make_token(c, "t", "'allow write *'", token);
    c->header = "Idempotency-Key: 1";
    assert_int_equal(send_to(c, "PUT /kv/a", "x"), 204);
    send_to(c, "PUT /kv/a", "y");
    assert_problem(c, 422, "idempotency_key_reused", "another request");
    send_to(c, "PUT /kv/a?ttl=1s", "x");
    assert_problem(c, 422, "idempotency_key_reused", "");
    send_to(c, TXN, "{'then':[{'put':{'key':'a','value':'x'}}]}");
    assert_problem(c, 422, "idempotency_key_reused", "");
    assert_value(c, "a", "x");
    c->token = token;
    assert_int_equal(send_to(c, "PUT /kv/a", "y"), 204);
    assert_false(answer_has(c, "Dkv-Replayed"));
}

static void a_replay_from_before_the_window_has_no_results(void **state)
{
    static const char body[] = "{'then':[{'get':{'key':'b'}},{'put':{'key':'a','value':'x'}}]}";
    struct client *c = *state;

    c->header = "Idempotency-Key: 1";
    send_to(c, TXN, body);
    fill(c, "m", 8, 400000);
    fill(c, "n", 1, 1);
    send_to(c, TXN, body);
    assert_body(c, "{'revision':13,'succeeded':true,'results':null}");
    assert_has(c, "Dkv-Replayed: true");
}

static void a_replay_that_lacks_replaced_values_fails(void **state)
{
    static const char body[] = "{'then':[{'get':{'key':'a'}},{'put':{'key':'a','value':'x'}}]}";
    struct client *c = *state;

    c->header = "Idempotency-Key: 1";
    send_to(c, TXN, body);
    fill(c, "m", 8, 400000);
    fill(c, "n", 1, 1);
    assert_int_equal(send_to(c, TXN, body), 504);
    assert_has(c, "took effect at revision 13");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(a_branch_runs_by_the_conditions),
        WITH_CLIENT(each_condition_is_judged),
        WITH_CLIENT(operations_see_the_earlier_ones),
        WITH_CLIENT(a_storage_may_answer_later),
        WITH_CLIENT(any_bytes_come_back),
        WITH_CLIENT(a_get_is_a_page),
        WITH_CLIENT(a_get_shows_all_that_is_deleted_after_it),
        WITH_CLIENT(a_get_shows_all_that_is_overwritten_after_it),
        WITH_CLIENT(an_answer_has_a_limit),
        WITH_CLIENT(long_results_are_shed_while_answers_are_unread),
        WITH_CLIENT(results_are_those_of_the_entry),
        WITH_CLIENT(only_results_with_records_need_the_storage),
        WITH_CLIENT(a_full_list_may_have_a_ttl_on_each_put),
        WITH_CLIENT(a_bad_body_names_its_place_and_makes_no_entry),
        WITH_CLIENT(a_body_has_limits),
        WITH_CLIENT(a_bad_request_line_or_header_makes_no_entry),
        WITH_CLIENT(a_prefix_is_deleted),
        WITH_CLIENT(a_large_prefix_goes_in_steps),
        WITH_CLIENT(a_repetition_gets_the_first_answer),
        WITH_CLIENT(a_failed_condition_is_replayed_too),
        WITH_CLIENT(a_key_belongs_to_one_request_of_one_token),
        WITH_CLIENT(a_replay_from_before_the_window_has_no_results),
        WITH_CLIENT(a_replay_that_lacks_replaced_values_fails),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
