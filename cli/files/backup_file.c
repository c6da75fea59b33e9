#include "cli/files/backup_file.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/exit.h"
#include "cli/files/spool.h"
#include "cli/files/stream.h"
#include "cli/term/progress.h"
#include "cli/term/term.h"

enum { READ_BYTES = 256 * 1024 };

int backup_file_refuse_copy(const char *path)
{
    char what[PATH_MAX];

    (void)snprintf(what, sizeof(what), "a copy of %s", input_name(path));
    return spool_report(what);
}

int backup_file_read(FILE *file, const char *path, const struct backup_pass *pass,
                     struct kv_backup_info *info_out)
{
    struct kv_backup_reader *reader = kv_backup_reader_new(pass->each, pass->context);
    struct dkv_error error = {0};
    struct progress progress;
    struct buf piece = {0};
    struct stat facts;
    uint64_t size = 0, total = fstat(fileno(file), &facts) == 0 ? (uint64_t)facts.st_size : 0;
    int status = DKV_OK, exit = CTL_OK;

    /* Standard input may begin anywhere in a file. */
    if (total > 0 && ftello(file) == 0 && !kv_backup_may_have_padding(total))
        kv_backup_reader_skip_sha256(reader);
    if (pass->each != NULL)
        kv_backup_reader_set_frames(reader, KV_BACKUP_DECOMPRESS_FRAMES);
    progress_start(&progress, pass->label, NULL, total);
    while (status == DKV_OK && exit == CTL_OK && !feof(file)) {
        size_t len = fread(buf_reserve(&piece, READ_BYTES), 1, READ_BYTES, file);

        if (ferror(file))
            exit = say_error(CTL_FAILED, "cannot read %s: %s", input_name(path), strerror(errno));
        else if (pass->copy != NULL &&
                 (fwrite(piece.data, 1, len, pass->copy) != len || fflush(pass->copy) != 0))
            exit = backup_file_refuse_copy(path);
        status = kv_backup_read(reader, piece.data, len, &error);
        size += len;
        progress_update(&progress, size);
    }
    progress_finish(&progress);
    if (status == DKV_ECANCELED)
        exit = CTL_FAILED;
    if (exit == CTL_OK &&
        (status != DKV_OK || kv_backup_finish(reader, info_out, &error) != DKV_OK))
        exit = say_error(CTL_FAILED, "%s: %s", input_name(path), error.text);
    kv_backup_reader_free(&reader);
    buf_fini(&piece);
    return exit;
}

int backup_file_rewind(FILE *file, const char *path)
{
    if (fseek(file, 0, SEEK_SET) == 0)
        return CTL_OK;
    return say_error(CTL_USAGE,
                     "%s is a pipe, but a backup is verified before it is sent; save it as a file",
                     input_name(path));
}
