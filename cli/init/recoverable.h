/* Tells `dkvctl status` whether the bundles of a cluster's directory could recover its archive. */
#ifndef CLI_INIT_RECOVERABLE_H
#define CLI_INIT_RECOVERABLE_H

#include "cli/ctl/ctl.h"

/* Adds to the report's warnings if the configuration file is in the cluster's directory, or that is
 * the working directory.  It changes no file. */
void recoverable_add_warning(struct ctl *ctl, json_t *report);
/* After the nodes have refused the client, says so if its directory may be outdated. */
void recoverable_explain_denial(const struct ctl *ctl);

#endif
