/* Configuration: reads dkv.conf, conf.d, the environment and the command line, checks all of it and
 * gives plain settings.
 *
 * Used at start, on the main thread, and by SIGHUP beside it: a conf belongs to one thread at a time,
 * and nothing is shared between two.  Opens no data (find_name asks the caller), never resolves a name,
 * never stops at the first mistake: everything wrong is collected, each with the place where it stands,
 * and conf_report prints it.  Whoever checks more (the plugin loader, the node) adds to the same
 * list with conf_error, then all errors come out together. */
#ifndef CONF_CONF_H
#define CONF_CONF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "conf/settings.h"
#include "dkv/types.h"

struct conf;

/* From weak to strong. */
enum conf_layer { CONF_DEFAULT, CONF_PRESET, CONF_FILE, CONF_ENVIRONMENT, CONF_COMMAND_LINE };

/* Where a value came from.  The texts belong to the conf. */
struct conf_origin {
    enum conf_layer layer;
    const char *name;      /* path, variable, "--set"; NULL for a default */
    unsigned line, column; /* from 1; 0 outside files and where a whole file is meant */
};

struct conf_item {
    const char *text;
    struct conf_origin origin;
    const char *file; /* The path of the file that holds the text; NULL if none does. */
    bool is_literal;  /* in double quotes, or the content of a file */
    bool
        is_refused; /* a typo in it has been reported; further errors would only follow from that */
};

struct conf_entry {
    const char *key;
    struct conf_origin origin; /* of the key */
    struct conf_item *items;   /* one, or more if it was written as a list */
    size_t count;
    size_t capacity;     /* of items; 0: just count */
    const char *comment; /* the rest of its line, from the # or ;; NULL if there is none */
};

/* [storage "lmdb"]: the options of one plugin, not yet checked; see conf/options.h. */
struct conf_section {
    const char *kind; /* "storage", "transport" or "archive" */
    const char *name;
    struct conf_origin origin;
    struct conf_entry *entries;
    size_t count;
    const struct dkv_option *table; /* of its plugin, once options_new has seen it */
};

/* All borrowed during conf_load. */
struct conf_input {
    const char *path;        /* main file, NULL for none; conf.d beside it is read too */
    bool path_may_be_absent; /* the default path, and the user did not name it */
    bool dev;
    const char *const *environment; /* as environ; NULL for none */
    const char *const *sets;        /* section.key=value each */
    size_t sets_count;
    /* The name that a data directory was set up with, false if it has none yet.  It is what node.name is
     * if nobody says; NULL: not asked. */
    bool (*find_name)(const char *data_dir, char *name_out, size_t size);
    const char *host_name; /* and where there is none; NULL asks the system */
    /* The default of peer.listen depends on it; NULL: not asked. */
    void (*find_history)(const char *data_dir, struct conf_history *history_out);
    /* With peer.insecure, the host on which a node with the address `own` listens by default.  The
     * result NULL, or no function, stands for all addresses. */
    const char *(*find_peer_host)(const struct settings *settings, const struct conf_address *own);
    /* Whether the etcd.listen that --dev has set can be used; if not, it is unset.  NULL: it can. */
    bool (*can_serve_dev_etcd)(const struct settings *settings);
    uint64_t memory_limit_bytes; /* The default sizes of buffers depend on it; 0: none. */
};

/* Gives a conf, freed by conf_free, also when there are errors; conf_failed tells. */
struct conf *conf_load(const struct conf_input *input);
void conf_free(struct conf **conf);

bool conf_failed(const struct conf *conf);
/* Prints all errors and warnings as file:line:column, in the order of the files, and a closing
 * count; nothing if there are none. */
void conf_report(struct conf *conf, FILE *to);

/* Complete only if !conf_failed. */
const struct settings *conf_settings(const struct conf *conf);

/* The plugin's section; an empty one if the user wrote none.  Borrowed from conf. */
const struct conf_section *conf_section(struct conf *conf, const char *kind, const char *name);
/* The last value of a key, NULL if absent. */
const struct conf_item *conf_section_get(const struct conf_section *section, const char *key);
/* Origin of a key of the table such as "storage.plugin". */
const struct conf_origin *conf_origin(const struct conf *conf, const char *key);
/* False if an error was found in the value of this key. */
bool conf_is_valid(const struct conf *conf, const char *key);

enum { CONF_FOLDERS_MAX = 64 };

/* An option with DKV_OPTION_FOLDER that the user has set. */
struct conf_folder {
    const struct conf_section *section;
    const struct conf_entry *entry;
};
/* A reload loads no plugins, so its dump needs the sections' tables from the start. */
void conf_inherit_tables(struct conf *conf, const struct conf *old);
/* Those that options_new has seen; NULL after the last. */
const struct conf_folder *conf_folder_at(const struct conf *conf, size_t i);

void conf_error(struct conf *conf, const struct conf_origin *origin, const char *fmt, ...)
    DKV_PRINTF(3, 4);
/* Unless the same place has an error already.  Another program may still write the file if the status
 * is DKV_EUNAVAIL, change its owner or mode if DKV_EPERM, or mount the plugins if DKV_ENOENT. */
void conf_file_error(struct conf *conf, const struct conf_origin *origin, int status,
                     const char *fmt, ...) DKV_PRINTF(4, 5);
/* Whether all errors may pass without an edit; then `why` has the first.  Permissions and plugins
 * count only for a node with data, because those of a new one have probably never been right. */
bool conf_may_recover(const struct conf *conf, bool has_data, struct dkv_error *why);
void conf_warning(struct conf *conf, const struct conf_origin *origin, const char *fmt, ...)
    DKV_PRINTF(3, 4);

/* Changes the settings, but not what conf_diff and conf_dump see: each client address with port 0
 * gets the port that choose() returns for its host. The conf has not failed. */
void conf_replace_port_zero(struct conf *conf, uint16_t (*choose)(const char *host));

/* Is there a file to read again? */
bool conf_has_file(const struct conf *conf);

/* Called for each key that `then` has otherwise than `now`, options of plugins ("storage.lmdb.sync")
 * last.  The key is borrowed during the call; is_reloadable: it can change without a restart. */
typedef void conf_diff_fn(void *ctx, const char *key, bool is_reloadable);
/* Neither may have failed. */
void conf_diff(const struct conf *now, const struct conf *then, conf_diff_fn *changed, void *ctx);

/* What to do about a plugin folder that is not there. */
#define CONF_PLUGIN_DIR_HINT                                                                       \
    "; set DKV_PLUGIN_PATH to another directory (a build has tests/plugindir)"
/* The folder plugins are loaded from: DKV_PLUGIN_PATH if set, else the installed one. */
const char *conf_plugin_dir(const struct conf *conf);
/* Calls each() with the name of every plugin in a folder, in alphabetical order.  0, or the errno if
 * the folder cannot be read. */
int conf_scan_plugins(const char *folder, void (*each)(void *ctx, const char *name), void *ctx);

/* "storage", "transport", "archive", or NULL if the plugin cannot be asked. */
typedef const char *conf_plugin_kind_fn(const struct conf *conf, const char *name);
/* Adds an error for every plugin named in the configuration of which the folder has no file, or one
 * of the other kind; without kind_of, names are all that is looked at.  Then a warning for every
 * section of a plugin that is not in use. */
void conf_check_plugins(struct conf *conf, conf_plugin_kind_fn *kind_of);

enum conf_format { CONF_INI, CONF_JSON };
/* Effective values, each with its origin.  Values of plugin options are shown only if is_secret
 * says no; without is_secret they are all hidden. */
void conf_dump(struct conf *conf, enum conf_format format,
               bool (*is_secret)(void *ctx, const struct conf_section *section, const char *key),
               void *ctx, FILE *to);
void conf_print_sample(FILE *to);

#endif
