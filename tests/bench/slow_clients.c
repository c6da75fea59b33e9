/* A burst of TLS handshakes, for tests/integration/security/storm.sh. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "bench/load/wire.h"

enum { HELLO_MAX = 4096 };

static const char *const usage =
    "usage: slow_clients --tls --burst N PORT\n"
    "  N clients on loopback send one byte of the handshake, and then the rest of its first\n"
    "  message. The program ends when all have an answer.\n";

static struct sockaddr_in server = {.sin_family = AF_INET};
static char hello[HELLO_MAX];
static size_t hello_len;

static void die(const char *what)
{
    perror(what);
    exit(1);
}

/* The first bytes of a client that speaks TLS, out of the mouth of one. */
static void learn_hello(void)
{
    struct wire wire;
    ssize_t got;
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) != 0)
        die("socketpair");
    wire = wire_open(ends[0]);
    (void)wire_send(&wire, "x", 1);
    got = read(ends[1], hello, sizeof(hello));
    if (got <= 0)
        die("there is no greeting");
    hello_len = (size_t)got;
    wire_close(&wire);
    close(ends[1]);
}

static int connect_client(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0 || connect(fd, (struct sockaddr *)&server, sizeof(server)) != 0)
        die("connect");
    return fd;
}

/* Who only counts new connections does not see this work coming. */
static int burst(size_t count)
{
    int *fds = xcalloc(count, sizeof(*fds));
    char byte;

    for (size_t i = 0; i < count; i++) {
        fds[i] = connect_client();
        if (write(fds[i], hello, 1) != 1)
            die("write");
    }
    (void)poll(NULL, 0, 500); /* a server that is slower has it easier */
    for (size_t i = 0; i < count; i++)
        if (write(fds[i], hello + 1, hello_len - 1) < 0)
            die("write");
    for (size_t i = 0; i < count; i++)
        if (read(fds[i], &byte, 1) != 1)
            die("a client gets no answer");
    free(fds);
    return 0;
}

int main(int argc, char **argv)
{
    struct rlimit files;
    size_t count = argc == 5 ? strtoul(argv[3], NULL, 10) : 0;

    if (count == 0 || strcmp(argv[1], "--tls") != 0 || strcmp(argv[2], "--burst") != 0) {
        fputs(usage, stderr);
        return 64;
    }
    (void)signal(SIGPIPE, SIG_IGN); /* OpenSSL writes without MSG_NOSIGNAL */
    server.sin_port = htons((uint16_t)strtoul(argv[4], NULL, 10));
    server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    if (wire_use_tls(NULL) != 0)
        return 1;
    learn_hello();
    return burst(count);
}
