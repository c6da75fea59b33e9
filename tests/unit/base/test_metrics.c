/* Histograms, the text format, the request meters and the slow log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "api/meter.h"
#include "api/exposition.h"
#include "base/slowlog.h"

static void test_a_bound_belongs_to_its_bucket(void **state)
{
    (void)state;
    assert_int_equal(histogram_bucket(0), 0);
    for (unsigned i = 0; i < HISTOGRAM_BOUNDS; i++) {
        assert_int_equal(histogram_bucket((uint64_t)HISTOGRAM_FIRST_US << i), i);
        assert_int_equal(histogram_bucket(((uint64_t)HISTOGRAM_FIRST_US << i) + 1), i + 1);
    }
    assert_int_equal(histogram_bucket(UINT64_MAX), HISTOGRAM_BOUNDS);
}

static void test_buckets_accumulate_and_labels_are_escaped(void **state)
{
    struct exposition out = {0};
    struct histogram histogram = {0};
    const char *text;

    (void)state;
    histogram_observe(&histogram, 30);
    histogram_observe(&histogram, 10000000);
    exposition_family(&out, "h", "histogram", "Help.");
    exposition_histogram(&out, NULL, &histogram);
    exposition_family(&out, "g", "gauge", "Help.");
    exposition_seconds(&out, LABEL("name", "a\"b\\c\nd"), 2000000);
    buf_add(&out.text, "", 1);
    text = (const char *)out.text.data;
    assert_non_null(strstr(text, "h_bucket{le=\"0.000025\"} 0\nh_bucket{le=\"0.00005\"} 1\n"));
    assert_non_null(strstr(text, "h_bucket{le=\"6.5536\"} 1\nh_bucket{le=\"+Inf\"} 2\n"
                                 "h_sum 10.00003\nh_count 2\n"));
    assert_non_null(strstr(text, "g{name=\"a\\\"b\\\\c\\nd\"} 2.0\n"));
    buf_fini(&out.text);
}

static void test_meters_are_summed_and_outlast_their_threads(void **state)
{
    struct meter *one = meter_acquire(), *other = meter_acquire();
    struct meter_route sum;

    (void)state;
    assert_false(meter_sum_route(3, &sum));
    meter_count(one, 3, 2, 431, 10);
    meter_count(other, 3, 2, 431, UINT64_MAX);
    meter_set_gauges(one, 5, 4);
    meter_set_gauges(other, 2, 1);
    meter_release(&one);
    assert_true(meter_sum_route(3, &sum));
    for (unsigned code = 0; code < METER_CODES; code++)
        assert_int_equal(sum.requests[2][code], meter_status(code) == 431 ? 2 : 0);
    assert_int_equal(sum.duration.sum_us, 10);
    assert_int_equal(meter_sum_totals().connections, 2);
    assert_int_equal(meter_sum_totals().watchers, 1);
    meter_release(&other);
}

static void test_slow_requests_do_not_push_out_a_slow_write(void **state)
{
    static struct slow_entry entries[SLOWLOG_MAX];

    (void)state;
    slowlog_add(&(struct slow_entry){.kind = SLOW_WRITE});
    for (uint64_t i = 1; i <= 1000; i++)
        slowlog_add(&(struct slow_entry){.kind = SLOW_REQUEST, .bytes = i});
    assert_int_equal(slowlog_read(entries), SLOWLOG_PER_KIND + 1);
    assert_int_equal(entries[0].bytes, 1000);
    assert_int_equal(entries[SLOWLOG_PER_KIND].kind, SLOW_WRITE);
}

static void test_a_path_is_ascii_and_cut_between_escapes(void **state)
{
    struct slow_request request;
    uint8_t path[200];

    (void)state;
    memset(path, 0xff, sizeof(path));
    path[0] = '/';
    slowlog_set_path(&request, path, sizeof(path));
    assert_int_equal(strlen(request.path), 127);
    assert_memory_equal(request.path, "/%FF%FF", 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_bound_belongs_to_its_bucket),
        cmocka_unit_test(test_buckets_accumulate_and_labels_are_escaped),
        cmocka_unit_test(test_meters_are_summed_and_outlast_their_threads),
        cmocka_unit_test(test_slow_requests_do_not_push_out_a_slow_write),
        cmocka_unit_test(test_a_path_is_ascii_and_cut_between_escapes),
    };

    return cmocka_run_group_tests_name("metrics", tests, NULL, NULL);
}
