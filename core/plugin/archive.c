#include "plugin/archive.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/list.h"
#include "conf/options.h"
#include "plugin/host.h"
#include "plugin/loader.h"

/* The context of a host is the name that host_init got. */
static bool is_canceled(void *name)
{
    return atomic_load(&container_of(name, struct archive_plugin, name)->is_canceled);
}

int archive_plugin_load(struct conf *conf, const char *url, struct archive_plugin *plugin_out,
                        struct dkv_error *err)
{
    const struct settings_archive *s = &conf_settings(conf)->archive;
    const char *scheme_end = strstr(url, "://");
    struct archive_plugin *p = plugin_out;
    struct plugin library;
    int status;

    dkv_assert(scheme_end != NULL);
    *p = (struct archive_plugin){0};
    snprintf(p->name, sizeof(p->name), "%.*s", (int)(scheme_end - url), url);
    host_init(&p->host, p->name);
    p->host.is_stopping = is_canceled;
    status = plugin_load(conf_plugin_dir(conf), p->name, DKV_PLUGIN_ARCHIVE, &library, err);
    if (status != DKV_OK)
        return status;
    p->ops = library.archive;
    status = options_new(conf, conf_section(conf, "archive", p->name), library.descriptor,
                         &p->options, err);
    p->args = (struct dkv_archive_args){.size = sizeof(p->args),
                                        .host = &p->host,
                                        .options = p->options,
                                        .location = scheme_end + 3,
                                        .endpoint = s->endpoint,
                                        .region = s->region,
                                        .ca_file = s->ca_file,
                                        .credentials_file = s->credentials_file};
    return status;
}

int archive_plugin_open(struct archive_plugin *plugin, struct dkv_error *err)
{
    struct dkv_archive *instance = NULL;
    struct dkv_error found = {0};
    int status;

    dkv_assert(plugin->instance == NULL);
    status = plugin->ops.open(&plugin->args, &instance, &found);
    /* These statuses would pass for the state of an object. */
    if (status > DKV_OK || status == DKV_ENOENT || status == DKV_ECORRUPT || status == DKV_ENOTSUP)
        status = status == DKV_ENOENT ? DKV_EUNAVAIL : DKV_EINVAL;
    if (status != DKV_OK)
        return dkv_error_set(err, status, "%.*s", (int)sizeof(found.text) - 1,
                             found.text[0] != '\0' ? found.text : status_text(status));
    if (instance == NULL)
        return dkv_error_set(err, DKV_EINVAL, "open() succeeded but gave no archive");
    plugin->instance = instance;
    return DKV_OK;
}

void archive_plugin_close(struct archive_plugin *plugin)
{
    if (plugin->instance != NULL)
        plugin->ops.close(plugin->instance);
    free(plugin->options);
    plugin->instance = NULL;
    plugin->options = NULL;
}
