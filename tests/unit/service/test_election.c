/* The oldest candidate leads, the others follow in order, and observers see every leader. */
#include "fixture.h"

#include "service/lock/election.h"

enum { CLIENTS = 8, LONG_MS = 600000 };

static struct client {
    struct caller caller;
    struct service_campaign campaign;
    struct service_observer observer;
    int status;     /* DKV_PENDING until it has ended */
    char shown[32]; /* to an observer: KEY=VALUE */
} clients[CLIENTS];
static size_t client_count;
static unsigned lost_answers; /* So many more writes take effect, and end with DKV_EUNCERTAIN. */
static bool has_leader;

static void on_answered(void *ctx, struct request *request)
{
    (void)ctx;
    if (request->kind != REQUEST_WRITE) {
        request->status = has_leader ? request->status : DKV_EUNAVAIL;
    } else if (lost_answers > 0) {
        lost_answers--;
        request->status = DKV_EUNCERTAIN;
    }
}

static void on_done(struct service_op *op, int status)
{
    struct client *c = container_of(op, struct client, caller.op);
    const struct buf *key = &c->observer.key;

    assert_int_equal(c->status, DKV_PENDING);
    c->status = status;
    if (status == DKV_OK && key->len > 0)
        (void)snprintf(c->shown, sizeof(c->shown), "%.*s=%.*s", (int)key->len,
                       (const char *)key->data, (int)op->record->value.len,
                       (const char *)op->record->value.data);
}

static struct client *client_new(const char *token)
{
    struct client *c = &clients[client_count++];

    assert_true(client_count <= CLIENTS);
    *c = (struct client){.status = DKV_PENDING};
    caller_admit(&c->caller, token);
    return c;
}

/* With a TTL of 0 the lease must exist. */
static struct client *campaign_with(const char *key, uint64_t lease, uint64_t ttl_ms)
{
    struct client *c = client_new("app");

    c->campaign = (struct service_campaign){.prefix = slice_of("e/"),
                                            .key = slice_of(key),
                                            .value = slice_of("v"),
                                            .lease = lease,
                                            .ttl_ms = ttl_ms};
    c->caller.op.is_write = true;
    service_campaign(&c->caller.op, &c->campaign, on_done);
    settle();
    return c;
}

static struct client *campaign(const char *key)
{
    return campaign_with(key, client_count + 1, LONG_MS);
}

static void delete_key(const char *key)
{
    (void)put(key, NULL);
    settle();
}

static struct client *observe(void)
{
    struct client *c = client_new("app");

    c->observer = (struct service_observer){.prefix = slice_of("e/")};
    service_observe(&c->caller.op, &c->observer, on_done);
    settle();
    return c;
}

/* Gives "" while the observer waits. */
static const char *observe_next(struct client *c)
{
    c->status = DKV_PENDING;
    c->shown[0] = '\0';
    service_observe_next(&c->observer, on_done);
    settle();
    return c->shown;
}

static uint64_t key_count(void)
{
    return kv_machine_state(world.solo.host.machine)->keys;
}

/* --- candidates --- */

/* The TICK that begins the protection of locks precedes the first grant. */
enum { FIRST_KEY = SOLO_BASE_REVISION + 2 };

static void candidates_lead_in_the_order_of_their_arrival(void **state)
{
    struct client *first = campaign("e/z"), *second = campaign("e/m"), *third = campaign("e/a");

    (void)state;
    assert_int_equal(first->status, DKV_OK);
    assert_int_equal(first->campaign.create_revision, FIRST_KEY);
    (void)put("e/z", "written again");
    delete_key("e/absent");
    assert_int_equal(second->status, DKV_PENDING);
    delete_key("e/z");
    assert_int_equal(second->status, DKV_OK);
    assert_int_equal(second->campaign.revision, service_newest_revision(world.service));
    assert_int_equal(third->status, DKV_PENDING);
    delete_key("e/m");
    assert_int_equal(third->status, DKV_OK);
    assert_int_equal(world.serving->asked[REQUEST_WRITE], 3);
    assert_int_equal(world.serving->asked[REQUEST_BARRIER], 0);
}

static void a_deleted_candidate_fails_and_promotes_nobody_early(void **state)
{
    struct client *waiter, *younger;

    (void)state;
    (void)campaign("e/1");
    waiter = campaign("e/2");
    younger = campaign("e/3");
    delete_key("e/3");
    assert_int_equal(younger->status, SERVICE_ECANDIDATE_GONE);
    assert_int_equal(waiter->status, DKV_PENDING);
}

static void a_candidate_waits_on_when_its_predecessor_leaves(void **state)
{
    struct client *last;

    (void)state;
    publish_tokens("\"allow write e/\",\"allow list e/\"");
    (void)campaign("e/10");
    (void)campaign("e/1");
    last = campaign("e/2");
    (void)campaign("e/20");
    delete_key("e/20");
    delete_key("e/1");
    assert_int_equal(last->status, DKV_PENDING);
    delete_key("e/10");
    assert_int_equal(last->status, DKV_OK);
}

static void the_leader_is_replaced_when_its_lease_expires(void **state)
{
    struct client *next;

    (void)state;
    (void)campaign_with("e/1", 1, 2000);
    next = campaign("e/2");
    run_ms(1900);
    assert_int_equal(next->status, DKV_PENDING);
    run_ms(2000);
    assert_int_equal(next->status, DKV_OK);
}

static void a_long_wait_ends_with_a_linearizable_read(void **state)
{
    struct client *next;

    (void)state;
    (void)campaign("e/1");
    next = campaign("e/2");
    run_ms(600);
    has_leader = false;
    delete_key("e/1");
    run_ms(1000);
    assert_int_equal(next->status, DKV_PENDING);
    has_leader = true;
    run_ms(1000);
    assert_int_equal(next->status, DKV_OK);
}

static void deletions_that_have_left_the_window_are_not_missed(void **state)
{
    struct client *gone, *next, *last;

    (void)state;
    (void)campaign("e/1");
    gone = campaign("e/2");
    next = campaign("e/3");
    last = campaign("e/4");
    (void)put("e/2", NULL);
    (void)put("e/1", NULL);
    (void)put("e/2", "of a later client");
    overflow_window();
    settle();
    assert_int_equal(gone->status, SERVICE_ECANDIDATE_GONE);
    assert_int_equal(next->status, DKV_OK);
    assert_int_equal(last->status, DKV_PENDING);
}

static void a_put_with_a_lost_answer_keeps_its_place(void **state)
{
    struct client *c;

    (void)state;
    lost_answers = 2;
    c = campaign("e/1");
    assert_int_equal(c->status, DKV_OK);
    assert_int_equal(c->campaign.create_revision, FIRST_KEY);
    assert_int_equal(world.serving->asked[REQUEST_WRITE], 3);
}

static void leave(struct client *c)
{
    c->caller.has_left = true;
    service_campaign_abandon(&c->campaign);
    settle();
    assert_int_equal(c->status, SERVICE_EGONE);
}

static void a_candidate_that_cannot_wait_withdraws_its_key(void **state)
{
    (void)state;
    (void)campaign("e/1");
    leave(campaign("e/2"));
    assert_int_equal(key_count(), 1);
    world.refuses_waiters = true;
    assert_int_equal(campaign("e/3")->status, DKV_ENOMEM);
    assert_int_equal(key_count(), 1);
}

static void a_withdrawal_spares_the_key_of_a_repeated_request(void **state)
{
    struct client *first, *repeated;

    (void)state;
    (void)campaign("e/1");
    first = campaign_with("e/2", 7, LONG_MS);
    repeated = campaign_with("e/2", 7, 0);
    leave(first);
    delete_key("e/1");
    assert_int_equal(repeated->status, DKV_OK);
    assert_int_equal(repeated->campaign.create_revision, FIRST_KEY + 1);
}

static void a_candidate_keeps_its_key_when_the_node_stops(void **state)
{
    struct client *waiter;

    (void)state;
    (void)campaign("e/1");
    waiter = campaign("e/2");
    service_drain(world.service);
    settle();
    assert_int_equal(waiter->status, DKV_ECANCELED);
    assert_int_equal(key_count(), 2);
}

static void candidates_and_observers_need_their_rights(void **state)
{
    struct client *waiter, *observer;

    (void)state;
    publish_tokens("\"allow write e/\",\"allow read e/\"");
    assert_int_equal(campaign("e/1")->status, SERVICE_EFORBIDDEN);
    assert_int_equal(observe()->status, SERVICE_EFORBIDDEN);
    publish_tokens("\"allow list e/\"");
    assert_int_equal(campaign("e/1")->status, SERVICE_EFORBIDDEN);
    assert_int_equal(observe()->status, SERVICE_EFORBIDDEN);
    assert_int_equal(key_count(), 0);
    publish_tokens(ALL_RULES);
    (void)put("e/1", "v");
    waiter = campaign("e/2");
    observer = observe();
    (void)observe_next(observer);
    publish_tokens(NULL);
    delete_key("e/1");
    assert_int_equal(waiter->status, SERVICE_EUNAUTHENTICATED);
    assert_int_equal(observer->status, SERVICE_EUNAUTHENTICATED);
}

/* --- observers --- */

static void an_observer_waits_for_the_first_candidate(void **state)
{
    struct client *c = observe();

    (void)state;
    assert_int_equal(c->status, SERVICE_ENO_CANDIDATE);
    assert_string_equal(observe_next(c), "");
    (void)campaign("e/1");
    assert_string_equal(c->shown, "e/1=v");
    assert_string_equal(observe_next(c), "");
    service_observer_abandon(&c->observer);
    assert_int_equal(c->status, SERVICE_EGONE);
}

static void a_slow_observer_misses_no_leader_and_no_value(void **state)
{
    struct client *c;

    (void)state;
    (void)put("e/z", "1");
    (void)put("e/m", "2");
    (void)put("e/a", "3");
    c = observe();
    assert_string_equal(c->shown, "e/z=1");
    (void)put("e/a", "4");
    (void)put("e/z", "5");
    (void)put("e/z", NULL);
    (void)put("e/m", NULL);
    (void)put("e/a", NULL);
    assert_string_equal(observe_next(c), "e/z=5");
    assert_string_equal(observe_next(c), "e/m=2");
    assert_string_equal(observe_next(c), "e/a=4");
    assert_string_equal(observe_next(c), "");
    assert_int_equal(c->status, DKV_PENDING);
}

static void an_observer_behind_the_window_gets_the_present_leader(void **state)
{
    struct client *c;

    (void)state;
    (void)put("e/1", "1");
    c = observe();
    (void)put("e/2", "2");
    (void)put("e/3", "3");
    (void)put("e/1", NULL);
    (void)put("e/2", NULL);
    overflow_window();
    assert_string_equal(observe_next(c), "e/3=3");
}

static int begin_test(void **state)
{
    client_count = lost_answers = 0;
    has_leader = true;
    (void)setup(state);
    world.hooks->answered = on_answered;
    return 0;
}

static int end_test(void **state)
{
    service_drain(world.service);
    settle();
    for (size_t i = 0; i < client_count; i++) {
        service_op_close(&clients[i].caller.op);
        service_campaign_fini(&clients[i].campaign);
        service_observer_fini(&clients[i].observer);
    }
    return teardown(state);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, begin_test, end_test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(candidates_lead_in_the_order_of_their_arrival),
        RUN(a_deleted_candidate_fails_and_promotes_nobody_early),
        RUN(a_candidate_waits_on_when_its_predecessor_leaves),
        RUN(the_leader_is_replaced_when_its_lease_expires),
        RUN(a_long_wait_ends_with_a_linearizable_read),
        RUN(deletions_that_have_left_the_window_are_not_missed),
        RUN(a_put_with_a_lost_answer_keeps_its_place),
        RUN(a_candidate_that_cannot_wait_withdraws_its_key),
        RUN(a_withdrawal_spares_the_key_of_a_repeated_request),
        RUN(a_candidate_keeps_its_key_when_the_node_stops),
        RUN(candidates_and_observers_need_their_rights),
        RUN(an_observer_waits_for_the_first_candidate),
        RUN(a_slow_observer_misses_no_leader_and_no_value),
        RUN(an_observer_behind_the_window_gets_the_present_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
