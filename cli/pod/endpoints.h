/* Where clients reach the pods. */
#ifndef CLI_POD_ENDPOINTS_H
#define CLI_POD_ENDPOINTS_H

#include "cli/pod/pod.h"

/* Reads the pod's certificate, and sets pod->has_short_name. */
void endpoints_choose_names(struct pod *pod);
struct path endpoints_host(const struct pod *pod, int ordinal);
struct path endpoints_url(const char *host);
/* Writes the file DKVCTL_CONFIG, with the pod's own node first, and then the other pods below
 * `count`.  It says why that has failed. */
void endpoints_publish(const struct pod *pod, int count);

#endif
