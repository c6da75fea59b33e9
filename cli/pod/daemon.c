#include "cli/pod/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/limits.h"
#include "cli/pod/archive_keys.h"
#include "cli/pod/endpoints.h"

enum { USUAL_REPLICAS = 3 };

int daemon_open_lock(const char *name)
{
    struct path path = pod_temporary_path(name);
    int fd = open(path.text, O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd < 0)
        pod_log("cannot open %s: %s", path.text, strerror(errno));
    return fd;
}

int daemon_exit_code(int status)
{
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

pid_t daemon_spawn(const char *const *argv)
{
    /* posix_spawnp does not change the words, although its type would allow that. */
    union {
        const char *const *given;
        char *const *passed;
    } words = {argv};
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t pid;
    int error;

    sigemptyset(&none);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    error = posix_spawnp(&pid, argv[0], NULL, &attributes, words.passed, environ);
    posix_spawnattr_destroy(&attributes);
    if (error != 0)
        pod_log("cannot start %s: %s", argv[0], strerror(error));
    return error == 0 ? pid : -1;
}

/* An empty node asks every replica, because any of them may be the last one with the data. */
static char *list_peers(const struct pod *pod, int replicas)
{
    struct buf text = {0};

    if (replicas == POD_UNKNOWN)
        replicas = pod->ordinal < USUAL_REPLICAS ? USUAL_REPLICAS : pod->ordinal + 1;
    buf_add_text(&text, "--set=cluster.peers=");
    for (int i = 0; i < replicas && i < MEMBERS_MAX; i++)
        buf_addf(&text, "%s%s-%d=%s-%d.%s-peers:8300", i == 0 ? "" : ", ", pod->set, i, pod->set, i,
                 pod->set);
    return buf_to_text(&text);
}

/* Flags overrule the variables that an upgrade may leave from the manifest of 0.4. */
pid_t daemon_start(const struct pod *pod, int replicas, bool may_bootstrap)
{
    struct path host = endpoints_host(pod, pod->ordinal);
    struct path http = path_format("--set=http.advertise=%s:8500", host.text);
    struct path etcd = path_format("--set=etcd.advertise=%s:2379", host.text);
    struct path kept = archive_keys_update();
    struct path keys = path_format("--set=archive.key_file=%s", kept.text);
    char *peers = list_peers(pod, replicas);
    const char *argv[] = {"dkvd", peers, http.text, etcd.text, NULL, NULL, NULL};
    size_t count = 4;
    pid_t pid;

    if (!may_bootstrap)
        argv[count++] = "--set=cluster.bootstrap=no";
    if (kept.text[0] != '\0')
        argv[count] = keys.text;
    pid = daemon_spawn(argv);
    free(peers);
    return pid;
}
