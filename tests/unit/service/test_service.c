/* Authentication, rights, reads and writes under a front end that has no protocol at all. */
#include "fixture.h"

#include "base/log.h"
#include "service/auth/users.h"
#include "service/health.h"
#include "service/keys.h"
#include "service/members.h"

#define APP_RULES   "\"allow read app/\",\"allow write app/\",\"allow list app/\""
#define ADMIN_RULES "\"allow admin *\""
#define APP_SECRET  SECRET("app")

enum { FIRST = SOLO_BASE_REVISION + 2 }; /* the revision of the first write of a test */

static int begin_test(void **state)
{
    (void)setup(state);
    publish_tokens(APP_RULES);
    return 0;
}

/* --- the front end --- */

/* The tests run one request at a time. */
static struct client {
    struct caller caller;
    struct service_list list;
    int status; /* DKV_PENDING until done() */
    unsigned releases;
    char seen[100]; /* the value of a get, or the items of a list */
} client;

static void release(struct caller *caller)
{
    (void)caller;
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
    client = (struct client){.status = DKV_PENDING};
    caller_open(&client.caller, shown);
    client.caller.release = release;
    return service_admit(&client.caller.op, needs);
}

static int admit(const char *secret, enum needs needs)
{
    return admit_with(
        (struct service_credentials){.kind = CREDENTIALS_TOKEN, .secret = slice_of(secret)}, needs);
}

static void write_key(const char *key, const char *value)
{
    struct kv_command command = {.op = KV_OP_PUT, .key = slice_of(key), .value = slice_of(value)};

    assert_int_equal(admit(APP_SECRET, NEEDS_WRITE), DKV_OK);
    client.caller.op.is_write = true;
    assert_int_equal(service_authorize(&client.caller.op, ACCESS_WRITE, command.key), DKV_OK);
    service_write(&client.caller.op, &command, done);
    settle();
    assert_int_equal(client.status, DKV_OK);
}

static void begin_get(const char *key, enum service_consistency consistency)
{
    assert_int_equal(admit(APP_SECRET, NEEDS_READ), DKV_OK);
    assert_int_equal(service_authorize(&client.caller.op, ACCESS_READ, slice_of(key)), DKV_OK);
    service_get(&client.caller.op, slice_of(key), consistency, get_done);
}

static void begin_list(uint64_t limit)
{
    assert_int_equal(admit(APP_SECRET, NEEDS_LIST), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.caller.op, ACCESS_LIST, slice_of("app/")),
                     DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.caller.op, ACCESS_READ, slice_of("app/")),
                     DKV_OK);
    client.list = (struct service_list){.limit = limit, .item = on_item};
    buf_add_text(&client.list.prefix, "app/");
    service_list(&client.caller.op, &client.list, SERVICE_LINEARIZABLE, done);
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
    assert_int_equal(admit(APP_SECRET, NEEDS_TOKEN), DKV_OK);
    assert_int_equal(admit("another", NEEDS_TOKEN), SERVICE_EUNAUTHENTICATED);
    assert_int_equal(admit_with(none, NEEDS_TOKEN), SERVICE_EUNAUTHENTICATED);
    assert_int_equal(admit_with(none, NEEDS_NOTHING), DKV_OK);
    assert_int_equal(admit_with(certificate, NEEDS_READ), DKV_OK);
    certificate.certificate = "other.example";
    assert_int_equal(admit_with(certificate, NEEDS_READ), SERVICE_EUNAUTHENTICATED);
    access_board_set_whole(world.serving->board, false);
    assert_int_equal(admit("another", NEEDS_TOKEN), SERVICE_ETOKENS_BEHIND);
}

static void test_a_refusal_names_the_missing_right(void **state)
{
    const struct service_denial *denial = &client.caller.op.denial;

    (void)state;
    assert_int_equal(admit(APP_SECRET, NEEDS_ADMIN), SERVICE_EFORBIDDEN);
    assert_true(denial->reason == DENIED_ANY_KEY && denial->right == ACCESS_ADMIN);
    assert_int_equal(admit(APP_SECRET, NEEDS_WRITE), DKV_OK);
    assert_int_equal(service_authorize(&client.caller.op, ACCESS_WRITE, slice_of("web/a")),
                     SERVICE_EFORBIDDEN);
    assert_true(denial->reason == DENIED_KEY && denial->right == ACCESS_WRITE);
    assert_int_equal(denial->subject.len, 5);
    assert_memory_equal(denial->subject.data, "web/a", 5);
    assert_int_equal(service_authorize_prefix(&client.caller.op, ACCESS_LIST, slice_of("ap")),
                     SERVICE_EFORBIDDEN);
    assert_true(denial->reason == DENIED_PREFIX && denial->right == ACCESS_LIST);
}

static void test_write_and_get(void **state)
{
    (void)state;
    write_key("app/a", "one");
    assert_int_equal(service_write_result(&client.caller.op)->outcome, KV_OUTCOME_CREATED);
    assert_int_equal(service_write_result(&client.caller.op)->revision, FIRST);
    begin_get("app/a", SERVICE_LINEARIZABLE);
    assert_int_equal(client.status, DKV_PENDING);
    settle();
    assert_ended(DKV_OK, "one");
    assert_true(client.caller.op.revision == FIRST && !client.caller.op.is_stale);
    begin_get("app/b", SERVICE_LINEARIZABLE);
    settle();
    assert_ended(DKV_ENOENT, "");
}

static void test_a_stale_get_needs_no_barrier_but_data(void **state)
{
    (void)state;
    write_key("app/a", "one");
    begin_get("app/a", SERVICE_STALE);
    assert_ended(DKV_OK, "one");
    assert_true(client.caller.op.is_stale && client.caller.op.stale_index == FIRST);
    solo_edit_view(&world.solo)->content = VIEW_CONTENT_LOST;
    begin_get("app/a", SERVICE_STALE);
    assert_ended(SERVICE_EREBUILDING, "");
    solo_edit_view(&world.solo)->conflict.is_fenced = true;
    begin_get("app/a", SERVICE_STALE);
    assert_ended(REQUEST_EFENCED, "");
}

static void test_list_and_count(void **state)
{
    struct service_count count = {0};

    (void)state;
    write_key("app/b", "two");
    write_key("app/a", "one");
    begin_list(1);
    settle();
    assert_ended(DKV_OK, "app/a=one ");
    assert_true(client.list.has_more);
    begin_list(2);
    settle();
    assert_ended(DKV_OK, "app/a=one app/b=two ");
    assert_false(client.list.has_more);

    assert_int_equal(admit(APP_SECRET, NEEDS_LIST), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.caller.op, ACCESS_LIST, slice_of("app/")),
                     DKV_OK);
    buf_add_text(&count.prefix, "app/");
    service_count(&client.caller.op, &count, SERVICE_LINEARIZABLE, done);
    settle();
    assert_ended(DKV_OK, "");
    assert_true(count.count == 2 && count.newest == FIRST + 1);
    service_count_fini(&count);
}

static void test_rights_are_checked_again_after_a_barrier(void **state)
{
    (void)state;
    write_key("app/a", "one");
    begin_get("app/a", SERVICE_LINEARIZABLE);
    publish_tokens(APP_RULES ",\"deny read app/b\"");
    settle();
    assert_ended(DKV_OK, "one");

    publish_tokens(APP_RULES);
    begin_list(10);
    publish_tokens(APP_RULES ",\"deny read app/b\"");
    settle();
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_get("app/a", SERVICE_LINEARIZABLE);
    publish_tokens(NULL);
    settle();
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
    assert_int_equal(admit(APP_SECRET, NEEDS_WRITE), DKV_OK);
    client.caller.op.is_write = true;
    assert_int_equal(service_authorize(&client.caller.op, ACCESS_WRITE, slice_of("app/c")), DKV_OK);
    assert_int_equal(service_authorize(&client.caller.op, ACCESS_READ, slice_of("app/b")), DKV_OK);
    assert_int_equal(service_authorize(&client.caller.op, ACCESS_READ, slice_of("app/a")), DKV_OK);
    service_get(&client.caller.op, slice_of("app/a"), SERVICE_LINEARIZABLE, keep_open);
    publish_tokens(new_rules);
    settle();
}

static void test_each_operation_of_a_request_meets_the_new_rules(void **state)
{
    const struct kv_command command = {
        .op = KV_OP_PUT, .key = slice_of("app/c"), .value = slice_of("3")};

    (void)state;
    write_key("app/a", "one");
    write_key("app/b", "two");
    begin_several(APP_RULES ",\"deny write app/c\"");
    service_write(&client.caller.op, &command, done);
    settle();
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_several(APP_RULES ",\"deny read app/b\"");
    service_get(&client.caller.op, slice_of("app/b"), SERVICE_LINEARIZABLE, get_done);
    settle();
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_several(APP_RULES ",\"deny read app/b\"");
    service_get(&client.caller.op, slice_of("app/b"), SERVICE_STALE, get_done);
    assert_ended(SERVICE_EFORBIDDEN, "");

    begin_several(APP_RULES ",\"deny read app/b\"");
    service_write(&client.caller.op, &command, done);
    settle();
    assert_ended(DKV_OK, "");
}

static void change_members_beside(const char *new_rules, int status)
{
    struct service_change change = {.request = {.action = MEMBER_PROMOTE, .name = "n1"}};

    publish_tokens(ADMIN_RULES);
    assert_int_equal(admit(APP_SECRET, NEEDS_ADMIN_OF_ALL), DKV_OK);
    client.caller.op.is_write = true;
    service_change_members(&client.caller.op, &change, done);
    publish_tokens(new_rules);
    world.solo.host.e.now_us += 1000000; /* The replica takes the old tokens for less than that. */
    settle();
    assert_ended(REQUEST_EOUTDATED, "");
    assert_int_equal(admit(APP_SECRET, NEEDS_ADMIN_OF_ALL), status);
    assert_true(service_awaits_tokens(&client.caller.op, REQUEST_EOUTDATED));
    client.caller.age_us = world.backend->request_timeout_us + world.backend->header->grace_us;
    assert_false(service_awaits_tokens(&client.caller.op, REQUEST_EOUTDATED));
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
    write_key("app/a", "one");
    begin_get("app/a", SERVICE_LINEARIZABLE);
    client.caller.has_left = true;
    settle();
    assert_ended(SERVICE_EGONE, "");

    begin_list(10);
    client.caller.age_us = world.backend->request_timeout_us;
    settle();
    assert_ended(DKV_ENOMEM, "");

    service_fill_turn(world.service);
    begin_get("app/a", SERVICE_STALE);
    service_cancel(world.service);
    assert_ended(DKV_ECANCELED, "");
}

static void count_overloads(void *ctx, enum log_level level, const char *line)
{
    (void)level;
    *(unsigned *)ctx += strstr(line, "http.overloaded") != NULL;
}

static void clean_up(struct service_op *op, int status)
{
    (void)status;
    service_op_close(op);
}

static unsigned overloads_of_old_request(void (*defer)(struct service_op *, service_done_fn *))
{
    struct caller caller = {0};
    unsigned overloads = 0;

    caller_admit(&caller, "app");
    caller.age_us = world.backend->request_timeout_us;
    log_capture(count_overloads, &overloads);
    defer(&caller.op, clean_up);
    settle();
    log_capture(NULL, NULL);
    return overloads;
}

static void test_the_end_of_an_old_stream_is_no_overload(void **state)
{
    (void)state;
    assert_int_equal(overloads_of_old_request(service_defer_cleanup), 0);
    assert_int_equal(overloads_of_old_request(service_defer), 1);
}

static void test_an_op_outlives_its_timeout_while_the_storage_holds_it(void **state)
{
    (void)state;
    write_key("app/a", "one");
    world.hooks->holds_reads = true;
    world.backend->request_timeout_us = 1;
    begin_get("app/a", SERVICE_STALE);
    run_ms(1500);
    assert_int_equal(client.status, SERVICE_EAWAY);
    assert_true(service_sweep(world.service));
    assert_int_equal(client.releases, 0);
    assert_true(host_service_complete_reads(world.serving));
    assert_ended(SERVICE_EAWAY, "");
    assert_false(service_sweep(world.service));
}

static int authenticate(const char *name, const char *password)
{
    static struct service_password login;

    login = (struct service_password){.user = name, .password = password};
    assert_int_equal(admit_with((struct service_credentials){.certificate = ""}, NEEDS_NOTHING),
                     DKV_OK);
    service_login(&client.caller.op, &login, done);
    settle();
    return client.status;
}

static void test_a_password_is_the_secret_of_the_token_of_that_name(void **state)
{
    struct access_hash first;

    (void)state;
    access_hash_of(slice_of("first"), &first);
    access_board_set_mode(world.serving->board, true, &first);
    assert_int_equal(authenticate("app", APP_SECRET), DKV_OK);
    assert_int_equal(authenticate("root", "first"), DKV_OK);
    assert_int_equal(authenticate("root", APP_SECRET), SERVICE_ELOGIN);
    assert_int_equal(authenticate("ap", APP_SECRET), SERVICE_ELOGIN);
    assert_int_equal(authenticate("", APP_SECRET), SERVICE_ELOGIN);
    assert_int_equal(authenticate("app", "first"), SERVICE_ELOGIN);
    assert_int_equal(authenticate("web", ""), SERVICE_ELOGIN);
    publish_tokens(NULL);
    assert_int_equal(authenticate("app", APP_SECRET), SERVICE_ELOGIN);
    access_board_set_whole(world.serving->board, false);
    assert_int_equal(authenticate("app", APP_SECRET), SERVICE_ETOKENS_BEHIND);
}

static int check_ready(void)
{
    assert_int_equal(admit_with((struct service_credentials){.certificate = ""}, NEEDS_NOTHING),
                     DKV_OK);
    service_check_ready(&client.caller.op, done);
    settle();
    return client.status;
}

static void test_readiness_needs_a_leader_and_all_local_checks(void **state)
{
    (void)state;
    assert_int_equal(check_ready(), DKV_OK);
    solo_edit_view(&world.solo)->leader[0] = '\0';
    assert_int_equal(check_ready(), SERVICE_ELEADERLESS);
    solo_edit_view(&world.solo)->leader[0] = 'n';
    solo_edit_view(&world.solo)->is_disk_full = true;
    assert_int_equal(check_ready(), DKV_OK);
    solo_edit_view(&world.solo)->restore.is_founding = true;
    assert_int_equal(check_ready(), DKV_EUNAVAIL);
}

static void test_a_storage_without_statistics_has_a_size(void **state)
{
    uint64_t empty = service_storage_estimate(world.service);

    (void)state;
    assert_true(empty > 0);
    solo_edit_view(&world.solo)->keys = 1000;
    assert_true(service_storage_estimate(world.service) > empty);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, begin_test, teardown)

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
        WITH(test_the_end_of_an_old_stream_is_no_overload),
        WITH(test_an_op_outlives_its_timeout_while_the_storage_holds_it),
    };

    return cmocka_run_group_tests_name("service/service", tests, NULL, NULL);
}
