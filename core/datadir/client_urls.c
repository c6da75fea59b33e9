#include "datadir/client_urls.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/buf_text.h"
#include "base/limits.h"

enum { ID_DIGITS = 16 };

static bool is_url(const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        if (*at <= ' ' || *at > '~')
            return false;
    }
    return strncmp(text, "http", strlen("http")) == 0;
}

static int write_urls(struct state_file *file, struct fs *fs)
{
    const struct client_urls *urls = container_of(file, struct client_urls, file);

    return state_file_write(fs, file->kind, (const char *)urls->text.data);
}

void client_urls_open(struct client_urls *urls, struct env *env,
                      void (*each)(void *ctx, const struct client_url *url), void *ctx)
{
    enum checksum_result result = CHECKSUM_INTACT;
    struct buf text = {0};
    char *rest, *line;

    *urls = (struct client_urls){.env = env, .file = {.kind = &STATE_URLS, .write = write_urls}};
    if (env->fs != NULL)
        (void)state_file_read(env->fs, &STATE_URLS, &text, &result);
    urls->file.is_dirty = result != CHECKSUM_INTACT;
    rest = buf_to_text(&text);
    buf_add(&urls->text, rest, text.len + 1);
    while ((line = strsep(&rest, "\n")) != NULL && rest != NULL) {
        char *end;
        uint64_t member = strtoull(line, &end, 16);

        if (end - line == ID_DIGITS && *end == ' ' && is_url(end + 1))
            each(ctx, &(struct client_url){member, end + 1});
    }
    buf_fini(&text);
}

void client_urls_store(struct client_urls *urls, const struct client_url *items, size_t count)
{
    struct buf text = {0};

    dkv_assert(count <= MEMBERS_MAX);
    if (urls->file.is_busy || urls->env->fs == NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        if (is_url(items[i].url))
            buf_addf(&text, "%016llx %s\n", (unsigned long long)items[i].member, items[i].url);
    }
    buf_add_u8(&text, 0);
    urls->file.is_dirty |= strcmp((char *)text.data, (char *)urls->text.data) != 0;
    buf_fini(&urls->text);
    urls->text = text;
    if (state_file_is_due(&urls->file, urls->env))
        state_file_submit(&urls->file, urls->env);
}

void client_urls_close(struct client_urls *urls)
{
    buf_fini(&urls->text);
}
