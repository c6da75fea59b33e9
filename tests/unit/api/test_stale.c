/* What a stale answer says of the state it comes from, when the storage is ahead of what the node has
 * told of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "ask.h"

struct exchange {
    const char *path, *text; /* what is asked, and what the answer has */
};

static void expect_answers(const struct exchange *cases, size_t count)
{
    char answer[2048];

    for (size_t i = 0; i < count; i++) {
        struct ask ask;

        ask_init(&ask);
        solo_edit_view(&ask.solo)->applied_index = solo_edit_view(&ask.solo)->revision = 11;
        ask_send(&ask, cases[i].path, answer, sizeof(answer));
        ask_fini(&ask);
        if (strstr(answer, cases[i].text) == NULL)
            fail_msg("%s: %s", cases[i].path, answer);
    }
}

static void test_the_state_is_never_behind_what_is_shown(void **state)
{
    static const struct exchange cases[] = {
        {"GET /kv/a?consistency=stale", "Dkv-Applied-Index: 12\r\n"},
        {"GET /kv/b?consistency=stale", "Dkv-Applied-Index: 12\r\n"},
        {"GET /kv/none?consistency=stale", "Dkv-Applied-Index: 12\r\n"},
        {"GET /key/b?consistency=stale", "Dkv-Applied-Index: 12\r\n"},
        {"GET /kv/?consistency=stale", "Dkv-Applied-Index: 12\r\n"},
        {"GET /kv/?consistency=stale&keys=1", "Dkv-Applied-Index: 12\r\n"},
        {"GET /kv/?consistency=stale&limit=1", "Dkv-Applied-Index: 12\r\n"},
    };

    (void)state;
    expect_answers(cases, sizeof(cases) / sizeof(cases[0]));
}

/* A storage in memory that was started without a majority has not got back what it had. */
static void test_what_a_node_may_have_forgotten_is_not_missing(void **state)
{
    static const char *const reads[] = {"GET /kv/none?consistency=stale",
                                        "GET /kv/a?consistency=stale",
                                        "GET /kv/?consistency=stale"};
    static const enum view_content contents[] = {VIEW_CONTENT_BEHIND, VIEW_CONTENT_LOST};
    char answer[2048];

    (void)state;
    for (size_t i = 0; i < 6; i++) {
        struct ask ask;

        ask_init(&ask);
        solo_edit_view(&ask.solo)->content = contents[i / 3];
        ask_send(&ask, reads[i % 3], answer, sizeof(answer));
        ask_fini(&ask);
        if (strstr(answer, " 503 ") == NULL || strstr(answer, "no_content") == NULL)
            fail_msg("%s: %s", reads[i % 3], answer);
    }
}

static void test_values_of_a_query_mean_the_same_encoded(void **state)
{
    static const struct exchange cases[] = {
        {"GET /kv/a?consistency=%73tale", "Dkv-Applied-Index: 12\r\n"},
        {"GET /kv/?consistency=stale&limit=%31", "\"next\":\"a\""},
        {"GET /kv/?consistency=stale&keys=%31", "\"keys\":[\"a\",\"b\"]"},
        {"GET /kv/?consistency=stale&count=%31", "\"count\":2"},
        {"GET /kv/?limit=1%30%301", "limit takes a number from 1 to 1000"},
        {"GET /livez?verbose&exclude=raft%5floop", "\r\n\r\nok\n"},
    };

    (void)state;
    expect_answers(cases, sizeof(cases) / sizeof(cases[0]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_state_is_never_behind_what_is_shown),
        cmocka_unit_test(test_what_a_node_may_have_forgotten_is_not_missing),
        cmocka_unit_test(test_values_of_a_query_mean_the_same_encoded),
    };

    return cmocka_run_group_tests_name("api/stale", tests, NULL, NULL);
}
