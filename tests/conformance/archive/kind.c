/* What an archive plugin is checked with.  Each case works below a prefix of its own, and deletes
 * its objects, so the store may hold other things. */
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "archive/store/envelope.h"
#include "conf/conf.h"
#include "plugin/archive.h"
#include "plugin/loader.h"
#include "suite_run.h"

enum {
    NAMES_MAX = 2048,
    LONG_LISTING = 1100,
    SHORT_LISTING = 25,
    RACE_BYTES = 2 << 20,
    RACE_GETS = 4
};

struct name {
    char text[DKV_ARCHIVE_NAME_MAX + 1];
};

struct names {
    struct name items[NAMES_MAX];
    size_t count, wanted;
    uint64_t bytes;
};

/* Two instances stand for two nodes: one writes, and the other reads. */
static struct archive_plugin writer, reader;
static char prefix[64];
static struct names listed;

static void check_ok(int status, const char *verb, const char *name, const struct dkv_error *err)
{
    if (status != DKV_OK)
        FAIL("%s %s: %s: %s", verb, name, suite_status_text(status), err->text);
}

static void open_plugin(struct archive_plugin *plugin)
{
    char variable[4200];
    const char *const environment[] = {variable, NULL};
    const struct conf_input input = {
        .path = suite.conf_path, .environment = environment, .host_name = "n1"};
    struct dkv_error err = {0};
    struct conf *conf;
    const char *url;

    snprintf(variable, sizeof(variable), "DKV_PLUGIN_PATH=%s", plugin_folder());
    conf = conf_load(&input);
    url = conf_settings(conf)->archive.url;
    conf_report(conf, stderr);
    if (conf_failed(conf) || strncmp(url, suite.spec, strlen(suite.spec)) != 0)
        FAIL("name the store with url=%s://...", suite.spec);
    check_ok(archive_plugin_load(conf, url, plugin, &err), "load", url, &err);
    check_ok(archive_plugin_open(plugin, &err), "open", url, &err);
    /* This wipes the arguments of open(), which the plugin must not keep. */
    conf_free(&conf);
    free(plugin->options);
    plugin->options = NULL;
}

static struct name whole(const char *name)
{
    struct name result;

    CHECK(snprintf(result.text, sizeof(result.text), "%s%s", prefix, name) < (int)sizeof(result));
    return result;
}

static void put(const char *name, const void *data, size_t len)
{
    struct dkv_error err = {0};

    check_ok(writer.ops.put(writer.instance, whole(name).text, (struct dkv_slice){data, len}, &err),
             "put", name, &err);
}

static void remove_object(const char *name)
{
    struct dkv_error err = {0};

    check_ok(writer.ops.remove(writer.instance, whole(name).text, &err), "remove", name, &err);
}

static bool append(void *to, struct dkv_slice piece)
{
    buf_add(to, piece.data, piece.len);
    return true;
}

/* Fails if the object has another content. */
static bool is_read_by(struct archive_plugin *p, const char *name, const void *data, size_t len)
{
    struct dkv_error err = {0};
    struct buf got = {0};
    int status = p->ops.get(p->instance, whole(name).text, append, &got, &err);

    if (status == DKV_ENOENT) {
        CHECK_EQ(got.len, 0);
        return false;
    }
    check_ok(status, "get", name, &err);
    CHECK(got.len == len && (len == 0 || memcmp(got.data, data, len) == 0));
    buf_fini(&got);
    return true;
}

static bool has(const char *name, const void *data, size_t len)
{
    return is_read_by(&reader, name, data, len);
}

static bool note_name(void *ctx, const char *name, uint64_t size)
{
    struct names *names = ctx;

    CHECK(names->count < names->wanted);
    CHECK(strncmp(name, prefix, strlen(prefix)) == 0);
    snprintf(names->items[names->count++].text, sizeof(struct name), "%s", name + strlen(prefix));
    names->bytes += size;
    return names->count < names->wanted;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Fills `listed`, in order. */
static void list(const char *below, const char *after, size_t wanted)
{
    struct name start = after[0] == '\0' ? (struct name){""} : whole(after);
    struct dkv_error err = {0};

    listed.count = listed.bytes = 0;
    listed.wanted = wanted;
    check_ok(
        reader.ops.list(reader.instance, whole(below).text, start.text, note_name, &listed, &err),
        "list", below, &err);
    qsort(listed.items, listed.count, sizeof(struct name), compare_names);
}

static void check_list(const char *below, const char *after, const char *wanted)
{
    struct buf got = {0};

    list(below, after, NAMES_MAX);
    for (size_t i = 0; i < listed.count; i++)
        buf_addf(&got, "%s%s", i == 0 ? "" : " ", listed.items[i].text);
    buf_add_u8(&got, 0);
    if (strcmp((const char *)got.data, wanted) != 0)
        FAIL("list \"%s\" after \"%s\" gives \"%s\", not \"%s\"", below, after, got.data, wanted);
    buf_fini(&got);
}

static void *random_bytes(size_t len)
{
    uint64_t *words = xmalloc(len);
    struct rng rng;

    rng_init(&rng, suite.seed);
    for (size_t i = 0; i < len / sizeof(*words); i++)
        words[i] = rng_next(&rng);
    return words;
}

static void case_content(void)
{
    static const size_t sizes[] = {ENVELOPE_BYTES_MAX, 70001, 1, 0};
    void *data = random_bytes(ENVELOPE_BYTES_MAX);

    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        put("object", data, sizes[i]);
        CHECK(has("object", data, sizes[i]));
        check_list("", "", "object");
        CHECK_EQ(listed.bytes, sizes[i]);
    }
    free(data);
}

static void case_missing(void)
{
    CHECK(!has("a/b", "", 0));
    check_list("", "", "");
    remove_object("a/b");
}

static void case_remove(void)
{
    put("a/1", "x", 1);
    put("a/10", "y", 1);
    remove_object("a/1");
    CHECK(!has("a/1", "x", 1) && has("a/10", "y", 1));
    remove_object("a/10");
    check_list("", "", "");
    put("a/1", "z", 1);
    CHECK(has("a/1", "z", 1));
}

static void case_names(void)
{
    char longest[DKV_ARCHIVE_NAME_MAX + 1] = "";

    memset(longest, 'n', DKV_ARCHIVE_NAME_MAX - strlen(prefix));
    put(longest, "x", 1);
    check_list("", "", longest);
    put("A-z/_/0.9/-/e", "y", 1);
    CHECK(has(longest, "x", 1) && has("A-z/_/0.9/-/e", "y", 1));
}

static void case_ranges(void)
{
    static const char *const names[] = {"b/2/x", "a/1", "b/1", "b/3", "bb/1", "c"};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        put(names[i], "x", 1);
    check_list("", "", "a/1 b/1 b/2/x b/3 bb/1 c");
    check_list("b/", "", "b/1 b/2/x b/3");
    check_list("b", "", "b/1 b/2/x b/3 bb/1");
    check_list("b/", "b/1", "b/2/x b/3");
    check_list("", "b/20", "b/3 bb/1 c");
    check_list("b/", "b/3", "");
    check_list("d/", "", "");
}

static void case_long_listing(void)
{
    size_t count = suite.is_long ? LONG_LISTING : SHORT_LISTING;
    char name[32];

    for (size_t i = 0; i < count; i++) {
        snprintf(name, sizeof(name), "%05zu", i);
        put(name, "x", 1);
    }
    list("", "00000", NAMES_MAX);
    CHECK_EQ(listed.count, count - 1);
    for (size_t i = 0; i < listed.count; i++)
        CHECK_EQ(strtoul(listed.items[i].text, NULL, 10), i + 1);
}

static bool refuse_piece(void *calls, struct dkv_slice piece)
{
    (void)piece;
    ++*(unsigned *)calls;
    return false;
}

static void case_early_end(void)
{
    void *data = random_bytes(RACE_BYTES);
    struct dkv_error err = {0};
    unsigned calls = 0;

    put("a/1", data, RACE_BYTES);
    put("b/1", "x", 1);
    CHECK_STATUS(reader.ops.get(reader.instance, whole("a/1").text, refuse_piece, &calls, &err),
                 DKV_OK);
    CHECK_EQ(calls, 1);
    list("", "", 1);
    CHECK(listed.count == 1 && has("a/1", data, RACE_BYTES));
    free(data);
}

static atomic_bool is_written;

static void *put_repeatedly(void *data)
{
    for (int i = 0; i < 3; i++)
        put("object", data, RACE_BYTES);
    atomic_store(&is_written, true);
    return NULL;
}

static void case_atomic(void)
{
    void *data = random_bytes(RACE_BYTES);
    pthread_t thread;

    CHECK_INT(pthread_create(&thread, NULL, put_repeatedly, data), 0);
    while (!atomic_load(&is_written)) {
        (void)has("object", data, RACE_BYTES);
        list("", "", NAMES_MAX);
        CHECK(listed.count <= 1 && listed.bytes == listed.count * RACE_BYTES);
    }
    pthread_join(thread, NULL);
    CHECK(has("object", data, RACE_BYTES));
    free(data);
}

static void *get_repeatedly(void *data)
{
    for (int i = 0; i < RACE_GETS; i++)
        CHECK(has("first", data, RACE_BYTES / 2));
    return NULL;
}

static void case_parallel(void)
{
    uint8_t *data = random_bytes(RACE_BYTES), *second = data + RACE_BYTES / 2;
    pthread_t thread;

    put("first", data, RACE_BYTES / 2);
    put("second", second, RACE_BYTES / 2);
    CHECK_INT(pthread_create(&thread, NULL, get_repeatedly, data), 0);
    for (int i = 0; i < RACE_GETS; i++)
        CHECK(is_read_by(&writer, "second", second, RACE_BYTES / 2));
    pthread_join(thread, NULL);
    free(data);
}

static void check_failed(int status, struct dkv_error *err)
{
    CHECK(status < DKV_OK && status != DKV_ENOENT && err->text[0] != '\0');
    *err = (struct dkv_error){0};
}

static void case_unusable(void)
{
    struct archive_plugin p;
    struct dkv_error err = {0};
    unsigned calls = 0;

    if (!suite_be_stranger(true))
        suite_skip("no stranger.option=value names a store that cannot be used");
    suite_write_conf(NULL);
    open_plugin(&p);
    (void)suite_be_stranger(false);
    suite_write_conf(NULL);
    check_failed(p.ops.put(p.instance, whole("a").text, (struct dkv_slice){"x", 1}, &err), &err);
    check_failed(p.ops.get(p.instance, whole("a").text, refuse_piece, &calls, &err), &err);
    check_failed(p.ops.list(p.instance, prefix, "", note_name, &listed, &err), &err);
    check_failed(p.ops.remove(p.instance, whole("a").text, &err), &err);
    archive_plugin_close(&p);
}

static const struct suite_case cases[] = {
    {1, "another instance reads what the last put wrote, from 0 bytes to 16 MiB", case_content, 0},
    {2, "a missing object is DKV_ENOENT, is not listed, and can be removed", case_missing, 0},
    {3, "remove deletes one object, and its name can be used again", case_remove, 0},
    {4, "names have any depth, and up to DKV_ARCHIVE_NAME_MAX bytes", case_names, 0},
    {5, "list keeps to its prefix, and begins after the given name", case_ranges, 0},
    {6, "a long listing has each name once", case_long_listing, 0},
    {7, "a callback that returns false ends the call", case_early_end, 0},
    {8, "no reader sees a part of an object", case_atomic, 0},
    {9, "an unusable store opens, fails each call, and never looks empty", case_unusable, 0},
    {10, "two instances get objects at the same time", case_parallel, 0},
    {0, NULL, NULL, 0}};
static const struct suite_case *const groups[] = {cases, NULL};

static void begin_case(void)
{
    snprintf(prefix, sizeof(prefix), "check/%lld-%d/", (long long)clock_wall_us(), getpid());
    open_plugin(&writer);
    open_plugin(&reader);
}

static void end_case(void)
{
    list("", "", NAMES_MAX);
    for (size_t i = 0; i < listed.count; i++)
        remove_object(listed.items[i].text);
    archive_plugin_close(&writer);
    archive_plugin_close(&reader);
}

static void probe(void)
{
    const struct suite_probed probed = {0};

    begin_case();
    end_case();
    run_report(&probed, sizeof(probed));
}

const struct suite_kind archive_kind = {.section = "archive",
                                        .groups = groups,
                                        .probe = probe,
                                        .stall_seconds = 120,
                                        .before = begin_case,
                                        .after = end_case};
