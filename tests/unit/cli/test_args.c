#include "cli_test.h"

#include "cli/args/complete.h"
#include "cli/args/endpoint.h"
#include "cli/args/help.h"
#include "cli/args/parse.h"

static struct args args;
static struct buf text;

/* Words are separated by single spaces, so a space at the end gives an empty word. */
static size_t split(const char *line, const char *words_out[16])
{
    static char copy[256];
    char *rest = copy;
    size_t count = 0;

    snprintf(copy, sizeof(copy), "%s", line);
    while (rest != NULL)
        words_out[count++] = strsep(&rest, " ");
    return count;
}

/* The error, or "". */
static const char *parse(const char *line)
{
    const char *words[16];
    size_t count = split(line, words);

    args_fini(&args);
    return args_parse(&args, words, count) ? "" : args.error;
}

static const char *complete(const char *line)
{
    const char *words[16];
    size_t count = split(line, words);

    buf_reset(&text);
    complete_words(&text, words, count);
    return buf_to_text(&text);
}

static void flags_stand_anywhere(void **state)
{
    (void)state;
    assert_string_equal(parse("--ttl 2s -ojson put a --timeout=1m -5"), "");
    assert_string_equal(args.command->name, "put");
    assert_string_equal(args.operands[1], "-5");
    assert_int_equal(args.number[FLAG_PUT_TTL], 2000000);
    assert_int_equal(args.number[FLAG_TIMEOUT], 60000000);
    assert_int_equal(args.number[FLAG_OUTPUT], 1);
    assert_string_equal(parse("lock --ttl 3s a -- ls --help"), "");
    assert_int_equal(args.number[FLAG_LOCK_TTL], 3000000);
    assert_string_equal(args.operands[2], "--help");
    assert_string_equal(parse("--min -9223372036854775808 add a -1 --ttl 1s"), "");
    assert_true((int64_t)args.number[FLAG_MIN] == INT64_MIN);
    assert_int_equal(args.number[FLAG_ADD_TTL], 1000000);
    assert_string_equal(args.operands[1], "-1");
    assert_string_equal(parse("members"), "");
    assert_string_equal(args.command->name, "members list");
    assert_string_equal(parse("leader -y transfer"), "");
    assert_string_equal(args.command->name, "leader transfer");
    assert_string_equal(parse("help put"), "");
    assert_true(args.has[FLAG_HELP]);
}

static void a_flag_overrides_its_variable(void **state)
{
    (void)state;
    assert_int_equal(setenv("DKVCTL_YES", "true", 1) | setenv("DKVCTL_TIMEOUT", "soon", 1), 0);
    assert_has(parse("count"), "DKVCTL_TIMEOUT: \"soon\" is not a duration");
    assert_string_equal(parse("count --timeout 1s"), "");
    assert_true(args.has[FLAG_YES]);
    assert_string_equal(parse("count --timeout 1s --yes=no"), "");
    assert_false(args.has[FLAG_YES]);
    assert_int_equal(unsetenv("DKVCTL_YES") | unsetenv("DKVCTL_TIMEOUT"), 0);
}

static void mistakes_are_named(void **state)
{
    static const char *const cases[][2] = {
        {"stauts", "did you mean \"status\"?"},
        {"set a b", "did you mean \"put\"?"},
        {"members remvoe n1", "did you mean \"members remove\"?"},
        {"get a --stail", "did you mean --stale?"},
        {"get a --token x", "use --token-file"},
        {"get a --ttl 1s", "get does not take --ttl"},
        {"get", "KEY is missing"},
        {"put a b c", "\"c\" is one operand too many"},
        {"put a b --ttl 30", "has no unit"},
        {"put a b --ttl 1ms", "--ttl must be at least 100ms"},
        {"put a b --if-revision -1", "is negative"},
        {"get a -o yaml", "none of table|json|raw"},
        {"get a --timeout", "needs a value"},
        {"watch a ls", "write --"},
        {"watch -- a ls", "write --"},
        {"import a --prefix", "needs a value"},
        {"--prefix import a", "after the command"},
        {"lock a ls", "write --"},
        {"lock a --", "COMMAND is missing"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_has(parse(cases[i][0]), cases[i][1]);
}

static void completion_follows_the_table(void **state)
{
    (void)state;
    assert_string_equal(complete("sn"), "snapshot\n");
    assert_string_equal(complete("-o json snapshot v"),
                        "verify\tCheck a backup, and describe it\n");
    assert_string_equal(complete("snapshot save "), ":files\n");
    assert_string_equal(complete("get --cacert "), ":files\n");
    assert_string_equal(complete("get -o "), "table\njson\nraw\n");
    assert_string_equal(complete("import --format=e"), "--format=etcd\n--format=env\n");
    assert_string_equal(complete("export --format "), "dkv\nenv\njson\n");
    assert_string_equal(complete("put --lease "), "keep\n");
    assert_has(complete("list --reve"), "--reverse\t");
    assert_string_equal(complete("completion z"), "zsh\n");
    assert_has(complete("put a --if-a"), "--if-absent\t");
    assert_string_equal(complete("get a --if-a"), "");
}

/* After a change of the table, run: dkvctl __manual > docs/reference/man/dkvctl.1 */
static void the_manual_page_matches_the_table(void **state)
{
    static char page[64 * 1024];
    FILE *file = open_in_source("docs/reference/man", "dkvctl.1");

    (void)state;
    assert_true(fread(page, 1, sizeof(page) - 1, file) > 0);
    assert_int_equal(fclose(file), 0);
    buf_reset(&text);
    help_manual(&text);
    if (strcmp(page, buf_to_text(&text)) != 0)
        fail_msg("run: dkvctl __manual > docs/reference/man/dkvctl.1");
}

static const char *endpoint_of(const char *typed, bool is_secure)
{
    static struct endpoint endpoint;
    const char *wrong = endpoint_parse(slice_of(typed), is_secure, &endpoint);

    return wrong != NULL ? wrong : endpoint.url;
}

static void endpoints_are_normalized(void **state)
{
    struct endpoint member;

    (void)state;
    assert_string_equal(endpoint_of("a.example:1", false), "http://a.example:1");
    assert_string_equal(endpoint_of("a.example", true), "https://a.example:8500");
    assert_string_equal(endpoint_of("HTTP://[::1]:2/dkv/", true), "http://[::1]:2/dkv");
    assert_has(endpoint_of("a.example:1/kv/", false), "has the path /kv");
    assert_has(endpoint_of("file:///x", false), "neither http://");
    assert_has(endpoint_of("a.example:port", false), "neither a URL");
    assert_has(endpoint_of("http://u:p@a.example", false), "user name");
    assert_true(endpoint_of_member("0.0.0.0:8500", "b.example:8300", true, &member));
    assert_string_equal(member.url, "https://b.example:8500");
    assert_false(endpoint_is_loopback(&member));
    assert_false(endpoint_of_member("", "b.example:8300", true, &member));
}

static void a_path_is_no_host(void **state)
{
    static const char *const paths[] = {"/run/dkv",        "./dkv",         "~/dkv",
                                        "run/dkv.sock",    "unix:dkv",      "UNIX:/run/dkv",
                                        "http:///run/dkv", "https:/a:8500", "http://unix:/run/dkv"};

    (void)state;
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        assert_has(endpoint_of(paths[i], false), "a path or a Unix socket");
    assert_string_equal(endpoint_of("http://unix:1/a.sock", false), "http://unix:1/a.sock");
}

static void only_an_address_or_localhost_is_loopback(void **state)
{
    (void)state;
    assert_true(endpoint_is_loopback(&(struct endpoint){"http://127.1.2.3:1/dkv"}));
    assert_true(endpoint_is_loopback(&(struct endpoint){"https://LocalHost"}));
    assert_false(endpoint_is_loopback(&(struct endpoint){"http://127.0.0.1.2:1"}));
    assert_false(endpoint_is_loopback(&(struct endpoint){"http://localhost.example:1"}));
}

static int ignore_users_file(void **state)
{
    (void)state;
    return setenv("DKVCTL_CONFIG", "/dev/null", 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flags_stand_anywhere),
        cmocka_unit_test(a_flag_overrides_its_variable),
        cmocka_unit_test(mistakes_are_named),
        cmocka_unit_test(completion_follows_the_table),
        cmocka_unit_test(the_manual_page_matches_the_table),
        cmocka_unit_test(endpoints_are_normalized),
        cmocka_unit_test(a_path_is_no_host),
        cmocka_unit_test(only_an_address_or_localhost_is_loopback),
    };
    int failed = cmocka_run_group_tests(tests, ignore_users_file, NULL);

    args_fini(&args);
    buf_fini(&text);
    return failed;
}
