#include "datadir/certificates_file.h"

#include "base/file.h"
#include "datadir/internal.h"

#define FILE_NAME "CERTIFICATES"

int certificates_file_read(struct fs *fs, size_t len_max, struct buf *to, struct dkv_error *err)
{
    int status = file_read_path(fs, FILE_NAME, 0, len_max, to, err);

    return status == DKV_ENOENT ? DKV_OK : status;
}

int certificates_file_write(struct fs *fs, const char *text)
{
    return datadir__write_text(fs, FILE_NAME, text);
}
