/* The small files of the data directory, NODE and PEERS: text, replaced as a whole. */
#include "datadir/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/buf_text.h"
#include "base/error.h"
#include "base/hex.h"
#include "datadir/state_file.h"

/* --- identity --- */

static bool is_hex(const char *text)
{
    return text[0] != '\0' && text[strspn(text, "0123456789abcdef")] == '\0';
}

int datadir_write_identity(struct fs *fs, const struct datadir_identity *identity)
{
    struct buf text = {0};
    char id[33];
    int status;

    (void)hex_format(identity->cluster_id, sizeof(identity->cluster_id), id);
    buf_addf(&text,
             "# Who this data belongs to; dkvd checks it at every start.  Do not edit.\n"
             "node = %s\nincarnation = %016llx\ncluster = %s\ncluster_id = %s\nmembers = %s\n%s",
             identity->node_name, (unsigned long long)identity->incarnation, identity->cluster_name,
             id, identity->members, identity->has_log ? "log = made\n" : "");
    if (identity->has_company)
        buf_addf(&text, "company = yes\n");
    if (identity->joined_index != 0)
        buf_addf(&text, "joined = %llu\n", (unsigned long long)identity->joined_index);
    if (identity->alone_term != 0)
        buf_addf(&text, "alone = %llu\n", (unsigned long long)identity->alone_term);
    /* What joins has no data that is worth anything, so this has to be said, and by the last line. */
    if (identity->is_joining)
        buf_addf(&text, "joining = yes\n");
    status = state_file_write(fs, &STATE_NODE, buf_to_text(&text));
    buf_fini(&text);
    return status;
}

/* What stands behind the key.  What does not fit was not written here: a part of it would be another name. */
static bool take_value(const char *line, const char *key, char *to, size_t size)
{
    size_t key_len = strlen(key), len = strlen(line);

    if (strncmp(line, key, key_len) != 0 || len - key_len >= size)
        return false;
    memcpy(to, line + key_len, len - key_len + 1);
    return true;
}

static bool take_line(const char *line, struct datadir_identity *identity)
{
    char number[40];

    if (line[0] == '#' || line[0] == '\0' ||
        take_value(line, "node = ", identity->node_name, sizeof(identity->node_name)) ||
        take_value(line, "cluster = ", identity->cluster_name, sizeof(identity->cluster_name)) ||
        take_value(line, "members = ", identity->members, sizeof(identity->members)))
        return true;
    if (take_value(line, "cluster_id = ", number, sizeof(number)))
        return strlen(number) == 32 && hex_parse(number, 16, identity->cluster_id);
    if (take_value(line, "incarnation = ", number, sizeof(number))) {
        identity->incarnation = strtoull(number, NULL, 16);
        return is_hex(number) && strlen(number) <= 16;
    }
    if (strcmp(line, "joining = yes") == 0) {
        identity->is_joining = true;
        return true;
    }
    if (strcmp(line, "company = yes") == 0) {
        identity->has_company = true;
        return true;
    }
    if (take_value(line, "joined = ", number, sizeof(number))) {
        identity->joined_index = strtoull(number, NULL, 10);
        return identity->joined_index != 0;
    }
    if (take_value(line, "alone = ", number, sizeof(number))) {
        identity->alone_term = strtoull(number, NULL, 10);
        return identity->alone_term != 0;
    }
    identity->has_log = strcmp(line, "log = made") == 0;
    return identity->has_log;
}

int datadir_read_identity(struct fs *fs, struct datadir_identity *identity_out)
{
    struct datadir_identity identity = {0};
    struct buf text = {0};
    enum checksum_result result;
    int status = state_file_read(fs, &STATE_NODE, &text, &result);
    char *at = buf_to_text(&text);

    if (result == CHECKSUM_CORRUPTED)
        status = DKV_ECORRUPT;
    while (status == DKV_OK && at != NULL) {
        char *line = strsep(&at, "\n");

        if (!take_line(line, &identity))
            status = DKV_ECORRUPT;
    }
    if (status == DKV_OK && (identity.node_name[0] == '\0' || identity.incarnation == 0 ||
                             (identity.members[0] == '\0') != identity.is_joining))
        status = DKV_ECORRUPT;
    if (status == DKV_OK)
        *identity_out = identity;
    buf_fini(&text);
    return status;
}

/* --- peers --- */

int datadir_read_peers(struct fs *fs, struct datadir_peer *peers_out, uint32_t *count_out,
                       bool *is_partial_out, struct dkv_error *err)
{
    struct buf text = {0};
    enum checksum_result result;
    uint32_t count = 0;
    int status = state_file_read(fs, &STATE_PEERS, &text, &result);
    char *at = buf_to_text(&text);

    *count_out = 0;
    *is_partial_out = result == CHECKSUM_CORRUPTED;
    if (*is_partial_out && text.len == 0)
        status = DKV_ECORRUPT;
    while (status == DKV_OK && at != NULL && *at != '\0') {
        unsigned long long id, incarnation, term = 0, log_term = 0, index = 0;
        unsigned key_max = 0, value_max = 0,
                 version = 0; /* earlier versions did not write them all */
        char *line = strsep(&at, "\n");

        if (count == MEMBERS_MAX ||
            sscanf(line, "%llx %llx %u %u %llu %llu %llu %u", &id, &incarnation, &key_max,
                   &value_max, &term, &log_term, &index, &version) < 2)
            status = DKV_ECORRUPT;
        else
            peers_out[count++] = (struct datadir_peer){.id = id,
                                                       .incarnation = incarnation,
                                                       .key_max = key_max,
                                                       .value_max = value_max,
                                                       .acked_term = term,
                                                       .acked_log_term = log_term,
                                                       .acked_index = index,
                                                       .entry_version = version};
    }
    buf_fini(&text);
    if (status != DKV_OK && status != DKV_ENOENT)
        return dkv_error_set(err, status, "file PEERS: %s; see docs/recovery.md",
                             status_text(status));
    *count_out = count;
    return DKV_OK;
}

int datadir_write_peers(struct fs *fs, const struct datadir_peer *peers, uint32_t count)
{
    struct buf text = {0};
    int status;

    dkv_assert(count <= MEMBERS_MAX);
    for (uint32_t i = 0; i < count; i++)
        buf_addf(&text, "%016llx %016llx %u %u %llu %llu %llu %u\n",
                 (unsigned long long)peers[i].id, (unsigned long long)peers[i].incarnation,
                 peers[i].key_max, peers[i].value_max, (unsigned long long)peers[i].acked_term,
                 (unsigned long long)peers[i].acked_log_term,
                 (unsigned long long)peers[i].acked_index, peers[i].entry_version);
    status = state_file_write(fs, &STATE_PEERS, buf_to_text(&text));
    buf_fini(&text);
    return status;
}
