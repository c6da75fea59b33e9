#include "cli/import/input.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/mem.h"
#include "cli/ctl/ctl.h"
#include "cli/files/spool.h"
#include "cli/files/stream.h"
#include "cli/import/directory.h"

struct reading {
    const struct args *args;
    struct import_input *input;
    bool is_directory;
    struct import_reader reader;
    int spool_error;
    struct buf key; /* with --prefix */
    uint64_t folder_markers;
    uint64_t prefixed;      /* keys that began with --prefix already */
    uint64_t error_members; /* keys that are named like the parts of a server's error */
    bool has_error_status;
    struct progress progress;
};

static bool fail_spool(struct reading *r)
{
    r->spool_error = errno;
    return source_fail(&r->reader.source, 0, "%s", spool_describe("its keys").text);
}

static bool begins_with_error_status(struct dkv_slice text)
{
    const uint8_t *bytes = text.data;

    return (text.len == 3 || (text.len > 3 && bytes[3] == ' ')) &&
           (bytes[0] == '4' || bytes[0] == '5') && isdigit(bytes[1]) && isdigit(bytes[2]);
}

/* Git hosts answer "404: Not Found" or {"message":"404 Not Found"}, and both are valid settings. */
static void note_server_error(struct reading *r, struct dkv_slice key, struct dkv_slice value)
{
    static const char *const names[] = {"code", "documentation_url", "error", "message", "status"};

    if (r->reader.format == IMPORT_ENV && begins_with_error_status(key)) {
        r->error_members++;
        r->has_error_status = true;
    }
    if (r->reader.format != IMPORT_JSON)
        return;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        r->error_members += slice_is(key, names[i]);
    r->has_error_status |= begins_with_error_status(value);
}

static bool on_record(struct import_reader *reader, struct dkv_slice key, struct dkv_slice value,
                      uint64_t line)
{
    struct reading *r = reader->context;

    note_server_error(r, key, value);
    if (reader->has_prefix) {
        r->prefixed += slice_begins_with(key, r->args->text[FLAG_ADD_PREFIX]);
        buf_reset(&r->key);
        buf_add_text(&r->key, r->args->text[FLAG_ADD_PREFIX]);
        buf_add(&r->key, key.data, key.len);
        key = slice_of_buf(&r->key);
    }
    if (key.len > IMPORT_KEY_MAX)
        return source_fail(&reader->source, line,
                           "with --prefix the key has %zu bytes; no cluster takes more than %d",
                           key.len, IMPORT_KEY_MAX);
    r->folder_markers += key_is_folder_marker(key, value.len);
    progress_update(&r->progress, reader->source.bytes_read);
    return records_add(&r->input->records, key, value, line) || fail_spool(r);
}

static bool read_records(struct reading *r, FILE *file)
{
    struct records *records = &r->input->records;

    if (r->args->has[FLAG_DRY_RUN])
        return import_read(&r->reader, file);
    records->spool = spool_open();
    if (records->spool == NULL)
        return fail_spool(r);
    if (r->is_directory ? !import_directory(&r->reader, r->args->operands[0])
                        : !import_read(&r->reader, file))
        return false;
    return fflush(records->spool) == 0 || fail_spool(r);
}

static void warn(const struct reading *r)
{
    const struct import_reader *reader = &r->reader;
    const char *name = r->input->records.name;
    bool has_settings =
        r->is_directory || reader->format == IMPORT_ENV || reader->format == IMPORT_JSON;

    if (reader->count > 0 && reader->advice != NULL)
        say_warning("%s is read as a table; %s", name, reader->advice);
    for (int i = 0; i < IMPORT_LOSS_COUNT; i++) {
        if (reader->warnings[i][0] != '\0')
            say_warning("%s: %s", name, reader->warnings[i]);
    }
    if (r->prefixed > 0 && r->prefixed == reader->count)
        say_warning("the keys of %s begin with the prefix already, and get it twice, as in "
                    "\"%.*s\"; \"dkvctl export --format json\" leaves it out",
                    name, (int)r->key.len, (const char *)r->key.data);
    if (has_settings && r->key.len > 0 && !key_is_folder(slice_of(r->args->text[FLAG_ADD_PREFIX])))
        say_warning("the prefix does not end with a slash, so the keys are named like \"%.*s\"",
                    (int)r->key.len, (const char *)r->key.data);
}

static int check_content(const struct reading *r)
{
    const struct records *records = &r->input->records;
    const char *advice = r->reader.advice != NULL ? r->reader.advice : "";
    const char *separator = advice[0] != '\0' ? "; " : "";

    if (r->reader.format == IMPORT_ETCD && records->longest_value.value_len == 0 &&
        r->args->number[FLAG_FORMAT] == IMPORT_AUTO)
        return say_error(CTL_FAILED,
                         "%s has no values, as with --keys-only; add --format etcd to "
                         "import empty values\nNothing was written.",
                         records->name);
    if (records->count == r->folder_markers && r->input->needs_keys)
        return say_error(CTL_FAILED, "%s has no keys%s%s\nNothing was written.", records->name,
                         separator, advice);
    if (r->args->has[FLAG_PRUNE] && r->has_error_status && r->error_members == records->count)
        return say_error(CTL_FAILED,
                         "%s looks like a server's error; if it has settings, leave out --prune\n"
                         "Nothing was written.",
                         records->name);
    if (records->count == 0)
        say_warning("%s has no keys%s%s", records->name, separator, advice);
    warn(r);
    return CTL_OK;
}

static int read_file(struct reading *r, FILE *file)
{
    struct stat facts = {0};
    bool is_good;

    (void)fstat(fileno(file), &facts);
    r->is_directory = r->input->takes_directory && file != stdin && S_ISDIR(facts.st_mode);
    if (r->is_directory && (r->reader.format != IMPORT_AUTO || r->reader.encoding != NULL))
        return say_error(CTL_USAGE, "each file of a directory is one value with its exact bytes; "
                                    "leave out --format and --encoding");
    progress_start(&r->progress, "Checking", NULL, r->is_directory ? 0 : (uint64_t)facts.st_size);
    is_good = read_records(r, file);
    progress_finish(&r->progress);
    if (!is_good)
        return say_error(exit_of_errno(r->spool_error), "%s: %s\nNothing was written.",
                         r->input->records.name, r->reader.source.error);
    return check_content(r);
}

int import_input_read(struct import_input *input, const struct args *args)
{
    const char *prefix = args->text[FLAG_ADD_PREFIX];
    struct reading *r;
    FILE *file;
    int exit;

    if (prefix != NULL && slice_find_control(slice_of(prefix)) != NULL)
        return say_error(CTL_USAGE, "--prefix has a control character");
    file = input_open(args->operands[0]);
    if (file == NULL)
        return CTL_FAILED;
    input->records.name = input_name(args->operands[0]);
    r = xcalloc(1, sizeof(*r));
    r->args = args;
    r->input = input;
    r->reader.format = (enum import_format)args->number[FLAG_FORMAT];
    r->reader.encoding = args->text[FLAG_ENCODING];
    r->reader.has_prefix = prefix != NULL;
    r->reader.on_record = on_record;
    r->reader.context = r;
    exit = read_file(r, file);
    input->format = r->reader.format;
    input_close(file);
    buf_fini(&r->key);
    free(r);
    return exit;
}
