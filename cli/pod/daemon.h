/* The processes that dkv-pod starts, and the locks by which `recover` has `run` pause dkvd. */
#ifndef CLI_POD_DAEMON_H
#define CLI_POD_DAEMON_H

#include "cli/pod/pod.h"

/* `recover` holds the first while dkvd must not run, and `run` the second while dkvd runs.  A lock
 * ends with its process, so an interrupted recovery leaves no node stopped. */
#define DAEMON_PAUSE_LOCK   ".dkv-pod.pause"
#define DAEMON_RUNNING_LOCK ".dkv-pod.running"

/* These return -1 after they have said why. */
int daemon_open_lock(const char *name);
pid_t daemon_spawn(const char *const *argv);
/* Starts dkvd.  `replicas` may be POD_UNKNOWN unless it may bootstrap. */
pid_t daemon_start(const struct pod *pod, int replicas, bool may_bootstrap);

/* As a shell reports the status of waitpid. */
int daemon_exit_code(int status);

#endif
