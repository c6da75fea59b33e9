#include "datadir/state_check.h"

#include "base/buf_text.h"
#include "base/error.h"
#include "datadir/archive_file.h"
#include "datadir/exposure.h"
#include "datadir/identity_file.h"
#include "datadir/removal.h"
#include "datadir/storage_file.h"

struct check {
    struct fs *fs;
    struct buf *report; /* NULL at a start. */
    int status;
    struct dkv_error *err;
    const char *corrupted;
};

static void tell(struct check *c, const char *name, const char *consequence)
{
    c->corrupted = name;
    if (c->report != NULL)
        buf_addf(c->report, "corrupted   file %s: %s\n", name, consequence);
    else
        log_warn("node", "node.file_corrupted", "a file in the data directory is corrupted",
                 LOG_STR("path", name), LOG_STR("err", consequence), LOG_END);
}

static bool tell_if_failed(struct check *c, const char *name, int status, const char *consequence)
{
    if (status == DKV_OK || status == DKV_ENOENT)
        return false;
    tell(c, name, status == DKV_ECORRUPT ? consequence : status_text(status));
    return true;
}

/* A start fails without this file. */
static void require(struct check *c, const char *name, int status)
{
    if (tell_if_failed(c, name, status, "it cannot be used; see docs/recovery.md"))
        c->status = dkv_error_set(c->err, status, "file %s: %s", name, status_text(status));
}

static int verify(struct check *c, const struct state_file_kind *kind, const char *consequence)
{
    struct buf text = {0};
    enum checksum_result result;
    int status = state_file_read(c->fs, kind, &text, &result);

    if (result == CHECKSUM_CORRECTED)
        tell(c, kind->name, "a start corrects its flipped bit");
    if (result == CHECKSUM_CORRUPTED)
        tell(c, kind->name, consequence);
    /* After a failure the file's owner finds it not intact, and keeps trying. */
    if (c->report == NULL && (result == CHECKSUM_CORRECTED || result == CHECKSUM_ABSENT))
        (void)state_file_report(&(struct state_file){.kind = kind},
                                state_file_write(c->fs, kind, buf_to_text(&text)));
    buf_fini(&text);
    return status;
}

static void check_peers(struct check *c)
{
    struct datadir_peer peers[MEMBERS_MAX];
    uint32_t count;
    bool is_partial;
    int status = datadir_read_peers(c->fs, peers, &count, &is_partial, &(struct dkv_error){0});

    if (status == DKV_OK)
        status = verify(c, &STATE_PEERS,
                        "the members of its lost lines wait until another member describes them");
    require(c, "PEERS", status);
}

static void check_all(struct check *c)
{
    enum exposure exposure;
    int status = identity_file_read(c->fs, &(struct cluster_identity){0});

    if (status == DKV_ECORRUPT)
        tell(c, "IDENTITY", "it is written again from the log");
    else
        require(c, "IDENTITY", status);
    require(c, "NODE", verify(c, &STATE_NODE, "it cannot be used"));
    check_peers(c);
    require(c, "REJOIN", removal_mark_read(c->fs, &(struct removal_mark){0}));
    require(c, "CERTIFICATES",
            verify(c, &STATE_CERTIFICATES, "peers and the storage restore its lost lines"));
    (void)tell_if_failed(c, "URLS", verify(c, &STATE_URLS, "it is ignored"), "it is ignored");
    (void)tell_if_failed(c, "STORAGE", verify(c, &STATE_STORAGE, "it is written again"),
                         "it is written again");
    (void)tell_if_failed(c, "ARCHIVE", archive_file_read(c->fs, 0, &(struct archive_file){0}),
                         "it is written again after the next upload");
    (void)tell_if_failed(c, "TRANSPORT", datadir_read_exposure(c->fs, &exposure),
                         "peers without TLS may need peer.insecure = yes");
}

int state_check_report(struct fs *fs, struct buf *report, struct dkv_error *err)
{
    struct check check = {.fs = fs, .report = report, .err = err};

    check_all(&check);
    return check.status;
}

const char *state_check_repair(struct fs *fs)
{
    struct check check = {.fs = fs};

    check_all(&check);
    return check.corrupted;
}
