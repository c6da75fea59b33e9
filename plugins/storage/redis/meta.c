#include "meta.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

enum {
    DIGITS = 20,
    EPOCH_AT = 5,
    INDEX_AT = EPOCH_AT + DIGITS + 1,
    OWNER_AT = INDEX_AT + DIGITS + 1
};

static const char format[] = "dkv1 ";

void meta_write(struct meta *meta, struct moment moment, const char *owner)
{
    int len = snprintf(meta->text, sizeof(meta->text), "%s%020" PRIu64 " %020" PRIu64 " %s", format,
                       moment.epoch, moment.index, owner);

    meta->len = len < META_MAX ? (size_t)len : META_MAX - 1;
}

static bool read_number(const char *at, uint64_t *number_out)
{
    uint64_t number = 0;

    for (int i = 0; i < DIGITS; i++) {
        if (at[i] < '0' || at[i] > '9')
            return false;
        number = number * 10 + (uint64_t)(at[i] - '0');
    }
    *number_out = number;
    return at[DIGITS] == ' ';
}

/* A node that waits to join has a cluster id of zeros, which changes when it is let in. */
static bool is_same_joiner(struct dkv_slice stored, const char *owner)
{
    static const char no_cluster[] = "00000000000000000000000000000000 ";
    const size_t name_at = sizeof(no_cluster) - 1;
    const char *text = stored.data;

    if (stored.len != strlen(owner) || stored.len < name_at ||
        memcmp(text + name_at, owner + name_at, stored.len - name_at) != 0)
        return false;
    return memcmp(text, no_cluster, name_at) == 0 || memcmp(owner, no_cluster, name_at) == 0;
}

enum meta_kind meta_read(struct dkv_slice text, const char *owner, struct moment *moment_out)
{
    const char *at = text.data;

    if (text.len <= OWNER_AT || memcmp(at, format, 3) != 0 || at[EPOCH_AT - 1] != ' ')
        return META_FOREIGN;
    if (at[3] != format[3])
        return META_NEWER;
    if (!read_number(at + EPOCH_AT, &moment_out->epoch) ||
        !read_number(at + INDEX_AT, &moment_out->index))
        return META_FOREIGN;
    if (moment_out->index == 0 && is_same_joiner(meta_owner(text), owner))
        return META_OURS;
    return text.len - OWNER_AT == strlen(owner) &&
                   memcmp(at + OWNER_AT, owner, text.len - OWNER_AT) == 0
               ? META_OURS
               : META_OTHER_OWNER;
}

struct dkv_slice meta_owner(struct dkv_slice text)
{
    return (struct dkv_slice){(const char *)text.data + OWNER_AT, text.len - OWNER_AT};
}

static uint64_t sum_of(struct dkv_slice key, struct dkv_slice value)
{
    return XXH3_64bits_withSeed(value.data, value.len, XXH3_64bits(key.data, key.len));
}

void sum_write(struct dkv_slice key, struct dkv_slice value, unsigned char sum_out[SUM_BYTES])
{
    uint64_t sum = sum_of(key, value);

    for (int i = 0; i < SUM_BYTES; i++)
        sum_out[i] = (unsigned char)(sum >> (8 * i));
}

bool sum_check(struct dkv_slice key, struct dkv_slice stored, struct dkv_slice *value_out)
{
    unsigned char sum[SUM_BYTES];

    if (stored.len < SUM_BYTES)
        return false;
    *value_out = (struct dkv_slice){stored.data, stored.len - SUM_BYTES};
    sum_write(key, *value_out, sum);
    return memcmp((const char *)stored.data + value_out->len, sum, SUM_BYTES) == 0;
}
