#include "cli_test.h"

#include "cli/import/batch.h"
#include "import_test.h"

/* The records, or the error. */
static const char *read_file(FILE *file, enum import_format format, const char *encoding)
{
    bool is_good;

    reader = (struct import_reader){.format = format, .encoding = encoding, .on_record = collect};
    buf_reset(&records);
    is_good = import_read(&reader, file);
    assert_int_equal(fclose(file), 0);
    return is_good ? buf_to_text(&records) : reader.source.error;
}

static const char *read_bytes(struct dkv_slice bytes, enum import_format format,
                              const char *encoding)
{
    FILE *file = tmpfile();

    assert_non_null(file);
    assert_int_equal(fwrite(bytes.data, 1, bytes.len, file), bytes.len);
    rewind(file);
    return read_file(file, format, encoding);
}

static const char *read_text(const char *text)
{
    return read_bytes(slice_of(text), IMPORT_AUTO, NULL);
}

static const char *read_sample(const char *name)
{
    return read_file(open_in_source("tests/fuzz/corpus/import", name), IMPORT_AUTO, NULL);
}

/* etcdctl 3.4.23 has written the samples of etcd. */
static void reads_the_exports_of_etcd(void **state)
{
    (void)state;
    assert_string_equal(read_sample("etcd.json"),
                        "app/bytes=a\\nb\\x00\\xff|app/empty=|app/name=Café, \"one\"|");
    assert_int_equal(reader.format, IMPORT_ETCD);
    assert_int_equal(reader.leased, 1);
    assert_string_equal(read_sample("etcd-empty.json"), "");
    assert_has(read_sample("etcd-limited.json"), "one page of a longer list");
}

static void reads_a_ttl(void **state)
{
    (void)state;
    assert_string_equal(read_sample("ttl.csv"), "a=1 for 90000|b=2|c=3|d=4 for 100|");
    assert_string_equal(read_sample("ttl.jsonl"), "a=1 for 90000|b=2|c=3|d=4 for 100|");
    assert_string_equal(reader.warnings[IMPORT_LOSS_COLUMN], "");
    assert_int_equal(reader.leased, 1);
    assert_has(read_text("key,value,ttl\na,1,1h\nb,2,3600\n"), "line 3: the ttl has no unit");
    assert_has(read_text("key,value,ttl\na,1,0\n"), "too short");
    assert_has(read_text("key,value,ttl\na,1,-1\n"), "for a permanent key, leave it empty");
    assert_has(read_text("key,ttl,value,TTL\na,1s,1,1s\n"), "two columns for the ttl");
    assert_has(read_text("{\"key\":\"a\",\"value\":\"\",\"ttl\":60}"), "with a unit");
    assert_has(read_text("{\"key\":\"a\",\"value\":\"\",\"ttl\":\"1s\\u0000\"}"), "zero byte");
}

static void reads_the_exports_of_consul_and_dkv(void **state)
{
    (void)state;
    assert_string_equal(read_sample("consul.json"), "app/=|app/name=Café, \"one\"|");
    assert_has(reader.warnings[IMPORT_LOSS_FLAGS], "line 7: ");
    assert_string_equal(read_text("[{\"Key\":\"a\",\"Flags\":0,\"Value\":null}]"), "a=|");
    assert_string_equal(read_text("[{\"Key\":\"a\",\"Flags\":0,\"Value\":null,\"Session\":\"1\"}]"),
                        "");
    assert_string_equal(read_sample("dkv.jsonl"),
                        "app/name=Café, \"one\"\\n\\x00|\\xff\\xfe=a\\nb\\x00\\xff|");
    assert_string_equal(read_sample("base64.tsv"), "\\xff\\xfe=a\\nb\\x00\\xff|");
    assert_string_equal(read_text("{\"revision\":5,\"items\":[{\"key\":\"a\",\"value\":\"]\"}]}"),
                        "a=]|");
    assert_string_equal(read_text("key_b64,value\nYQAK,1\n"), "a\\x00\\n=1|");
    assert_string_equal(read_text("{\"key_b64\":\"YQAK\",\"value\":\"1\"}"), "a\\x00\\n=1|");
    assert_string_equal(read_text(""), "");
    assert_string_equal(read_text(" [ ]\n"), "");
}

static void every_spelling_of_a_table_gives_the_same_keys(void **state)
{
    static const char *const spellings[] = {
        "key,value\na,1\nb,\"x\ny\"\n",
        "\xef\xbb\xbfkey,value\r\na,1\r\nb,\"x\r\ny\"\r\n",
        "key,value\ra,1\rb,\"x\ry\"",
        "sep=;\nKey;VALUE\na;1\n;\n\n  \nb;\"x\ny\"\n",
        "[Settings], of \"May\n\nvalue\tnote\tkey\t\n1\t\ta\t\n\"x\ny\"\tn\tb\n",
        "\"key\"|\"value\"\n\"a\"|\"1\"\n\"b\"|\"x\ny\"\n",
        "key, value\na, 1\nb , \"x\ny\" \n",
        ",key,value\n0,a,1\n1,b,\"x\ny\",,\n",
        "{\"value\":\"1\",\"key\":\"a\"}\r\n\r\n{\n \"KEY\": \"b\",\n \"Value\": \"x\\ny\"\n}",
    };

    (void)state;
    for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++)
        assert_string_equal(read_text(spellings[i]), "a=1|b=x\\ny|");
    assert_string_equal(read_sample("utf16.csv"), "k=a\\nb|");
    assert_has(reader.warnings[IMPORT_LOSS_TITLE], "line 3: ");
    assert_has(reader.warnings[IMPORT_LOSS_COLUMN], "\"Note\"");
    assert_string_equal(read_text("key,value\n\" a\",\"x\r\n\"\nb,5\"\n"), " a=x\\r\\n|b=5\"|");
}

static void a_bad_file_names_line_and_cause(void **state)
{
    static const char *const cases[][2] = {
        {"a,1\nb,2\n", "line 1: the file is no JSON, and begins neither"},
        {"key,value,Key\n", "line 1: the header has two columns for the key"},
        {"key,value\r\na,\"1\r\n2\"\r\nb\r\n", "line 4: the row has no value"},
        {"key,value\na,1,5\n", "line 2: the row has more than the 2 columns"},
        {"key,value\n,1\n", "line 2: the key is empty"},
        {"key,value\na ,1\n", "line 2: the key begins or ends with white space"},
        {"key,value\na,1\nb,\"2\nc,3\n", "line 3: the quote that opens here"},
        {"key,value\na,\"1\"2\n", "line 2: text follows a closing quote"},
        {"key,value\na,1\nkey,value\n", "line 3: the row repeats the header"},
        {"key,value\na,caf\xe9\n", "line 2: the value is not UTF-8"},
        {"key,value\n\"a\nb\",1\n", "line 2: the key has the control character 0x0a"},
        {"{\"key_b64\":\"AGE=\",\"value\":\"1\"}", "line 1: the key begins with a zero byte"},
        {"{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\",\"val", "line 2: a string is not closed"},
        {"{\"key\":\"a\",\"value\":\"1\"\n{\"key\":\"b\"}\n",
         "line 1: the object that begins here"},
        {"\n{\"key\":\"a\",\n\"value\":1x}", "line 3: invalid JSON"},
        {"{\"key\":\"a\",\"value\":1}", "line 1: \"value\" is not a string"},
        {"{\"key\":\"a\",\"value\":null}", "line 1: \"value\" is not a string"},
        {"{\"key\":\"a\"}", "line 1: the object has no \"value\""},
        {"{\"value\":\"1\"}", "line 1: the object has no \"key\""},
        {"{\"key\":\"a\",\"Key\":\"b\",\"value\":\"\"}", "has \"key\" twice"},
        {"{\"key\":\"a\",\"value\":\"\",\"value_b64\":\"\"}", "has both"},
        {"{\"key\":\"a\",\"value\":\"\"}\nnonsense\n", "line 2: expected an object"},
        {"[{\"key\":\"a\",\"flags\":0,\"value\":\"hello\"}]", "line 1: value is not base64"},
        {"[{\"key\":\"a\",\"value\":\"dGV4dA==\"}]", "line 1: the value may be text or base64"},
        {"[{\"key\":\"a\",\"flags\":0,\"value\":\"\"},\n", "line 2: the array is not closed"},
        {"{\"kvs\":[]", "line 1: the object that begins here is not closed"},
        {"{\"revision\":5,\"items\":[],\"next_b64\":\"YQ==\"}", "one page of a longer list"},
        {"{\"revision\":5,\"items\":[],\"prefixes\":[\"a/\"]}", "lacks the keys"},
        {"\x1f\x8b\x08", "it is compressed"},
        {"```json\n{}\n```\n", "line 1: this is a Markdown fence"},
        {"# keys\n{\"key\":\"a\",\"value\":\"\"}\n", "line 1: JSON has no comments"},
        {"DKVBACK\n", "it is a backup"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_has(read_text(cases[i][0]), cases[i][1]);
}

static void options_settle_what_is_ambiguous(void **state)
{
    struct dkv_slice array = slice_of("[{\"key\":\"YQ==\",\"value\":\"Yg==\"}]");
    struct dkv_slice latin = slice_of("key,value\na,caf\xe9\n");

    (void)state;
    assert_string_equal(read_bytes(array, IMPORT_DKV, NULL), "YQ===Yg==|");
    assert_string_equal(read_bytes(array, IMPORT_CONSUL, NULL), "YQ===b|");
    assert_string_equal(read_bytes(array, IMPORT_ETCD, NULL), "a=b|");
    assert_string_equal(read_bytes(latin, IMPORT_AUTO, "ISO-8859-1"), "a=café|");
    assert_has(read_bytes((struct dkv_slice){"A\0=\0b\0", 6}, IMPORT_AUTO, NULL), "--encoding");
    assert_string_equal(read_bytes((struct dkv_slice){"A\0=\0b\0", 6}, IMPORT_AUTO, "UTF-16LE"),
                        "A=b|");
    assert_has(read_bytes(latin, IMPORT_AUTO, "nonsense"), "unknown encoding");
}

static const char *read_as(enum import_format format, const char *text)
{
    return read_bytes(slice_of(text), format, NULL);
}

static const char *read_settings(const char *name)
{
    return read_file(open_in_source("tests/fuzz/corpus/settings", name), IMPORT_AUTO, NULL);
}

static void reads_env(void **state)
{
    (void)state;
    assert_string_equal(read_settings("app.env"),
                        "HOST=db.example.com|PORT=5432|EMPTY=|COLOR=#fff|NAME=Café \"one\"\\tbar|"
                        "PASSWORD=p$ss #1 \\n it's|URL=postgres://${HOST}/shop?a=b|"
                        "CERT=-----BEGIN-----\\nabc\\n-----END-----|log.level=info|");
    assert_int_equal(reader.format, IMPORT_ENV);
    assert_string_equal(read_settings("crlf.env"), "A=a\\nb|B=it's`|D=\\\\|E=|");
    assert_has(reader.warnings[IMPORT_LOSS_LINE_ENDS], "line 1: ");
    assert_has(reader.warnings[IMPORT_LOSS_BARE_NAME], "line 4: C has no =");
    assert_has(reader.warnings[IMPORT_LOSS_BACKSLASH], "line 5: D keeps both");
    assert_string_equal(read_text("A='1\r\n'\nB=\"\\r\""), "A=1\\r\\n|B=\\r|");
    assert_string_equal(read_text("A=5$\nB=\"\\$C\"\nC='$A'\nD=a`b\n"), "A=5$|B=$C|C=$A|D=a`b|");
}

static void reads_properties(void **state)
{
    static const char *const cases[][2] = {
        {"a=1\\", "a=1|"},
        {"a=b \\\r\n\r\nc  =  = d ", "a=b |c== d |"},
        {"a=caf\xe9\nb=\xc3\xa9", "line 1: this is not UTF-8"},
        {"a=é\nb=\xe9", "--encoding ISO-8859-1"},
        {"a=1\n#---\na=2", "line 2: for Spring"},
        {"a=1\r\n!--- \r\n# dev\r\na=2", "line 2: for Spring"},
        {"#---\na=1\n#----\n #---\n#--- x\nb=2\n#---\n", "a=1|b=2|"},
        {"a=1\nb=C:\\users", "line 2: \\u needs four hexadecimal digits"},
        {"a=\\ud83d\\u0041", "half of a surrogate pair"},
        {"a=1\n=======\n", "line 2: the key is empty"},
        {"<html>\n", "line 1: this looks like HTML"},
        {"\\<a>\n", "<a>=|"},
    };

    (void)state;
    assert_string_equal(
        read_file(open_in_source("tests/fuzz/corpus/settings", "app.properties"), IMPORT_PROPERTIES,
                  NULL),
        "server.port=8080|url=jdbc:postgresql://db:5432/shop|greeting=Grüße, café 😀|"
        "folder=C:\\data\\tand a tab|channel=orders #2|quoted=\"as it is\"|a key=with:marks=1|"
        "hosts=a, b, #c|empty=|");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_has(read_as(IMPORT_PROPERTIES, cases[i][0]), cases[i][1]);
}

static void env_expands_earlier_lines(void **state)
{
    struct buf text = {0};

    (void)state;
    assert_string_equal(read_settings("references.env"),
                        "HOST=db|db.port=5432|EMPTY=|URL=db:5432/db.x-db|TITLE=db ' db#1|"
                        "TEXT=$HOST `a`|COPY=$HOST `a`|HOST=db2|LAST=db2 $HOST $1 db$HOST|");
    buf_add_text(&text, "A=0123456789\n");
    for (int i = 0; i < 16; i++)
        buf_add_text(&text, "A=$A$A\n");
    buf_add_text(&text, "B=");
    for (int i = 0; i < 200; i++)
        buf_add_text(&text, "$A");
    assert_has(read_text(buf_to_text(&text)), "line 18: the variables of this file expand to");
    buf_fini(&text);
}

static void only_a_format_that_works_is_advised(void **state)
{
    static const char *const files[] = {"db:\n  host: a\n",
                                        "# Port {n}\n---\nports: [1]\n",
                                        "[db]\nhost = \"a\"\n",
                                        "[[db]]\nhost = 'a'\n",
                                        "title = 'a'\n[db]\nport = 1\n",
                                        "# Site\nserver {\n  listen 80;\n}\n"};

    (void)state;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        const char *error = read_text(files[i]);

        assert_has(error, "put it into a directory");
        assert_null(strstr(error, "--format"));
        assert_null(strstr(error, "CSV"));
    }
    assert_has(read_text("a\t1,5\nb\t2\n"), "a tab");
    assert_has(read_text("PASSWORD\nA=1\n"), "--format env");
}

static void reads_one_json_object(void **state)
{
    (void)state;
    assert_string_equal(read_settings("app.json"),
                        "name=Café \"one\"\\n|db/host=db.example.com|db/port=5432|db/pool/max=1.50|"
                        "id=12345678901234567890123|debug=false|proxy=null|"
                        "tags=[\"a\",{\"b\":[1e3,\"é\"]},[]]|extra={}|");
    assert_int_equal(reader.format, IMPORT_JSON);
    assert_string_equal(read_text("{\"\":{\"\":-0},\"a\":1e999,\"a/b\":\"\\u0000\"}"),
                        "/=-0|a=1e999|a/b=\\x00|");
    assert_string_equal(read_text(" { }\n"), "");
}

static void json_settings_may_have_comments_and_trailing_commas(void **state)
{
    static const char *const cases[][2] = {
        {"// 5\" {\r/** key,value\nkey,value\n**/{\"a\":1}// end", "a=1|"},
        {"{ // \"key\": \"\n\"a\"/**/:/*}*/\"//b/*\",}", "a=//b/*|"},
        {"{\"a\":{\"b\":[1/**/,{\"c\":[/**/],},// ]\n],},\"d\":{/**/},}",
         "a/b=[1,{\"c\":[]}]|d={}|"},
        {"// a title\nkey,value\na,{\n", "a={|"},
        {"/* a title\nkey,value\na,1\n", "a=1|"},
    };
    struct buf text = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_string_equal(read_text(cases[i][0]), cases[i][1]);
    buf_addf(&text, "/*%*s*/{\"a\":1}", 2 * SOURCE_WINDOW, "");
    assert_string_equal(read_text(buf_to_text(&text)), "a=1|");
    buf_fini(&text);
}

static void bad_settings_name_line_and_cause(void **state)
{
    static const char *const cases[][2] = {
        {"A=1\nB=\"2\nC=3\n", "line 2: the quote that opens here is never closed (key \"B\")"},
        {"A='it's'\n", "line 1: text follows the closing quote"},
        {"A=\"a\"\"b\"\n", "line 1: text follows the closing quote"},
        {"A=1\nsome words\n", "line 2: expected NAME=VALUE"},
        {"A=1\n[section]\n", "line 2: expected NAME=VALUE"},
        {"A=1\n;B=2\n", "line 2: expected NAME=VALUE"},
        {"A=1\n=2\n", "line 2: the key is empty"},
        {"A=1\n\ufeffB=2\n", "line 2: the name has the invisible character U+FEFF"},
        {"B=x${A}\nA=1\n", "line 1: the value has a variable that no earlier line"},
        {"A=\"$PATH\"\n", "line 1: the value has a variable that no earlier line"},
        {"A=$A\n", "line 1: the value has a variable that no earlier line"},
        {"A=1\nB\nC=$B\n", "line 3: the value has a variable that no earlier line"},
        {"A=1\nB=$A_1\n", "line 2: the value has a variable that no earlier line"},
        {"A=1\nB=${A:-2}\n", "line 2: the value has a $ that is neither"},
        {"A=1\nA-2=1\nB=${A-2}\n", "line 3: the value has a $ that is neither"},
        {"A=1\nB=\"${A\"\n", "line 2: the value has a $ that is neither"},
        {"A=1\nB=$$A\n", "line 2: the value has a $ that is neither"},
        {"A=1\nB=\\$A\n", "line 2: the value has a backslash before a variable"},
        {"A=$(date)\n", "line 1: the value has a $ that is neither"},
        {"A= `one\nB=two`\n", "line 1: a backtick"},
        {"A=x`date`\n", "line 1: the value has a command"},
        {"A=\"`date`\"\n", "line 1: the value has a command"},
        {"A= #fff\n", "line 1: the text from # on"},
        {"A=caf\xe9\n", "line 1: the value is not UTF-8"},
        {"{\"a\":{\"b\":1},\n\"a/b\":2}", "line 2: the object has this key twice (key \"a/b\")"},
        {"{\"a\":{\"b\":1},\"a\":{\"c\":2}}", "twice (key \"a\")"},
        {"{\"\":1}", "line 1: the key is empty"},
        {"{\"a\\n\":1}", "control character 0x0a"},
        {"{\"a\":{\"b\":01}}", "or null; put text in double quotes (key \"a/b\")"},
        {"{\"a\":NaN}", "line 1: this is no number, true, false or null"},
        {"{\"a\":\"\\ud800\"}", "line 1: invalid JSON"},
        {"{\"a\":[1,\n,]}", "line 2: expected a value"},
        {"{\"a\":[,]}", "expected a value"},
        {"{,}", "expected a name in double quotes"},
        {"{\"a\":1},", "expected the end of the file"},
        {"{\"a\":[1}}", "expected a comma or ]"},
        {"{\"a\":1 # one\n}", "line 1: a comment in JSON begins with //"},
        {"{\"a\":1}\n/*/\n", "line 2: the comment that opens here is never closed"},
        {"{\"a\":/usr}", "this / begins no comment"},
        {"{\"a\":1/**/2}", "expected a comma or }"},
        {"/* nothing\n", "line 1: the comment that opens here is never closed"},
        {"// a record\n{\"key\":\"a\",\"value\":\"\"}", "line 1: JSON has no comments"},
        {"{\"key\"/**/:\"a\",\"value\"/**/:\"\"}", "invalid JSON"},
        {"{\"key\":\"a\",\"value\":\"\",}", "invalid JSON"},
        {"{a:1}", "expected a name in double quotes"},
        {"{\"a\":{\"b\":1}", "the file may be truncated"},
        {"{\"a\":1}\n{\"a\":2}\n", "line 2: expected the end of the file"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_has(read_text(cases[i][0]), cases[i][1]);
    assert_has(read_as(IMPORT_JSON, "[1]"), "expected one object");
    assert_has(read_bytes((struct dkv_slice){"A=1\nB=\0", 7}, IMPORT_ENV, NULL), "line 2: a NUL");
}

static void errors_quote_no_value(void **state)
{
    static const char *const texts[] = {"{\"a\":secret}",
                                        "{\"a\":[secret]}",
                                        "{\"a\":\"secret\\q\"}",
                                        "{\"a\":\"secret\t\"}",
                                        "{\"a\":\"secret\xff\"}",
                                        "{\"key\":\"a\",\"value\":secret}",
                                        "{\"key\":\"a\",\"value\" \"secret\"}",
                                        "{\"key\":\"a\",\"value_b64\":\"secret\"}",
                                        "A=\"secret",
                                        "A=my$secret",
                                        "A='secret's'",
                                        "key,value\na,secret,secret"};

    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        const char *error = read_text(texts[i]);

        assert_has(error, "line ");
        assert_null(strstr(error, "secret"));
    }
}

static void records_and_tables_come_before_settings(void **state)
{
    static const struct {
        const char *text, *recognized;
        enum import_format format;
        const char *forced;
    } cases[] = {
        {"{\"key\":\"a\",\"value\":\"b\"}", "a=b|", IMPORT_JSON, "key=a|value=b|"},
        {"{\"n\":1,\"K\\u0065y\" :\"a\",\"v\\u0061lue\":\"\"}", "a=|", IMPORT_JSON,
         "n=1|Key=a|value=|"},
        {"{\"revision\":1,\"items\": []}", "", IMPORT_JSON, "revision=1|items=[]|"},
        {"{\"header\":{\"revision\":1}}", "", IMPORT_JSON, "header/revision=1|"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(read_text(cases[i].text), cases[i].recognized);
        assert_string_equal(read_as(cases[i].format, cases[i].text), cases[i].forced);
    }
    assert_string_equal(read_text("{\"items\":1,\"header\":\"key\",\"a\":{\"key\":1}}"),
                        "items=1|header=key|a/key=1|");
    assert_string_equal(read_text("# {\nA=1\n"), "A=1|");
    assert_has(read_text("{\"host\":\"a\",\"key\":\"b\"}"), "add --format json");
    assert_string_equal(read_text("{\"items\":[1]}"), "items=[1]|");
    assert_string_equal(read_text("{\"header\":\"Shop\",\"items\":[]}"), "header=Shop|items=[]|");
    assert_string_equal(read_text("{\"items\":[],\"more\":\"a\"}"), "items=[]|more=a|");
    assert_string_equal(read_text("{\"items\":[],\"n\":1}"), "items=[]|n=1|");
    assert_string_equal(read_text("{\"revision\":1,\"n\":1}"), "revision=1|n=1|");
    assert_string_equal(read_text("{\"header\":{\"n\":1},\"items\":[{\"key\":1}]}"),
                        "header/n=1|items=[{\"key\":1}]|");
    assert_has(read_text("A='\nkey,value\nb,2'\n"), "--format env or --format csv");
    assert_has(read_text("{\"code\":3,\"message\":\"no\"}"), "server's response");
    assert_has(read_text("{\"error\":\"no\"}"), "server's response");
    assert_string_equal(read_text("{\"code\":3}"), "code=3|");
    assert_string_equal(read_text("{\"error\":1,\"message\":2}"), "error=1|message=2|");
    assert_has(read_text("A=id,key,value\nB=1\n"), "add --format env");
    assert_has(read_text("A: 1\n"), "add --format env");
    assert_has(read_text("sep=;\na;1\n"), "begin it with the line key;value");
}

static void recognition_looks_beyond_the_first_window(void **state)
{
    struct buf text = {0};

    (void)state;
    buf_addf(&text, "{\"note\":\"%*s\",\n\"key\":\"a\",\"value\":\"b\"}\n", 3 * SOURCE_WINDOW, "");
    assert_string_equal(read_text(buf_to_text(&text)), "a=b|");
    buf_add_text(&text, "{}");
    assert_has(read_text(buf_to_text(&text)), "line 3: the object has no \"key\"");
    buf_reset(&text);
    for (int i = 0; i < 3000; i++)
        buf_addf(&text, "%c\"%d\":\"%100s\"", i == 0 ? '{' : ',', i, "");
    buf_add_text(&text, "}");
    assert_has(read_text(buf_to_text(&text)), "|2999=");
    assert_int_equal(reader.count, 3000);
    buf_set(&text, slice_of("{\"items\":["));
    for (int i = 0; i < 1000; i++)
        buf_add_text(&text, "{\"key\":\"a\",\"value\":\"b\"},");
    buf_add_text(&text, "{\"key\":\"a\",\"value\":\"b\"}],\"port\":1}");
    assert_has(read_text(buf_to_text(&text)), "has \"port\" beside a list");
    buf_fini(&text);
}

static void add_utf16(struct buf *to, const char *ascii)
{
    for (; *ascii != '\0'; ascii++)
        buf_add_u16(to, (uint16_t)*ascii);
}

/* Rows of 7 units put a surrogate pair across the end of a window. */
static void utf16_is_converted_across_windows(void **state)
{
    enum { ROWS = 40000 };
    struct buf text = {0};

    (void)state;
    buf_add_u16(&text, 0xfeff);
    add_utf16(&text, "key,value\n");
    for (int i = 0; i < ROWS; i++) {
        add_utf16(&text, "abc,");
        buf_add_u32(&text, 0xde00d83d);
        add_utf16(&text, "\n");
    }
    assert_int_equal(strlen(read_bytes(slice_of_buf(&text), IMPORT_AUTO, NULL)),
                     ROWS * strlen("abc=\xf0\x9f\x98\x80|"));
    text.len -= 4;
    assert_string_equal(read_bytes(slice_of_buf(&text), IMPORT_AUTO, NULL),
                        "line 40001: the text is not valid UTF-16");
    buf_fini(&text);
}

/* The first window ends at each byte of `end` in turn. */
static void assert_across_windows(const char *end, const char *wanted)
{
    static const char head[] = "\n{\"key\":\"k\",\"value\":\"";
    struct buf text = {0};

    for (size_t shift = 0; shift <= strlen(end); shift++) {
        const char *got;

        buf_reset(&text);
        buf_addf(&text, "%s%*s%s", head, (int)(SOURCE_WINDOW - strlen(head) - shift), "", end);
        got = read_bytes(slice_of_buf(&text), IMPORT_DKV, NULL);
        assert_string_equal(got + strspn(got, "k= "), wanted);
    }
    buf_fini(&text);
}

static void a_json_string_goes_on_across_windows(void **state)
{
    (void)state;
    assert_across_windows("\\\"}\\\\\\\"\\u00e9\\\\\"}", "\"}\\\"é\\|");
    assert_across_windows("a\nb\"}", "line 2: a string is not closed; write \\n for a line break");
    assert_across_windows("a\\\rb\"}",
                          "line 2: a string is not closed; write \\n for a line break");
    assert_across_windows("\\\\\\\"\\",
                          "line 2: a string is not closed; the file may be truncated");
    assert_across_windows("\\n\",\r\n\"a\":\"\\x\"}", "line 3: invalid JSON: invalid escape");
}

static void a_batch_knows_its_keys(void **state)
{
    struct batch batch = {0};
    json_t *body;
    char key[16];

    (void)state;
    for (int i = 0; i < 2 * BATCH_RECORDS_MAX; i++) {
        snprintf(key, sizeof(key), "k\"%d", i);
        assert_false(batch_has(&batch, batch_hash(slice_of(key))));
        if (i >= BATCH_RECORDS_MAX)
            continue;
        batch_add(&batch, batch_hash(slice_of(key)), slice_of(key), slice_of("v"), 0);
        assert_true(batch_has(&batch, batch_hash(slice_of(key))));
    }
    body = json_loads(buf_to_text(&batch.body), 0, NULL);
    assert_int_equal(json_array_size(json_object_get(body, "then")), BATCH_RECORDS_MAX);
    json_decref(body);
    buf_fini(&batch.body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_the_exports_of_etcd),
        cmocka_unit_test(reads_a_ttl),
        cmocka_unit_test(reads_the_exports_of_consul_and_dkv),
        cmocka_unit_test(every_spelling_of_a_table_gives_the_same_keys),
        cmocka_unit_test(a_bad_file_names_line_and_cause),
        cmocka_unit_test(options_settle_what_is_ambiguous),
        cmocka_unit_test(reads_env),
        cmocka_unit_test(reads_properties),
        cmocka_unit_test(env_expands_earlier_lines),
        cmocka_unit_test(only_a_format_that_works_is_advised),
        cmocka_unit_test(reads_one_json_object),
        cmocka_unit_test(json_settings_may_have_comments_and_trailing_commas),
        cmocka_unit_test(bad_settings_name_line_and_cause),
        cmocka_unit_test(errors_quote_no_value),
        cmocka_unit_test(records_and_tables_come_before_settings),
        cmocka_unit_test(recognition_looks_beyond_the_first_window),
        cmocka_unit_test(utf16_is_converted_across_windows),
        cmocka_unit_test(a_json_string_goes_on_across_windows),
        cmocka_unit_test(a_batch_knows_its_keys),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    buf_fini(&records);
    return failed;
}
