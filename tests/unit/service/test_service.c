/* The service under a front end that has no protocol at all, and above the real state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/blob.h"
#include "base/clock.h"
#include "base/mem.h"
#include "fake_store.h"
#include "kv/machine/machine.h"
#include "service/health.h"
#include "service/keys.h"
#include "service/members.h"
#include "service/auth/rights.h"
#include "service/auth/users.h"
#include "../../lib/system_backend.h"

#define SECRET      "the-secret-of-app"
#define APP_RULES   "\"allow read app/\",\"allow write app/\",\"allow list app/\""
#define ADMIN_RULES "\"allow admin *\""

static struct dkv_slice text(const char *string)
{
    return (struct dkv_slice){string, strlen(string)};
}

/* --- the node --- */

static struct world {
    struct service_backend backend;
    struct service *service;
    struct access_board *board;
    struct fake_store *store;
    struct kv_machine *machine;
    atomic_int verdict;
    struct list asked;
    struct node_view view;
    uint64_t tokens_revision;
} world;

static void on_ask(struct service_backend *backend, struct request *request)
{
    (void)backend;
    list_init(&request->link);
    list_push(&world.asked, &request->link);
}

static void on_view(struct service_backend *backend, struct node_view *view_out)
{
    (void)backend;
    *view_out = world.view;
}

static void ignore(struct service_backend *backend)
{
    (void)backend;
}

static void apply(struct request_write *write)
{
    struct raft_entry entry = {.index = ++world.view.revision,
                               .term = 1,
                               .type = RAFT_ENTRY_DATA,
                               .data = write->command->bytes,
                               .len = write->command->len,
                               .owner = write->command};
    struct kv_batch batch = {.entries = &entry, .count = 1, .results = &write->result};

    assert_int_equal(kv_machine_apply(world.machine, &batch), DKV_OK);
    blob_unref(write->command);
}

/* Answers what was asked of the replica, and gives the service a turn. */
static void run(void)
{
    struct list *node;

    while ((node = list_pop(&world.asked)) != NULL) {
        struct request *request = container_of(node, struct request, link);
        bool is_outdated =
            request->kind == REQUEST_MEMBERS && request->tokens_revision < world.tokens_revision;

        if (request->kind == REQUEST_WRITE)
            apply(container_of(request, struct request_write, head));
        if (request->kind == REQUEST_BARRIER)
            container_of(request, struct request_barrier, head)->revision = world.view.revision;
        request_answer(request, is_outdated ? REQUEST_EOUTDATED : DKV_OK);
    }
    service_turn(world.service);
}

/* Token "app" has SECRET and these rules, or is revoked if they are NULL.  Token "web" is for a
 * certificate. */
static void publish_tokens(const char *rules)
{
    struct buf document = {0};
    struct access_hash hash;
    struct access_table *table;
    struct dkv_error err = {0};

    access_hash_of(text(SECRET), &hash);
    buf_add_text(&document, "{\"version\":1,\"tokens\":[");
    if (rules != NULL) {
        buf_addf(&document, "{\"name\":\"app\",\"created\":1,\"rules\":[%s],\"hash\":\"", rules);
        for (size_t i = 0; i < sizeof(hash.bytes); i++)
            buf_addf(&document, "%02x", hash.bytes[i]);
        buf_add_text(&document, "\"},");
    }
    buf_add_text(&document, "{\"name\":\"web\",\"created\":1,\"certificate\":\"web.test\","
                            "\"rules\":[\"allow read web/\"]}]}");
    if (access_table_new((struct dkv_slice){document.data, document.len}, ++world.tokens_revision,
                         &table, &err) != DKV_OK)
        fail_msg("%s", err.text);
    access_board_put_table(world.board, table);
    buf_fini(&document);
}

static int setup(void **state)
{
    static const struct service_backend_ops ops = {.ask = on_ask, .node_view = on_view};
    struct kv_machine_config config = {.hash_key = {1, 2}, .home = {.cluster_id = {3}}};
    struct dkv_error err = {0};

    (void)state;
    world = (struct world){.backend = {.ops = &ops,
                                       .turn_wanted = ignore,
                                       .sweep_wanted = ignore,
                                       .key_max = 500,
                                       .value_max = 1000,
                                       .request_timeout_us = 600000000},
                           .board = access_board_new(),
                           .store = fake_store_new()};
    list_init(&world.asked);
    world.backend.history = history_new(&(struct history_config){.max_bytes = 1 << 20});
    history_hooks(world.backend.history, &config.history);
    assert_int_equal(kv_machine_open(&world.store->base, NULL, &config, &world.machine, &err),
                     DKV_OK);
    assert_int_equal(
        kv_reader_open(&world.store->base, NULL, &world.verdict, &world.backend.reader, &err),
        DKV_OK);
    world.backend.guard = access_guard_new(world.board, (uint64_t[]){1, 2});
    world.service = system_service_new(&world.backend);
    access_board_set_mode(world.board, true, NULL);
    access_board_set_whole(world.board, true);
    publish_tokens(APP_RULES);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kv_reader_close(&world.backend.reader);
    service_free(&world.service);
    access_guard_free(&world.backend.guard);
    access_board_free(&world.board);
    kv_machine_close(&world.machine);
    history_free(&world.backend.history);
    fake_store_free(world.store);
    return 0;
}

/* --- the front end --- */

/* The tests run one request at a time. */
static struct client {
    struct service_op op;
    struct service_credentials credentials;
    struct service_list list;
    uint64_t age_us;
    bool has_left;
    int status; /* DKV_PENDING until done() */
    unsigned releases;
    char seen[100]; /* the value of a get, or the items of a list */
} client;

static struct service_credentials credentials(const struct service_op *op)
{
    (void)op;
    return client.credentials;
}

static const char *peer(const struct service_op *op)
{
    (void)op;
    return "127.0.0.1";
}

static bool is_connected(const struct service_op *op)
{
    (void)op;
    return !client.has_left;
}

static uint64_t age_us(const struct service_op *op)
{
    (void)op;
    return client.age_us;
}

static void release(struct service_op *op)
{
    (void)op;
    service_list_fini(&client.list);
    client.releases++;
}

static void done(struct service_op *op, int status)
{
    assert_int_equal(client.status, DKV_PENDING);
    client.status = status;
    service_op_close(op);
}

static void see(struct dkv_slice bytes, const char *separator)
{
    size_t used = strlen(client.seen);

    snprintf(client.seen + used, sizeof(client.seen) - used, "%.*s%s", (int)bytes.len,
             (const char *)bytes.data, separator);
}

static void get_done(struct service_op *op, int status)
{
    if (status == DKV_OK)
        see(op->record->value, "");
    done(op, status);
}

static void on_item(struct service_list *list, struct dkv_slice key, const struct kv_record *record)
{
    (void)list;
    see(key, "=");
    see(record->value, " ");
}

static int admit_with(struct service_credentials shown, enum needs needs)
{
    static const struct service_front_end front_end = {.credentials = credentials,
                                                       .peer = peer,
                                                       .is_connected = is_connected,
                                                       .age_us = age_us,
                                                       .release = release};

    client = (struct client){.credentials = shown, .status = DKV_PENDING};
    service_op_init(&client.op, world.service, &front_end);
    return service_admit(&client.op, needs);
}

static int admit(const char *secret, enum needs needs)
{
    return admit_with(
        (struct service_credentials){.kind = CREDENTIALS_TOKEN, .secret = text(secret)}, needs);
}

static void put(const char *key, const char *value)
{
    struct kv_command command = {.op = KV_OP_PUT, .key = text(key), .value = text(value)};

    assert_int_equal(admit(SECRET, NEEDS_WRITE), DKV_OK);
    client.op.is_write = true;
    assert_int_equal(service_authorize(&client.op, ACCESS_WRITE, command.key), DKV_OK);
    service_write(&client.op, &command, done);
    run();
    assert_int_equal(client.status, DKV_OK);
}

static void begin_get(const char *key, enum service_consistency consistency)
{
    assert_int_equal(admit(SECRET, NEEDS_READ), DKV_OK);
    assert_int_equal(service_authorize(&client.op, ACCESS_READ, text(key)), DKV_OK);
    service_get(&client.op, text(key), consistency, get_done);
}

static void begin_list(uint64_t limit)
{
    assert_int_equal(admit(SECRET, NEEDS_LIST), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.op, ACCESS_LIST, text("app/")), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.op, ACCESS_READ, text("app/")), DKV_OK);
    client.list = (struct service_list){.limit = limit, .item = on_item};
    buf_add_text(&client.list.prefix, "app/");
    service_list(&client.op, &client.list, SERVICE_LINEARIZABLE, done);
}

static void assert_ended(int status, const char *seen)
{
    assert_int_equal(client.status, status);
    assert_string_equal(client.seen, seen);
    assert_int_equal(client.releases, 1);
}

/* --- the tests --- */

static void test_authentication(void **state)
{
    const struct service_credentials none = {.certificate = ""};
    struct service_credentials certificate = {CREDENTIALS_CERTIFICATE, .certificate = "web.test"};

    (void)state;
    assert_int_equal(admit(SECRET, NEEDS_TOKEN), DKV_OK);
    assert_int_equal(admit("another", NEEDS_TOKEN), SERVICE_EUNAUTHENTICATED);
    assert_int_equal(admit_with(none, NEEDS_TOKEN), SERVICE_EUNAUTHENTICATED);
    assert_int_equal(admit_with(none, NEEDS_NOTHING), DKV_OK);
    assert_int_equal(admit_with(certificate, NEEDS_READ), DKV_OK);
    certificate.certificate = "other.example";
    assert_int_equal(admit_with(certificate, NEEDS_READ), SERVICE_EUNAUTHENTICATED);
    access_board_set_whole(world.board, false);
    assert_int_equal(admit("another", NEEDS_TOKEN), SERVICE_ETOKENS_BEHIND);
}

static void test_a_refusal_names_the_missing_right(void **state)
{
    const struct service_denial *denial = &client.op.denial;

    (void)state;
    assert_int_equal(admit(SECRET, NEEDS_ADMIN), SERVICE_EFORBIDDEN);
    assert_true(denial->reason == DENIED_ANY_KEY && denial->right == ACCESS_ADMIN);
    assert_int_equal(admit(SECRET, NEEDS_WRITE), DKV_OK);
    assert_int_equal(service_authorize(&client.op, ACCESS_WRITE, text("web/a")),
                     SERVICE_EFORBIDDEN);
    assert_true(denial->reason == DENIED_KEY && denial->right == ACCESS_WRITE);
    assert_int_equal(denial->subject.len, 5);
    assert_memory_equal(denial->subject.data, "web/a", 5);
    assert_int_equal(service_authorize_prefix(&client.op, ACCESS_LIST, text("ap")),
                     SERVICE_EFORBIDDEN);
    assert_true(denial->reason == DENIED_PREFIX && denial->right == ACCESS_LIST);
}

static void test_write_and_get(void **state)
{
    (void)state;
    put("app/a", "one");
    assert_int_equal(service_write_result(&client.op)->outcome, KV_OUTCOME_CREATED);
    assert_int_equal(service_write_result(&client.op)->revision, 1);
    begin_get("app/a", SERVICE_LINEARIZABLE);
    assert_int_equal(client.status, DKV_PENDING);
    run();
    assert_ended(DKV_OK, "one");
    assert_true(client.op.revision == 1 && !client.op.is_stale);
    begin_get("app/b", SERVICE_LINEARIZABLE);
    run();
    assert_ended(DKV_ENOENT, "");
}

static void test_a_stale_get_needs_no_barrier_but_data(void **state)
{
    (void)state;
    put("app/a", "one");
    begin_get("app/a", SERVICE_STALE);
    assert_ended(DKV_OK, "one");
    assert_true(client.op.is_stale && client.op.stale_index == 1);
    world.view.content = VIEW_CONTENT_LOST;
    begin_get("app/a", SERVICE_STALE);
    assert_ended(SERVICE_EREBUILDING, "");
    world.view.conflict.is_fenced = true;
    begin_get("app/a", SERVICE_STALE);
    assert_ended(REQUEST_EFENCED, "");
}

static void test_list_and_count(void **state)
{
    struct service_count count = {0};

    (void)state;
    put("app/b", "two");
    put("app/a", "one");
    begin_list(1);
    run();
    assert_ended(DKV_OK, "app/a=one ");
    assert_true(client.list.has_more);
    begin_list(2);
    run();
    assert_ended(DKV_OK, "app/a=one app/b=two ");
    assert_false(client.list.has_more);

    assert_int_equal(admit(SECRET, NEEDS_LIST), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.op, ACCESS_LIST, text("app/")), DKV_OK);
    buf_add_text(&count.prefix, "app/");
    service_count(&client.op, &count, SERVICE_LINEARIZABLE, done);
    run();
    assert_ended(DKV_OK, "");
    assert_true(count.count == 2 && count.newest == 2);
    service_count_fini(&count);
}

static void test_rights_are_checked_again_after_a_barrier(void **state)
{
    (void)state;
    put("app/a", "one");
    begin_get("app/a", SERVICE_LINEARIZABLE);
    publish_tokens(APP_RULES ",\"deny read app/b\"");
    run();
    assert_ended(DKV_OK, "one");

    publish_tokens(APP_RULES);
    begin_list(10);
    publish_tokens(APP_RULES ",\"deny read app/b\"");
    run();
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_get("app/a", SERVICE_LINEARIZABLE);
    publish_tokens(NULL);
    run();
    assert_ended(SERVICE_EUNAUTHENTICATED, "");
}

static void keep_open(struct service_op *op, int status)
{
    (void)op;
    assert_int_equal(status, DKV_OK);
}

/* Authorizes three keys and reads the first, while the tokens change. */
static void begin_several(const char *new_rules)
{
    publish_tokens(APP_RULES);
    assert_int_equal(admit(SECRET, NEEDS_WRITE), DKV_OK);
    client.op.is_write = true;
    assert_int_equal(service_authorize(&client.op, ACCESS_WRITE, text("app/c")), DKV_OK);
    assert_int_equal(service_authorize(&client.op, ACCESS_READ, text("app/b")), DKV_OK);
    assert_int_equal(service_authorize(&client.op, ACCESS_READ, text("app/a")), DKV_OK);
    service_get(&client.op, text("app/a"), SERVICE_LINEARIZABLE, keep_open);
    publish_tokens(new_rules);
    run();
}

static void test_each_operation_of_a_request_meets_the_new_rules(void **state)
{
    const struct kv_command command = {.op = KV_OP_PUT, .key = text("app/c"), .value = text("3")};

    (void)state;
    put("app/a", "one");
    put("app/b", "two");
    begin_several(APP_RULES ",\"deny write app/c\"");
    service_write(&client.op, &command, done);
    run();
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_several(APP_RULES ",\"deny read app/b\"");
    service_get(&client.op, text("app/b"), SERVICE_LINEARIZABLE, get_done);
    run();
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_several(APP_RULES ",\"deny read app/b\"");
    service_get(&client.op, text("app/b"), SERVICE_STALE, get_done);
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_several(APP_RULES ",\"deny read app/b\"");
    service_write(&client.op, &command, done);
    run();
    assert_ended(DKV_OK, "");
}

static void change_members_beside(const char *new_rules, int status)
{
    struct service_change change = {.request = {.action = MEMBER_PROMOTE, .name = "n4"}};

    publish_tokens(ADMIN_RULES);
    assert_int_equal(admit(SECRET, NEEDS_ADMIN_OF_ALL), DKV_OK);
    client.op.is_write = true;
    service_change_members(&client.op, &change, done);
    publish_tokens(new_rules);
    run();
    assert_ended(status, "");
}

static void test_a_membership_change_is_admitted_again(void **state)
{
    (void)state;
    change_members_beside(ADMIN_RULES "," APP_RULES, DKV_OK);
    change_members_beside(APP_RULES, SERVICE_EFORBIDDEN);
    change_members_beside(NULL, SERVICE_EUNAUTHENTICATED);
}

static void test_reads_that_nobody_waits_for(void **state)
{
    (void)state;
    put("app/a", "one");
    begin_get("app/a", SERVICE_LINEARIZABLE);
    client.has_left = true;
    run();
    assert_ended(SERVICE_EGONE, "");

    begin_list(10);
    client.age_us = world.backend.request_timeout_us;
    run();
    assert_ended(DKV_ENOMEM, "");

    service_fill_turn(world.service);
    begin_get("app/a", SERVICE_STALE);
    service_cancel(world.service);
    assert_ended(DKV_ECANCELED, "");
}

static void test_an_op_outlives_its_timeout_while_the_storage_holds_it(void **state)
{
    (void)state;
    put("app/a", "one");
    world.store->late = true;
    world.backend.request_timeout_us = 1;
    begin_get("app/a", SERVICE_STALE);
    while (client.status == DKV_PENDING) {
        assert_true(service_sweep(world.service));
        clock_sleep_us(10000);
    }
    assert_int_equal(client.releases, 0);
    assert_int_equal(fake_store_run(world.store), 1);
    assert_ended(SERVICE_EAWAY, "");
    assert_false(service_sweep(world.service));
}

static int authenticate(const char *name, const char *password)
{
    static struct service_password login;

    login = (struct service_password){.user = name, .password = password};
    assert_int_equal(admit_with((struct service_credentials){.certificate = ""}, NEEDS_NOTHING),
                     DKV_OK);
    service_login(&client.op, &login, done);
    return client.status;
}

static void test_a_password_is_the_secret_of_the_token_of_that_name(void **state)
{
    struct access_hash first;

    (void)state;
    access_hash_of(text("first"), &first);
    access_board_set_mode(world.board, true, &first);
    assert_int_equal(authenticate("app", SECRET), DKV_OK);
    assert_int_equal(authenticate("root", "first"), DKV_OK);
    assert_int_equal(authenticate("root", SECRET), SERVICE_ELOGIN);
    assert_int_equal(authenticate("ap", SECRET), SERVICE_ELOGIN);
    assert_int_equal(authenticate("", SECRET), SERVICE_ELOGIN);
    assert_int_equal(authenticate("app", "first"), SERVICE_ELOGIN);
    assert_int_equal(authenticate("web", ""), SERVICE_ELOGIN);
    publish_tokens(NULL);
    assert_int_equal(authenticate("app", SECRET), SERVICE_ELOGIN);
    access_board_set_whole(world.board, false);
    assert_int_equal(authenticate("app", SECRET), SERVICE_ETOKENS_BEHIND);
}

static int check_ready(void)
{
    assert_int_equal(admit_with((struct service_credentials){.certificate = ""}, NEEDS_NOTHING),
                     DKV_OK);
    service_check_ready(&client.op, done);
    run();
    return client.status;
}

static void test_readiness_needs_a_leader_and_all_local_checks(void **state)
{
    (void)state;
    assert_int_equal(check_ready(), SERVICE_ELEADERLESS);
    strcpy(world.view.leader, "n1");
    assert_int_equal(check_ready(), DKV_OK);
    world.view.is_disk_full = true;
    assert_int_equal(check_ready(), DKV_OK);
    world.view.restore.is_founding = true;
    assert_int_equal(check_ready(), DKV_EUNAVAIL);
}

static void test_a_storage_without_statistics_has_a_size(void **state)
{
    uint64_t empty = service_storage_size(world.service);

    (void)state;
    assert_true(empty > 0);
    world.view.keys = 1000;
    assert_true(service_storage_size(world.service) > empty);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_authentication),
        WITH(test_a_storage_without_statistics_has_a_size),
        WITH(test_a_password_is_the_secret_of_the_token_of_that_name),
        WITH(test_readiness_needs_a_leader_and_all_local_checks),
        WITH(test_a_refusal_names_the_missing_right),
        WITH(test_write_and_get),
        WITH(test_a_stale_get_needs_no_barrier_but_data),
        WITH(test_list_and_count),
        WITH(test_rights_are_checked_again_after_a_barrier),
        WITH(test_each_operation_of_a_request_meets_the_new_rules),
        WITH(test_a_membership_change_is_admitted_again),
        WITH(test_reads_that_nobody_waits_for),
        WITH(test_an_op_outlives_its_timeout_while_the_storage_holds_it),
    };

    return cmocka_run_group_tests_name("service/service", tests, NULL, NULL);
}
