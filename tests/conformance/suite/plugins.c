#include "plugins.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "conf/schema.h"
#include "plugin/loader.h"
#include "suite_run.h"

static const char *section;
static char **given;
static int given_count;

/* --- finding them --- */

static void link_installed(void *ctx, const char *name)
{
    char from[4200], to[4200];

    (void)snprintf(from, sizeof(from), "%s/%s.so", plugin_folder(), name);
    (void)snprintf(to, sizeof(to), "%s/%s.so", (const char *)ctx, name);
    if (access(to, F_OK) != 0 && symlink(from, to) != 0)
        fprintf(stderr, "%s: %s\n", to, strerror(errno));
}

/* Gives the name that it has there, or NULL. */
static char *link_file(const char *scratch, const char *path)
{
    char folder[4200], to[4300], *real = realpath(path, NULL), *name;
    const char *slash = real == NULL ? NULL : strrchr(real, '/');
    struct dkv_error err = {0};
    size_t len;

    if (slash == NULL) {
        fprintf(stderr, "%s: %s\n", path, strerror(errno));
        return NULL;
    }
    name = xstrdup(slash + 1);
    len = strlen(name);
    if (len > 3 && strcmp(name + len - 3, ".so") == 0)
        name[len - 3] = '\0';
    (void)snprintf(folder, sizeof(folder), "%s/plugins", scratch);
    (void)snprintf(to, sizeof(to), "%s/%s.so", folder, name);
    if (mkdir(folder, 0700) != 0 || symlink(real, to) != 0) {
        fprintf(stderr, "%s: %s\n", to, strerror(errno));
        free(name);
        free(real);
        return NULL;
    }
    free(real);
    (void)plugin_list(plugin_folder(), link_installed, folder, &err);
    (void)setenv("DKV_PLUGIN_PATH", folder, 1);
    return name;
}

/* "wraps=lmdb" means what "(lmdb)" behind the name does. */
static char *spec_of(const char *name)
{
    char spec[512];

    for (int i = 0; i < given_count; i++)
        if (strncmp(given[i], "wraps=", 6) == 0 && strchr(name, '(') == NULL) {
            (void)snprintf(spec, sizeof(spec), "%s(%s)", name, given[i] + 6);
            return xstrdup(spec);
        }
    return xstrdup(name);
}

/* Loads each plugin of "a(b(c))", and returns the kind of the first, or 0 if that does not load. */
static uint32_t load_chain(void)
{
    char *names = xstrdup(suite.spec), *rest = names, *name;
    uint32_t kind = 0;

    names[strcspn(names, ")")] = '\0';
    while ((name = strsep(&rest, "(")) != NULL) {
        struct plugin plugin = {0};
        struct dkv_error err = {0};
        int status = plugin_load(plugin_folder(), name, 0, &plugin, &err);

        if (name == names && status == DKV_OK)
            kind = plugin.descriptor->kind;
        else if (name == names)
            fprintf(stderr, "%s\n", err.text);
    }
    free(names);
    return kind;
}

struct loaded {
    uint32_t kind, new_threads;
};

static void try_loading(void)
{
    unsigned threads = count_threads();
    struct loaded loaded = {.kind = load_chain()};

    loaded.new_threads = count_threads() - threads;
    run_report(&loaded, sizeof(loaded));
}

/* Loading the libraries here saves each child the time, but a child would lack their threads. */
static uint32_t find_kind(void)
{
    enum { LOAD_SECONDS = 60 };
    struct run_result result;
    struct loaded loaded;

    run_child(try_loading, LOAD_SECONDS, &result);
    if (result.outcome != RUN_OK) {
        fprintf(stderr, "%s: the process that loaded it has failed\n", suite.spec);
        return 0;
    }
    memcpy(&loaded, result.reason, sizeof(loaded));
    return loaded.kind != 0 && loaded.new_threads == 0 ? load_chain() : loaded.kind;
}

const struct suite_kind *plugins_find(const char *scratch, const char *plugin, char **options,
                                      int options_count)
{
    char *name = strchr(plugin, '/') != NULL ? link_file(scratch, plugin) : xstrdup(plugin);
    const struct suite_kind *kind;
    uint32_t number;

    if (name == NULL)
        return NULL;
    given = options;
    given_count = options_count;
    suite.spec = spec_of(name);
    free(name);
    number = find_kind();
    if (number == 0)
        return NULL;
    kind = number == DKV_PLUGIN_TRANSPORT ? &transport_kind
           : number == DKV_PLUGIN_ARCHIVE ? &archive_kind
                                          : &storage_kind;
    section = kind->section;
    return kind;
}

/* --- dkv.conf --- */

static const char stranger[] = "stranger.";
static bool is_stranger;

/* "stranger.cert=x" for "cert=y", or NULL. */
static const char *option_of_stranger(const char *option)
{
    size_t len = strcspn(option, "=") + 1, head = sizeof(stranger) - 1;

    for (int i = 0; i < given_count; i++)
        if (strncmp(given[i], stranger, head) == 0 && strncmp(given[i] + head, option, len) == 0)
            return given[i] + head;
    return NULL;
}

bool suite_be_stranger(bool is)
{
    bool has_some = false;

    for (int i = 0; i < given_count; i++)
        has_some |= strncmp(given[i], stranger, sizeof(stranger) - 1) == 0;
    is_stranger = is && has_some;
    return has_some;
}

static void write_options(FILE *conf, const char *name, bool is_outermost)
{
    size_t len = strlen(name);

    for (int i = 0; i < given_count; i++) {
        const char *option = given[i], *equals = strchr(option, '=');
        const char *dot = memchr(option, '.', (size_t)(equals - option));

        if (dot == NULL && is_outermost && strncmp(option, "wraps=", 6) != 0)
            fprintf(conf, "%s\n",
                    is_stranger && option_of_stranger(option) != NULL ? option_of_stranger(option)
                                                                      : option);
        else if (dot != NULL && (size_t)(dot - option) == len && memcmp(option, name, len) == 0)
            fprintf(conf, "%s\n", dot + 1);
    }
}

/* An option may also be a key of [archive], such as the URL. */
static void write_archive_options(FILE *conf)
{
    fputs("[archive]\nencrypt = no\n", conf);
    for (int i = 0; i < given_count; i++) {
        const char *other = is_stranger ? option_of_stranger(given[i]) : NULL;
        char key[64];

        (void)snprintf(key, sizeof(key), "%.*s", (int)strcspn(given[i], "="), given[i]);
        if (strncmp(key, stranger, sizeof(stranger) - 1) == 0)
            continue;
        if (conf_schema_find("archive", key) != NULL)
            fputs("[archive]\n", conf);
        else
            fprintf(conf, "[archive \"%s\"]\n", suite.spec);
        fprintf(conf, "%s\n", other != NULL ? other : given[i]);
    }
}

/* A section for each link of "a(b(c))". */
void suite_write_conf(const char *line)
{
    char *names = xstrdup(suite.spec), *rest = names, *name;
    FILE *conf = fopen(suite.conf_path, "w");
    bool is_outermost = true;

    if (conf == NULL)
        FAIL("%s: %s", suite.conf_path, strerror(errno));
    fprintf(conf, "[node]\ndata_dir = %s\n", suite.folder);
    /* Both ends of a connection are this node, whose certificate says so. */
    if (strcmp(section, "transport") == 0)
        fprintf(conf, "name = localhost\n");
    names[strcspn(names, ")")] = '\0';
    while ((name = strsep(&rest, "(")) != NULL) {
        fprintf(conf, "\n[%s \"%s\"]\n", section, name);
        if (rest != NULL)
            fprintf(conf, "wraps = %.*s\n", (int)strcspn(rest, "("), rest);
        if (strcmp(section, "archive") == 0)
            write_archive_options(conf);
        else
            write_options(conf, name, is_outermost);
        if (is_outermost && line != NULL)
            fprintf(conf, "%s\n", line);
        is_outermost = false;
    }
    fclose(conf);
    free(names);
}
