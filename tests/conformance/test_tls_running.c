/* The transport `tls` while it runs: files change, certificates end, and strangers try to keep it busy. */
/* stages: full:gcc asan tsan */
#include "tls_meeting.h"

#include <event2/bufferevent.h>
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

/* --- strangers who take the thread --- */

/* What comes of a client that takes so many new keys, and then leaves. */
static bool is_cut_off_after(unsigned new_keys)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);
    struct meeting m;
    bool is_cut_off;

    meet(&m, transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){.new_keys = new_keys});
    while (m.is_connected)
        (void)event_base_loop(m.base, EVLOOP_ONCE);
    is_cut_off = m.why.text[0] != '\0';
    if (is_cut_off)
        expect_text(m.why.text, "new keys without end");
    part(&m);
    transport->ops->close(transport);
    return is_cut_off;
}

static void test_who_sends_nothing_but_new_keys_is_cut_off(void **state)
{
    (void)state;
    assert_false(is_cut_off_after(10));
    assert_true(is_cut_off_after(150));
}

static void test_endless_early_data_is_refused(void **state)
{
    static const unsigned char empty_record[] = {SSL3_RT_APPLICATION_DATA, 3, 3, 0, 0};
    struct tls_options options = options_of("n1");
    unsigned char hello[HELLO_MAX];
    size_t len = stranger_hello(true, hello);
    struct meeting m;
    int fd = begin_meeting(&m, open_transport(&options), DKV_ROLE_PEER_SERVER, event_base_new());

    (void)state;
    assert_int_equal(write(fd, hello, len), len);
    for (int i = 0; i < 10; i++)
        assert_int_equal(write(fd, empty_record, sizeof(empty_record)), sizeof(empty_record));
    (void)shutdown(fd, SHUT_WR);
    while (!m.is_over)
        (void)event_base_loop(m.base, EVLOOP_ONCE);
    expect_text(m.why.text, "early data");
    (void)close(fd);
    part(&m);
    m.transport->ops->close(m.transport);
}

static void test_tiny_records_are_read_in_several_turns(void **state)
{
    enum { RECORDS = 1500 };
    struct tls_options options = options_of("n1");
    struct meeting m;

    (void)state;
    meet(&m, open_transport(&options), DKV_ROLE_HTTP_SERVER,
         &(struct stranger){.tiny_records = RECORDS});
    while (m.is_connected)
        (void)event_base_loop(m.base, EVLOOP_ONCE);
    assert_int_equal(m.got, RECORDS * TINY_RECORD_BYTES);
    assert_in_range(m.most_at_once, 1, m.got / 2);
    part(&m);
    m.transport->ops->close(m.transport);
}

enum { CROWD = 200 };

static unsigned count_answered(const int fds[CROWD])
{
    unsigned count = 0;
    char byte;

    for (int i = 0; i < CROWD; i++)
        count += recv(fds[i], &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 1;
    return count;
}

/* The first byte of each hello comes earlier, so that the step that costs is not the first one. */
static void test_a_crowd_is_greeted_in_several_turns(void **state)
{
    static struct meeting all[CROWD];
    struct tls_options options = options_of("rsa");
    struct dkv_transport *transport = open_transport(&options);
    struct event_base *base = event_base_new();
    unsigned char hello[HELLO_MAX];
    size_t len = stranger_hello(false, hello);
    int fds[CROWD];

    (void)state;
    for (int i = 0; i < CROWD; i++) {
        fds[i] = begin_meeting(&all[i], transport, DKV_ROLE_PEER_SERVER, base);
        assert_int_equal(write(fds[i], hello, 1), 1);
    }
    (void)event_base_loop(base, EVLOOP_NONBLOCK);
    for (int i = 0; i < CROWD; i++)
        assert_int_equal(write(fds[i], hello + 1, len - 1), len - 1);
    (void)event_base_loop(base, EVLOOP_ONCE);
    assert_in_range(count_answered(fds), 0, CROWD / 2);
    while (count_answered(fds) < CROWD)
        (void)event_base_loop(base, EVLOOP_ONCE);
    for (int i = 0; i < CROWD; i++) {
        bufferevent_free(all[i].bev);
        (void)close(fds[i]);
    }
    (void)event_base_loop(base, EVLOOP_NONBLOCK);
    event_base_free(base);
    transport->ops->close(transport);
}

/* --- what changes --- */

static void reload(struct dkv_transport *transport, const struct tls_options *options,
                   const char *wanted)
{
    struct dkv_transport_args args = args_of(options);
    struct dkv_error err = {0};
    int status = transport->ops->reload(transport, &args, &err);

    if (wanted == NULL && status != DKV_OK)
        fail_msg("%s", err.text);
    if (wanted != NULL)
        expect_text(err.text, wanted);
}

static void test_a_revocation_reaches_open_connections(void **state)
{
    struct tls_options options = options_of("n1"), broken;
    struct dkv_transport *transport = open_transport(&options);
    struct meeting m;

    (void)state;
    meet(&m, transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "revoked"});
    assert_true(m.is_connected);
    assert_int_equal(transport->ops->peer(transport, m.bev, &m.peer), DKV_OK);
    broken = options;
    broken.crl = tls_path("text");
    reload(transport, &broken, "no revocation list in it");
    assert_int_equal(transport->ops->peer(transport, m.bev, &m.peer), DKV_OK);
    options.crl = tls_path("ca.crl");
    reload(transport, &options, NULL);
    m.peer = (struct dkv_peer){0};
    assert_int_equal(transport->ops->peer(transport, m.bev, &m.peer), DKV_EPERM);
    assert_int_equal(m.peer.flags, 0);
    transport->ops->explain(transport, m.bev, &m.why);
    expect_text(m.why.text, "was revoked");
    part(&m);
    transport->ops->close(transport);
}

static void test_who_has_shown_no_certificate_is_out_when_one_is_required(void **state)
{
    struct tls_options options = options_of("n1");
    struct meeting m;

    (void)state;
    meet(&m, open_transport(&options), DKV_ROLE_HTTP_SERVER, &(struct stranger){.cert = NULL});
    options.client_certs = CLIENT_CERTS_OPTIONAL;
    reload(m.transport, &options, NULL);
    assert_int_equal(m.transport->ops->peer(m.transport, m.bev, &m.peer), DKV_OK);
    options.client_certs = CLIENT_CERTS_REQUIRED;
    reload(m.transport, &options, NULL);
    assert_int_equal(m.transport->ops->peer(m.transport, m.bev, &m.peer), DKV_EPERM);
    m.transport->ops->explain(m.transport, m.bev, &m.why);
    expect_text(m.why.text, "showed no certificate");
    part(&m);
    m.transport->ops->close(m.transport);
}

/* Its files are own.pem and own.key, copies of those of n1, and now.crl.  tls_path() lends its texts. */
static struct tls_options options_with_list(void)
{
    struct tls_options options = options_of("own");

    options.crl = tls_path("now.crl");
    options.client_certs = CLIENT_CERTS_REQUIRED;
    return options;
}

static struct dkv_transport *open_with_empty_list(void)
{
    struct tls_options options;

    tls_copy("own.pem", "n1.pem", NULL);
    tls_copy("own.key", "n1.key", NULL);
    tls_revoke("ca", "now", NULL);
    options = options_with_list();
    return open_transport(&options);
}

static void reload_with_list(struct dkv_transport *transport, const char *wanted)
{
    struct tls_options options = options_with_list();

    reload(transport, &options, wanted);
}

static void test_a_new_list_counts_although_another_file_is_broken(void **state)
{
    const struct stranger alice = {.cert = "alice"}, node = {.cert = "n2"};
    struct dkv_transport *transport = open_with_empty_list();

    (void)state;
    tls_copy("own.pem", "text", NULL);
    reload_with_list(transport, "no certificate in it");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &alice, "", "alice");
    tls_revoke("ca", "now", "alice");
    reload_with_list(transport, "no certificate in it");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &alice, "was revoked");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){0}, "showed no");
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &node, "", "n2");
    tls_copy("now.crl", "text", NULL);
    reload_with_list(transport, "no certificate in it");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &alice, "was revoked");
    transport->ops->close(transport);
}

static void test_a_new_list_alone_leaves_clients_their_ca(void **state)
{
    struct tls_options options;
    struct dkv_transport *transport;

    (void)state;
    tls_copy("own.pem", "n1.pem", NULL);
    tls_copy("own.key", "n1.key", NULL);
    tls_revoke("client-ca", "clients", NULL);
    tls_copy("now.crl", "ca.crl", "clients.crl");
    options = options_with_list();
    options.client_ca = tls_path("client-ca.pem");
    transport = open_transport(&options);
    tls_copy("own.pem", "text", NULL);
    tls_copy("now.crl", "clients.crl", "ca.crl");
    options = options_with_list();
    options.client_ca = tls_path("client-ca.pem");
    reload(transport, &options, "no certificate in it");
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){.cert = "bob"}, "",
                            "bob");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){.cert = "alice"},
                            "not signed by a CA");
    transport->ops->close(transport);
}

/* While the CA is changed.  With it, the node would refuse all others. */
static void test_a_file_without_the_list_of_the_nodes_own_ca_is_not_taken(void **state)
{
    struct tls_options options;
    struct dkv_transport *transport;

    (void)state;
    tls_copy("both.pem", "ca.pem", "other-ca.pem");
    tls_copy("now.crl", "ca.crl", "other-ca.crl");
    options = options_of("n1");
    options.ca = tls_path("both.pem");
    options.crl = tls_path("now.crl");
    transport = open_transport(&options);
    tls_copy("now.crl", "other-ca.crl", NULL);
    reload(transport, &options, "there is no revocation list of the CA");
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "n2"}, "",
                            "n2");
    transport->ops->close(transport);
}

static void test_a_node_obeys_the_list_that_revokes_itself(void **state)
{
    const struct stranger thief = {.cert = "n1"};
    struct dkv_transport *transport = open_with_empty_list();

    (void)state;
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &thief, "", "localhost");
    tls_revoke("ca", "now", "n1");
    reload_with_list(transport, "was revoked");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &thief, "was revoked");
    transport->ops->close(transport);
}

static void test_extensions_that_no_trusted_ca_has_signed_are_not_read(void **state)
{
    const struct stranger alone = {.cert = "costly"}, beside = {.cert = "n2", .middle = "costly"},
                          above = {.cert = "below", .middle = "costly"},
                          server = {.cert = "costly", .is_server = true};
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport;

    (void)state;
    options.client_certs = CLIENT_CERTS_OPTIONAL;
    transport = open_transport(&options);
    tls_make(&(struct recipe){.name = "costly", .is_ca = true, .is_costly = true});
    tls_make(&(struct recipe){.name = "below", .ca = "costly", .san = NODE("n2")});
    tls_make(&(struct recipe){.name = "middle", .ca = "costly", .is_ca = true, .is_costly = true});
    tls_copy("forged.pem", "middle.pem", NULL);
    tls_make(&(struct recipe){.name = "middle", .ca = "ca", .is_ca = true});
    tls_make(&(struct recipe){.name = "honest", .ca = "middle", .san = NODE("n2")});
    tls_allocations = 0;
    tls_allocations_elsewhere = 0;
    expect_stranger_welcome(
        transport, DKV_ROLE_PEER_SERVER,
        &(struct stranger){.cert = "honest", .middle = "forged", .last = "middle"}, "", "n2");
    expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &alone, "but by \"costly\"");
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &alone, "but by \"costly\"");
    expect_stranger_refused(transport, DKV_ROLE_PEER_CLIENT, &server, "but by \"costly\"");
    expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &above, "but by \"costly\"");
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &beside, "", "n2");
    assert_in_range(tls_allocations + tls_allocations_elsewhere, 1000, 250000);
    transport->ops->close(transport);
}

static void test_a_first_list_stays_when_the_node_gets_its_new_certificate(void **state)
{
    const struct stranger alice = {.cert = "alice"}, node = {.cert = "n2"};
    struct tls_options first, without, with;
    struct dkv_transport *transport;
    char ca[128], crl[128];

    (void)state;
    tls_copy("own.pem", "revoked.pem", NULL);
    tls_copy("own.key", "revoked.key", NULL);
    (void)snprintf(ca, sizeof(ca), "%s", tls_path("ca.pem"));
    (void)snprintf(crl, sizeof(crl), "%s", tls_path("now.crl"));
    first = options_of("own");
    first.ca = ca;
    first.client_certs = CLIENT_CERTS_REQUIRED;
    with = without = first;
    with.crl = crl;
    transport = open_transport(&first);
    tls_revoke("ca", "now", "revoked");
    reload(transport, &with, "was revoked");
    /* The daemon goes on with the options that it had. */
    reload(transport, &first, "was revoked");
    expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "revoked"},
                            "was revoked");
    tls_copy("own.pem", "n1.pem", NULL);
    tls_copy("own.key", "n1.key", NULL);
    reload(transport, &first, NULL);
    expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "revoked"},
                            "was revoked");
    tls_revoke("ca", "next", "alice");
    tls_copy("now.crl", "next.crl", NULL);
    reload(transport, &first, NULL);
    expect_stranger_refused(transport, DKV_ROLE_HTTP_SERVER, &alice, "was revoked");
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &node, "", "n2");
    reload(transport, &without, NULL);
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &alice, "", "alice");
    transport->ops->close(transport);
}

static void test_a_ca_in_the_middle_can_be_revoked_if_ca_has_it_too(void **state)
{
    const struct stranger below = {.cert = "below"};
    struct tls_options options;
    struct dkv_transport *transport;

    (void)state;
    tls_make(&(struct recipe){.name = "middle", .ca = "ca", .is_ca = true});
    tls_make(&(struct recipe){.name = "below", .ca = "middle", .san = NODE("n2")});
    tls_revoke("middle", "middle", NULL);
    tls_copy("both.pem", "ca.pem", "middle.pem");
    for (int is_revoked = 0; is_revoked <= 1; is_revoked++) {
        tls_revoke("ca", "above", is_revoked ? "middle" : NULL);
        tls_copy("now.crl", "above.crl", "middle.crl");
        options = options_of("n1");
        options.ca = tls_path("both.pem");
        options.crl = tls_path("now.crl");
        transport = open_transport(&options);
        if (is_revoked)
            expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &below,
                                    "above it was revoked");
        else
            expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &below, "", "n2");
        transport->ops->close(transport);
    }
}

static void test_a_ca_in_the_middle_can_be_revoked(void **state)
{
    const struct stranger below = {.cert = "below", .middle = "middle"};
    struct dkv_transport *transport = open_with_empty_list();

    (void)state;
    tls_make(&(struct recipe){.name = "middle", .ca = "ca", .is_ca = true});
    tls_make(&(struct recipe){.name = "below", .ca = "middle", .san = NODE("n2")});
    tls_revoke("middle", "middle", NULL);
    tls_copy("now.crl", "ca.crl", "middle.crl");
    reload_with_list(transport, NULL);
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &below, "", "n2");
    tls_revoke("ca", "above", "middle");
    tls_copy("now.crl", "above.crl", "middle.crl");
    reload_with_list(transport, NULL);
    expect_stranger_refused(transport, DKV_ROLE_PEER_SERVER, &below,
                            "of a CA above it was revoked");
    transport->ops->close(transport);
}

/* Nobody can revoke what the file of the CA has, so no list of who has signed it is needed. */
static void test_a_ca_in_the_middle_can_be_the_trusted_one(void **state)
{
    struct tls_options options;
    struct dkv_transport *transport;

    (void)state;
    tls_make(&(struct recipe){.name = "middle", .ca = "ca", .is_ca = true});
    tls_make(&(struct recipe){.name = "below", .ca = "middle", .san = NODE("n1")});
    tls_revoke("middle", "middle", NULL);
    tls_copy("now.crl", "ca.crl", "middle.crl"); /* but it does no harm */
    options = options_of("below");
    options.ca = tls_path("middle.pem");
    options.crl = tls_path("now.crl");
    transport = open_transport(&options);
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "below"},
                            "", "n1");
    transport->ops->close(transport);
}

static void test_a_certificate_that_expires_ends_what_it_has_opened(void **state)
{
    const struct recipe brief = {.name = "brief", .ca = "ca", .san = NODE("n2"), .until_s = 3};
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);
    time_t deadline = time(NULL) + 60;
    struct meeting m;
    int status;

    (void)state;
    tls_make(&brief);
    meet(&m, transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "brief"});
    assert_true(m.is_connected);
    do {
        m.peer = (struct dkv_peer){0};
        status = transport->ops->peer(transport, m.bev, &m.peer);
    } while (status == DKV_OK && time(NULL) < deadline && usleep(20000) == 0);
    assert_int_equal(status, DKV_EPERM);
    expect_text(m.peer.detail, "expired on");
    part(&m);
    transport->ops->close(transport);
}

struct reloader {
    struct dkv_transport *transport;
    const struct tls_options *options;
    atomic_bool is_over;
};

/* The fixture uses the memory of its paths again. */
static void keep_text(const char **text)
{
    *text = *text == NULL ? NULL : strdup(*text);
}

/* Each time the certificate looks like a new one, else it would not be read. */
static void *reload_again_and_again(void *arg)
{
    struct reloader *r = arg;
    struct dkv_transport_args args = args_of(r->options);
    struct dkv_error err = {0};
    uintptr_t count = 0;

    do {
        const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = (time_t)++count}};

        (void)utimensat(AT_FDCWD, r->options->cert, times, 0);
    } while (!atomic_load(&r->is_over) &&
             r->transport->ops->reload(r->transport, &args, &err) == DKV_OK);
    return (void *)(count - 1);
}

static void test_a_reload_disturbs_no_handshake(void **state)
{
    struct tls_options options = options_of("n1");
    struct reloader reloader = {.transport = open_transport(&options), .options = &options};
    pthread_t thread;
    void *count;

    (void)state;
    keep_text(&options.cert);
    keep_text(&options.key);
    keep_text(&options.ca);
    keep_text(&options.crl);
    keep_text(&options.client_ca);
    assert_int_equal(pthread_create(&thread, NULL, reload_again_and_again, &reloader), 0);
    for (int i = 0; i < 100; i++)
        expect_stranger_welcome(reloader.transport, DKV_ROLE_PEER_SERVER,
                                &(struct stranger){.cert = "n2"}, "", "n2");
    atomic_store(&reloader.is_over, true);
    assert_int_equal(pthread_join(thread, &count), 0);
    assert_true((uintptr_t)count > 0);
    reloader.transport->ops->close(reloader.transport);
    free((char *)(uintptr_t)options.cert);
    free((char *)(uintptr_t)options.key);
    free((char *)(uintptr_t)options.ca);
    free((char *)(uintptr_t)options.crl);
    free((char *)(uintptr_t)options.client_ca);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_who_sends_nothing_but_new_keys_is_cut_off),
        cmocka_unit_test(test_endless_early_data_is_refused),
        cmocka_unit_test(test_tiny_records_are_read_in_several_turns),
        cmocka_unit_test(test_a_crowd_is_greeted_in_several_turns),
        cmocka_unit_test(test_a_revocation_reaches_open_connections),
        cmocka_unit_test(test_who_has_shown_no_certificate_is_out_when_one_is_required),
        cmocka_unit_test(test_a_new_list_counts_although_another_file_is_broken),
        cmocka_unit_test(test_a_new_list_alone_leaves_clients_their_ca),
        cmocka_unit_test(test_a_file_without_the_list_of_the_nodes_own_ca_is_not_taken),
        cmocka_unit_test(test_a_node_obeys_the_list_that_revokes_itself),
        cmocka_unit_test(test_extensions_that_no_trusted_ca_has_signed_are_not_read),
        cmocka_unit_test(test_a_first_list_stays_when_the_node_gets_its_new_certificate),
        cmocka_unit_test(test_a_ca_in_the_middle_can_be_revoked_if_ca_has_it_too),
        cmocka_unit_test(test_a_ca_in_the_middle_can_be_revoked),
        cmocka_unit_test(test_a_ca_in_the_middle_can_be_the_trusted_one),
        cmocka_unit_test(test_a_certificate_that_expires_ends_what_it_has_opened),
        cmocka_unit_test(test_a_reload_disturbs_no_handshake),
    };

    tls_count_allocations();
    return cmocka_run_group_tests(tests, make_all, NULL);
}
