/* The sizes of all buffers under a memory limit.
 *
 * Each is stated for a limit of 256 MiB, and grows in proportion up to its usual default.  Together
 * they take much less than the limit, because a request is copied several times, and because one
 * request or revision of the largest size may exceed any of them.  tests/etcd/memory_limit.py
 * measures what they come to. */
#include <string.h>

#include "base/minmax.h"
#include "conf/internal.h"

#define KIB(n) ((uint64_t)(n) << 10)
#define MIB(n) ((uint64_t)(n) << 20)

/* Sizes grow in steps, so that they are round numbers.  Below half they would only refuse more. */
enum { STEPS = 8, STEPS_MIN = STEPS / 2, STEPS_MAX = 1 << 20 };

struct storage_buffer {
    const char *plugin, *option;
    uint64_t bytes, usual_bytes;
    const char *at_least; /* another option, if that is set */
};

static const struct storage_buffer STORAGE_BUFFERS[] = {
    {"lmdb", "overlay_max", MIB(16), MIB(128), "commit_bytes"},
    {"lmdb", "commit_bytes", MIB(4), MIB(64), NULL},
    {"rocksdb", "cache_size", MIB(24), MIB(256), NULL},
    {"cache", "size", MIB(8), MIB(64), NULL},
};

/* 0 without a limit. */
static uint64_t scale(const struct conf *conf, uint64_t size)
{
    uint64_t limit = conf->settings.memory.limit_bytes;
    uint64_t steps = max_u64(limit / (SETTINGS_MEMORY_MIN / STEPS), STEPS_MIN);

    return limit == 0 ? 0 : size * min_u64(steps, STEPS_MAX) / STEPS;
}

static uint64_t fit(const struct conf *conf, uint64_t size, uint64_t usual)
{
    return conf->settings.memory.limit_bytes == 0 ? usual : min_u64(scale(conf, size), usual);
}

static struct conf_entry make_entry(struct conf *conf, const char *name, enum conf_type type,
                                    uint64_t value)
{
    struct conf_item *item = conf__alloc(conf, sizeof(*item));
    char text[UNITS_TEXT_SIZE];

    item->text = conf__strdup(conf, conf__format_number(type, value, text));
    item->origin.layer = CONF_DEFAULT;
    item->origin.name = conf__printf(conf, "from the memory limit of %s",
                                     units_format_size(conf->settings.memory.limit_bytes, text));
    return (struct conf_entry){.key = name, .origin = item->origin, .items = item, .count = 1};
}

/* --- keys of the schema --- */

/* `least` keeps a configuration valid that is so without a limit. */
static void fit_key(struct conf *conf, const char *section, const char *name, uint64_t size,
                    uint64_t least)
{
    const struct conf_key *key = conf_schema_find(section, name);
    struct conf_entry *entry = conf__value(conf, section, name);
    uint64_t usual, value = max_u64(max_u64(scale(conf, size), least), key->min);

    memcpy(&usual, (const char *)&conf->settings + key->offset, sizeof(usual));
    if (entry->origin.layer != CONF_DEFAULT || value >= usual)
        return;
    *entry = make_entry(conf, name, key->type, value);
    conf__convert(conf, key);
}

static void fit_keys(struct conf *conf, uint64_t threads)
{
    const struct settings *s = &conf->settings;
    uint64_t listeners = s->etcd.listen.count > 0 ? 2 * threads : threads;

    fit_key(conf, "http", "max_connections", 768 / listeners,
            max_u64(s->http.max_waiting + s->http.max_waiting / 3, 32));
    fit_key(conf, "http", "max_bytes_in_flight", KIB(8192 / listeners), s->cluster.value_max);
    fit_key(conf, "etcd", "max_response_bytes", MIB(24), 2 * s->cluster.value_max);
    fit_key(conf, "etcd", "max_watches", 16000, 0);
    fit_key(conf, "cluster", "max_deadlines", 250000, 0);
    fit_key(conf, "history", "max_size", MIB(8), 0);
    fit_key(conf, "peer", "queue_max", MIB(12),
            2 * max_u64(s->cluster.value_max, s->snapshot.chunk_size));
}

/* --- options of storages --- */

static uint64_t size_option(const struct conf_section *section, const char *name, uint64_t unset)
{
    const struct conf_item *item = name == NULL ? NULL : conf_section_get(section, name);
    uint64_t bytes;

    return item != NULL && units_parse_size(item->text, &bytes) == NULL ? bytes : unset;
}

struct conf_section conf__memory_options(struct conf *conf, const struct conf_section *section)
{
    enum { COUNT = sizeof(STORAGE_BUFFERS) / sizeof(STORAGE_BUFFERS[0]) };
    const struct conf_item *file = conf_section_get(section, "plugin");
    struct conf_section derived = {.kind = section->kind, .name = section->name};

    if (conf->settings.memory.limit_bytes == 0 || strcmp(section->kind, "storage") != 0)
        return derived;
    derived.entries = conf__alloc(conf, COUNT * sizeof(*derived.entries));
    for (const struct storage_buffer *b = STORAGE_BUFFERS; b < STORAGE_BUFFERS + COUNT; b++) {
        uint64_t bytes = max_u64(scale(conf, b->bytes), size_option(section, b->at_least, 0));

        if (strcmp(b->plugin, file != NULL ? file->text : section->name) == 0 &&
            conf_section_get(section, b->option) == NULL && bytes < b->usual_bytes)
            derived.entries[derived.count++] = make_entry(conf, b->option, CONF_TYPE_SIZE, bytes);
    }
    return derived;
}

/* A dump shows only sections that exist.  The loader reports a circle. */
static void add_storage_sections(struct conf *conf)
{
    const char *name = conf->settings.storage.plugin;

    for (size_t i = 0; name != NULL && i < CONF_SECTIONS_MAX; i++) {
        const struct conf_item *wraps =
            conf_section_get(conf_section(conf, "storage", name), "wraps");

        name = wraps == NULL ? NULL : wraps->text;
    }
}

/* --- sizes without a key --- */

void conf__derive_memory(struct conf *conf)
{
    struct settings_memory *m = &conf->settings.memory;
    uint64_t threads = max_u64(conf->settings.threads.workers, 1);

    m->limit_bytes = conf->input->memory_limit_bytes;
    m->uncommitted_bytes = fit(conf, MIB(8), MIB(64));
    m->log_bytes = fit(conf, MIB(2), MIB(16));
    m->unacknowledged_bytes = fit(conf, MIB(8), MIB(32));
    m->forwarded_bytes = scale(conf, MIB(16));
    m->waiting_calls_bytes = fit(conf, MIB(12) / threads, MIB(256));
    m->connection_bytes = fit(conf, KIB(16), KIB(128));
    m->socket_bytes = scale(conf, MIB(1) / threads);
    m->read_bytes = scale(conf, MIB(8) / threads);
    /* A mapped block leaves no hole in the heap, but its page faults triple the cost of a value. */
    m->mmap_threshold_bytes = scale(conf, scale(conf, KIB(128)));
    m->arenas = scale(conf, 2);
    if (m->limit_bytes == 0)
        return;
    fit_keys(conf, threads);
    add_storage_sections(conf);
}
