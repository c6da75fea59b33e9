#include "base/cluster_identity.h"

#include <stdio.h>
#include <string.h>

bool cluster_identity_is_set(const struct cluster_identity *identity)
{
    return (get_u64(identity->id) | get_u64(identity->id + 8)) != 0;
}

bool cluster_identity_equal(const struct cluster_identity *a, const struct cluster_identity *b)
{
    return memcmp(a->id, b->id, sizeof(a->id)) == 0;
}

static int generation(const struct cluster_identity *identity)
{
    if (!cluster_identity_is_set(identity))
        return 0;
    return identity->is_adopted ? 1 : 2;
}

bool cluster_identity_is_older(const struct cluster_identity *a, const struct cluster_identity *b)
{
    if (generation(a) != generation(b))
        return generation(a) < generation(b);
    if (a->created_us != b->created_us)
        return a->created_us < b->created_us;
    return memcmp(a->id, b->id, sizeof(a->id)) < 0;
}

void cluster_identity_format(const struct cluster_identity *identity,
                             char text_out[CLUSTER_IDENTITY_TEXT_SIZE])
{
    if (!cluster_identity_is_set(identity)) {
        (void)snprintf(text_out, CLUSTER_IDENTITY_TEXT_SIZE, "none");
        return;
    }
    for (size_t i = 0; i < sizeof(identity->id); i++)
        (void)snprintf(text_out + 2 * i, 3, "%02x", identity->id[i]);
}

void cluster_identity_encode(struct buf *to, const struct cluster_identity *identity)
{
    buf_add(to, identity->id, sizeof(identity->id));
    buf_add_u64(to, identity->created_us);
    buf_add_u8(to, identity->is_adopted);
}

void cluster_identity_decode(struct decoder *d, struct cluster_identity *identity_out)
{
    const uint8_t *id = decoder_bytes(d, sizeof(identity_out->id));

    *identity_out = (struct cluster_identity){0};
    if (id != NULL)
        memcpy(identity_out->id, id, sizeof(identity_out->id));
    identity_out->created_us = decoder_u64(d);
    identity_out->is_adopted = decoder_u8(d) != 0;
}
