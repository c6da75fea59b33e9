/* The section [etcd]: its defaults, and what conflicts with other sections. */
#include "conf_fixture.h"

#define NODE      "[node]\nname = n1\n[cluster]\npeers = n1=192.0.2.1:8300, n2=192.0.2.2:8300\n"
#define ONE_ERROR "dkvd: 1 error, 0 warnings in 1 file\n"

static void test_it_is_off_by_default(void **state)
{
    const struct settings *s = load_good(*state, "[etcd]\ntransport = tls\n");

    assert_int_equal(s->etcd.listen.count, 0);
    assert_null(s->etcd.advertise.host);
    assert_null(settings_etcd_transport(s));
}

static void test_an_empty_value_turns_it_off(void **state)
{
    static const char *const environment[] = {"DKV_ETCD_LISTEN=", NULL};
    static const char *const sets[] = {"etcd.listen="};
    static const char on[] = "[etcd]\nlisten = 2379\n";
    struct fixture *f = *state;

    assert_int_equal(load_good(f, on)->etcd.listen.count, 1);
    assert_int_equal(load_good(f, "[etcd]\nlisten = \"\"\n")->etcd.listen.count, 0);
    f->input.environment = environment;
    assert_int_equal(load_good(f, on)->etcd.listen.count, 0);
    f->input.environment = NULL;
    f->input.sets = sets;
    f->input.sets_count = 1;
    assert_int_equal(load_good(f, on)->etcd.listen.count, 0);
}

static void test_it_takes_the_transport_of_http(void **state)
{
    const struct settings *s =
        load_good(*state, "[http]\ntransport = tls\n[etcd]\nlisten = 2379\n");

    assert_string_equal(settings_etcd_transport(s), "tls");
    s = load_good(*state, "[http]\ntransport = tls\n[etcd]\nlisten = 2379\ntransport = tcp\n");
    assert_string_equal(settings_etcd_transport(s), "tcp");
}

static void test_clients_are_sent_where_they_can_connect(void **state)
{
    static const struct {
        const char *text, *advertise;
    } cases[] = {
        {NODE "[etcd]\nlisten = 127.0.0.1:2379, 2479\n", "127.0.0.1:2379"},
        {NODE "[etcd]\nlisten = 2379\n", "192.0.2.1:2379"},
        {NODE "[http]\nadvertise = kv.example:80\n[etcd]\nlisten = 2379\n", "kv.example:2379"},
        {NODE "[http]\nlisten = [fd00::1]:80\n[etcd]\nlisten = 2379\n", "[fd00::1]:2379"},
        {NODE "[etcd]\nlisten = 2379\nadvertise = kv.example:1\n", "kv.example:1"},
        {"[etcd]\nlisten = 0.0.0.0:2379\n", "127.0.0.1:2379"},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_string_equal(load_good(*state, cases[i].text)->etcd.advertise.text,
                            cases[i].advertise);
    load_bad(
        *state, "[etcd]\nlisten = 2379\nadvertise = 0.0.0.0:2379\n",
        "dkv.conf:3:13: error: etcd.advertise: nobody can connect to 0.0.0.0:2379\n" ONE_ERROR);
}

static void test_it_needs_a_port_of_its_own(void **state)
{
    load_bad(*state, "[etcd]\nlisten = 8500\n",
             "dkv.conf:2:10: error: etcd.listen = 8500 is taken by http.listen; give it a port of "
             "its own\n" ONE_ERROR);
    load_bad(*state, "[etcd]\nlisten = 127.0.0.1:8300\n[peer]\nlisten = 8300\n",
             "dkv.conf:2:10: error: etcd.listen = 127.0.0.1:8300 is taken by peer.listen = 8300 "
             "(dkv.conf:4:10)\n" ONE_ERROR);
    load_bad(*state, "[etcd]\nlisten = 2379\n[metrics]\nlisten = 127.0.0.1:2379\n",
             "dkv.conf:4:10: error: metrics.listen = 127.0.0.1:2379 is taken by etcd.listen; give "
             "it a port of its own\n" ONE_ERROR);
    load_bad(*state, "[etcd]\nlisten = 2379\nlisten = 127.0.0.1:2379\n",
             "dkv.conf:3:10: error: etcd.listen: 127.0.0.1:2379 overlaps with 2379; leave one "
             "out\n" ONE_ERROR);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_it_is_off_by_default),
        TEST(test_an_empty_value_turns_it_off),
        TEST(test_it_takes_the_transport_of_http),
        TEST(test_clients_are_sent_where_they_can_connect),
        TEST(test_it_needs_a_port_of_its_own),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
