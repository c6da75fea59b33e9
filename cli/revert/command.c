#include "cli/revert/command.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "cli/ctl/target.h"

/* --revision, its number, --only, its list, --leased, both bounds with their flags, --all, --prefix,
 * --, the prefix and NULL. */
enum { FIXED_WORDS = 14 };

static char *copy_text(struct dkv_slice bytes, size_t skipped)
{
    struct buf text = {0};

    if (bytes.len > skipped)
        buf_add(&text, (const char *)bytes.data + skipped, bytes.len - skipped);
    return buf_to_text(&text);
}

static size_t add_bound(const struct ctl *ctl, int flag, const char *word, char **words)
{
    if (!ctl->args.has[flag])
        return 0;
    words[0] = xstrdup(word);
    words[1] = xstrdup(ctl->args.text[flag]);
    return 2;
}

static char *format_command(const struct ctl *ctl, struct dkv_slice prefix, uint64_t revision,
                            const char *only, const struct key_set *excluded, bool is_leased)
{
    size_t names = excluded != NULL ? excluded->names.count : 0, count = 0;
    char **words = (char **)xcalloc(FIXED_WORDS + 2 * names, sizeof(*words));
    char number[24], *line;

    (void)snprintf(number, sizeof(number), "%" PRIu64, revision);
    words[count++] = xstrdup("--revision");
    words[count++] = xstrdup(number);
    if (only != NULL) {
        words[count++] = xstrdup("--only");
        words[count++] = xstrdup(only);
    }
    if (is_leased)
        words[count++] = xstrdup("--leased");
    for (size_t i = 0; i < names; i++) {
        struct dkv_slice key = slice_of_buf(&excluded->names.at[i].text);

        if (!key_begins_with(key, prefix))
            continue;
        /* A name may have matched only the input, which `revert` does not read. */
        words[count++] = xstrdup("--exclude-optional");
        words[count++] = copy_text(key, prefix.len);
    }
    count += add_bound(ctl, FLAG_FROM, "--from", words + count);
    count += add_bound(ctl, FLAG_TO, "--to", words + count);
    if (prefix.len == 0)
        words[count++] = xstrdup("--all");
    words[count++] = xstrdup("--prefix");
    if (slice_begins_with(prefix, "-"))
        words[count++] = xstrdup("--");
    words[count++] = copy_text(prefix, 0);
    line = target_command(ctl, "revert", (const char *const *)words);
    while (count > 0)
        free(words[--count]);
    free((void *)words);
    return line;
}

char *revert_command(const struct ctl *ctl, struct dkv_slice prefix, uint64_t revision,
                     const struct key_set *excluded)
{
    return format_command(ctl, prefix, revision, NULL, excluded, false);
}

char *revert_command_for(const struct ctl *ctl, struct dkv_slice prefix,
                         const struct revisions *revisions, const struct key_set *excluded,
                         bool is_leased)
{
    struct buf only = {0};
    char *line;

    revisions_format(revisions, &only);
    line = format_command(ctl, prefix, revisions->spans.at[0].first - 1, buf_to_text(&only),
                          excluded, is_leased);
    buf_fini(&only);
    return line;
}
