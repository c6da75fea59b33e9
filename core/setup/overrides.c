/* Finds the settings that keep a node from using its bundle's files. */
#include <stdlib.h>
#include <string.h>

#include "base/slice.h"
#include "setup/internal.h"

/* The operator's own file may link to the bundle's, or hold its content among more. */
static bool leads_to(const struct setup *s, const char *path, enum bundle_file file)
{
    struct buf found = {0};
    bool is_there = path != NULL && files_read(path, &found, NULL) == DKV_OK &&
                    strstr(buf_to_text(&found), s->bundle.files[file]) != NULL;

    buf_fini(&found);
    return is_there;
}

static void warn(const struct setup *s, const struct conf_origin *origin, const char *key,
                 enum bundle_file file)
{
    struct path place = origin != NULL && origin->name != NULL
                            ? path_format("%s:%u", origin->name, origin->line)
                            : setup__path(s, BUNDLE_CONF);

    fprintf(stderr, "dkvd: warning: %s: %s does not use the bundle's %s\n", place.text, key,
            bundle_file_names[file]);
}

static bool check_option(const struct setup *s, const struct conf_section *section, const char *key,
                         enum bundle_file file)
{
    const struct conf_item *item = conf_section_get(section, key);

    if (item != NULL && leads_to(s, item->text, file))
        return true;
    warn(s, item != NULL ? &item->origin : NULL,
         path_format("transport.%s.%s", section->name, key).text, file);
    return false;
}

/* Clients may well get a public CA's certificate, so that is only worth a warning. */
static void check_listener(const struct setup *s, struct conf *conf, const char *transport)
{
    if (transport != NULL && !text_is(transport, conf_settings(conf)->peer.transport))
        (void)check_option(s, conf_section(conf, "transport", transport), "cert",
                           BUNDLE_CERTIFICATE);
}

/* A secret of the operator's own is a choice, but a copy of a retired one undoes a rotation. */
static bool check_secret(const struct setup *s, struct conf *conf, const char *key,
                         const char *path, enum lineage_kind kind)
{
    char *text = bundle_read_text(path);
    bool is_retired = secrets_is_retired(&s->bundle, kind, text);

    free(text);
    if (is_retired || !leads_to(s, path, secret_kinds[kind].file))
        warn(s, conf_origin(conf, key), key, secret_kinds[kind].file);
    if (is_retired)
        fprintf(stderr, "dkvd: %s has a retired %s\n", path, secret_kinds[kind].name);
    return !is_retired;
}

static bool check_conf(const struct setup *s, struct conf *conf)
{
    const struct settings *settings = conf_settings(conf);
    const struct conf_section *peer = conf_section(conf, "transport", settings->peer.transport);
    bool has_certificate = check_option(s, peer, "cert", BUNDLE_CERTIFICATE);
    bool has_ca = check_option(s, peer, "ca", BUNDLE_CA);
    bool has_crl = check_option(s, peer, "crl", BUNDLE_CRL);
    bool has_token, has_key = true;

    if (conf_section_get(peer, "client_ca") != NULL)
        (void)check_option(s, peer, "client_ca", BUNDLE_CA);
    check_listener(s, conf, settings->http.transport);
    if (settings->etcd.listen.count > 0 &&
        !text_is(settings->etcd.transport, settings->http.transport))
        check_listener(s, conf, settings->etcd.transport);
    has_token =
        check_secret(s, conf, "access.token_file", settings->access.token_file, LINEAGE_TOKEN);
    if (settings->archive.is_on && s->bundle.files[BUNDLE_ARCHIVE_KEY] != NULL)
        has_key =
            check_secret(s, conf, "archive.key_file", settings->archive.key_file, LINEAGE_KEY);
    return has_certificate && has_ca && has_crl && has_token && has_key;
}

int setup__check_overrides(const struct setup *s)
{
    struct conf *conf = setup__load_conf(setup__path(s, BUNDLE_CONF).text, NULL, 0);
    bool is_used;

    (void)fflush(stdout);
    if (conf_failed(conf))
        conf_report(conf, stderr);
    is_used = !conf_failed(conf) && check_conf(s, conf);
    conf_free(&conf);
    /* A first bundle has set the node up in any case, and each start of a container installs one. */
    if (is_used || s->is_first)
        return EXIT_CODE_OK;
    return setup__refuse(EXIT_CODE_CONFIG,
                         "the bundle's files are installed, but the node does not use them all; "
                         "correct the settings above, and repeat this command");
}
