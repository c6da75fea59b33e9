/* Whether a release has been installed before the Job that asks.  The error is DKV_EUNAVAIL. */
#ifndef CLI_POD_RELEASE_H
#define CLI_POD_RELEASE_H

#include "cli/pod/pod.h"

struct release_search {
    const char *name;
    struct dkv_error *err;
    int status;
    struct path found; /* an object as kubectl names it, such as "pods/dkv-0", or empty */
};

/* Finds any object of the release `name`.  `own` is the name of the Job's release. */
struct release_search release_find(const char *name, const char *own, struct dkv_error *err);
/* Finds a pod that runs with this volume. */
struct release_search release_find_pod(const char *name, const char *volume, struct dkv_error *err);

#endif
