#include "datadir/client_urls.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "datadir/internal.h"

#define FILE_NAME "URLS"

enum { ID_DIGITS = 16, TEXT_SIZE = MEMBERS_MAX * 320 };

static bool is_url(const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        if (*at <= ' ' || *at > '~')
            return false;
    }
    return strncmp(text, "http", strlen("http")) == 0;
}

void client_urls_open(struct client_urls *urls, struct env *env,
                      void (*each)(void *ctx, const struct client_url *url), void *ctx)
{
    char text[TEXT_SIZE], *rest = text, *line;

    *urls = (struct client_urls){.env = env};
    if (env->fs == NULL || datadir__read_text(env->fs, FILE_NAME, text, sizeof(text)) != DKV_OK)
        text[0] = '\0';
    buf_add(&urls->text, text, strlen(text) + 1);
    while ((line = strsep(&rest, "\n")) != NULL && rest != NULL) {
        char *end;
        uint64_t member = strtoull(line, &end, 16);

        if (end - line == ID_DIGITS && *end == ' ' && is_url(end + 1))
            each(ctx, &(struct client_url){member, end + 1});
    }
}

static void work(struct env_job *job)
{
    struct client_urls *urls = container_of(job, struct client_urls, job);

    urls->status = datadir__write_text(urls->env->fs, FILE_NAME, (const char *)urls->text.data);
}

static void done(struct env_job *job)
{
    container_of(job, struct client_urls, job)->is_busy = false;
}

void client_urls_store(struct client_urls *urls, const struct client_url *items, size_t count)
{
    struct buf text = {0};

    dkv_assert(count <= MEMBERS_MAX);
    if (urls->is_busy || urls->env->fs == NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        if (is_url(items[i].url))
            buf_addf(&text, "%016llx %s\n", (unsigned long long)items[i].member, items[i].url);
    }
    buf_add_u8(&text, 0);
    urls->is_busy =
        urls->status != DKV_OK || strcmp((char *)text.data, (char *)urls->text.data) != 0;
    buf_fini(&urls->text);
    urls->text = text;
    if (!urls->is_busy)
        return;
    urls->job = (struct env_job){.work = work, .done = done};
    urls->env->ops->submit(urls->env, ENV_QUEUE_BACKGROUND, &urls->job);
}

void client_urls_close(struct client_urls *urls)
{
    buf_fini(&urls->text);
}
