/* Nothing checks a `kubectl apply`, so an outdated Secret could take away the only copy of a key.
 * Each pod therefore keeps all keys that it has seen on its volume, and dkvd reads that file. */
#ifndef CLI_POD_ARCHIVE_KEYS_H
#define CLI_POD_ARCHIVE_KEYS_H

#include "cli/pod/pod.h"

/* Adds the keys of the Secret to the file, and logs what fails.  Returns the path of the file, which
 * is empty if there is none. */
struct path archive_keys_update(void);

#endif
