#include "base/assert.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void (*panic_hook)(void *ctx);
static void *panic_hook_ctx;

void dkv_panic_hook(void (*hook)(void *ctx), void *ctx)
{
    panic_hook = hook;
    panic_hook_ctx = ctx;
}

static _Noreturn void end(void)
{
    void (*hook)(void *ctx) = panic_hook;

    panic_hook = NULL; /* a hook that panics must not come back here */
    if (hook != NULL)
        hook(panic_hook_ctx);
    abort();
}

void dkv_panic(const char *file, int line, const char *condition)
{
    fprintf(stderr, "%s: assertion failed: %s (%s:%d); please report this as a bug\n",
            program_invocation_short_name, condition, file, line);
    end();
}

void dkv_panic_storage(const char *what)
{
    fprintf(stderr,
            "dkvd: the storage plugin %s, so nothing that it says can be trusted; please report "
            "this to its author\n",
            what);
    end();
}
