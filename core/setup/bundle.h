/* A bundle: all that one node needs, in a text file.  `dkvctl init` writes it, and `dkvd --setup`
 * installs it.  docs/internals/formats.md has the layout.  Pure. */
#ifndef SETUP_BUNDLE_H
#define SETUP_BUNDLE_H

#include <stdbool.h>

#include "base/buf_text.h"

/* The directories as a bundle's dkv.conf names them. */
#define BUNDLE_CONF_DIR "/etc/dkv"
#define BUNDLE_DATA_DIR "/var/lib/dkv"

enum bundle_file {
    BUNDLE_CONF,
    BUNDLE_CTL_CONF,
    BUNDLE_CA,
    BUNDLE_CRL,
    /* The certificate and its key share a file, so that a renewal is one rename. */
    BUNDLE_CERTIFICATE,
    BUNDLE_TOKEN,
    BUNDLE_FIRST_OPTIONAL,
    BUNDLE_ARCHIVE_KEY = BUNDLE_FIRST_OPTIONAL,
    BUNDLE_ARCHIVE_CREDENTIALS,
    BUNDLE_FILE_COUNT
};

/* Relative to the directory of the configuration. */
extern const char *const bundle_file_names[BUNDLE_FILE_COUNT];

/* It owns its texts. */
struct bundle {
    char *cluster, *node, *host;
    char *hosts;                    /* of all nodes, with commas between them */
    uint64_t serial;                /* higher in each later bundle of the cluster */
    char *files[BUNDLE_FILE_COUNT]; /* as bundle_normalize gives them; NULL if absent */
};

/* Gives the text in UTF-8, without carriage returns, and with one line feed at its end.  NULL if it
 * has a NUL. */
char *bundle_normalize(struct dkv_slice bytes);

/* Gives the text of the file. */
char *bundle_encode(const struct bundle *bundle);
/* DKV_ECORRUPT, or DKV_ENOTSUP for a newer version.  The error quotes nothing, and is worded to
 * follow the file's name.  Call bundle_fini in any case. */
int bundle_decode(struct dkv_slice bytes, struct bundle *bundle_out, struct dkv_error *err);
void bundle_fini(struct bundle *bundle);

/* Appends a value of dkv.conf, in quotes if it needs them. */
void bundle_add_conf_value(struct buf *to, const char *value);
/* Rewrites dkv.conf for other directories.  With `only_own_host`, the node listens on its host
 * instead of all addresses. */
void bundle_localize(struct bundle *bundle, const char *conf_dir, const char *data_dir,
                     bool only_own_host);

#endif
