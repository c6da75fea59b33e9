/* Writes the Prometheus text format. A family is begun once, and its samples follow. */
#ifndef API_EXPOSITION_H
#define API_EXPOSITION_H

#include "base/buf.h"
#include "base/histogram.h"

struct exposition {
    struct buf text;    /* the caller frees it */
    const char *family; /* borrowed until the next one begins */
};

/* A list of labels ends with a NULL name. Values are escaped. */
struct label {
    const char *name, *value;
};
#define LABEL(name, value) ((const struct label[]){{name, value}, {NULL, NULL}})

/* A histogram with bounds of its own. */
struct buckets {
    const uint64_t *bounds_us; /* NULL: they begin at first_us and double */
    uint64_t first_us;
    unsigned bounds_count;
    const uint64_t *counts; /* not cumulative; one more than bounds */
    uint64_t sum_us;
};

/* type is "counter", "gauge" or "histogram". */
void exposition_family(struct exposition *to, const char *name, const char *type, const char *help);
/* In these four, labels may be NULL. */
void exposition_count(struct exposition *to, const struct label *labels, uint64_t value);
void exposition_seconds(struct exposition *to, const struct label *labels, uint64_t us);
void exposition_histogram(struct exposition *to, const struct label *labels,
                          const struct histogram *histogram);
void exposition_buckets(struct exposition *to, const struct label *labels, struct buckets buckets);

/* Families of one sample. */
void exposition_gauge(struct exposition *to, const char *name, const char *help, uint64_t value);
void exposition_counter(struct exposition *to, const char *name, const char *help, uint64_t value);

#endif
