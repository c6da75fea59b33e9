#include "cli/import/advice.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/typed.h"
#include "cli/fields.h"
#include "cli/import/file_name.h"

static bool has_section(const struct source *source)
{
    for (size_t begin = 0, end = 0; begin < source->len; begin = ++end) {
        struct dkv_slice line;

        while (end < source->len && source->text[end] != '\n' && source->text[end] != '\r')
            end++;
        line = typed_trim((struct dkv_slice){source->text + begin, end - begin});
        if (import_begins_section(line) && slice_strip_suffix(&line, "]"))
            return true;
    }
    return false;
}

bool advice_suits_directory(const struct import_reader *reader)
{
    enum file_kind kind = import_kind_of_name(reader->path);

    dkv_assert(reader->source.at == 0);
    return kind == FILE_STRUCTURED || kind == FILE_CONF || has_section(&reader->source);
}

static bool drop_record(struct import_reader *reader, struct dkv_slice key, struct dkv_slice value,
                        uint64_t line)
{
    (void)reader, (void)key, (void)value, (void)line;
    return true;
}

/* Whether the whole lines of the window have records, if `header` is put before them. */
static bool try_format(const struct source *source, const char *header, enum import_format format)
{
    struct import_reader *trial = xcalloc(1, sizeof(*trial));
    const uint8_t *last_end = memrchr(source->text, '\n', source->len);
    bool is_cut = last_end != NULL && (source->raw_len > 0 || !feof(source->file));
    struct buf text = {0};
    FILE *file;
    bool works;

    buf_add_text(&text, header);
    buf_add(&text, source->text, is_cut ? (size_t)(last_end + 1 - source->text) : source->len);
    file = fmemopen(buf_to_text(&text), text.len, "r");
    trial->format = format;
    trial->on_record = drop_record;
    works = file != NULL && import_read(trial, file) && trial->count > 0;
    /* YAML's "db:" passes for a name without a value, and its "host: a" for an assignment. */
    if (trial->warnings[IMPORT_LOSS_BARE_NAME][0] != '\0')
        works &= memmem(text.data, text.len, ": ", 2) == NULL;
    if (file != NULL)
        (void)fclose(file);
    buf_fini(&text);
    free(trial);
    return works;
}

/* The delimiter with which the file is a table that lacks its header, or 0. */
static int find_delimiter(const struct source *source)
{
    char header[] = "key,value\n";

    for (const char *delimiter = IMPORT_CSV_DELIMITERS; *delimiter != '\0'; delimiter++) {
        header[strlen("key")] = *delimiter;
        if (try_format(source, header, IMPORT_CSV))
            return *delimiter;
    }
    return 0;
}

bool advice_refuse_unknown(struct import_reader *reader)
{
    struct source *source = &reader->source;
    bool is_env = try_format(source, "", IMPORT_ENV);
    int delimiter = is_env || advice_suits_directory(reader) ? 0 : find_delimiter(source);

    source_fail(source, 1, "the file %s with a header that has the columns key and value",
                import_kind_of_name(reader->path) == FILE_TABLE
                    ? "does not begin"
                    : "is no JSON, and begins neither with NAME=VALUE nor");
    source->advises_flag |= is_env;
    if (is_env)
        source_extend_error(source, "; if the file has lines NAME=VALUE, add --format env");
    else if (delimiter == '\t')
        source_extend_error(source, "; for TSV, begin it with a line of key, a tab, and value");
    else if (delimiter != 0)
        source_extend_error(source, "; for CSV, begin it with the line key%cvalue", delimiter);
    source_extend_error(source, "; " IMPORT_DIRECTORY_ADVICE);
    return false;
}
