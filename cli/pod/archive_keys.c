#include "cli/pod/archive_keys.h"

#include <stdlib.h>

#include "archive/store/key_file.h"
#include "base/slice.h"
#include "datadir/datadir.h"
#include "setup/secrets.h"

/* A rotation keeps the old key, so a Secret is outdated if only the volume has both first keys.  The
 * newer one then goes on encrypting, because the older may have leaked. */
static bool merge(struct bundle *secret, const char *kept)
{
    struct bundle own = {0};
    bool is_outdated;

    bundle_set_file(&own, BUNDLE_ARCHIVE_KEY, kept);
    is_outdated = secrets_has_current_key(secret, kept) &&
                  !secrets_has_current_key(&own, secret->files[BUNDLE_ARCHIVE_KEY]);
    if (is_outdated) {
        (void)secrets_add_keys(&own, secret->files[BUNDLE_ARCHIVE_KEY]);
        bundle_set_file(secret, BUNDLE_ARCHIVE_KEY, own.files[BUNDLE_ARCHIVE_KEY]);
    }
    bundle_fini(&own);
    return is_outdated || secrets_add_keys(secret, kept);
}

static int update(const char *path, struct bundle *secret, struct dkv_error *err)
{
    struct file_set files = {.err = err};
    struct envelope_keys keys;
    struct buf kept = {0};
    int status = files_read(path, &kept, err);

    if (status == DKV_OK && merge(secret, buf_to_text(&kept)))
        pod_log("the Secret lacks archive keys that this pod keeps in %s; a new pod needs them, so "
                "put them back as docs/kubernetes.md says",
                path);
    if (status == DKV_OK || status == DKV_ENOENT)
        status = key_file_parse(secret->files[BUNDLE_ARCHIVE_KEY], &keys, err);
    if (status == DKV_OK && !text_is(secret->files[BUNDLE_ARCHIVE_KEY], buf_to_text(&kept))) {
        file_set_stage(&files, path, secret->files[BUNDLE_ARCHIVE_KEY], 0600);
        status = file_set_commit(&files);
    }
    buf_fini(&kept);
    return status;
}

struct path archive_keys_update(void)
{
    const char *mounted = pod_variable("DKV_ARCHIVE_KEY_FILE");
    const char *volume = pod_variable("DKV_NODE_DATA_DIR");
    struct path path = path_format("%s/" DATADIR_ARCHIVE_KEYS, volume), none = {""};
    struct dkv_error err = {0};
    struct bundle secret = {0};

    if (mounted[0] == '\0' || volume[0] == '\0')
        return none;
    secret.files[BUNDLE_ARCHIVE_KEY] = bundle_read_text(mounted);
    if (secret.files[BUNDLE_ARCHIVE_KEY] == NULL)
        pod_log("cannot read the archive's keys from %s", mounted);
    else if (update(path.text, &secret, &err) != DKV_OK)
        pod_log("cannot add the keys of %s to %s: %s", mounted, path.text, err.text);
    bundle_fini(&secret);
    return path_exists(path.text) ? path : none;
}
