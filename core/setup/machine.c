/* What --setup asks of the machine: its addresses, and systemd. */
#include <netdb.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/address.h"
#include "base/mem.h"
#include "setup/internal.h"

enum place { PLACE_UNKNOWN, PLACE_ELSEWHERE, PLACE_HERE };

static enum place place_of(const char *host)
{
    struct address address = {0};
    enum place place = PLACE_ELSEWHERE;
    struct addrinfo *list;

    snprintf(address.host, sizeof(address.host), "%s", host);
    if (address_resolve(&address, false, &list, NULL) != DKV_OK)
        return PLACE_UNKNOWN;
    for (const struct addrinfo *one = list; one != NULL; one = one->ai_next) {
        if (address_is_here(one->ai_addr))
            place = PLACE_HERE;
    }
    freeaddrinfo(list);
    return place;
}

static size_t count_nodes_here(const struct bundle *bundle)
{
    char *hosts = xstrdup(bundle->hosts);
    size_t count = 0;

    for (char *rest = hosts; rest != NULL;)
        count += place_of(strsep(&rest, ",")) == PLACE_HERE;
    free(hosts);
    return count;
}

int setup__check_host(const struct setup *s)
{
    const struct bundle *bundle = &s->bundle;
    enum place place;

    if (s->cmdline->any_host || (!s->is_first && strcmp(bundle->host, s->installed.host) == 0))
        return EXIT_CODE_OK;
    place = place_of(bundle->host);
    if (place == PLACE_HERE)
        return EXIT_CODE_OK;
    if (place == PLACE_UNKNOWN && count_nodes_here(bundle) == 0) {
        fprintf(stderr, "dkvd: warning: cannot resolve %s; it must lead to this machine\n",
                bundle->host);
        return EXIT_CODE_OK;
    }
    return setup__refuse(EXIT_CODE_DATA,
                         "%s is for another machine: node %s is at %s, which is no address of this "
                         "one.\nIf that address leads here, as with NAT, add --any-host.",
                         s->cmdline->argument, bundle->node, bundle->host);
}

bool setup__shares_machine(const struct setup *s)
{
    return s->cmdline->root != NULL && !s->cmdline->any_host &&
           place_of(s->bundle.host) == PLACE_HERE && count_nodes_here(&s->bundle) > 1;
}

int setup__systemctl(const char *verb)
{
    char program[] = "systemctl", unit[] = "dkvd.service", word[32];
    char *words[] = {program, word, unit, NULL};
    int error, status;
    pid_t child;

    snprintf(word, sizeof(word), "%s", verb);
    (void)fflush(stdout);
    error = posix_spawnp(&child, program, NULL, NULL, words, environ);
    if (error != 0)
        return setup__refuse(EXIT_CODE_UNAVAILABLE, "cannot run systemctl: %s", strerror(error));
    if (waitpid(child, &status, 0) == child && status == 0)
        return EXIT_CODE_OK;
    return setup__refuse(EXIT_CODE_UNAVAILABLE,
                         "\"systemctl %s dkvd\" failed; see \"journalctl -u dkvd\", and then "
                         "repeat this command",
                         verb);
}
