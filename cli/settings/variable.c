#include "cli/settings/variable.h"

#include <ctype.h>

#include "base/assert.h"
#include "base/slice.h"
#include "base/utf8.h"

static bool is_word_character(uint8_t c)
{
    return c == '_' || (isascii(c) && isalnum(c));
}

bool variable_is_valid(struct dkv_slice name)
{
    const uint8_t *bytes = name.data;

    for (size_t i = 0; i < name.len; i++) {
        if (!is_word_character(bytes[i]))
            return false;
    }
    return name.len > 0 && !isdigit(bytes[0]);
}

void variable_of_name(struct buf *to, struct dkv_slice name)
{
    const uint8_t *bytes = name.data;

    dkv_assert(name.len > 0);
    if (variable_is_valid(name)) {
        buf_set(to, name);
        return;
    }
    buf_set(to, slice_of(isdigit(bytes[0]) ? "_" : ""));
    for (size_t at = 0; at < name.len;) {
        size_t len = utf8_len(bytes + at, name.len - at);

        buf_add_u8(to, is_word_character(bytes[at]) ? (uint8_t)toupper(bytes[at]) : '_');
        at += len > 0 ? len : 1;
    }
}

bool variable_runs_code(const char *variable, const char *value)
{
    /* clang-format off */
    static const char *const names[] = {
        /* These steer the loader and the C library.  Applications use other names with LD_. */
        "GCONV_PATH", "GLIBC_TUNABLES", "LD_AUDIT", "LD_DEBUG", "LD_DEBUG_OUTPUT", "LD_DYNAMIC_WEAK",
        "LD_LIBRARY_PATH", "LD_ORIGIN_PATH", "LD_PRELOAD", "LD_PROFILE", "LD_PROFILE_OUTPUT",
        "LD_TRACE_LOADED_OBJECTS",
        /* These choose the programs and scripts that a shell runs. */
        "BASHOPTS", "CDPATH", "FPATH", "IFS", "PATH", "SHELLOPTS", "ZDOTDIR",
        /* These are expanded or run for a prompt or a trace. */
        "MAILPATH", "PROMPT_COMMAND", "PS0", "PS1", "PS2", "PS4"};
    /* clang-format on */

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(variable, names[i]) == 0)
            return true;
    }
    /* An interactive shell expands ENV and runs that file, but ENV=production is a usual setting. */
    if (strcmp(variable, "ENV") == 0)
        return strpbrk(value, "/$`") != NULL;
    return slice_begins_with(slice_of(variable), "BASH_");
}
