#include "cli/export/env.h"

#include <string.h>

#include "base/slice.h"
#include "base/text.h"
#include "base/typed.h"
#include "cli/settings/variable.h"

static bool is_one_of(uint8_t c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static bool has(struct dkv_slice text, char c)
{
    return text.len > 0 && memchr(text.data, c, text.len) != NULL;
}

static bool has_any(struct dkv_slice text, const char *set)
{
    while (*set != '\0' && !has(text, *set))
        set++;
    return *set != '\0';
}

static bool contains(struct dkv_slice text, const char *part)
{
    return text.len > 0 && memmem(text.data, text.len, part, strlen(part)) != NULL;
}

static bool ends_with_backslash(struct dkv_slice text)
{
    return text.len > 0 && ((const char *)text.data)[text.len - 1] == '\\';
}

static bool belongs_to_shell(struct dkv_slice name)
{
    /* clang-format off */
    static const char *const names[] = {
        /* These are read-only, or the shell replaces their values. */
        "_", "BASHOPTS", "DIRSTACK", "EPOCHREALTIME", "EPOCHSECONDS", "EUID", "FUNCNAME", "GROUPS",
        "LINENO", "PIPESTATUS", "PPID", "SHELLOPTS", "UID",
        /* bash evaluates these as arithmetic, which can run commands. */
        "BASHPID", "HISTCMD", "MAILCHECK", "OPTIND", "RANDOM", "SECONDS", "SRANDOM",
        /* These are expanded or run for a prompt or a trace. */
        "MAILPATH", "PROMPT_COMMAND", "PS0", "PS1", "PS2", "PS4",
        /* This truncates the user's history file. */
        "HISTFILESIZE"};
    /* clang-format on */

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (slice_is(name, names[i]))
            return true;
    }
    return slice_begins_with(name, "BASH_");
}

/* Within single quotes, dotenv libraries take \\ and \' for escapes, but a shell does not. */
static bool fits_single_quotes(struct dkv_slice value)
{
    return !has(value, '\'') && !ends_with_backslash(value) && !contains(value, "\\\\");
}

/* Only a shell takes \` for an escape, so backticks stand between single quotes instead. */
static void add_double_quoted(struct buf *to, struct dkv_slice value)
{
    const uint8_t *bytes = value.data;

    buf_add_u8(to, '"');
    for (size_t i = 0; i < value.len; i++) {
        if (bytes[i] == '`' && (i == 0 || bytes[i - 1] != '`'))
            buf_add_text(to, "\"'");
        if (is_one_of(bytes[i], "\"$\\"))
            buf_add_u8(to, '\\');
        buf_add_u8(to, bytes[i]);
        if (bytes[i] == '`' && (i + 1 == value.len || bytes[i + 1] != '`'))
            buf_add_text(to, "'\"");
    }
    buf_add_u8(to, '"');
}

/* bash expands {a,b} and {1..3} once a script puts "export" before the line. */
static bool may_expand_braces(struct dkv_slice value)
{
    return has(value, '{') && (has(value, ',') || contains(value, ".."));
}

/* An assignment expands no patterns.  At its start and after a colon it expands ~, and in zsh also
 * =.  Other readers trim what cannot be seen, and Node.js cuts a bare value at #. */
bool export_env_needs_quotes(struct dkv_slice value)
{
    if (slice_begins_with(value, "~") || contains(value, ":~") || slice_begins_with(value, "=") ||
        contains(value, ":=") || may_expand_braces(value))
        return true;
    return has_any(value, " \"#$&'();<>\\`|") || slice_find_control(value) != NULL ||
           typed_find_invisible(value) != 0;
}

static void add_value(struct buf *to, struct dkv_slice value)
{
    if (!export_env_needs_quotes(value)) {
        buf_add(to, value.data, value.len);
    } else if (fits_single_quotes(value)) {
        buf_add_u8(to, '\'');
        buf_add(to, value.data, value.len);
        buf_add_u8(to, '\'');
    } else {
        add_double_quoted(to, value);
    }
}

const char *export_env_add(struct buf *to, struct dkv_slice name, struct dkv_slice value)
{
    if (name.len == 0)
        return "without the prefix, its name is empty";
    if (!variable_is_valid(name))
        return "the name of a variable has only letters, digits and _, and no digit first";
    if (belongs_to_shell(name))
        return "a shell would refuse, change or run the value of this variable";
    if (has(value, '\0') || !text_is_utf8(value.data, value.len))
        return "its value is binary";
    buf_add(to, name.data, name.len);
    buf_add_u8(to, '=');
    add_value(to, value);
    buf_add_u8(to, '\n');
    return NULL;
}

bool export_env_is_portable(struct dkv_slice value)
{
    /* python-dotenv converts line ends and expands ${NAME}, even within single quotes. */
    if (has(value, '\r') || contains(value, "${"))
        return false;
    /* Within double quotes, each library knows other escapes. */
    return fits_single_quotes(value) || !has_any(value, "\"$\\`");
}
