/* Loads and opens the archive plugin that a URL names.  The thread that owns the conf opens it. */
#ifndef PLUGIN_ARCHIVE_H
#define PLUGIN_ARCHIVE_H

#include <stdatomic.h>

#include "dkv/archive.h"

struct conf;

/* It must not move while it is open, and borrows nothing from the conf. */
struct archive_plugin {
    struct dkv_archive_ops ops;
    struct dkv_archive *instance;
    struct dkv_host host;
    /* The plugin sees this as is_stopping(), because a stopping leader still uploads. */
    atomic_bool is_canceled;
    char name[40];
};

/* The URL has a "://".  Mistakes in the plugin's options are also added to conf. */
int archive_plugin_open(struct conf *conf, const char *url, struct archive_plugin *plugin_out,
                        struct dkv_error *err);
void archive_plugin_close(struct archive_plugin *plugin);

#endif
