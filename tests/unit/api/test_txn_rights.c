/* The access rules of POST /txn and DELETE /kv/?prefix=. */
#include "txn_world.h"

#define TXN "POST /txn"

#define R      "'allow read a'"
#define W      "'allow write a'"
#define L      "'allow list a'"
#define GET_A  "{'get':{'key':'a'}}"
#define PUT_A  "{'put':{'key':'a','value':'v'}}"
#define ADD_A  "{'add':{'key':'a1','by':1,'ttl':'1h'}}"
#define GET_AS "{'get':{'prefix':'a'}}"
#define DEL_AS "{'delete':{'prefix':'a/'}}"

static const struct {
    const char *rules, *body;
    const char *denial; /* NULL: it is allowed */
} accesses[] = {
    {"", "{}", NULL},
    {R, "{'then':[" GET_A "]}", NULL},
    {W "," L, "{'then':[" GET_A "]}",
     "then[0].get.key: this token lacks the permission read on a;"},
    {R, "{'then':[" GET_A ",{'get':{'key':'b'}}]}", "then[1].get.key: "},
    {W, "{'then':[" PUT_A ",{'delete':{'key':'ab'}}]}", NULL},
    {R "," L, "{'then':[" PUT_A "]}", "then[0].put.key: this token lacks the permission write"},
    {R, "{'then':[" GET_A "],'else':[" PUT_A "]}", "else[0].put.key: "},
    {W, "{'then':[" PUT_A "],'else':[" GET_A "]}", "else[0].get.key: "},
    {R, "{'then':[{'delete':{'key':'a'}}]}", "then[0].delete.key: "},
    {W, "{'then':[{'put':{'key':'a','value':'v','ttl':'1s'}}]}", NULL},
    {W, "{'then':[{'put':{'key':'b','value':'v','ttl':'1s'}}]}", "then[0].put.key: "},
    {R "," L, "{'then':[" GET_AS "]}", NULL},
    {R, "{'then':[" GET_AS "]}", "then[0].get.prefix: this token lacks the permission list"},
    {L, "{'then':[" GET_AS "]}", "lacks the permission read on all keys that begin with a"},
    {R "," L, "{'then':[{'get':{'prefix':''}}]}", "then[0].get.prefix: "},
    {R "," L ",'deny read a/x'", "{'then':[" GET_AS "]}", "lacks the permission read"},
    {W "," L, "{'then':[" DEL_AS "]}", NULL},
    {W, "{'then':[" DEL_AS "]}", "then[0].delete.prefix: this token lacks the permission list"},
    {W "," L ",'deny write a/x'", "{'then':[" DEL_AS "]}", "lacks the permission write"},
    {W "," L ",'deny write ab'", "{'then':[" DEL_AS "]}", NULL},
    {R, "{'if':[{'key':'a','value':'v'},{'key':'a','revision':1}]}", NULL},
    {W, "{'if':[{'key':'a','exists':true},{'key':'a','created':1}]}", NULL},
    {W, "{'if':[{'key':'a','value':'v'}]}", "if[0].key: this token lacks the permission read"},
    {L, "{'if':[{'key':'a','exists':true}]}", "if[0].key: "},
    {R "," W, "{'if':[{'key':'a','exists':true},{'key':'b','exists':true}]}", "if[1].key: "},
    {R "," W, "{'then':[" ADD_A "]}", NULL},
    {W "," L, "{'else':[" ADD_A "]}", "else[0].add.key: this token lacks the permission read"},
    {R ",'allow write b'", "{'then':[" ADD_A "]}",
     "then[0].add.key: this token lacks the permission write"},
    {W, "{'if':[{'key':'a1','value':1}]}", "if[0].key: this token lacks the permission read"},
    {W, "{'then':[{'put':{'key':'a','value':'v','lease':'keep'}}]}", NULL},
    {R, "{'then':[{'put':{'key':'a','value':'v','lease':'keep'}}]}", "then[0].put.key: "},
    {R "," L, "{'then':[{'get':{'from':'a1','to':'b'}}]}", NULL},
    {R "," L, "{'then':[{'get':{'from':'a1','to':'b1'}}]}", "then[0].get.from: "},
    {R "," L, "{'then':[{'get':{'to':'a1'}}]}", "then[0].get.to: "},
    {"'allow admin *'", "{'then':[" GET_A "]}", "then[0].get.key: "},
};

static void both_branches_need_their_rights(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];

    c->token = token;
    for (size_t i = 0; i < sizeof(accesses) / sizeof(accesses[0]); i++) {
        uint64_t before;

        make_token(c, "t", accesses[i].rules, token);
        before = last_index(c);
        if (send_to(c, TXN, accesses[i].body) == 200 && accesses[i].denial == NULL)
            continue;
        assert_problem(c, 403, "right_missing",
                       accesses[i].denial ? accesses[i].denial : "allowed");
        assert_int_equal(last_index(c), before);
    }
    make_token(c, "t", W, token);
    send_to(c, "DELETE /kv/?prefix=a", NULL);
    assert_problem(c, 403, "right_missing", "list");
    make_token(c, "t", L, token);
    send_to(c, "DELETE /kv/?prefix=a", NULL);
    assert_problem(c, 403, "right_missing", "write");
    c->token = NULL;
    assert_int_equal(send_to(c, TXN, "{}"), 401);
}

static uint64_t tokens_revision; /* that the last write has named */

static void note_tokens_revision(struct ask *ask, struct request *request)
{
    (void)ask;
    if (request->kind == REQUEST_WRITE)
        tokens_revision = request->tokens_revision;
}

static void a_replay_follows_the_present_rules(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];

    make_token(c, "t", R "," W, token);
    *c = (struct client){c->world, token, "Idempotency-Key: 1"};
    c->world->ask.before_request = note_tokens_revision;
    assert_int_equal(send_to(c, TXN, "{'then':[" GET_A "," PUT_A "]}"), 200);
    assert_int_equal(tokens_revision, 13);
    make_token(c, "t", W, token);
    send_to(c, TXN, "{'then':[" GET_A "," PUT_A "]}");
    assert_problem(c, 403, "right_missing", "then[0].get.key: ");
}

static void a_token_that_is_revoked_meanwhile_sees_nothing(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];

    c->token = token;
    make_token(c, "t", R "," W, token);
    c->world->ask.after_request = revoke_once;
    send_to(c, TXN, "{'then':[" GET_A "," PUT_A "]}");
    assert_has(c, "took effect at revision 14");
    assert_has(c, "'status':504");
    make_token(c, "t", R, token);
    c->world->ask.after_request = revoke_once;
    assert_int_equal(send_to(c, TXN, "{'then':[" GET_A "]}"), 401);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(both_branches_need_their_rights),
        WITH_CLIENT(a_replay_follows_the_present_rules),
        WITH_CLIENT(a_token_that_is_revoked_meanwhile_sees_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
