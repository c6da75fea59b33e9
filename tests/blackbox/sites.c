/* Makes dkvd-sites out of the objects of dkvd: a daemon whose sites (core/base/site.h) do something.
 *
 *   DKV_CRASH_AT=SITE:N   at the Nth pass it ends at once, with exit code 99
 *   DKV_PAUSE_AT=SITE:N   at the Nth pass all its threads stand still, until SIGCONT */
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/site.h"

enum { EXIT_AT_SITE = 99 };

struct trap {
    char site[64];
    atomic_long passes_left;
};

static struct trap crash_trap, pause_trap;

static void set_trap(struct trap *trap, const char *variable)
{
    const char *text = getenv(variable);
    long passes;
    char more;

    if (text == NULL)
        return;
    if (sscanf(text, "%63[^:]:%ld%c", trap->site, &passes, &more) != 2 || passes < 1) {
        fprintf(stderr, "%s=%s: this is not SITE:N, with N from 1 on\n", variable, text);
        exit(EX_USAGE);
    }
    trap->passes_left = passes;
    unsetenv(variable); /* The daemon would take it for a setting with a wrong name. */
}

__attribute__((constructor)) static void set_traps(void)
{
    set_trap(&crash_trap, "DKV_CRASH_AT");
    set_trap(&pause_trap, "DKV_PAUSE_AT");
}

static bool is_due(struct trap *trap, const char *site)
{
    return strcmp(trap->site, site) == 0 && --trap->passes_left == 0;
}

void site_pass(const char *name)
{
    if (is_due(&pause_trap, name))
        raise(SIGSTOP);
    /* In _exit() a sanitizer would let the other threads go on for a while. */
    if (is_due(&crash_trap, name))
        syscall(SYS_exit_group, EXIT_AT_SITE);
}
