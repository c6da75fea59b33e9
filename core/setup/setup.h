/* `dkvd --setup BUNDLE`: installs a bundle, and starts the service.  A process of its own. */
#ifndef SETUP_SETUP_H
#define SETUP_SETUP_H

#include "conf/cmdline.h"

/* Returns the exit code, and has said what it did or why it refused. */
int setup_main(const struct cmdline *cmdline);

#endif
