#include "plugin/archive.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/list.h"
#include "base/mem.h"
#include "conf/options.h"
#include "plugin/host.h"
#include "plugin/loader.h"

/* The context of a host is the name that host_init got. */
static bool is_canceled(void *name)
{
    return atomic_load(&container_of(name, struct archive_plugin, name)->is_canceled);
}

static int open_instance(struct archive_plugin *p, const struct settings_archive *s,
                         const char *location, const void *options, struct dkv_error *err)
{
    const struct dkv_archive_args args = {.size = sizeof(args),
                                          .host = &p->host,
                                          .options = options,
                                          .location = location,
                                          .endpoint = s->endpoint,
                                          .region = s->region,
                                          .ca_file = s->ca_file,
                                          .credentials_file = s->credentials_file};
    struct dkv_error found = {0};
    int status = p->ops.open(&args, &p->instance, &found);

    if (status != DKV_OK)
        return dkv_error_set(err, status < 0 ? status : DKV_EIO, "%s",
                             found.text[0] != '\0' ? found.text : status_text(status));
    if (p->instance == NULL)
        return dkv_error_set(err, DKV_EINVAL, "open() succeeded but gave no archive");
    return DKV_OK;
}

int archive_plugin_open(struct conf *conf, const char *url, struct archive_plugin *plugin_out,
                        struct dkv_error *err)
{
    const char *scheme_end = strstr(url, "://");
    struct archive_plugin *p = plugin_out;
    struct plugin *library;
    void *options;
    int status;

    dkv_assert(scheme_end != NULL);
    *p = (struct archive_plugin){0};
    snprintf(p->name, sizeof(p->name), "%.*s", (int)(scheme_end - url), url);
    host_init(&p->host, p->name);
    p->host.is_stopping = is_canceled;
    status = plugin_load(conf_plugin_dir(conf), p->name, DKV_PLUGIN_ARCHIVE, &library, err);
    if (status != DKV_OK)
        return status;
    p->ops = library->archive;
    options = xcalloc(1, library->descriptor->options_size + 1);
    status =
        options_fill(conf, conf_section(conf, "archive", p->name), library->descriptor->options,
                     options, library->descriptor->options_size, err);
    if (status == DKV_OK)
        status = open_instance(p, &conf_settings(conf)->archive, scheme_end + 3, options, err);
    free(options);
    plugin_free(&library);
    return status;
}

void archive_plugin_close(struct archive_plugin *plugin)
{
    plugin->ops.close(plugin->instance);
    plugin->instance = NULL;
}
