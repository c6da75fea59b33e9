/* `dkvd --setup BUNDLE`: installs a bundle, and starts the service.  A process of its own. */
#ifndef SETUP_SETUP_H
#define SETUP_SETUP_H

#include "admission/identity.h"
#include "conf/cmdline.h"

/* Returns the exit code, and has said what it did or why it refused. */
int setup_main(const struct cmdline *cmdline);
/* Whether a single node's closed log is complete and has no write.  It blocks. */
bool setup_is_unwritten(struct fs *fs, const struct identity *who);

#endif
