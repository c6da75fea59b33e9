#include "plugin/transport.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/slice.h"
#include "conf/conf.h"
#include "conf/options.h"
#include "plugin/host.h"
#include "plugin/loader.h"

struct transport {
    struct plugin plugin;
    struct dkv_transport *instance;
    struct dkv_host host;
    void *options;
    char *name;
    uint32_t uses;        /* DKV_USE_* */
    char *cluster, *node; /* the configuration may be replaced while the transport lives */
    bool (*is_revoked)(void *ctx, const struct dkv_certificate_id *id);
    void *revoked_ctx;
};

static void free_options(const struct dkv_option *option, void *options)
{
    for (; options != NULL && option != NULL && option->name != NULL; option++) {
        if (option->type == DKV_OPTION_STRING)
            free(*(char **)(void *)((char *)options + option->offset));
    }
    free(options);
}

struct dkv_transport *transport_instance(const struct transport *transport)
{
    return transport->instance;
}

void transport_close(struct transport **transport)
{
    struct transport *t = *transport;

    *transport = NULL;
    if (t == NULL)
        return;
    if (t->instance != NULL)
        t->plugin.transport.close(t->instance);
    if (t->options != NULL)
        free_options(t->plugin.descriptor->options, t->options);
    free(t->cluster);
    free(t->node);
    free(t->name);
    free(t);
}

void transport_set_revocations(struct transport *transport,
                               bool (*is_revoked)(void *ctx, const struct dkv_certificate_id *id),
                               void *ctx)
{
    transport->is_revoked = is_revoked;
    transport->revoked_ctx = ctx;
}

static int ask_revocations(void *ctx, const struct dkv_certificate_id *id)
{
    const struct transport *t = ctx;

    return t->is_revoked != NULL && t->is_revoked(t->revoked_ctx, id);
}

static struct dkv_transport_args args_of(struct transport *t, const void *options)
{
    return (struct dkv_transport_args){.size = sizeof(struct dkv_transport_args),
                                       .uses = t->uses,
                                       .host = &t->host,
                                       .options = options,
                                       .cluster = t->cluster,
                                       .node = t->node,
                                       .is_revoked = ask_revocations,
                                       .revoked_ctx = t};
}

static int open_instance(struct transport *t, struct dkv_error *err)
{
    struct dkv_transport_args args = args_of(t, t->options);
    struct dkv_transport *instance = NULL;
    int status = t->plugin.transport.open(&args, &instance, err);

    if (status != DKV_OK)
        return err != NULL && err->text[0] != '\0'
                   ? status
                   : dkv_error_set(err, status, "open: %s", status_text(status));
    if (instance == NULL)
        return dkv_error_set(err, DKV_EINVAL, "open() succeeded but gave no transport");
    instance->ops = &t->plugin.transport;
    instance->host = &t->host;
    t->instance = instance;
    return DKV_OK;
}

/* Where it is named: for clients, for peers, or for both. */
static const struct conf_origin *origin_of(const struct conf *conf, const char *name)
{
    const struct settings *s = conf_settings(conf);
    const struct conf_origin *origin = conf_origin(conf, "peer.transport");

    if (text_is(s->http.transport, name))
        origin = conf_origin(conf, "http.transport");
    else if (text_is(settings_etcd_transport(s), name))
        origin = conf_origin(conf, "etcd.transport");
    return origin->layer == CONF_DEFAULT ? conf_origin(conf, "transport.plugin") : origin;
}

/* What the plugin has found wrong with its files is an error of the configuration.  If its words begin with
 * "KEY = ", it is that of this line. */
static void report(struct conf *conf, const char *name, int status, const struct dkv_error *err)
{
    const struct conf_section *section = conf_section(conf, "transport", name);
    const char *end = strstr(err->text, " = ");
    const struct conf_item *item;
    char key[64];

    snprintf(key, sizeof(key), "%.*s", end == NULL ? 0 : (int)(end - err->text), err->text);
    item = conf_section_get(section, key);
    conf_file_error(conf, item != NULL ? &item->origin : &section->origin, status,
                    "transport \"%s\": %s", name, err->text);
}

static int fill_options(struct conf *conf, const struct conf_section *section,
                        const struct dkv_plugin *descriptor, void **options_out,
                        struct dkv_error *err)
{
    void *options;
    int status = options_new(conf, section, descriptor, &options, err);

    if (status != DKV_OK) {
        free(options);
        return status;
    }
    /* The texts are those of a configuration, which may be replaced while the transport lives. */
    for (const struct dkv_option *o = descriptor->options; o != NULL && o->name != NULL; o++) {
        char **text = (void *)((char *)options + o->offset);

        if (o->type == DKV_OPTION_STRING && *text != NULL)
            *text = xstrdup(*text);
    }
    *options_out = options;
    return DKV_OK;
}

static int load(struct conf *conf, struct transport *t, struct dkv_error *err)
{
    const struct conf_section *section = conf_section(conf, "transport", t->name);
    const struct conf_item *file = conf_section_get(section, "plugin");
    int status;

    host_init(&t->host, t->name);
    status = plugin_load(conf_plugin_dir(conf), file == NULL ? t->name : file->text,
                         DKV_PLUGIN_TRANSPORT, &t->plugin, err);
    if (status != DKV_OK) {
        conf_file_error(conf, file == NULL ? origin_of(conf, t->name) : &file->origin, status,
                        "transport \"%s\": %s", t->name, err->text);
        return status;
    }
    return fill_options(conf, section, t->plugin.descriptor, &t->options, err);
}

static void DKV_PRINTF(3, 4) say_nothing(void *ctx, int level, const char *fmt, ...)
{
    (void)ctx;
    (void)level;
    (void)fmt;
}

/* transport.plugin names a section for both uses, but a node without a peer port has no peers. */
static uint32_t uses_of(const struct settings *s, const char *name)
{
    if (!text_is(s->http.transport, name) && !text_is(settings_etcd_transport(s), name))
        return text_is(s->peer.transport, name) ? DKV_USE_PEERS : DKV_USE_HTTP | DKV_USE_PEERS;
    if (text_is(s->peer.transport, name) && s->peer.listen.host != NULL)
        return DKV_USE_HTTP | DKV_USE_PEERS;
    return DKV_USE_HTTP;
}

static int load_and_open(struct conf *conf, const char *name, bool is_check,
                         struct transport **transport_out, struct dkv_error *err)
{
    const struct settings *s = conf_settings(conf);
    struct transport *t = xcalloc(1, sizeof(*t));
    int status;

    t->name = xstrdup(name);
    t->uses = uses_of(s, name);
    t->cluster = xstrdup(s->cluster.name == NULL ? "" : s->cluster.name);
    t->node = xstrdup(s->node.name == NULL ? "" : s->node.name);
    status = load(conf, t, err);
    if (status == DKV_OK && is_check)
        t->host.log = say_nothing; /* the log hears it when the transport is opened to be used */
    if (status == DKV_OK) {
        status = open_instance(t, err);
        if (status != DKV_OK && is_check)
            report(conf, name, status, err);
    }
    if (status != DKV_OK) {
        (void)dkv_error_wrap(err, "transport \"%s\"", name);
        transport_close(&t);
        return status;
    }
    *transport_out = t;
    return DKV_OK;
}

int transport_check(struct conf *conf, const char *name, uint32_t *caps_out, struct dkv_error *err)
{
    struct transport *t;
    int status = load_and_open(conf, name, true, &t, err);

    if (status == DKV_OK) {
        *caps_out = t->instance->caps;
        transport_close(&t);
    }
    return status;
}

int transport_open(struct conf *conf, const char *name, struct transport **transport_out,
                   struct dkv_error *err)
{
    return load_and_open(conf, name, false, transport_out, err);
}

bool transport_reloads(const struct transport *transport)
{
    return transport != NULL && transport->plugin.transport.reload != NULL;
}

int transport_reload(struct transport *transport, struct conf *conf, struct dkv_error *err)
{
    const struct dkv_plugin *descriptor = transport->plugin.descriptor;
    struct dkv_transport_args args = args_of(transport, transport->options);
    void *options = NULL;
    int status = DKV_OK;

    if (!transport_reloads(transport))
        return DKV_OK;
    if (conf != NULL) {
        status = fill_options(conf, conf_section(conf, "transport", transport->name), descriptor,
                              &options, err);
        args.options = options;
    }
    if (status == DKV_OK)
        status = transport->plugin.transport.reload(transport->instance, &args, err);
    if (status != DKV_OK) {
        if (options != NULL)
            report(conf, transport->name, status, err);
        free_options(descriptor->options, options);
        return dkv_error_wrap(err, "transport \"%s\"", transport->name);
    }
    if (options != NULL) {
        free_options(descriptor->options, transport->options);
        transport->options = options;
    }
    return DKV_OK;
}
