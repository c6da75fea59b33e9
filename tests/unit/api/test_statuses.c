/* The list of statuses against the tables of the front ends, and against released versions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "api/etcd/errors.h"
#include "api/hraftd/errors.h"
#include "api/native/snapshot.h"
#include "api/rest/reply.h"
#include "base/status.h"

#define ABI(name, number, text)   {#name, name, TO_ALL},
#define WIRE(name, number, reach) {#name, name, reach},
#define LOCAL(name, reach)        {#name, name, reach},

static const struct {
    const char *name;
    int number;
    unsigned reach;
} statuses[] = {DKV_STATUS_MAP(ABI) STATUS_WIRE_MAP(WIRE) STATUS_LOCAL_MAP(LOCAL)};

enum { STATUS_COUNT = sizeof(statuses) / sizeof(statuses[0]) };

static void check_rows(const char *front_end, enum status_reach reach, bool (*knows)(int status))
{
    for (size_t i = 0; i < STATUS_COUNT; i++) {
        bool can_reach = (statuses[i].reach & reach) != 0;

        if (knows(statuses[i].number) != can_reach)
            fail_msg("%s has %s row for %s", front_end, can_reach ? "no" : "a needless",
                     statuses[i].name);
    }
}

static bool native_knows_status(int status)
{
    return reply_knows_status(status) || snapshot_knows_status(status);
}

static bool etcd_knows_status(int status)
{
    return strcmp(etcd_error_of(status).text, etcd_error_of(DKV_STATUS_MIN).text) != 0;
}

static void each_front_end_has_its_rows(void **state)
{
    (void)state;
    check_rows("the native API", TO_NATIVE, native_knows_status);
    check_rows("hraftd's API", TO_HRAFTD, hraftd_knows_status);
    check_rows("etcd's API", TO_ETCD, etcd_knows_status);
}

static void numbers_are_negative_and_distinct(void **state)
{
    (void)state;
    for (size_t i = 0; i < STATUS_COUNT; i++) {
        assert_true(statuses[i].number < 0);
        for (size_t j = 0; j < i; j++)
            assert_int_not_equal(statuses[i].number, statuses[j].number);
    }
}

static void numbers_between_nodes_are_those_of_0_3(void **state)
{
    (void)state;
    assert_int_equal(RAFT_EFATAL, -2005);
    assert_int_equal(REQUEST_EOUTDATED, -2302);
    assert_int_equal(REQUEST_EFENCED, -2310);
    assert_int_equal(REQUEST_EDEADLINES, -2340);
    assert_int_equal(REQUEST_ERESTORING, -2394);
    assert_int_equal(KV_BACKUP_EFOREIGN, -2390);
    assert_int_equal(KV_BACKUP_ETRUNCATED, -2391);
    assert_int_equal(KV_BACKUP_EDAMAGED, -2392);
    assert_int_equal(KV_BACKUP_ENEWER, -2393);
    assert_int_equal(BACKUP_ELIMITS, -2395);
    assert_int_equal(BACKUP_EREFUSED, -2396);
    assert_int_equal(BACKUP_EFAILED, -2397);
    assert_int_equal(BACKUP_EIMPOSSIBLE, -2398);
}

static void etcd_promises_nothing_for_an_unknown_outcome(void **state)
{
    static const int may_have_effect[] = {DKV_EUNCERTAIN, ETCD_ETIMED_OUT, ETCD_ERESULTS_TOO_LARGE,
                                          ETCD_ERESULTS_COMPACTED, DKV_STATUS_MIN};

    (void)state;
    assert_string_equal(etcd_error_of(DKV_ECANCELED).text, "etcdserver: server stopped");
    for (size_t i = 0; i < sizeof(may_have_effect) / sizeof(may_have_effect[0]); i++) {
        struct etcd_error error = etcd_error_of(may_have_effect[i]);

        assert_string_not_equal(error.text, "etcdserver: server stopped");
        assert_string_not_equal(error.text, "etcdserver: no leader");
        assert_int_not_equal(error.code, GRPC_RESOURCE_EXHAUSTED);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_front_end_has_its_rows),
        cmocka_unit_test(numbers_are_negative_and_distinct),
        cmocka_unit_test(numbers_between_nodes_are_those_of_0_3),
        cmocka_unit_test(etcd_promises_nothing_for_an_unknown_outcome),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
