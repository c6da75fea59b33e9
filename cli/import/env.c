/* Statements NAME=VALUE, as Compose and dotenv libraries read them.  A value may refer to an
 * earlier line, but never to the environment, so that a file means the same on every machine. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "base/typed.h"
#include "cli/fields.h"
#include "cli/import/reader.h"
#include "cli/import/variables.h"

/* The quoting of an export takes less than four bytes for each of a value. */
enum { STATEMENT_MAX = 4 * IMPORT_VALUE_MAX + 64 * 1024 };

/* References can double a value with each line, so a short file could fill the memory. */
enum { EXPANDED_MIB_MAX = 64 };

#define HEX_DIGITS "0123456789abcdefABCDEF"

/* Of the lines so far, outside of quotes.  One CR or CRLF settles it. */
enum line_ends { ENDS_UNKNOWN, ENDS_LF, ENDS_CR };

struct env {
    struct import_reader *reader;
    struct source *source;
    enum line_ends line_ends;

    struct buf text; /* the lines of one statement, with their ends */
    size_t at;
    uint64_t line; /* where the statement begins */
    struct buf name, value;
    struct env_variables variables;
    size_t expanded_bytes; /* of all references in the file */
    const char *objection; /* to a $ of the value, or NULL */
    size_t backticks;      /* of the value, outside single quotes */
    bool is_spaced;        /* A space precedes the =, as is usual in TOML. */
    bool differs_in_toml;  /* The value would be another one there. */
};

/* --- lines and characters --- */

static int byte_at(struct dkv_slice text, size_t at)
{
    return at < text.len ? ((const uint8_t *)text.data)[at] : EOF;
}

static int peek(const struct env *env)
{
    return byte_at(slice_of_buf(&env->text), env->at);
}

static bool ends_line(int c)
{
    return c == EOF || c == '\n' || c == '\r';
}

static bool is_name_character(int c)
{
    return (c < 0x80 && isalnum(c)) || c == '_' || c == '.' || c == '-';
}

static bool begins_variable_name(int c)
{
    return (c < 0x80 && isalpha(c)) || c == '_';
}

/* The length of the space at this offset, or 0.  The libraries take all of Unicode's. */
static size_t space_len(struct dkv_slice text, size_t at)
{
    static const char *const wide_spaces[] = {"\xc2\x85", "\u00a0", "\u1680", "\u2000", "\u2001",
                                              "\u2002",   "\u2003", "\u2004", "\u2005", "\u2006",
                                              "\u2007",   "\u2008", "\u2009", "\u200a", "\u2028",
                                              "\u2029",   "\u202f", "\u205f", "\u3000"};
    int c = byte_at(text, at);

    if (c < 0xc2)
        return c == ' ' || c == '\t' || c == '\v' || c == '\f';
    text = (struct dkv_slice){(const char *)text.data + at, text.len - at};
    for (size_t i = 0; i < sizeof(wide_spaces) / sizeof(wide_spaces[0]); i++) {
        if (slice_begins_with(text, wide_spaces[i]))
            return strlen(wide_spaces[i]);
    }
    return 0;
}

static size_t after_spaces(struct dkv_slice text, size_t at)
{
    for (size_t len; (len = space_len(text, at)) > 0;)
        at += len;
    return at;
}

/* The offset of the name in a statement that begins at `at`. */
static size_t after_export(struct dkv_slice text, size_t at)
{
    size_t end = at + strlen("export"), name = after_spaces(text, end);

    if (name == end || memcmp((const char *)text.data + at, "export", end - at) != 0)
        return at;
    return byte_at(text, name) == '=' ? at : name;
}

/* True if there were any. */
static bool skip_spaces(struct env *env)
{
    size_t begin = env->at;

    env->at = after_spaces(slice_of_buf(&env->text), begin);
    return env->at > begin;
}

static bool is_at_statement_end(const struct env *env)
{
    return ends_line(peek(env)) || peek(env) == '#';
}

static bool add_line(struct env *env)
{
    struct source *source = env->source;

    for (int c; (c = source_take(source)) != EOF;) {
        if (c == '\0')
            return source_fail_advising(source, source->line, SOURCE_NUL_ERROR);
        if (env->text.len >= STATEMENT_MAX)
            return source_fail(source, env->line,
                               "this is longer than any value may be; is a quote not closed?");
        buf_add_u8(&env->text, (uint8_t)c);
        if (c == '\n' || (c == '\r' && source_peek(source) != '\n'))
            break;
    }
    return !source_has_failed(source);
}

static void note_line_end(struct env *env)
{
    struct dkv_slice text = slice_of_buf(&env->text);
    int last = byte_at(text, text.len - 1);

    if (last == '\r' || (last == '\n' && text.len > 1 && byte_at(text, text.len - 2) == '\r'))
        env->line_ends = ENDS_CR;
    else if (last == '\n' && env->line_ends == ENDS_UNKNOWN)
        env->line_ends = ENDS_LF;
}

/* --- values --- */

/* Takes the NAME or {NAME} that follows a $.  The name is empty for any other text. */
static struct dkv_slice take_reference(struct env *env)
{
    struct dkv_slice text = slice_of_buf(&env->text);
    bool has_braces = peek(env) == '{';
    size_t begin = env->at + has_braces, end = begin;

    /* Within braces, a dash begins a default value. */
    for (int c; is_name_character(c = byte_at(text, end)) && c != '-' && (has_braces || c != '.');)
        end++;
    if (!begins_variable_name(byte_at(text, begin)) || (has_braces && byte_at(text, end) != '}'))
        return slice_of("");
    env->at = end + has_braces;
    return (struct dkv_slice){env->text.data + begin, end - begin};
}

/* An error does not show the name, which may be a part of a password. */
static void add_reference(struct env *env)
{
    struct dkv_slice name = take_reference(env), value;
    bool is_first_use;

    if (name.len == 0) {
        env->objection = "a $ that is neither $NAME nor ${NAME}";
    } else if (!env_variables_use(&env->variables, name, &value, &is_first_use)) {
        env->objection = "a variable that no earlier line of this file sets";
    } else {
        env->differs_in_toml |= env->is_spaced;
        env->expanded_bytes += value.len;
        if (env->expanded_bytes <= (size_t)EXPANDED_MIB_MAX << 20)
            buf_add(&env->value, value.data, value.len);
        if (is_first_use && env->reader->on_reference != NULL)
            env->reader->on_reference(env->reader, name);
    }
}

static bool is_at_reference(const struct env *env)
{
    int next = byte_at(slice_of_buf(&env->text), env->at + 1);

    return peek(env) == '$' &&
           (begins_variable_name(next) || next == '{' || next == '(' || next == '$');
}

/* Adds the reference or the byte at the cursor, which is outside single quotes. */
static void add_expandable(struct env *env)
{
    bool is_reference = is_at_reference(env);
    uint8_t c = env->text.data[env->at++];

    if (is_reference) {
        add_reference(env);
        return;
    }
    /* Only some programs take this for an escape outside quotes. */
    if (c == '\\' && is_at_reference(env))
        env->objection = "a backslash before a variable";
    env->backticks += c == '`';
    buf_add_u8(&env->value, c);
}

/* For an unquoted value that was just read.  TOML has no comment within the strings of a list, and
 * needs no space before one. */
static bool has_other_comment_in_toml(struct env *env)
{
    struct dkv_slice text = slice_of_buf(&env->text);
    const char *string = buf_to_text(&env->value);
    size_t number = strspn(string, "+-0123456789_.");
    bool is_cut = byte_at(text, after_spaces(text, env->at)) == '#';

    if (string[0] == '[' || string[0] == '{')
        return (is_cut || strchr(string, '#') != NULL) &&
               strchr("]}", string[env->value.len - 1]) == NULL;
    return env->is_spaced && number > 0 && string[number] == '#';
}

static bool read_unquoted(struct env *env, bool follows_space)
{
    struct dkv_slice text = slice_of_buf(&env->text);
    size_t next = env->at + 1;

    if (peek(env) == '`')
        return source_fail(env->source, env->line,
                           "a backtick is a quote for Node.js, a command for a shell, and text for "
                           "others; put the value in single quotes");
    if (follows_space && peek(env) == '#')
        return ends_line(byte_at(text, next)) || space_len(text, next) > 0 ||
               source_fail(env->source, env->line,
                           "the text from # on may be the value or a comment; put a value in "
                           "quotes, or a space after the # of a comment");
    for (;;) {
        size_t word = after_spaces(text, env->at);

        if (ends_line(byte_at(text, word)) || (word > env->at && byte_at(text, word) == '#'))
            return true;
        while (env->at <= word)
            add_expandable(env);
    }
}

/* Moves past the closing quote, for which it adds lines to the statement. */
static bool skip_quoted(struct env *env)
{
    int quote = peek(env);
    bool is_escaped = false;

    for (env->at++;; env->at++) {
        if (peek(env) == EOF && !add_line(env))
            return false;
        if (peek(env) == EOF)
            return source_fail(env->source, env->line, "the quote that opens here is never closed");
        if (peek(env) == quote && !is_escaped)
            break;
        is_escaped = peek(env) == '\\' && !is_escaped;
    }
    env->at++;
    return true;
}

/* Within single quotes, a backslash escapes only the quote. */
static void add_escape(struct env *env, int quote)
{
    static const char letters[] = "abfnrtv\\\"'$", meanings[] = "\a\b\f\n\r\t\v\\\"'$";
    int next = byte_at(slice_of_buf(&env->text), env->at + 1);
    const char *letter = strchr(letters, next);

    if (quote == '\'' && next == '\\') {
        import_warn(env->reader, IMPORT_LOSS_BACKSLASH, env->line,
                    "%s keeps both backslashes of \\\\ in single quotes, though python-dotenv "
                    "drops one",
                    buf_to_text(&env->name));
        buf_add_text(&env->value, "\\\\");
        env->at += 2;
    } else if (letter != NULL && (quote == '"' || next == quote)) {
        buf_add_u8(&env->value, (uint8_t)meanings[letter - letters]);
        env->at += 2;
    } else {
        env->differs_in_toml |= quote == '"' && tolower(next) == 'u' &&
                                strspn(buf_to_text(&env->text) + env->at + 2, HEX_DIGITS) >= 4;
        buf_add_u8(&env->value, '\\');
        env->at++;
    }
}

/* An editor that saves with CRLF converts the line breaks within quotes too. */
static void add_line_break(struct env *env)
{
    import_warn(env->reader, IMPORT_LOSS_LINE_ENDS, env->line,
                "line breaks within quotes are stored as LF");
    env->at++;
    env->at += peek(env) == '\n';
    buf_add_u8(&env->value, '\n');
}

/* The statement has the closing quote. */
static void add_quoted(struct env *env)
{
    int quote = peek(env);

    for (env->at++; peek(env) != quote;) {
        if (peek(env) == '\\')
            add_escape(env, quote);
        else if (peek(env) == '\r' && env->line_ends != ENDS_LF)
            add_line_break(env);
        else if (quote == '"')
            add_expandable(env);
        else
            buf_add_u8(&env->value, env->text.data[env->at++]);
    }
    env->at++;
}

/* As in a shell, quotes of the other kind continue the value.  An export needs that. */
static bool read_quoted(struct env *env)
{
    size_t begin = env->at, end;

    for (int quote = peek(env); peek(env) == quote; quote = quote == '"' ? '\'' : '"') {
        if (!skip_quoted(env))
            return false;
    }
    end = env->at;
    skip_spaces(env);
    if (!is_at_statement_end(env))
        return source_fail(env->source, env->line,
                           "text follows the closing quote; close each quote, and write a "
                           "backslash before one that is part of the value");
    note_line_end(env);
    for (env->at = begin; env->at < end;)
        add_quoted(env);
    return true;
}

static bool read_value(struct env *env)
{
    bool follows_space = skip_spaces(env), is_quoted = peek(env) == '"' || peek(env) == '\'';

    buf_reset(&env->value);
    env->objection = NULL;
    env->backticks = 0;
    env->differs_in_toml = false;
    if (is_quoted ? !read_quoted(env) : !read_unquoted(env, follows_space))
        return false;
    if (env->reader->is_guessed &&
        (env->differs_in_toml || (!is_quoted && has_other_comment_in_toml(env))))
        return source_fail_advising(env->source, env->line,
                                    "this may be TOML, which dkvctl does not read, and where the "
                                    "value is another one; for a .env file, add --format env");
    if (env->backticks > 1)
        env->objection = "a command in backticks";
    if (env->objection != NULL)
        return source_fail(env->source, env->line,
                           "the value has %s, which dkvctl does not expand; write the result in "
                           "its place, or keep the text by putting the value in single quotes",
                           env->objection);
    if (env->expanded_bytes > (size_t)EXPANDED_MIB_MAX << 20)
        return source_fail(env->source, env->line,
                           "the variables of this file expand to more than %d MiB",
                           EXPANDED_MIB_MAX);
    return text_is_utf8(buf_to_text(&env->value), env->value.len) ||
           source_fail_advising(env->source, env->line,
                                "the value is not UTF-8; " IMPORT_ENCODING_ADVICE);
}

/* --- statements --- */

static bool read_name(struct env *env)
{
    struct dkv_slice text = slice_of_buf(&env->text);

    env->at = after_export(text, env->at);
    if (peek(env) == '\'') {
        for (env->at++; peek(env) != '\'' && !ends_line(peek(env)); env->at++)
            buf_add_u8(&env->name, (uint8_t)peek(env));
        env->at += peek(env) == '\'';
    } else {
        for (; !is_at_statement_end(env) && peek(env) != '=' && space_len(text, env->at) == 0;
             env->at++)
            buf_add_u8(&env->name, (uint8_t)peek(env));
    }
    if (!text_is_utf8(buf_to_text(&env->name), env->name.len))
        return source_fail_advising(env->source, env->line,
                                    "the name is not UTF-8; " IMPORT_ENCODING_ADVICE);
    if (typed_find_invisible(slice_of_buf(&env->name)) != 0)
        return source_fail(env->source, env->line,
                           "the name has the invisible character U+%04" PRIX32 "; remove it",
                           typed_find_invisible(slice_of_buf(&env->name)));
    if (strpbrk(buf_to_text(&env->name), "\";") != NULL)
        return source_fail(env->source, env->line,
                           "expected NAME=VALUE, or a comment that begins with #");
    return true;
}

/* Compose also takes NAME: VALUE. */
static bool take_separator(struct env *env)
{
    bool has_space = skip_spaces(env);

    if (peek(env) == '=') {
        env->reader->has_equals_sign = true;
        env->is_spaced = has_space;
        env->at++;
        return true;
    }
    if (!has_space || env->name.len == 0 || env->name.data[env->name.len - 1] != ':')
        return false;
    env->name.len--;
    return true;
}

/* Compose would take the value from its own environment. */
static bool skip_bare_name(struct env *env)
{
    size_t len = 0;

    while (is_name_character(byte_at(slice_of_buf(&env->name), len)))
        len++;
    if (len == 0 || len < env->name.len || !is_at_statement_end(env))
        return source_fail(env->source, env->line,
                           "expected NAME=VALUE; a value of several lines needs quotes");
    import_warn(env->reader, IMPORT_LOSS_BARE_NAME, env->line,
                "%s has no =, and such names are not imported", buf_to_text(&env->name));
    import_mention(env->reader, slice_of_buf(&env->name));
    return true;
}

static bool read_statement(struct env *env)
{
    buf_reset(&env->text);
    buf_reset(&env->name);
    env->at = 0;
    env->is_spaced = false;
    env->line = env->source->line;
    if (!add_line(env))
        return false;
    skip_spaces(env);
    if (is_at_statement_end(env))
        return true;
    if (!read_name(env))
        return false;
    if (!take_separator(env))
        return skip_bare_name(env);
    if (!read_value(env) || !import_deliver(env->reader, slice_of_buf(&env->name), false,
                                            slice_of_buf(&env->value), env->line))
        return import_blame_key(env->reader, slice_of_buf(&env->name));
    env_variables_set(&env->variables, slice_of_buf(&env->name), slice_of_buf(&env->value));
    return true;
}

bool import_env(struct import_reader *reader)
{
    struct env env = {.reader = reader, .source = &reader->source};

    env_variables_init(&env.variables);
    while (source_peek(env.source) != EOF && read_statement(&env))
        note_line_end(&env);
    env_variables_fini(&env.variables);
    buf_fini(&env.text);
    buf_fini(&env.name);
    buf_fini(&env.value);
    return !source_has_failed(env.source);
}

bool import_env_is_recognized(const struct source *source)
{
    struct dkv_slice text = {source->text, source->len};
    size_t at = after_spaces(text, 0);

    /* Excel writes a line such as sep=; above a table. */
    if (slice_begins_with(text, "sep=") && ends_line(byte_at(text, strlen("sep=;"))))
        return false;
    while (at < text.len && (byte_at(text, at) == '#' || ends_line(byte_at(text, at)))) {
        while (!ends_line(byte_at(text, at)))
            at++;
        at = after_spaces(text, at + 1);
    }
    if (at >= text.len)
        return memchr(text.data, '#', text.len) != NULL;
    at = after_export(text, at);
    if (!begins_variable_name(byte_at(text, at)))
        return false;
    while (is_name_character(byte_at(text, at)))
        at++;
    return byte_at(text, after_spaces(text, at)) == '=';
}
