#include "cli/files/manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/slice.h"
#include "cli/fields.h"
#include "kv/txn.h"

#define HEADER "# dkvctl export --dir has written these, and replaces them.\n"

static struct dkv_slice path_at(const struct manifest *manifest, size_t index)
{
    const size_t *starts = manifest->starts.at;
    size_t end = index + 1 < manifest->starts.count ? starts[index + 1] : manifest->text.len;

    return (struct dkv_slice){manifest->text.data + starts[index], end - starts[index] - 1};
}

bool manifest_add(struct manifest *manifest, struct dkv_slice path)
{
    size_t count = manifest->starts.count;

    dkv_assert(slice_find_control(path) == NULL);
    if (count == 0)
        buf_set(&manifest->text, slice_of(HEADER));
    else if (kv_key_compare(path_at(manifest, count - 1), path) >= 0)
        return false;
    ARRAY_PUSH(&manifest->starts, manifest->text.len);
    buf_add(&manifest->text, path.data, path.len);
    buf_add_u8(&manifest->text, '\n');
    manifest->files += !key_is_folder(path);
    return true;
}

bool manifest_has(const struct manifest *manifest, struct dkv_slice path)
{
    for (size_t low = 0, high = manifest->starts.count; low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = kv_key_compare(path_at(manifest, middle), path);

        if (order == 0)
            return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

static bool read_lines(struct manifest *manifest, FILE *file)
{
    char line[PATH_MAX + 1];

    if (fgets(line, sizeof(line), file) == NULL || strcmp(line, HEADER) != 0)
        return false;
    while (fgets(line, sizeof(line), file) != NULL) {
        struct dkv_slice path = slice_of(line);

        if (!slice_strip_suffix(&path, "\n") || slice_find_control(path) != NULL ||
            !manifest_add(manifest, path))
            return false;
    }
    return !ferror(file);
}

bool manifest_read(struct manifest *manifest, int directory)
{
    /* Opening a pipe of that name must not block. */
    int fd = openat(directory, MANIFEST_NAME, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    int error = 0;

    dkv_assert(manifest->starts.count == 0);
    if (file == NULL) {
        if (fd >= 0)
            close(fd);
        return false;
    }
    if (!read_lines(manifest, file))
        error = ferror(file) ? errno : EBADMSG;
    (void)fclose(file);
    errno = error;
    return error == 0;
}

void manifest_fini(struct manifest *manifest)
{
    buf_fini(&manifest->text);
    free(manifest->starts.at);
}
