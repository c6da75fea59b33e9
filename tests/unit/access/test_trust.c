#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/codec.h"
#include "trust/lines.h"
#include "trust/trust.h"

#define DAY(n) (INT64_C(1800000000) + INT64_C(86400) * (n))
#define KEY    "0000000000000000000000000000000000000000000000000000000000000000"

static struct trust *here, *there;

static struct dkv_certificate issue(uint32_t serial, const char *name, int64_t not_after)
{
    struct dkv_certificate certificate = {.not_before = DAY(0), .not_after = not_after};

    put_u32(certificate.id.serial, serial);
    (void)snprintf(certificate.name, sizeof(certificate.name), "%s", name);
    return certificate;
}

static void set_own(struct trust *trust, int64_t not_after)
{
    struct dkv_certificate ca = issue(0, "root", DAY(3650)), own = issue(1, "n1", not_after);
    struct dkv_certificate unused = issue(2, "unused", DAY(1));
    struct trust_rows rows = {0};

    unused.key[0] = 1;
    trust_rows_add(&rows, TRUST_CA, &ca, 0);
    trust_rows_add(&rows, TRUST_CA, &unused, 0);
    trust_rows_add(&rows, TRUST_ISSUER, &ca, 0);
    trust_rows_add(&rows, TRUST_OWN, &own, 0);
    trust_set_own(trust, rows);
}

static int setup(void **state)
{
    (void)state;
    set_own(here = trust_new(), DAY(3650));
    set_own(there = trust_new(), DAY(3650));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    trust_free(&here);
    trust_free(&there);
    return 0;
}

static void pass(struct trust *from, struct trust *to)
{
    struct buf lines = {0};

    (void)trust_export(from, (struct trust_position){0}, &lines);
    assert_true(lines.len <= LINES_BYTES_MAX);
    assert_int_equal(trust_import(to, (struct dkv_slice){lines.data, lines.len}, DAY(0)), 0);
    buf_fini(&lines);
}

/* The names of those that need action. */
static const char *warned(struct trust *trust, int64_t now_s)
{
    static char names[100];
    struct trust_rows list = trust_report(trust, now_s);

    names[0] = '\0';
    for (size_t i = 0; i < list.count; i++) {
        if (list.rows[i].needs_action)
            strncat(names, list.rows[i].certificate.name, sizeof(names) - strlen(names) - 1);
    }
    free(list.rows);
    return names;
}

static void test_the_notice_is_a_quarter_of_the_lifetime_or_180_days(void **state)
{
    struct dkv_certificate client = issue(3, "app", DAY(3650));

    (void)state;
    trust_note_client(here, &client, DAY(0));
    assert_string_equal(warned(here, DAY(3470) - 1), "");
    assert_string_equal(warned(here, DAY(3470)), "root");
    assert_string_equal(warned(here, 0), "");
    set_own(here, DAY(400));
    assert_string_equal(warned(here, DAY(300) - 1), "");
    assert_string_equal(warned(here, DAY(300)), "n1");
    assert_string_equal(warned(here, DAY(900)), "n1");
}

static void test_a_client_warns_until_it_is_gone(void **state)
{
    struct dkv_certificate client = issue(3, "a\n\xff", DAY(400)), other = issue(4, "b", DAY(400));
    size_t added;

    (void)state;
    other.root_key[0] = 2;
    trust_note_client(here, &client, DAY(0));
    trust_note_client(here, &other, DAY(0));
    pass(here, there);
    assert_string_equal(warned(there, DAY(406)), "a??");
    assert_string_equal(warned(there, DAY(407)), "");
    assert_int_equal(trust_revoke(there, &(struct revoked){&client.id, 1}, 1, &added), DKV_OK);
    assert_string_equal(warned(there, DAY(399)), "");
}

static void test_a_renewal_counts_while_the_old_certificate_is_unused(void **state)
{
    struct dkv_certificate old = issue(3, "app", DAY(400)), fresh = issue(4, "app", DAY(800));
    unsigned epoch = *trust_epoch(here);

    (void)state;
    fresh.not_before = DAY(300);
    trust_note_client(here, &old, DAY(350));
    pass(here, there);
    /* The clock of the other node is behind. */
    trust_note_client(there, &fresh, DAY(349));
    pass(there, here);
    assert_string_equal(warned(here, DAY(350)), "");
    assert_int_not_equal(*trust_epoch(here), epoch);
    trust_note_client(here, &old, DAY(350));
    trust_note_client(here, &fresh, DAY(350) + 100);
    pass(there, here);
    assert_string_equal(warned(here, DAY(351)), "app");
    trust_note_client(here, &fresh, DAY(350) + 400);
    assert_string_equal(warned(here, DAY(351)), "");
}

static void test_a_clock_that_was_ahead_does_not_hold_up_a_renewal(void **state)
{
    struct dkv_certificate old = issue(3, "app", DAY(400)), fresh = issue(4, "app", DAY(800));

    (void)state;
    fresh.not_before = DAY(300);
    trust_note_client(here, &old, DAY(399));
    for (int s = 0; s <= 1000; s += 20) {
        trust_note_client(here, &fresh, DAY(350) + s);
        if (s > 0)
            assert_string_equal(warned(here, DAY(350)), s < 900 ? "app" : "");
        if (s <= 600)
            trust_note_client(here, &old, DAY(350) + s);
    }
}

static void test_a_full_list_keeps_the_clients_that_expire_first(void **state)
{
    struct dkv_certificate first = issue(3, "a", DAY(400)), last = issue(4, "b", DAY(400));

    (void)state;
    trust_note_client(here, &first, DAY(0));
    for (uint32_t i = 0; i < CLIENTS_MAX + 10; i++) {
        struct dkv_certificate client = issue(10 + i, "", DAY(3000) - i);

        trust_note_client(here, &client, DAY(1));
    }
    trust_note_client(here, &last, DAY(2));
    pass(here, there);
    assert_int_equal(trust_get_status(there).position.events, CLIENTS_MAX);
    assert_string_equal(warned(there, DAY(399)), "ab");
}

static void test_revocations_only_accumulate_up_to_their_limit(void **state)
{
    struct revoked set = {0};
    struct dkv_certificate_id id = {.serial = {1}};
    struct buf record = {0};
    size_t added;

    (void)state;
    for (unsigned i = 1; revoked_add(&set, &id); i++)
        id = (struct dkv_certificate_id){.serial = {1, (uint8_t)(i >> 8), (uint8_t)i}};
    assert_int_equal(trust_revoke(here, &set, REVOKED_MAX - 1, &added), DKV_ETOOBIG);
    assert_false(trust_is_revoked(here, set.ids));
    assert_int_equal(trust_revoke(here, &set, REVOKED_MAX, &added), DKV_OK);
    assert_int_equal(added, REVOKED_MAX);
    trust_export_record(here, &record);
    assert_true(record.len <= 1 << 20);
    trust_import_record(there, (struct dkv_slice){record.data, record.len});
    assert_true(trust_get_status(there).is_recorded);
    trust_import_record(there, (struct dkv_slice){0});
    assert_false(trust_get_status(there).is_recorded);
    assert_true(trust_is_revoked(there, &set.ids[REVOKED_MAX - 1]));
    assert_false(trust_is_revoked(there, &id));
    buf_fini(&record);
    free(set.ids);
}

static void test_a_file_of_0_5_is_read_around_its_damage(void **state)
{
    static const char file[] =
        "\0\0\0\nrevoked\t" KEY "\t7F3A\n"
        "client\t" KEY "\t05\t" KEY "\t" KEY "\t1700000000\t1800000100\t1800000000\t0\tCA\tapp\n"
        "revoked\t" KEY "\t7F";

    (void)state;
    assert_int_equal(trust_import(here, (struct dkv_slice){file, sizeof(file) - 1}, DAY(0)), 2);
    assert_true(
        trust_is_revoked(here, &(struct dkv_certificate_id){.serial = {[18] = 0x7f, 0x3a}}));
    assert_int_equal(trust_get_status(here).position.revoked, 1);
    assert_string_equal(warned(here, DAY(0)), "app");
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_the_notice_is_a_quarter_of_the_lifetime_or_180_days),
        WITH(test_a_client_warns_until_it_is_gone),
        WITH(test_a_renewal_counts_while_the_old_certificate_is_unused),
        WITH(test_a_clock_that_was_ahead_does_not_hold_up_a_renewal),
        WITH(test_a_full_list_keeps_the_clients_that_expire_first),
        WITH(test_revocations_only_accumulate_up_to_their_limit),
        WITH(test_a_file_of_0_5_is_read_around_its_damage),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
