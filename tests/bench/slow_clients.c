/* Clients that only take a server's time: idle ones, and ones that send a byte a second.  They stay until
 * they are killed; whom the server ends comes back at once.  tests/bench/slow.sh measures what is left
 * for a good client. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "bench/load/engine.h"
#include "bench/load/wire.h"

enum { SECOND_NS = 1000000000, HELLO_MAX = 4096 };

enum kind { IDLE, HEADERS, BODY, HANDSHAKE, BURST, KINDS };

static const char *const usage =
    "usage: slow_clients [--tls] [--idle N] [--headers N] [--body N] [--handshake N] PORT\n"
    "       slow_clients --tls --burst N PORT\n"
    "  on loopback; prints \"ready\" when each has begun, and after SIGTERM how often a client\n"
    "  had its turn in each second, and how often one came back\n"
    "  --burst: all send one byte of the handshake, then all the rest of its first message; ends "
    "when\n"
    "  all have an answer\n";

static const char *const options[KINDS] = {"--idle", "--headers", "--body", "--handshake",
                                           "--burst"};
static const char request[] = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
static const char headers[] = "GET /kv/slow HTTP/1.1\r\nHost: localhost\r\nX-Long: ";
static const char before_body[] =
    "PUT /kv/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n";

struct client {
    enum kind kind;
    struct wire wire; /* of a HANDSHAKE or BURST the socket alone is used */
    size_t sent;
};

static struct sockaddr_in server = {.sin_family = AF_INET};
static char hello[HELLO_MAX];
static size_t hello_len;
static volatile sig_atomic_t is_stopped;

static void stop(int signal_number)
{
    (void)signal_number;
    is_stopped = true;
}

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

static void begin(struct client *client)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0 || connect(fd, (struct sockaddr *)&server, sizeof(server)) != 0)
        die("connect");
    client->sent = 0;
    client->wire = client->kind >= HANDSHAKE ? (struct wire){.fd = fd} : wire_open(fd);
}

static char next_byte(const struct client *client)
{
    switch (client->kind) {
    case HEADERS:
        return client->sent < sizeof(headers) - 1 ? headers[client->sent] : 'x';
    case HANDSHAKE:
        return hello[client->sent];
    default:
        return 'x';
    }
}

/* False if the server has ended the connection. */
static bool send_more(struct client *client)
{
    char byte, ignored[512];
    const char *data = &byte;
    size_t len = 1;
    ssize_t sent = 0;

    if (client->kind == HANDSHAKE && client->sent + 1 == hello_len)
        return recv(client->wire.fd, ignored, sizeof(ignored), MSG_DONTWAIT) != 0;
    byte = next_byte(client);
    if (client->kind == BODY && client->sent == 0) {
        data = before_body;
        len = sizeof(before_body) - 1;
    } else if (client->kind == IDLE) {
        data = request;
        len = client->sent == 0 ? sizeof(request) - 1 : 0;
    }
    if (len > 0)
        sent = wire_send(&client->wire, data, len);
    if (sent > 0)
        client->sent += (size_t)sent;
    else if (sent < 0 && errno != EAGAIN)
        return false;
    return recv(client->wire.fd, ignored, 1, MSG_PEEK | MSG_DONTWAIT) != 0;
}

/* With TLS, the first byte is sent when the handshake is over. */
static void start_all(struct client *clients, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        begin(&clients[i]);
        if (!send_more(&clients[i]))
            die("the server does not take a client");
    }
    puts("ready");
    fflush(stdout);
}

/* The clients know nothing of each other, so their bytes are spread over the second.  The clock decides: the time
 * that this program needs for its handshakes does not make them send less. */
static int drip(struct client *clients, size_t count)
{
    uint64_t start_ns = engine_now_ns(), turn = 0, returns = 0;
    double seconds;

    (void)signal(SIGTERM, stop);
    for (; !is_stopped; turn++) {
        uint64_t due_ns = start_ns + turn * SECOND_NS / count;
        struct timespec due = {(time_t)(due_ns / SECOND_NS), (long)(due_ns % SECOND_NS)};
        struct client *client = &clients[turn % count];

        (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
        if (!send_more(client)) {
            wire_close(&client->wire);
            begin(client);
            returns++;
        }
    }
    seconds = (double)(engine_now_ns() - start_ns) / SECOND_NS;
    printf("%.0f %.0f\n", (double)turn / seconds, (double)returns / seconds);
    for (size_t i = 0; i < count; i++)
        wire_close(&clients[i].wire);
    free(clients);
    return 0;
}

/* Who only counts new connections does not see this work coming. */
static int burst(struct client *clients, size_t count)
{
    char byte;

    for (size_t i = 0; i < count; i++) {
        begin(&clients[i]);
        if (write(clients[i].wire.fd, hello, 1) != 1)
            die("write");
    }
    (void)poll(NULL, 0, 500); /* a server that is slower has it easier */
    for (size_t i = 0; i < count; i++)
        if (write(clients[i].wire.fd, hello + 1, hello_len - 1) < 0)
            die("write");
    for (size_t i = 0; i < count; i++)
        if (read(clients[i].wire.fd, &byte, 1) != 1)
            die("a client gets no answer");
    free(clients);
    return 0;
}

int main(int argc, char **argv)
{
    struct rlimit files;
    size_t counts[KINDS] = {0}, count = 0, at = 0, kind;
    struct client *clients;
    bool tls = false;

    for (argc--, argv++; argc > 1; argc--, argv++) {
        if (strcmp(*argv, "--tls") == 0) {
            tls = true;
            continue;
        }
        for (kind = 0; kind < KINDS && strcmp(*argv, options[kind]) != 0; kind++)
            ;
        if (kind == KINDS || argc < 3)
            break;
        argc--, argv++;
        counts[kind] = strtoul(*argv, NULL, 10);
        count += counts[kind];
    }
    if (argc != 1 || count == 0 || (counts[HANDSHAKE] + counts[BURST] > 0 && !tls) ||
        (counts[BURST] != 0 && counts[BURST] != count)) {
        fputs(usage, stderr);
        return 64;
    }
    (void)signal(SIGPIPE, SIG_IGN); /* OpenSSL writes without MSG_NOSIGNAL */
    server.sin_port = htons((uint16_t)strtoul(*argv, NULL, 10));
    server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    if (tls && wire_use_tls(NULL) != 0)
        return 1;
    if (counts[HANDSHAKE] + counts[BURST] > 0)
        learn_hello();
    clients = xcalloc(count, sizeof(*clients));
    for (kind = 0; kind < KINDS; kind++)
        for (size_t i = 0; i < counts[kind]; i++)
            clients[at++].kind = (enum kind)kind;
    if (counts[BURST] > 0)
        return burst(clients, count);
    start_all(clients, count);
    return drip(clients, count);
}
