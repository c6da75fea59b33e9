/* The command line of the clients in features.h. */
#include "bench/features/features.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct {
    const char *name;
    void (*run)(const struct setup *setup);
} clients[] = {{"idle", run_idle},
               {"latency", run_latency},
               {"fanout", run_fanout},
               {"leases", run_leases},
               {"retries", run_retries}};

static volatile int stop;

_Noreturn void die(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    fputs("features: ", stderr);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(1);
}

static void on_sigterm(int signal_number)
{
    (void)signal_number;
    stop = 1;
}

static unsigned positive(const char *text)
{
    char *end;
    unsigned long number = strtoul(text, &end, 10);

    if (*end != '\0' || number == 0 || number > 100000000)
        die("%s is not a number from 1 to 100000000", text);
    return (unsigned)number;
}

int main(int argc, char **argv)
{
    struct sigaction action = {.sa_handler = on_sigterm};
    struct setup setup = {.stop = &stop};

    if (argc != 8)
        die("usage: features CLIENT COUNT SECONDS LEADER-PID LEADER FOLLOWER FOLLOWER");
    setup.count = positive(argv[2]);
    setup.seconds = positive(argv[3]);
    setup.leader_pid = (pid_t)positive(argv[4]);
    for (int i = 0; i < 3; i++) {
        if (server_parse(argv[5 + i], &setup.servers[i]) != 0)
            die("%s is not HOST:PORT", argv[5 + i]);
    }
    (void)sigaction(SIGTERM, &action, NULL);
    for (size_t i = 0; i < sizeof(clients) / sizeof(clients[0]); i++) {
        if (strcmp(argv[1], clients[i].name) == 0) {
            clients[i].run(&setup);
            return 0;
        }
    }
    die("there is no client %s", argv[1]);
}
