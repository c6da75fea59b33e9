/* Whom the transport `tls` lets in, what it refuses to start with, and what it says about it. */
/* stages: full:gcc asan tsan */
#include "tls_meeting.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

static void expect_refused(const struct tls_options *options, const char *wanted)
{
    struct dkv_transport_args args = args_of(options);
    struct dkv_transport *transport = NULL;
    struct dkv_error err = {0};

    assert_true(dkv_plugin.ops.transport->open(&args, &transport, &err) < 0);
    assert_null(transport);
    expect_text(err.text, wanted);
}

/* --- starting --- */

static void test_a_start_with_a_bad_certificate_is_refused(void **state)
{
    static const struct {
        const char *name, *wanted;
    } bad[] = {
        {"nowhere", "nowhere.pem: No such file or directory"},
        {"expired", "expired.pem: the certificate expired on 20"},
        {"future", "the certificate is not valid before 20"},
        {"foreign", "not signed by a CA that is trusted here (ca, client_ca), but by \"other-ca\""},
        {"n2", "the certificate is for \"n2\", not for \"n1\""},
        {"cluster", "is for node n1 of cluster \"prod\", this is \"dkv\""},
        {"two", "has 2 dkv:// URIs"},
        {"crooked", "is not dkv://CLUSTER/node/NAME"},
        {"alice", "extendedKeyUsage"},
        {"server-only", "extendedKeyUsage"},
        {"weak", "a key of 1024 bits is too weak"},
        {"cn-only", "names no node"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct tls_options options = options_of(bad[i].name);

        expect_refused(&options, bad[i].wanted);
    }
}

static void test_a_start_with_bad_files_is_refused(void **state)
{
    struct tls_options good = options_of("n1"), bad = good;

    (void)state;
    bad.key = tls_path("n2.key");
    expect_refused(&bad, "does not fit cert");
    bad.key = tls_path("n1.pem");
    assert_int_equal(chmod(bad.key, 0600), 0);
    expect_refused(&bad, "no private key in it");
    bad = good;
    bad.cert = tls_path("text");
    expect_refused(&bad, "no certificate in it");
    bad.cert = tls_path("pipe");
    assert_int_equal(mkfifo(bad.cert, 0600), 0);
    expect_refused(&bad, "this is no file");
    bad = good;
    bad.ca = tls_path("n2.pem");
    expect_refused(&bad, "this is not the certificate of a CA");
    bad = good;
    bad.crl = tls_path("text");
    expect_refused(&bad, "no revocation list in it");
    bad.crl = tls_path("other-ca.crl");
    expect_refused(&bad, "no revocation list of ca");
    bad.crl = tls_path("ca.crl");
    bad.client_ca = tls_path("client-ca.pem");
    expect_refused(&bad, "no revocation list of client_ca");
    bad = options_of("revoked");
    bad.crl = tls_path("ca.crl");
    expect_refused(&bad, "was revoked");
}

static void test_a_key_that_others_can_read_is_refused(void **state)
{
    struct tls_options options = options_of("n1");

    (void)state;
    assert_int_equal(chmod(options.key, 0644), 0);
    expect_refused(&options, "others can use this key (mode 0644)");
    assert_int_equal(chmod(options.key, 0660), 0);
    expect_refused(&options, "others can use this key (mode 0660)");
    assert_int_equal(chmod(options.key, 0640), 0);
    dkv_plugin.ops.transport->close(open_transport(&options));
    assert_int_equal(chmod(options.key, 0400), 0);
    dkv_plugin.ops.transport->close(open_transport(&options));
    assert_int_equal(chmod(options.key, 0600), 0);
}

enum { DAY_S = 24 * 3600 };

/* Opens with a certificate and a CA that are valid for so many days. */
static struct dkv_transport *open_for_days(long own, long ca)
{
    struct tls_options options;
    struct dkv_transport *transport;
    uintmax_t end = (uintmax_t)(time(NULL) + (own < ca ? own : ca) * DAY_S);

    tls_make(&(struct recipe){.name = "long-ca", .is_ca = true, .until_s = ca * DAY_S});
    tls_make(&(struct recipe){
        .name = "long", .ca = "long-ca", .san = NODE("n1"), .until_s = own * DAY_S});
    options = options_of("long");
    options.ca = tls_path("long-ca.pem");
    logged[0] = '\0';
    transport = open_transport(&options);
    assert_in_range(transport->ops->expires(transport), end, end + 3600);
    return transport;
}

static void keep_by_kind(void *ctx, int kind, const struct dkv_certificate *certificate)
{
    ((struct dkv_certificate *)ctx)[kind] = *certificate;
}

static void test_the_daemon_learns_when_each_certificate_expires(void **state)
{
    struct dkv_certificate found[DKV_CERTIFICATE_REVOKED + 1] = {0};
    const struct dkv_certificate *own = &found[DKV_CERTIFICATE_OWN];
    struct dkv_transport *transport = open_for_days(365, 13);

    (void)state;
    transport->ops->certificates(transport, keep_by_kind, found);
    assert_int_equal(found[DKV_CERTIFICATE_ISSUER].not_after, transport->ops->expires(transport));
    assert_true(own->not_after > transport->ops->expires(transport));
    assert_memory_equal(own->id.issuer_key, found[DKV_CERTIFICATE_NODE_CA].key, sizeof(own->key));
    assert_memory_not_equal(own->id.issuer_key, own->key, sizeof(own->key));
    transport->ops->close(transport);
    dkv_plugin.ops.transport->close(open_for_days(13, 16));
}

/* --- handshakes --- */

static void test_only_nodes_come_in_on_the_port_of_nodes(void **state)
{
    static const struct {
        struct stranger stranger;
        const char *wanted;
    } bad[] = {
        {{.cert = NULL}, "showed no certificate"},
        {{.cert = "foreign"}, "not signed by a CA that is trusted here"},
        {{.cert = "expired"}, "expired on 20"},
        {{.cert = "future"}, "not valid before 20"},
        {{.cert = "revoked"}, "was revoked"},
        {{.cert = "cluster"}, "of cluster \"prod\", this is \"dkv\""},
        {{.cert = "two"}, "has 2 dkv:// URIs"},
        {{.cert = "spiffe"}, "has 2 URIs"},
        {{.cert = "dns-client"}, "is not made for a node"},
        {{.cert = "alice"}, "is for client alice, not for a node"},
        {{.cert = "weak"}, "too weak"},
        {{.cert = "n2", .middle = "own-curve"}, "a kind of key that is not allowed"},
        {{.cert = "n2", .copies = 10}, "more than 10 certificates"},
        {{.cert = "n2", .copies = 100}, "its certificates may have 16 KiB together"},
        {{.cert = "n2", .version_max = TLS1_2_VERSION}, "versions of TLS that are too old"},
        {{.cert = "n2", .protocol = "http/1.1"}, "wants another protocol"},
        {{.bytes = "GET / HTTP/1.1\r\n\r\n"}, "speaks plain HTTP"},
        {{.bytes = "DKV1 these are the bytes of another transport"}, "does not speak TLS"},
    };
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport;

    (void)state;
    options.crl = tls_path("ca.crl");
    transport = open_transport(&options);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &bad[i].stranger, bad[i].wanted);
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "n2"}, "",
                            "n2");
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "dns"}, "",
                            "first");
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "dns"},
                            "n2", "n2");
    transport->ops->close(transport);
}

/* As a load balancer does that only looks whether somebody listens. */
static void test_who_leaves_before_the_handshake_is_told_apart(void **state)
{
    struct tls_options options = options_of("n1");
    struct meeting m;

    (void)state;
    (void)close(
        begin_meeting(&m, open_transport(&options), DKV_ROLE_HTTP_SERVER, event_base_new()));
    while (!m.is_over)
        assert_int_equal(event_base_loop(m.base, EVLOOP_ONCE), 0);
    assert_false(m.is_connected);
    expect_text(m.why.text, "closed the connection during the handshake");
    part(&m);
    m.transport->ops->close(m.transport);
}

static void test_a_node_connects_only_to_whom_it_means(void **state)
{
    static const struct {
        struct stranger stranger;
        const char *wanted;
    } bad[] = {
        {{.cert = "n1", .is_server = true}, "is for \"n1\", not for \"n2\""},
        {{.cert = "dns-server", .is_server = true}, "is not made for a node"},
        {{.cert = "n2", .middle = "own-curve", .is_server = true}, "a kind of key"},
        {{.cert = "foreign", .is_server = true}, "not signed by a CA"},
        {{.cert = "cluster", .is_server = true}, "of cluster \"prod\""},
        {{.cert = "n2", .is_server = true, .version_max = TLS1_2_VERSION}, "version"},
        {{.bytes = "HTTP/1.1 400 Bad Request\r\n\r\n", .is_server = true}, "does not speak TLS"},
    };
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        expect_stranger_refused(transport, DKV_ROLE_PEER_CLIENT, &bad[i].stranger, bad[i].wanted);
    expect_stranger_welcome(transport, DKV_ROLE_PEER_CLIENT,
                            &(struct stranger){.cert = "n2", .is_server = true}, "", "n2");
    expect_stranger_welcome(transport, DKV_ROLE_PEER_CLIENT,
                            &(struct stranger){.cert = "dns", .is_server = true}, "", "n2");
    transport->ops->close(transport);
}

static void test_clients_show_certificates_if_they_are_asked(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);
    const struct stranger nobody = {.cert = NULL}, alice = {.cert = "alice"}, bob = {.cert = "bob"},
                          ourselves = {.cert = "n1"}, node = {.cert = "n2"},
                          grpc_bob = {.cert = "bob", .protocol = "h2"},
                          old = {.version_max = TLS1_1_VERSION},
                          cbc = {.version_max = TLS1_2_VERSION,
                                 .ciphers = "ECDHE-ECDSA-AES128-SHA:AES128-SHA"},
                          good = {.version_max = TLS1_2_VERSION, .protocol = "http/1.1"};

    (void)state;
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &alice, "", "");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &good, "", "");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &old, "too old");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &cbc, "no cipher that is allowed");
    transport->ops->close(transport);

    options.client_certs = CLIENT_CERTS_OPTIONAL;
    transport = open_transport(&options);
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &nobody, "", "");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &alice, "", "alice");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &bob, "by \"client-ca\"");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &good, "", "");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER,
                            &(struct stranger){.cert = "rsa", .version_max = TLS1_2_VERSION}, "",
                            "rsa");
    expect_stranger_refused(
        transport, DKV_ROLE_HTTP_SERVER,
        &(struct stranger){.cert = "rsa", .middle = "own-curve", .version_max = TLS1_2_VERSION},
        "a kind of key");
    transport->ops->close(transport);

    options.client_certs = CLIENT_CERTS_REQUIRED;
    options.client_ca = tls_path("client-ca.pem");
    transport = open_transport(&options);
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &nobody, "showed no certificate");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &alice, "not signed by a CA");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &node, "not signed by a CA");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &bob, "", "bob");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &ourselves, "", "localhost");

    /* The role for gRPC differs only in ALPN. */
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &grpc_bob, "wants another protocol");
    expect_stranger_welcome(transport, DKV_ROLE_GRPC_SERVER, &grpc_bob, "", "bob");
    expect_stranger_refused(transport, DKV_ROLE_GRPC_SERVER, &nobody, "showed no certificate");
    expect_stranger_refused(transport, DKV_ROLE_GRPC_SERVER, &node, "not signed by a CA");
    transport->ops->close(transport);
}

/* --- names that are nearly right --- */

/* dkv://dkv/node/n2, a zero byte and an x. */
#define WITH_ZERO "DER:30158613646b763a2f2f646b762f6e6f64652f6e320078"

static void test_a_name_that_is_nearly_right_proves_nothing(void **state)
{
    static const struct {
        const char *san, *wanted;
    } bad[] = {
        {NODE("n22"), "is for \"n22\", not for \"n2\""},
        {"DNS:n22", "is for \"n22\", not for \"n2\""},
        {"DNS:*", "names no node"},
        {NODE("n3") ",DNS:n2", "is for \"n3\", not for \"n2\""},
        {"URI:dkv://dkv2/node/n2", "of cluster \"dkv2\""},
        {"URI:DKV://prod/node/n2,DNS:n2", "of cluster \"prod\""},
        {WITH_ZERO, "is not dkv://CLUSTER/node/NAME"},
    };
    const struct stranger near = {.cert = "near", .is_server = true};
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        tls_make(&(struct recipe){.name = "near", .ca = "ca", .san = bad[i].san});
        expect_stranger_refused(transport, DKV_ROLE_PEER_CLIENT, &near, bad[i].wanted);
    }
    transport->ops->close(transport);
}

static void test_a_client_of_another_cluster_is_refused(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport;

    (void)state;
    options.client_certs = CLIENT_CERTS_REQUIRED;
    transport = open_transport(&options);
    tls_make(&(struct recipe){.name = "near", .ca = "ca", .san = "URI:dkv://prod/client/alice"});
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){.cert = "near"},
                            "is for client alice of cluster \"prod\"");
    transport->ops->close(transport);
}

/* The node's own certificate passes where clients have another CA, for `dkvd --health`. */
static void test_the_same_names_do_not_make_a_certificate_our_own(void **state)
{
    const struct recipe twin = {.name = "twin", .ca = "ca", .san = NODE("n1")};
    struct tls_options options = options_of("twin");
    struct dkv_transport *transport;

    (void)state;
    tls_make(&twin);
    options.client_certs = CLIENT_CERTS_REQUIRED;
    options.client_ca = tls_path("client-ca.pem");
    transport = open_transport(&options);
    tls_make(&twin);
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){.cert = "twin"},
                            "not signed by a CA");
    transport->ops->close(transport);
}

/* Its CA did not issue it for clients, so no token may be bound to its name. */
static void test_an_https_certificate_passes_on_its_own_port_without_a_name(void **state)
{
    struct tls_options options = options_of("dns-server");
    struct dkv_transport_args args = args_of(&options);
    const struct dkv_transport_ops *ops = dkv_plugin.ops.transport;
    struct dkv_transport *transport;
    struct bufferevent *bev;
    struct dkv_error err = {0};
    struct meeting m;

    (void)state;
    args.uses = DKV_USE_HTTP;
    options.client_certs = CLIENT_CERTS_REQUIRED;
    assert_int_equal(ops->open(&args, &transport, &err), DKV_OK);
    transport->ops = ops;
    meet(&m, transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){.cert = "dns-server"});
    assert_true(m.is_connected);
    assert_int_equal(ops->peer(transport, m.bev, &m.peer), DKV_OK);
    assert_string_equal(m.peer.name, "");
    assert_int_equal(ops->wrap(transport, m.base, -1, DKV_ROLE_PEER_CLIENT, "n2", &bev, &err),
                     DKV_EINVAL);
    part(&m);
    ops->close(transport);
}

static void test_a_server_of_rest_must_have_the_name_of_its_host(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);

    (void)state;
    expect_stranger_refused(transport, DKV_ROLE_HTTP_CLIENT,
                            &(struct stranger){.cert = "n2", .is_server = true},
                            "is not for \"n2\"");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_CLIENT,
                            &(struct stranger){.cert = "dns-server", .is_server = true}, "", "n2");
    transport->ops->close(transport);
}

/* --- keys, lists and tickets --- */

static void test_keys_are_of_the_usual_kinds(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);

    (void)state;
    tls_make(&(struct recipe){.name = "ed", .ca = "ca", .san = NODE("n2"), .key_kind = "ED25519"});
    tls_make(&(struct recipe){.name = "odd", .ca = "ca", .key_kind = "X25519"});
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "ed"}, "",
                            "n2");
    expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER,
                            &(struct stranger){.cert = "n2", .middle = "odd"}, "a kind of key");
    transport->ops->close(transport);
}

static void test_a_list_that_is_too_old_or_too_new_still_counts(void **state)
{
    (void)state;
    for (long at_s = -DAY_S; at_s <= DAY_S; at_s += 2 * DAY_S) {
        struct tls_options options = options_of("n1");
        struct dkv_transport *transport;

        tls_revoke_at("ca", "odd", "revoked", at_s);
        options.crl = tls_path("odd.crl");
        transport = open_transport(&options);
        expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "n2"},
                                "", "n2");
        expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER,
                                &(struct stranger){.cert = "revoked"}, "was revoked");
        transport->ops->close(transport);
    }
}

static void test_each_ca_that_signs_peers_needs_its_list(void **state)
{
    struct tls_options options;
    struct dkv_transport *transport;

    (void)state;
    tls_copy("both.pem", "ca.pem", "other-ca.pem");
    options = options_of("n1");
    options.ca = tls_path("both.pem");
    options.crl = tls_path("ca.crl");
    transport = open_transport(&options);
    expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "foreign"},
                            "no revocation list of the CA that signed it (\"other-ca\")");
    transport->ops->close(transport);
}

/* As when it is read while somebody copies it. */
static const char *cut_short(const char *first, const char *second)
{
    struct stat st;

    tls_copy("short", first, second);
    assert_int_equal(stat(tls_path("short"), &st), 0);
    assert_int_equal(truncate(tls_path("short"), st.st_size - 50), 0);
    return tls_path("short");
}

static void test_a_file_whose_end_is_missing_is_refused(void **state)
{
    struct tls_options options = options_of("n1");

    (void)state;
    options.ca = cut_short("ca.pem", "other-ca.pem");
    expect_refused(&options, "a certificate in it is corrupted");
    options = options_of("n1");
    options.crl = cut_short("ca.crl", "other-ca.crl");
    expect_refused(&options, "a revocation list in it is corrupted");
}

static void test_a_start_with_certificates_that_peers_would_refuse_is_refused(void **state)
{
    struct tls_options options;

    (void)state;
    tls_copy("own.key", "n1.key", NULL);
    tls_copy("own.pem", "n1.pem", "own-curve.pem");
    options = options_of("own");
    expect_refused(&options, "a kind of key that is not allowed");
    tls_copy("own.pem", "n1.pem", NULL);
    for (int i = 0; i < 10; i++)
        tls_copy("own.pem", "own.pem", "ca.pem");
    options = options_of("own");
    expect_refused(&options, "more than 10 certificates");
    tls_make(&(struct recipe){.name = "large", .is_ca = true, .is_costly = true});
    tls_copy("own.pem", "n1.pem", "large.pem");
    tls_copy("own.pem", "own.pem", "large.pem");
    options = options_of("own");
    expect_refused(&options, "more than 16 KiB");
}

/* A handshake names the CAs that are trusted, and a node takes 16 KiB of that. */
static void test_nodes_meet_although_the_names_of_their_cas_are_long(void **state)
{
    struct tls_options options;
    struct dkv_transport *transport;

    (void)state;
    tls_copy("many.pem", "ca.pem", NULL);
    for (char name[] = "ca0"; name[2] < '6'; name[2]++) {
        char file[16];

        tls_make(&(struct recipe){.name = name, .is_ca = true, .is_costly = true});
        (void)snprintf(file, sizeof(file), "%s.pem", name);
        tls_copy("many.pem", "many.pem", file);
    }
    options = options_of("n1");
    options.ca = tls_path("many.pem");
    options.client_certs = CLIENT_CERTS_REQUIRED;
    transport = open_transport(&options);
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "n2"}, "",
                            "n2");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){.cert = "alice"},
                            "", "alice");
    transport->ops->close(transport);
}

static bool gives_ticket(int client_certs, int version)
{
    struct tls_options options = options_of("n1");
    struct meeting m;
    bool got_ticket = false;

    options.client_certs = client_certs;
    meet(
        &m, open_transport(&options), DKV_ROLE_HTTP_SERVER,
        &(struct stranger){.cert = "alice", .version_max = version, .got_ticket_out = &got_ticket});
    assert_true(m.is_connected);
    part(&m);
    m.transport->ops->close(m.transport);
    return got_ticket;
}

/* Who came back with one would not show his certificate again. */
static void test_there_are_no_tickets_where_certificates_are_asked_for(void **state)
{
    (void)state;
    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        assert_true(gives_ticket(CLIENT_CERTS_OFF, version));
        assert_false(gives_ticket(CLIENT_CERTS_OPTIONAL, version));
        assert_false(gives_ticket(CLIENT_CERTS_REQUIRED, version));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_start_with_a_bad_certificate_is_refused),
        cmocka_unit_test(test_a_start_with_bad_files_is_refused),
        cmocka_unit_test(test_a_key_that_others_can_read_is_refused),
        cmocka_unit_test(test_the_daemon_learns_when_each_certificate_expires),
        cmocka_unit_test(test_only_nodes_come_in_on_the_port_of_nodes),
        cmocka_unit_test(test_who_leaves_before_the_handshake_is_told_apart),
        cmocka_unit_test(test_a_node_connects_only_to_whom_it_means),
        cmocka_unit_test(test_clients_show_certificates_if_they_are_asked),
        cmocka_unit_test(test_a_name_that_is_nearly_right_proves_nothing),
        cmocka_unit_test(test_a_client_of_another_cluster_is_refused),
        cmocka_unit_test(test_the_same_names_do_not_make_a_certificate_our_own),
        cmocka_unit_test(test_an_https_certificate_passes_on_its_own_port_without_a_name),
        cmocka_unit_test(test_a_server_of_rest_must_have_the_name_of_its_host),
        cmocka_unit_test(test_keys_are_of_the_usual_kinds),
        cmocka_unit_test(test_a_list_that_is_too_old_or_too_new_still_counts),
        cmocka_unit_test(test_each_ca_that_signs_peers_needs_its_list),
        cmocka_unit_test(test_a_file_whose_end_is_missing_is_refused),
        cmocka_unit_test(test_there_are_no_tickets_where_certificates_are_asked_for),
        cmocka_unit_test(test_a_start_with_certificates_that_peers_would_refuse_is_refused),
        cmocka_unit_test(test_nodes_meet_although_the_names_of_their_cas_are_long),
    };

    return cmocka_run_group_tests(tests, make_all, NULL);
}
