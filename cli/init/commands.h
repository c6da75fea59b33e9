/* The commands that work on a cluster's directory (docs/setup.md).  Each returns its exit code, and
 * has said why it failed. */
#ifndef CLI_INIT_COMMANDS_H
#define CLI_INIT_COMMANDS_H

#include "cli/ctl/ctl.h"

int run_init(struct ctl *ctl);
int run_bundle_add(struct ctl *ctl), run_bundle_replace(struct ctl *ctl);
int run_bundle_renew(struct ctl *ctl), run_bundle_revoke(struct ctl *ctl);
int run_bundle_move(struct ctl *ctl), run_bundle_client(struct ctl *ctl);
int run_bundle_rotate_ca(struct ctl *ctl), run_bundle_sync(struct ctl *ctl);
int run_bundle_rotate_token(struct ctl *ctl), run_bundle_rotate_archive_key(struct ctl *ctl);

#endif
