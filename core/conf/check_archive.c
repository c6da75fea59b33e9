/* Checks the section [archive].  No message quotes a value, which may be a misplaced secret. */
#include <string.h>

#include "conf/internal.h"

enum { TIMELINE_DIGITS = 32, PASS_OVER_DIGITS_MIN = 12 };

static void refuse(struct conf *conf, const char *name, const char *why)
{
    const struct conf_entry *entry = conf__value(conf, "archive", name);

    conf_error(conf, &entry->items[0].origin, "archive.%s %s", name, why);
    conf->invalid[entry - conf->values] = true;
}

static bool is_section_valid(const struct conf *conf)
{
    for (size_t i = 0; i < conf_schema_count; i++) {
        if (conf->invalid[i] && strcmp(conf_schema[i].section, "archive") == 0)
            return false;
    }
    return true;
}

size_t conf__scheme_len(const char *url)
{
    size_t len = strspn(url, "abcdefghijklmnopqrstuvwxyz0123456789_-");

    return strncmp(url + len, "://", 3) == 0 ? len : 0;
}

static void check_url(struct conf *conf, const char *name, const char *url)
{
    bool is_endpoint = strcmp(name, "endpoint") == 0;

    if (url[0] == '\0')
        return;
    if (strncmp(url, "file:///", 8) != 0 && strpbrk(url, "@?") != NULL)
        refuse(conf, name,
               "has a user or a query; credentials belong in archive.credentials_file or the "
               "environment");
    else if (is_endpoint && conf__scheme_len(url) == 0)
        refuse(conf, name, "has no scheme; write https://HOST or https://HOST:PORT");
    else if (!is_endpoint && (strncmp(url, "http:", 5) == 0 || strncmp(url, "https:", 6) == 0))
        refuse(conf, name, "must be s3://BUCKET/PREFIX; the server belongs in archive.endpoint");
    else if (conf__scheme_len(url) == 0)
        refuse(conf, name, "has no scheme; write s3://BUCKET/PREFIX or file:///DIRECTORY");
}

static void check_file(struct conf *conf, const char *name, const char *path)
{
    if (path[0] != '\0' && path[0] != '/')
        refuse(conf, name, "must be the absolute path of a file");
}

/* Bundles and the chart have if-present, which yields to a backup that has all archived writes. */
static void check_beside_backup(struct conf *conf)
{
    struct settings_archive *s = &conf->settings.archive;

    if (s->restore == SETTINGS_RESTORE_REQUIRED)
        refuse(conf, "restore", "conflicts with backup.restore_from; choose one of them");
    else if (s->restore == SETTINGS_RESTORE_IF_PRESENT)
        s->restore = SETTINGS_RESTORE_WAIT;
    else if (s->restore == SETTINGS_RESTORE_NO)
        conf_warning(
            conf, conf_origin(conf, "archive.restore"),
            "with archive.restore = no, empty nodes start from backup.restore_from even if "
            "the archive is newer; remove both once the cluster serves");
}

static void check_pass_over(struct conf *conf, const struct settings_archive *s)
{
    size_t len = strlen(s->pass_over);

    if (len == 0)
        return;
    if (strspn(s->pass_over, "0123456789abcdef") != len || len < PASS_OVER_DIGITS_MIN ||
        len > TIMELINE_DIGITS)
        refuse(conf, "pass_over", "must be a cluster's identity, or its first 12 digits");
    else if (s->restore != SETTINGS_RESTORE_NO)
        conf_warning(conf, conf_origin(conf, "archive.pass_over"),
                     "archive.pass_over has no effect without archive.restore = no");
}

static void check_together(struct conf *conf)
{
    const struct settings *s = &conf->settings;
    bool restores = settings_restores(s->archive.restore);

    if (s->archive.url[0] == '\0') {
        if (restores)
            refuse(conf, "restore", "needs archive.url");
        return;
    }
    if (s->dev)
        refuse(conf, "url", "cannot be used with --dev, which keeps no log");
    if (s->archive.encrypt && s->archive.key_file[0] == '\0')
        refuse(conf, "url",
               "needs archive.key_file, with a key from 'openssl rand -hex 32', or "
               "archive.encrypt = no");
    if (s->backup.restore_from != NULL && s->backup.restore_from[0] != '\0')
        check_beside_backup(conf);
    else if (s->archive.restore == SETTINGS_RESTORE_WAIT && s->archive.restore_from[0] != '\0')
        conf->settings.archive.restore = SETTINGS_RESTORE_REQUIRED;
    if (!settings_restores(s->archive.restore) && s->archive.restore_from[0] != '\0')
        conf_warning(conf, conf_origin(conf, "archive.restore_from"),
                     "archive.restore_from has no effect with archive.restore = no, or beside "
                     "backup.restore_from");
}

static void derive_source(struct conf *conf, struct settings_archive *s)
{
    const char *from = s->restore_from, *last;
    size_t len = strlen(from);

    s->source_url = len == 0 ? s->url : from;
    s->source_timeline = "";
    if (len > 0 && from[len - 1] == '/')
        len--;
    if (len < TIMELINE_DIGITS + 2)
        return;
    /* What follows two slashes is a bucket, whatever its name looks like. */
    last = from + len - TIMELINE_DIGITS;
    if (last[-1] == '/' && last[-2] != '/' && strspn(last, "0123456789abcdef") == TIMELINE_DIGITS) {
        s->source_url = conf__strndup(conf, from, len - TIMELINE_DIGITS - 1);
        s->source_timeline = conf__strndup(conf, last, TIMELINE_DIGITS);
    }
}

void conf__check_archive(struct conf *conf)
{
    struct settings_archive *s = &conf->settings.archive;

    if (!is_section_valid(conf))
        return;
    check_url(conf, "url", s->url);
    check_url(conf, "endpoint", s->endpoint);
    check_url(conf, "restore_from", s->restore_from);
    check_file(conf, "ca_file", s->ca_file);
    check_file(conf, "credentials_file", s->credentials_file);
    check_file(conf, "key_file", s->key_file);
    check_pass_over(conf, s);
    check_together(conf);
    derive_source(conf, s);
    s->is_on = s->url[0] != '\0' && is_section_valid(conf);
}

static bool names_plugin(const char *url, const char *plugin)
{
    return strncmp(url, plugin, strlen(plugin)) == 0 && url[strlen(plugin)] == ':';
}

void conf__check_archive_section(struct conf *conf, const struct conf_section *section)
{
    const struct settings_archive *s = &conf->settings.archive;

    if (s->is_on && !names_plugin(s->url, section->name) &&
        !names_plugin(s->source_url, section->name))
        conf_warning(conf, &section->origin,
                     "[archive \"%s\"] is not used: archive.url has another scheme", section->name);
}
