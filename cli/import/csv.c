/* CSV and TSV after RFC 4180, with the delimiter and the columns that the header shows. */
#include <string.h>
#include <strings.h>

#include "base/text.h"
#include "base/assert.h"
#include "base/typed.h"
#include "cli/fields.h"
#include "cli/import/reader.h"

enum { COLUMNS_MAX = 256, ROW_MAX = IMPORT_VALUE_MAX / 3 * 4 + 64 * 1024, NO_COLUMN = -1 };
enum role { KEY, VALUE, ROLES };

static const char *const role_names[ROLES] = {"key", "value"};

struct header {
    size_t begin, end; /* the offsets of its line, and of the line end */
    uint64_t line;
    char delimiter;
    bool is_padded; /* it has spaces around its delimiters, so the rows may have them too */
    bool has_crlf;  /* it ends with CR or CRLF */
    bool has_title;
    int columns; /* up to the last that has a name */
    int index[ROLES];
    bool is_base64[ROLES];
    int ttl_index;
    const char *repeated;
    struct dkv_slice ignored; /* the name of the first other column */
};

struct cell {
    size_t offset, len;
    bool is_quoted;
};

struct csv {
    struct import_reader *reader;
    struct source *source;
    struct header header;
    uint64_t line; /* where the row begins */
    struct buf text, decoded[ROLES];
    struct cell cells[COLUMNS_MAX];
    int count;
};

/* --- the header --- */

static bool is_named(struct dkv_slice cell, const char *name, const char *suffix)
{
    size_t len = strlen(name);

    return cell.len == len + strlen(suffix) && strncasecmp(cell.data, name, len) == 0 &&
           strncasecmp((const char *)cell.data + len, suffix, cell.len - len) == 0;
}

static struct dkv_slice bare_name(struct dkv_slice cell)
{
    const char *text;

    cell = typed_trim(cell);
    text = cell.data;
    if (cell.len >= 2 && text[0] == '"' && text[cell.len - 1] == '"')
        return typed_trim((struct dkv_slice){text + 1, cell.len - 2});
    return cell;
}

static void add_column(struct header *header, struct dkv_slice cell, int column)
{
    struct dkv_slice name = bare_name(cell);

    if (name.len == 0)
        return;
    header->columns = column + 1;
    header->is_padded |= typed_trim(cell).len != cell.len;
    for (int role = 0; role < ROLES; role++) {
        bool is_base64 = is_named(name, role_names[role], "_b64");

        if (!is_base64 && !is_named(name, role_names[role], ""))
            continue;
        if (header->index[role] != NO_COLUMN)
            header->repeated = role_names[role];
        header->index[role] = column;
        header->is_base64[role] = is_base64;
        return;
    }
    if (is_named(name, "ttl", "")) {
        if (header->ttl_index != NO_COLUMN)
            header->repeated = "ttl";
        header->ttl_index = column;
    } else if (header->ignored.len == 0 && !is_named(name, "revision", "")) {
        header->ignored = name;
    }
}

static bool parse_header(struct dkv_slice line, char delimiter, struct header *header)
{
    const char *text = line.data;
    bool is_quoted = false;
    size_t begin = 0;
    int column = 0;

    *header = (struct header){
        .delimiter = delimiter, .index = {NO_COLUMN, NO_COLUMN}, .ttl_index = NO_COLUMN};
    for (size_t i = 0; i <= line.len && column < COLUMNS_MAX; i++) {
        if (i == line.len || (text[i] == delimiter && !is_quoted)) {
            add_column(header, (struct dkv_slice){text + begin, i - begin}, column++);
            begin = i + 1;
        } else if (text[i] == '"') {
            is_quoted = !is_quoted;
        }
    }
    return header->index[KEY] != NO_COLUMN && header->index[VALUE] != NO_COLUMN;
}

static bool has_content(struct dkv_slice line)
{
    const char *text = line.data;

    if (line.len == 5 && strncasecmp(text, "sep=", 4) == 0)
        return false;
    for (size_t i = 0; i < line.len; i++) {
        if (strchr(",;\t|\" ", text[i]) == NULL)
            return true;
    }
    return false;
}

/* Looks only at the first window of the file. */
static bool find_header(const struct source *source, struct header *header)
{
    const uint8_t *text = source->text;
    bool has_title = false;

    dkv_assert(source->at == 0);
    for (size_t begin = 0, end = 0, line = 1; begin < source->len; begin = ++end, line++) {
        struct dkv_slice row;

        while (end < source->len && text[end] != '\n' && text[end] != '\r')
            end++;
        row = (struct dkv_slice){text + begin, end - begin};
        for (const char *delimiter = IMPORT_CSV_DELIMITERS; *delimiter != '\0'; delimiter++) {
            if (!parse_header(row, *delimiter, header))
                continue;
            header->begin = begin;
            header->end = end;
            header->line = line;
            header->has_crlf = end < source->len && text[end] == '\r';
            header->has_title = has_title;
            return true;
        }
        has_title |= has_content(row);
        end += end + 1 < source->len && text[end] == '\r' && text[end + 1] == '\n';
    }
    return false;
}

bool import_csv_has_header(const struct source *source)
{
    struct header header;

    return find_header(source, &header);
}

/* --- rows --- */

static bool ends_cell(const struct csv *csv, int c)
{
    return c == EOF || c == '\n' || c == '\r' || c == csv->header.delimiter;
}

static bool add_byte(struct csv *csv, int c)
{
    if (c == '\0')
        return source_fail_advising(csv->source, csv->source->line,
                                    SOURCE_NUL_ERROR ", or use value_b64");
    if (csv->text.len >= ROW_MAX)
        return source_fail(csv->source, csv->line,
                           "the row is longer than any value may be; is a quote not closed?");
    buf_add_u8(&csv->text, (uint8_t)c);
    return true;
}

/* An editor that saves with CRLF converts the line breaks within quotes too. */
static int undo_line_end(struct csv *csv)
{
    import_warn(csv->reader, IMPORT_LOSS_LINE_ENDS, csv->line,
                "line breaks within quotes are stored as LF");
    if (source_peek(csv->source) == '\n')
        source_take(csv->source);
    return '\n';
}

static bool read_quoted(struct csv *csv)
{
    struct source *source = csv->source;
    uint64_t line = source->line;

    source_take(source);
    for (;;) {
        int c = source_take(source);

        if (c == EOF)
            return source_fail(source, line, "the quote that opens here is never closed");
        if (c == '"' && source_peek(source) != '"')
            break;
        if (c == '"')
            source_take(source);
        else if (c == '\r' && csv->header.has_crlf)
            c = undo_line_end(csv);
        if (!add_byte(csv, c))
            return false;
    }
    while (source_peek(source) == ' ')
        source_take(source);
    return ends_cell(csv, source_peek(source)) ||
           source_fail(source, line,
                       "text follows a closing quote; within quotes, write \"\" for \"");
}

static bool read_cell(struct csv *csv, struct cell *cell)
{
    struct source *source = csv->source;

    *cell = (struct cell){.offset = csv->text.len};
    while (source_peek(source) == ' ') {
        if (!add_byte(csv, source_take(source)))
            return false;
    }
    if (source_peek(source) == '"') {
        csv->text.len = cell->offset;
        cell->is_quoted = true;
        if (!read_quoted(csv))
            return false;
    }
    while (!ends_cell(csv, source_peek(source))) {
        if (!add_byte(csv, source_take(source)))
            return false;
    }
    cell->len = csv->text.len - cell->offset;
    return true;
}

/* The LF of a CRLF reads as an empty row. */
static bool read_row(struct csv *csv)
{
    csv->line = csv->source->line;
    csv->count = 0;
    buf_reset(&csv->text);
    do {
        if (csv->count == COLUMNS_MAX)
            return source_fail(csv->source, csv->line, "more than %d columns", COLUMNS_MAX);
        if (!read_cell(csv, &csv->cells[csv->count++]))
            return false;
    } while (source_take(csv->source) == csv->header.delimiter);
    return true;
}

static struct dkv_slice text_at(const struct csv *csv, int column)
{
    dkv_assert(column >= 0 && column < csv->count);
    return (struct dkv_slice){(const char *)slice_of_buf(&csv->text).data +
                                  csv->cells[column].offset,
                              csv->cells[column].len};
}

static bool is_blank_from(const struct csv *csv, int column)
{
    for (; column < csv->count; column++) {
        if (typed_trim(text_at(csv, column)).len > 0)
            return false;
    }
    return true;
}

static bool get_field(struct csv *csv, enum role role, struct dkv_slice *field_out)
{
    const char *name = role_names[role];
    int column = csv->header.index[role];
    struct dkv_slice text;

    if (column >= csv->count)
        return source_fail(csv->source, csv->line, "the row has no %s; it should be in column %d",
                           name, column + 1);
    text = text_at(csv, column);
    if (!text_is_utf8(text.data, text.len))
        return source_fail_advising(csv->source, csv->line,
                                    "the %s is not UTF-8; " IMPORT_ENCODING_ADVICE, name);
    if (!csv->cells[column].is_quoted && typed_trim(text).len != text.len) {
        if (!csv->header.is_padded)
            return source_fail(csv->source, csv->line,
                               "the %s begins or ends with white space; remove it, or put the %s "
                               "in quotes to keep it",
                               name, name);
        text = typed_trim(text);
    }
    *field_out = text;
    if (!csv->header.is_base64[role])
        return true;
    if (!import_decode_base64(csv->reader, text, name, csv->line, &csv->decoded[role]))
        return false;
    *field_out = slice_of_buf(&csv->decoded[role]);
    return true;
}

/* A spreadsheet may leave out the empty cells at the end of a row. */
static struct dkv_slice ttl_of_row(const struct csv *csv)
{
    int column = csv->header.ttl_index;

    return column != NO_COLUMN && column < csv->count ? typed_trim(text_at(csv, column))
                                                      : slice_of("");
}

static bool repeats_header(const struct csv *csv)
{
    for (int role = 0; role < ROLES; role++) {
        int column = csv->header.index[role];

        if (column >= csv->count || !is_named(bare_name(text_at(csv, column)), role_names[role],
                                              csv->header.is_base64[role] ? "_b64" : ""))
            return false;
    }
    return true;
}

static bool deliver_row(struct csv *csv)
{
    struct dkv_slice key = {0}, value = {0};

    if (is_blank_from(csv, 0))
        return true;
    if (!is_blank_from(csv, csv->header.columns))
        return source_fail(csv->source, csv->line,
                           "the row has more than the %d columns of the header; put a field that "
                           "contains the delimiter in quotes",
                           csv->header.columns);
    if (repeats_header(csv))
        return source_fail(
            csv->source, csv->line,
            "the row repeats the header; remove it, or use JSON Lines if it is data");
    return get_field(csv, KEY, &key) && get_field(csv, VALUE, &value) &&
           import_set_ttl(csv->reader, ttl_of_row(csv), csv->line) &&
           import_deliver(csv->reader, key, csv->header.is_base64[KEY], value, csv->line);
}

/* Sorting a table moves its header below some of the rows.  A title need not be valid CSV. */
static void mention_rows_above(const struct csv *csv)
{
    const char *text = (const char *)csv->source->text;
    bool is_quoted = false;
    int column = 0;

    for (size_t begin = 0, end = 0; end < csv->header.begin; end++) {
        is_quoted ^= text[end] == '"';
        if (is_quoted || !ends_cell(csv, (uint8_t)text[end]))
            continue;
        if (column == csv->header.index[KEY])
            import_mention(csv->reader, bare_name((struct dkv_slice){text + begin, end - begin}));
        column = text[end] == csv->header.delimiter ? column + 1 : 0;
        begin = end + 1;
    }
}

static bool read_header(struct csv *csv)
{
    const struct header *header = &csv->header;

    if (!find_header(csv->source, &csv->header))
        return source_fail(csv->source, 1,
                           "the table has no header with the columns key and value; add one, such "
                           "as the line key,value");
    if (header->repeated != NULL)
        return source_fail(csv->source, header->line, "the header has two columns for the %s",
                           header->repeated);
    if (header->has_title)
        import_warn(csv->reader, IMPORT_LOSS_TITLE, header->line,
                    "this is the header; the lines above it are not imported");
    if (header->ignored.len > 0)
        import_warn(csv->reader, IMPORT_LOSS_COLUMN, header->line,
                    "only key, value and ttl are imported, not \"%.*s\"", (int)header->ignored.len,
                    (const char *)header->ignored.data);
    mention_rows_above(csv);
    while (csv->source->at < header->end)
        source_take(csv->source);
    return true;
}

bool import_csv(struct import_reader *reader)
{
    struct csv csv = {.reader = reader, .source = &reader->source};
    bool is_good = read_header(&csv);

    while (is_good && source_peek(csv.source) != EOF)
        is_good = read_row(&csv) && deliver_row(&csv);
    buf_fini(&csv.text);
    buf_fini(&csv.decoded[KEY]);
    buf_fini(&csv.decoded[VALUE]);
    return is_good;
}
