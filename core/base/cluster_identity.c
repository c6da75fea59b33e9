#include "base/cluster_identity.h"

#include <stdio.h>
#include <string.h>

#include "base/hex.h"

bool cluster_identity_is_set(const struct cluster_identity *identity)
{
    return (get_u64(identity->id) | get_u64(identity->id + 8)) != 0;
}

bool cluster_identity_equal(const struct cluster_identity *a, const struct cluster_identity *b)
{
    return memcmp(a->id, b->id, sizeof(a->id)) == 0;
}

bool cluster_identity_is_adopted(const struct cluster_identity *identity)
{
    return cluster_identity_is_set(identity) && identity->founded_us == 0 &&
           identity->forked_us == 0;
}

bool cluster_identity_is_older(const struct cluster_identity *a, const struct cluster_identity *b)
{
    if (a->founded_us != b->founded_us)
        return a->founded_us < b->founded_us;
    if (a->forked_us != b->forked_us)
        return a->forked_us < b->forked_us;
    return memcmp(a->id, b->id, sizeof(a->id)) < 0;
}

void cluster_identity_format(const struct cluster_identity *identity,
                             char text_out[CLUSTER_IDENTITY_TEXT_SIZE])
{
    if (cluster_identity_is_set(identity))
        (void)hex_format(identity->id, sizeof(identity->id), text_out);
    else
        (void)snprintf(text_out, CLUSTER_IDENTITY_TEXT_SIZE, "none");
}

void cluster_identity_encode(struct buf *to, const struct cluster_identity *identity)
{
    buf_add(to, identity->id, sizeof(identity->id));
    buf_add_u64(to, identity->founded_us);
    buf_add_u64(to, identity->forked_us);
}

void cluster_identity_decode(struct decoder *d, struct cluster_identity *identity_out)
{
    const uint8_t *id = decoder_bytes(d, sizeof(identity_out->id));

    *identity_out = (struct cluster_identity){0};
    if (id != NULL)
        memcpy(identity_out->id, id, sizeof(identity_out->id));
    identity_out->founded_us = decoder_u64(d);
    identity_out->forked_us = decoder_u64(d);
}
