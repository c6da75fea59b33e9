#include "api/exposition.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"

enum { SECONDS_SIZE = 32 };

void exposition_family(struct exposition *to, const char *name, const char *type, const char *help)
{
    dkv_assert(strpbrk(help, "\\\n") == NULL);
    to->family = name;
    buf_addf(&to->text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void add_label(struct buf *to, bool is_first, const char *name, const char *value)
{
    size_t plain_len = strcspn(value, "\\\"\n");

    buf_add_text(to, is_first ? "{" : ",");
    buf_add_text(to, name);
    buf_add_text(to, "=\"");
    buf_add(to, value, plain_len);
    for (value += plain_len; *value != '\0'; value++) {
        if (strchr("\\\"\n", *value) != NULL)
            buf_add_text(to, "\\");
        buf_add(to, *value == '\n' ? "n" : value, 1);
    }
    buf_add_text(to, "\"");
}

static void begin_sample(struct exposition *to, const char *suffix, const struct label *labels,
                         const char *bound)
{
    size_t count = 0;

    dkv_assert(to->family != NULL);
    buf_add_text(&to->text, to->family);
    buf_add_text(&to->text, suffix);
    for (; labels != NULL && labels[count].name != NULL; count++)
        add_label(&to->text, count == 0, labels[count].name, labels[count].value);
    if (bound != NULL)
        add_label(&to->text, count++ == 0, "le", bound);
    buf_add_text(&to->text, count > 0 ? "} " : " ");
}

static const char *seconds(char to[SECONDS_SIZE], uint64_t us)
{
    size_t len =
        (size_t)snprintf(to, SECONDS_SIZE, "%" PRIu64 ".%06" PRIu64, us / 1000000, us % 1000000);

    while (to[len - 1] == '0' && to[len - 2] != '.')
        to[--len] = '\0';
    return to;
}

void exposition_count(struct exposition *to, const struct label *labels, uint64_t value)
{
    begin_sample(to, "", labels, NULL);
    buf_addf(&to->text, "%" PRIu64 "\n", value);
}

void exposition_seconds(struct exposition *to, const struct label *labels, uint64_t us)
{
    char text[SECONDS_SIZE];

    begin_sample(to, "", labels, NULL);
    buf_addf(&to->text, "%s\n", seconds(text, us));
}

/* Queries compare a bound as text, so 1 must not be 1.0. */
static const char *bound_text(char to[SECONDS_SIZE], const struct buckets *buckets, unsigned i)
{
    uint64_t us;

    if (i == buckets->bounds_count)
        return "+Inf";
    us = buckets->bounds_us != NULL ? buckets->bounds_us[i] : buckets->first_us << i;
    if (us % 1000000 != 0)
        return seconds(to, us);
    (void)snprintf(to, SECONDS_SIZE, "%" PRIu64, us / 1000000);
    return to;
}

void exposition_buckets(struct exposition *to, const struct label *labels, struct buckets buckets)
{
    char text[SECONDS_SIZE];
    uint64_t count = 0;

    for (unsigned i = 0; i <= buckets.bounds_count; i++) {
        count += buckets.counts[i];
        begin_sample(to, "_bucket", labels, bound_text(text, &buckets, i));
        buf_addf(&to->text, "%" PRIu64 "\n", count);
    }
    begin_sample(to, "_sum", labels, NULL);
    buf_addf(&to->text, "%s\n", seconds(text, buckets.sum_us));
    begin_sample(to, "_count", labels, NULL);
    buf_addf(&to->text, "%" PRIu64 "\n", count);
}

void exposition_histogram(struct exposition *to, const struct label *labels,
                          const struct histogram *histogram)
{
    exposition_buckets(to, labels,
                       (struct buckets){.first_us = HISTOGRAM_FIRST_US,
                                        .bounds_count = HISTOGRAM_BOUNDS,
                                        .counts = histogram->buckets,
                                        .sum_us = histogram->sum_us});
}

void exposition_gauge(struct exposition *to, const char *name, const char *help, uint64_t value)
{
    exposition_family(to, name, "gauge", help);
    exposition_count(to, NULL, value);
}

void exposition_counter(struct exposition *to, const char *name, const char *help, uint64_t value)
{
    exposition_family(to, name, "counter", help);
    exposition_count(to, NULL, value);
}
