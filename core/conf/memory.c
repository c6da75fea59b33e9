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

    fit_key(conf, "http", "max_connections", 1536 / threads,
            max_u64(s->http.max_waiting + s->http.max_waiting / 3, 32));
    fit_key(conf, "http", "max_bytes_in_flight", KIB(8192 / listeners), s->cluster.value_max);
    fit_key(conf, "etcd", "max_response_bytes", MIB(24), 2 * s->cluster.value_max);
    fit_key(conf, "etcd", "max_watches", 64000, 0);
    fit_key(conf, "cluster", "max_deadlines", 250000, 0);
    fit_key(conf, "history", "max_size", MIB(8), 0);
    fit_key(conf, "peer", "queue_max", MIB(12),
            2 * max_u64(s->cluster.value_max, s->snapshot.chunk_size));
}

/* --- options of plugins --- */

static uint64_t size_or_zero(const char *text)
{
    uint64_t bytes;

    return text != NULL && units_parse_size(text, &bytes) == NULL ? bytes : 0;
}

bool conf__memory_option(struct conf *conf, const struct conf_section *section,
                         const struct dkv_option *option, struct conf_entry *entry_out)
{
    uint64_t bytes = scale(conf, MIB(option->flags / DKV_OPTION_MEMORY(1)));
    bool follows = (option->flags & DKV_OPTION_AT_LEAST_PREVIOUS) != 0 && option != section->table;
    const struct conf_item *previous = follows ? conf_section_get(section, option[-1].name) : NULL;

    if (bytes == 0 || option->type != DKV_OPTION_SIZE ||
        conf_section_get(section, option->name) != NULL)
        return false;
    bytes = max_u64(bytes, previous == NULL ? 0 : size_or_zero(previous->text));
    bytes = max_u64(bytes, (uint64_t)option->min);
    *entry_out = make_entry(conf, option->name, CONF_TYPE_SIZE, bytes);
    return bytes < size_or_zero(option->fallback);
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
    if (m->limit_bytes != 0)
        fit_keys(conf, threads);
}
