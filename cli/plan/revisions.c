#include "cli/plan/revisions.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

void revisions_add(struct revisions *set, uint64_t revision)
{
    if (set->spans.count > 0 && set->spans.at[set->spans.count - 1].last + 1 == revision)
        set->spans.at[set->spans.count - 1].last = revision;
    else
        ARRAY_PUSH(&set->spans, (struct revision_span){revision, revision});
}

static int compare_with_span(const void *revision, const void *element)
{
    const struct revision_span *span = element;

    return (*(const uint64_t *)revision > span->last) - (*(const uint64_t *)revision < span->first);
}

bool revisions_has(const struct revisions *set, uint64_t revision)
{
    return set->spans.count > 0 && bsearch(&revision, set->spans.at, set->spans.count,
                                           sizeof(*set->spans.at), compare_with_span) != NULL;
}

void revisions_format(const struct revisions *set, struct buf *to)
{
    for (uint32_t i = 0; i < set->spans.count; i++) {
        const struct revision_span *span = &set->spans.at[i];

        buf_addf(to, "%s%" PRIu64, i > 0 ? "," : "", span->first);
        if (span->last > span->first)
            buf_addf(to, "-%" PRIu64, span->last);
    }
}

/* Moves past the number.  It is 0 if there is none, or if it is too large. */
static uint64_t take_number(const char **at)
{
    uint64_t number;
    char *end;

    if (!isdigit((uint8_t) * *at))
        return 0;
    number = strtoull(*at, &end, 10);
    *at = end;
    return number <= INT64_MAX ? number : 0;
}

bool revisions_parse(const char *text, uint64_t floor, struct revisions *set_out)
{
    do {
        struct revision_span span;

        span.first = span.last = take_number(&text);
        if (*text == '-') {
            text++;
            span.last = take_number(&text);
        }
        if (span.first <= floor || span.last < span.first || (*text != ',' && *text != '\0'))
            return false;
        ARRAY_PUSH(&set_out->spans, span);
        floor = span.last;
    } while (*text++ == ',');
    return true;
}

void revisions_fini(struct revisions *set)
{
    free(set->spans.at);
}
