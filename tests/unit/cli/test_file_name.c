#include "cli_test.h"

#include "import_test.h"

/* The records, or the error. */
static const char *read_named(const char *path, const char *text)
{
    FILE *file = fmemopen((char *)text, strlen(text), "r");
    bool is_good;

    assert_non_null(file);
    reader = (struct import_reader){.path = path, .on_record = collect};
    buf_reset(&records);
    is_good = import_read(&reader, file);
    assert_int_equal(fclose(file), 0);
    return is_good ? buf_to_text(&records) : reader.source.error;
}

static void a_file_named_properties_has_the_values_of_java(void **state)
{
    static const char *const cases[][2] = {
        {"a=b\\.c", "a=b.c|"},         {"a=C:\\temp", "a=C:\\temp|"},
        {"a = \"x y\"", "a=\"x y\"|"}, {"a=v # note", "a=v # note|"},
        {"export A=1", "export=A=1|"}, {"name: My shop", "name=My shop|"},
        {"a 1\nb", "a=1|b=|"},         {"{0}\\ ago=vor {0}", "{0} ago=vor {0}|"},
        {"<none>=-", "<none>=-|"},     {"[db]\na=$b", "[db]=|a=$b|"}};

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_string_equal(read_named("app.properties", cases[i][0]), cases[i][1]);
    assert_has(read_named("app.properties", "a=1\n#---\na=2"), "for Spring");
    assert_has(read_named("app.properties", "{\n\"a\": 1}"), "looks like JSON");
    assert_has(read_named("app.properties", "<!DOCTYPE html>"), "looks like HTML");
}

static void the_name_decides_the_format(void **state)
{
    static const char *const cases[][3] = {{"a.toml", "a = \"1\"", "does not split TOML"},
                                           {"A.TOML.dist", "a = 1", "does not split TOML"},
                                           {".env.yml", "a=1", "does not split TOML"},
                                           {"a.ini", "a = 1 ; one", "does not split TOML"},
                                           {"a.toml.env", "a = \"1\"", "a=1|"},
                                           {"a.toml/b", "a = \"1\"", "a=1|"},
                                           {"a.conf", "A=1", "A=1|"},
                                           {".env.local", "BARE\nA: 1", "A=1|"},
                                           {"a.properties.tmpl", "a='1'", "a='1'|"},
                                           {"a.csv", "A=1\nkey,value\nb,2", "b=2|"},
                                           {"a.csv", "b,2", "does not begin with a header"},
                                           {"a.json", "{\"a\": 1}", "a=1|"},
                                           {"a.json", "A=1", "line 1: "}};

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_has(read_named(cases[i][0], cases[i][1]), cases[i][2]);
}

static void toml_without_a_name_is_not_misread(void **state)
{
    static const char *const ambiguous[] = {
        "a = [\"ops\", \"team #2\"]", "a={b=\"c #2\"} # d", "a = [1]#b", "a = 80#b",
        "a=\"Caf\\u00e9\"",           "a = 1\nb = \"${a}\""};
    static const char *const plain[][2] = {{"a = [1, \"#\"] # b", "a=[1, \"#\"]|"},
                                           {"A=80#b", "A=80#b|"},
                                           {"A=\"C:\\users\"", "A=C:\\users|"},
                                           {"A = 1\nB=\"${A}\"", "A=1|B=1|"}};

    (void)state;
    for (size_t i = 0; i < sizeof(ambiguous) / sizeof(ambiguous[0]); i++) {
        assert_has(read_named(NULL, ambiguous[i]), "may be TOML");
        assert_has(read_named("app.conf", ambiguous[i]), "may be TOML");
        assert_has(read_named("app.env", ambiguous[i]), "|");
    }
    for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
        assert_string_equal(read_named(NULL, plain[i][0]), plain[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_named_properties_has_the_values_of_java),
        cmocka_unit_test(the_name_decides_the_format),
        cmocka_unit_test(toml_without_a_name_is_not_misread),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    buf_fini(&records);
    return failed;
}
