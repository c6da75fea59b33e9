/* The spellings of "server", and TLS against a real server. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "redis_fixture.h"

static void assert_text(const char *found, const char *expected)
{
    assert_string_equal(found == NULL ? "(none)" : found, expected == NULL ? "(none)" : expected);
}

static void spellings(void **state)
{
    static const struct {
        const char *server, *label, *user, *password, *database;
        bool is_tls;
    } cases[] = {
        {"db", "db:6379", NULL, NULL, "", false},
        {"::1", "[::1]:6379", NULL, NULL, "", false},
        {"/run/a@b.sock", "/run/a@b.sock", NULL, NULL, "", false},
        {"redis://db/", "db:6379", NULL, NULL, "", false},
        {"REDISS://u:p@db:6380/3", "db:6380", "u", "p", "3", true},
        {"redis://:p%40%3a%25@[::1]:7/0", "[::1]:7", NULL, "p@:%", "", false},
        {"redis://p@db?db=2", "db:6379", NULL, "p", "2", false},
        {"redis://u%20:a/b+c@d:e=@db", "db:6379", "u ", "a/b+c@d:e=", "", false},
        {"valkeys://u:@db", "db:6379", "u", "", "", true},
        {"unix://:p@/run/r.sock?db=1", "/run/r.sock", NULL, "p", "1", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct redis_options options = {.server = cases[i].server};
        struct dkv_error err = {0};
        struct endpoint e;

        if (endpoint_parse(&options, &e, &err) != DKV_OK)
            fail_msg("%s: %s", cases[i].server, err.text);
        assert_text(e.label, cases[i].label);
        assert_text(e.user, cases[i].user);
        assert_text(e.password, cases[i].password);
        assert_text(e.database, cases[i].database);
        assert_int_equal(e.is_tls, cases[i].is_tls);
        endpoint_free(&e);
    }
}

static void mistakes_are_refused_without_the_secret(void **state)
{
    static const struct {
        struct redis_options options;
        const char *words;
    } cases[] = {
        {{.server = ""}, "host"},
        {{.server = "6379"}, "host"},
        {{.server = "127.0.0.256"}, "host"},
        {{.server = "db:0"}, "port"},
        {{.server = "db:71915"}, "port"},
        {{.server = "a:1,b:2"}, "host"},
        {{.server = "run/redis.sock"}, "absolute path"},
        {{.server = "db:6380,password=SECRET"}, "port"},
        {{.server = "u:SECRET@db:6379"}, "redis://"},
        {{.server = "http://:SECRET@db"}, "redis://"},
        {{.server = "redis://u:SECRET"}, "port"},
        {{.server = "redis://:SECRET@"}, "host"},
        {{.server = "redis://:SECRET%@db"}, "percent-encode"},
        {{.server = "redis://:SECRET%00@db"}, "percent-encode"},
        {{.server = "redis://db?password=a@SECRET"}, "percent-encode"},
        {{.server = "redis://db?password=SECRET"}, "no parameter"},
        {{.server = "redis://db/SECRET"}, "database"},
        {{.server = "redis://db/99999999999999999999"}, "database"},
        {{.server = "redis://db/1", .database = 2}, "\"database\" differs"},
        {{.server = "redis://:SECRET@db", .password = "SECRET2"}, "\"password\" differs"},
        {{.server = "redis://u:SECRET@db", .user = "v"}, "\"user\" differs"},
        {{.server = "db", .tls_ca = "/dev/null"}, "rediss://"},
        {{.server = "rediss://db", .tls_ca = "/dev/null"}, "\"tls_ca\""},
        {{.server = "rediss://db", .tls_cert = "/dev/null"}, "\"tls_key\""},
        {{.server = "rediss://db", .tls_cert = "/dev/null", .tls_key = "/dev/null"},
         "\"tls_cert\""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct dkv_error err = {0};
        int status = redis_check(&cases[i].options, &err);

        /* Only the content of a file may change without an edit. */
        if (status != (strstr(err.text, "PEM") != NULL ? DKV_EUNAVAIL : DKV_EINVAL) ||
            strstr(err.text, cases[i].words) == NULL || strstr(err.text, "SECRET") != NULL)
            fail_msg("%s: %s", cases[i].options.server, err.text);
    }
}

struct certificate {
    char cert[100], key[100];
};

/* Makes a self-signed certificate for 127.0.0.1. */
static struct certificate make_certificate(const struct fixture *f, const char *name)
{
    struct certificate c;
    char command[512];

    (void)snprintf(c.cert, sizeof(c.cert), "%s/%s.pem", f->folder, name);
    (void)snprintf(c.key, sizeof(c.key), "%s/%s.key", f->folder, name);
    (void)snprintf(command, sizeof(command),
                   "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "
                   "/CN=%s -addext subjectAltName=IP:127.0.0.1 -out %s -keyout %s 2>/dev/null",
                   name, c.cert, c.key);
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c) */
    return c;
}

static void tls_is_verified_both_ways(void **state)
{
    static char value[3 << 20];
    struct fixture *f = *state;
    struct certificate server = make_certificate(f, "server"), client = make_certificate(f, "dkv");
    char port[16], url[80];

    (void)snprintf(port, sizeof(port), "%u", free_port());
    server_kill(f);
    server_start(f, "--bind", "127.0.0.1", "127.0.0.2", "--tls-port", port, "--tls-cert-file",
                 server.cert, "--tls-key-file", server.key, "--tls-ca-cert-file", client.cert,
                 NULL);
    server_say(f, "ACL SETUSER dkv on >p@ss ~* +@all");
    f->options.server = url;
    (void)snprintf(url, sizeof(url), "redis://127.0.0.1:%s", port);
    expect_refusal(f, DKV_EUNAVAIL, "rediss://");
    (void)snprintf(url, sizeof(url), "rediss://127.0.0.2:%s", port);
    f->options.tls_ca = server.cert;
    expect_refusal(f, DKV_EINVAL, "not for the host");
    (void)snprintf(url, sizeof(url), "rediss://dkv:p%%40ss@127.0.0.1:%s/2", port);
    expect_refusal(f, DKV_EPERM, "\"tls_cert\"");
    f->options.tls_cert = client.cert;
    f->options.tls_key = server.key;
    expect_refusal(f, DKV_EUNAVAIL, "\"tls_key\"");
    f->options.tls_key = client.key;
    f->options.tls_ca = NULL;
    expect_refusal(f, DKV_EPERM, "set \"tls_ca\"");
    f->options.tls_ca = server.cert;

    store_open(f);
    memset(value, 'v', sizeof(value) - 1);
    assert_int_equal(put(f, 1, "large", value), DKV_OK);
    assert_int_equal(get(f, "large", value), DKV_OK);
    assert_int_equal(server_say(f, "DBSIZE"), 0);
    assert_int_equal(server_say(f, "CLIENT KILL USER dkv") >= 2, true);
    WAIT_FOR(f, list(f, 1) == DKV_OK);

    /* The server stops trusting the client, until the files hold a renewed certificate. */
    server_say(f, "CONFIG SET tls-ca-cert-file %s", make_certificate(f, "renewed").cert);
    server_say(f, "CLIENT KILL USER dkv");
    WAIT_FOR(f, explains(f, "\"tls_cert\""));
    server_say(f, "CONFIG SET tls-ca-cert-file %s", make_certificate(f, "dkv").cert);
    WAIT_FOR(f, put(f, 2, "k", "v") == DKV_OK);
    store_shut(f);
}

static int run(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spellings),
        cmocka_unit_test(mistakes_are_refused_without_the_secret),
        cmocka_unit_test_setup_teardown(tls_is_verified_both_ways, fixture_setup, fixture_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

int main(void)
{
    return fixture_run(run);
}
