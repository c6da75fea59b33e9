#include "datadir/identity_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/hex.h"
#include "datadir/internal.h"

#define FILE_NAME "IDENTITY"

enum { TEXT_SIZE = 128 };

/* Without the checksum, a damaged digit would give another valid identity. */
static void format(const struct cluster_identity *identity, char text_out[TEXT_SIZE])
{
    char id[CLUSTER_IDENTITY_TEXT_SIZE];
    size_t len;

    cluster_identity_format(identity, id);
    len = (size_t)snprintf(text_out, TEXT_SIZE, "%s %llu %llu", id,
                           (unsigned long long)identity->founded_us,
                           (unsigned long long)identity->forked_us);
    (void)snprintf(text_out + len, TEXT_SIZE - len, " %016llx\n",
                   (unsigned long long)XXH3_64bits(text_out, len));
}

/* Only a text that would be written back byte for byte is accepted. */
static bool parse(const char *text, struct cluster_identity *identity_out)
{
    char again[TEXT_SIZE], *rest;

    if (strlen(text) < CLUSTER_IDENTITY_TEXT_SIZE ||
        !hex_parse(text, sizeof(identity_out->id), identity_out->id))
        return false;
    identity_out->founded_us = strtoull(text + CLUSTER_IDENTITY_TEXT_SIZE, &rest, 10);
    identity_out->forked_us = strtoull(rest, NULL, 10);
    format(identity_out, again);
    return strcmp(text, again) == 0;
}

int identity_file_read(struct fs *fs, struct cluster_identity *identity_out)
{
    struct cluster_identity identity = {0};
    char text[TEXT_SIZE];
    int status = datadir__read_text(fs, FILE_NAME, text, sizeof(text));

    *identity_out = identity;
    if (status == DKV_ENOENT)
        return DKV_OK;
    if (status == DKV_ETOOBIG || (status == DKV_OK && !parse(text, &identity)))
        return DKV_ECORRUPT;
    *identity_out = identity;
    return status;
}

int identity_file_write(struct fs *fs, const struct cluster_identity *identity)
{
    char text[TEXT_SIZE];
    int status;

    if (!cluster_identity_is_set(identity)) {
        status = fs->ops->remove(fs, FILE_NAME);
        return status == DKV_ENOENT ? DKV_OK : status;
    }
    format(identity, text);
    status = datadir__write_text(fs, "FORMAT", "dkv data 2\n");
    return status == DKV_OK ? datadir__write_text(fs, FILE_NAME, text) : status;
}

/* --- the file EXISTS --- */

static void format_cluster_id(const uint8_t cluster_id[16], char text_out[TEXT_SIZE])
{
    for (size_t i = 0; i < 16; i++)
        (void)snprintf(text_out + 2 * i, TEXT_SIZE - 2 * i, "%02x\n", cluster_id[i]);
}

int identity_file_note_existing(struct fs *fs, const uint8_t cluster_id[16])
{
    char text[TEXT_SIZE];

    format_cluster_id(cluster_id, text);
    return datadir__write_text(fs, "EXISTS", text);
}

bool identity_file_says_existing(struct fs *fs, const uint8_t cluster_id[16])
{
    char wanted[TEXT_SIZE], found[TEXT_SIZE];
    int status = datadir__read_text(fs, "EXISTS", found, sizeof(found));

    format_cluster_id(cluster_id, wanted);
    if (status != DKV_OK)
        return status != DKV_ENOENT;
    return strlen(found) != strlen(wanted) || strcmp(found, wanted) == 0 ||
           datadir__is_corrupted_copy(found, wanted, strlen(wanted));
}
