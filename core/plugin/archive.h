/* Loads and opens the archive plugin that a URL names.  The thread that owns the conf loads it. */
#ifndef PLUGIN_ARCHIVE_H
#define PLUGIN_ARCHIVE_H

#include <stdatomic.h>

#include "dkv/archive.h"

struct conf;

/* It must not move, and borrows the conf until it is open. */
struct archive_plugin {
    struct dkv_archive_ops ops;
    struct dkv_archive *instance; /* NULL: it is not open. */
    struct dkv_archive_args args;
    void *options;
    struct dkv_host host;
    /* The plugin sees this as is_stopping(), because a stopping leader still uploads. */
    atomic_bool is_canceled;
    char name[40];
};

/* The URL has a "://".  Mistakes in the plugin's options are also added to conf.
 * archive_plugin_close follows also after an error. */
int archive_plugin_load(struct conf *conf, const char *url, struct archive_plugin *plugin_out,
                        struct dkv_error *err);
/* It may be repeated after an error. */
int archive_plugin_open(struct archive_plugin *plugin, struct dkv_error *err);
void archive_plugin_close(struct archive_plugin *plugin);

#endif
