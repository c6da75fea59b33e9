#include "cli/files/descriptors.h"

#include <fcntl.h>
#include <unistd.h>

/* A new descriptor gets the lowest free number, and dkvctl has only a few when it starts a command. */
enum { OWN_MAX = 64 };

static int free_at_start[OWN_MAX];

static void __attribute__((constructor)) note_free_descriptors(void)
{
    for (int fd = STDERR_FILENO + 1, count = 0; count < OWN_MAX; fd++) {
        if (fcntl(fd, F_GETFD) < 0)
            free_at_start[count++] = fd;
    }
}

void descriptors_close_on_exec(void)
{
    for (int i = 0; i < OWN_MAX; i++)
        (void)fcntl(free_at_start[i], F_SETFD, FD_CLOEXEC);
}
