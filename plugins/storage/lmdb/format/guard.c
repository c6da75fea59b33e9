#include "guard.h"

#include <pthread.h>
#include <signal.h>
#include <stddef.h>

static _Thread_local struct guard *guarding;
static struct sigaction before_bus, before_segv;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void go_back(void)
{
    struct guard *guard = guarding;

    guarding = NULL;
    if (guard != NULL)
        siglongjmp(guard->back, 1);
}

/* Whoever else makes a mistake dies of it as before: the instruction is tried again. */
static void on_fault(int number, siginfo_t *info, void *context)
{
    const struct sigaction *before = number == SIGBUS ? &before_bus : &before_segv;

    go_back();
    if ((before->sa_flags & SA_SIGINFO) != 0)
        before->sa_sigaction(number, info, context);
    else
        (void)sigaction(number, before, NULL);
}

static void install(void)
{
    struct sigaction action = {.sa_flags = SA_SIGINFO | SA_NODEFER | SA_ONSTACK};

    action.sa_sigaction = on_fault;
    (void)sigemptyset(&action.sa_mask);
    (void)sigaction(SIGBUS, &action, &before_bus);
    (void)sigaction(SIGSEGV, &action, &before_segv);
}

void guard_install(void)
{
    (void)pthread_once(&once, install);
}

void guard_signals_remove(sigset_t *mask)
{
    (void)sigdelset(mask, SIGBUS);
    (void)sigdelset(mask, SIGSEGV);
}

void guard_enter(struct guard *guard)
{
    guarding = guard;
}

void guard_leave(struct guard *guard)
{
    (void)guard;
    guarding = NULL;
}

static void on_assert(MDB_env *env, const char *text)
{
    (void)env;
    (void)text;
    go_back();
}

void guard_env(MDB_env *env)
{
    (void)mdb_env_set_assert(env, on_assert);
}
