/* A plugin's own options: from its section in dkv.conf into the struct its table describes.
 *
 * The plugin loader calls options_new after it has the descriptor and before open().  The keys
 * "plugin" and "wraps" are the loader's and are skipped here.  A DKV_OPTION_FOLDER defaults to
 * node.data_dir/store/NAME, unless there is no data_dir (--dev).  Values of secret options never
 * appear in a message. */
#ifndef CONF_OPTIONS_H
#define CONF_OPTIONS_H

#include <stdio.h>

#include "conf/conf.h"
#include "dkv/plugin.h"

/* Gives the plugin's struct, filled from a section of conf; the caller frees it also after an error.
 * Every mistake is added to conf; DKV_EINVAL if there was one, and err (may be NULL) has the first, to
 * which the caller adds whose it is.  Strings are borrowed from conf.  A mistake in the table itself (a
 * bad default, an offset outside the struct) is an error too: the plugin is input. */
int options_new(struct conf *conf, const struct conf_section *section,
                const struct dkv_plugin *descriptor, void **options_out, struct dkv_error *err);

/* Whether the text is a value of the option's type, within its range. */
bool options_parses(struct conf *conf, const struct dkv_option *option, const char *text);

/* The section for a dkv_plugin_kind, or "unknown". */
const char *options_kind_name(uint32_t kind);

/* The text of `dkvd --plugin-help NAME`. */
void options_print_help(const struct dkv_plugin *plugin, FILE *to);

#endif
