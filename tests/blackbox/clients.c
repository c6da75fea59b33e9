/* clients: works on a cluster as many clients do, and writes down what each was told.  See --help.
 *
 * Every value is written once, except where a client repeats a conditional write that had no answer, which must
 * not take effect twice.  Times are taken before a request is sent and after its answer was read, from one
 * clock. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/rng.h"
#include "bench/load/engine.h"
#include "seed.h"

static const char help[] = "usage: clients [OPTION...] HOST:PORT...\n"
                           "\n"
                           "Writes a history (see history_read.c) to standard output, and at its "
                           "end a summary to standard error.\n"
                           "SIGTERM ends it when the requests under way have ended.\n"
                           "\n"
                           "  --clients N    (12)        --keys N       (20)\n"
                           "  --rate N       requests a second (400)\n"
                           "  --seconds N    (3600)      --timeout MS   for one request (6000)\n"
                           "  --large BYTES  of one value in ten (3000)\n"
                           "  --first N      number of the first client, other than in other runs "
                           "with the same history (0)\n"
                           "  --read         instead read each key once through each server\n";

enum option { CLIENTS, KEYS, RATE, SECONDS, TIMEOUT, LARGE, FIRST, OPTIONS };
enum { KEYS_MAX = 1000, CLIENTS_MAX = 512, TEXT_MAX = 32, MOVE_AFTER = 100 };
/* So much padding is stored compressed. The default of --large shrinks too much for that. */
enum { COMPRESSED_PADDING = 1024 };
enum kind { GET, PUT, CAS, CREATE, DELETE };

static const char *const option_names[OPTIONS] = {"--clients", "--keys",  "--rate", "--seconds",
                                                  "--timeout", "--large", "--first"};
static uint64_t options[OPTIONS] = {12, 20, 400, 3600, 6000, 3000, 0};

/* What a client has last seen of a key. */
struct known {
    char value[TEXT_MAX], etag[TEXT_MAX];
};

struct client {
    uint64_t due_ns, start_ns, written;
    enum kind kind;
    unsigned key;
    bool again; /* the same request once more */
    char value[TEXT_MAX];
    struct known expected, known[KEYS_MAX];
};

struct summary {
    uint64_t done, refused, unknown, last_write_ns, longest_gap_ns;
};

static struct client *clients;
static struct summary summary;
static struct rng rng;
static uint64_t end_ns;
static bool only_read;
static volatile int ending;
static const volatile int never;

static void on_signal(int number)
{
    (void)number;
    ending = 1;
}

static void add_value(struct buf *to, const struct client *client)
{
    size_t size = strlen(client->value), room = size;

    /* The same for a request that is sent again. */
    if (client->written % 10 == 0)
        room += options[LARGE];
    else if (client->written % 10 == 5)
        room += COMPRESSED_PADDING;
    buf_addf(to, "Content-Length: %zu\r\n\r\n%s", room, client->value);
    memset(buf_reserve(to, room - size), '.', room - size);
    to->len += room - size;
}

static void choose(struct client *client, unsigned number)
{
    static const enum kind kinds[] = {GET, GET, GET, GET, GET,    PUT,
                                      PUT, PUT, CAS, CAS, CREATE, DELETE};

    client->key = (unsigned)rng_below(&rng, options[KEYS]);
    client->kind = kinds[rng_below(&rng, sizeof(kinds) / sizeof(kinds[0]))];
    client->expected = client->known[client->key];
    if (client->kind == CAS && client->expected.etag[0] == '\0')
        client->kind = GET;
    if (client->kind != GET && client->kind != DELETE)
        snprintf(client->value, sizeof(client->value), "%llu.%llu",
                 (unsigned long long)(options[FIRST] + number),
                 (unsigned long long)++client->written);
}

static void write_request(struct buf *to, const struct client *client, const char *host)
{
    static const char *const methods[] = {"GET", "PUT", "PUT", "PUT", "DELETE"};

    buf_addf(to, "%s /kv/k%u HTTP/1.1\r\nHost: %s\r\n", methods[client->kind], client->key, host);
    if (client->kind == CAS)
        buf_addf(to, "If-Match: %s\r\n", client->expected.etag);
    if (client->kind == CREATE)
        buf_add_text(to, "If-None-Match: *\r\n");
    if (client->kind == GET || client->kind == DELETE)
        buf_add_text(to, "\r\n");
    else
        add_value(to, client);
}

static enum next next(void *context, struct connection *c, uint64_t now, uint64_t *wake_out)
{
    struct client *client = &clients[c->number];
    uint64_t pause = 1000000000u * options[CLIENTS] / options[RATE];

    (void)context;
    if (only_read && client->key == options[KEYS])
        return NEXT_LATER;
    if (now < client->due_ns) {
        *wake_out = client->due_ns;
        return NEXT_LATER;
    }
    client->due_ns = (client->due_ns + pause < now ? now : client->due_ns) + pause / 2 +
                     rng_below(&rng, pause + 1);
    if (!only_read && !client->again)
        choose(client, c->number);
    client->again = false;
    client->start_ns = now;
    write_request(&c->out, client, "cluster");
    return NEXT_REQUEST;
}

/* The number in front of the body; "damaged" if the rest is not what was written behind it. */
static void take_value(const struct response *response, char *to)
{
    size_t size = 0;

    while (size < response->body_len && size < TEXT_MAX - 1 && response->body[size] != '.')
        size++;
    if (size < response->body_len)
        size++;
    while (size < response->body_len && size < TEXT_MAX - 1 && response->body[size] >= '0' &&
           response->body[size] <= '9')
        size++;
    memcpy(to, response->body, size);
    to[size] = '\0';
    while (size < response->body_len && response->body[size] == '.')
        size++;
    if (response->body_len == 0 || size != response->body_size ||
        (size != strlen(to) && size != strlen(to) + options[LARGE] &&
         size != strlen(to) + COMPRESSED_PADDING))
        strcpy(to, "damaged");
}

/* The word in the body of an error behind "code":. */
static void find_code(const struct response *response, char *to)
{
    static const char name[] = "\"code\":\"";
    const char *at = memmem(response->body, response->body_len, name, sizeof(name) - 1);
    size_t size = 0;

    strcpy(to, "without_code");
    if (at == NULL)
        return;
    at += sizeof(name) - 1;
    while (at + size < response->body + response->body_len && at[size] != '"' &&
           size < TEXT_MAX - 1)
        size++;
    memcpy(to, at, size);
    to[size] = '\0';
}

static void note_answer(struct client *client, const struct response *response, char *what)
{
    struct known *known = &client->known[client->key];
    bool exists = response->status == 200 || response->status == 201 || response->status == 204;

    if (client->kind == GET) {
        known->value[0] = '\0';
        if (exists)
            take_value(response, known->value);
        sprintf(what, "get %s", exists ? known->value : "-");
    } else if (client->kind == DELETE) {
        sprintf(what, "delete %s", exists ? "found" : "missing");
        exists = false;
    } else if (response->status == 412) {
        sprintf(what, "cas %s %s failed", client->kind == CAS ? client->expected.value : "-",
                client->value);
        exists = false;
    } else {
        strcpy(known->value, client->value);
        if (client->kind == PUT)
            sprintf(what, "put %s %s", client->value,
                    response->status == 201 ? "created" : "replaced");
        else
            sprintf(what, "cas %s %s done", client->kind == CAS ? client->expected.value : "-",
                    client->value);
    }
    snprintf(known->etag, sizeof(known->etag), "%.31s", exists ? response->etag : "");
}

static void note_unknown(struct client *client, char *what)
{
    summary.unknown++;
    if (client->kind == PUT)
        sprintf(what, "put %s unknown", client->value);
    else if (client->kind == DELETE)
        strcpy(what, "delete unknown");
    else
        sprintf(what, "cas %s %s unknown", client->kind == CAS ? client->expected.value : "-",
                client->value);
    /* As a careful client does: the condition makes it safe. */
    client->again = client->kind == CAS;
}

static void note_gap(uint64_t now)
{
    if (now - summary.last_write_ns > summary.longest_gap_ns)
        summary.longest_gap_ns = now - summary.last_write_ns;
    summary.last_write_ns = now;
}

static bool is_expected(const struct client *client, int status)
{
    switch (client->kind) {
    case GET:
        return status == 200 || status == 404;
    case DELETE:
        return status == 204 || status == 404;
    case PUT:
        return status == 201 || status == 204;
    default:
        return status == 201 || status == 204 || status == 412;
    }
}

static void done(void *context, struct connection *c, enum ending how, uint64_t now)
{
    struct client *client = &clients[c->number];
    const struct response *response = &c->response;
    char what[4 * TEXT_MAX] = "", code[TEXT_MAX];
    unsigned key = client->key;

    (void)context;
    now = engine_now_ns(); /* not before the answer was read */
    if (how == ENDING_ANSWER && is_expected(client, response->status)) {
        summary.done++;
        note_answer(client, response, what);
        if (client->kind != GET)
            note_gap(now);
        client->key += only_read;
    } else if (how == ENDING_ANSWER &&
               memmem(response->body, response->body_len, "\"outcome\":\"none\"", 16) != NULL) {
        summary.refused++;
        find_code(response, code);
        sprintf(what, "refused %s", code);
    } else if (client->kind != GET) {
        note_unknown(client, what);
    }
    if (what[0] != '\0')
        printf("%llu %llu %llu k%u %s\n", (unsigned long long)(options[FIRST] + c->number),
               (unsigned long long)client->start_ns, (unsigned long long)now, key, what);
    c->move = !only_read && rng_below(&rng, MOVE_AFTER) == 0;
}

static bool tick(void *context, uint64_t now)
{
    bool all_read = only_read;

    (void)context;
    for (uint64_t i = 0; i < options[CLIENTS]; i++)
        all_read = all_read && clients[i].key == options[KEYS];
    return ending == 0 && now < end_ns && !all_read;
}

static int take_options(int argc, char **argv)
{
    int at = 1;

    for (; at < argc && argv[at][0] == '-'; at++) {
        int option = 0;

        if (strcmp(argv[at], "--read") == 0) {
            only_read = true;
            continue;
        }
        while (option < OPTIONS && strcmp(option_names[option], argv[at]) != 0)
            option++;
        if (option == OPTIONS || ++at == argc)
            return argc;
        options[option] = strtoull(argv[at], NULL, 10);
    }
    if (options[CLIENTS] == 0 || options[CLIENTS] > CLIENTS_MAX || options[KEYS] == 0 ||
        options[KEYS] > KEYS_MAX || options[RATE] == 0)
        return argc;
    return at;
}

static int run(struct engine *engine)
{
    engine->connections_count = (unsigned)options[CLIENTS];
    clients = xcalloc(options[CLIENTS], sizeof(*clients));
    if (engine_open(engine) != 0) {
        perror("clients");
        return 1;
    }
    end_ns = engine_now_ns() + options[SECONDS] * 1000000000u;
    summary.last_write_ns = engine_now_ns();
    engine_run(engine, &never);
    note_gap(engine_now_ns());
    engine_close(engine);
    free(clients);
    fprintf(stderr, "done %llu refused %llu unknown %llu longest_gap_ms %llu\n",
            (unsigned long long)summary.done, (unsigned long long)summary.refused,
            (unsigned long long)summary.unknown,
            (unsigned long long)(summary.longest_gap_ns / 1000000));
    return fflush(stdout) == 0 && summary.done > 0 ? 0 : 1;
}

int main(int argc, char **argv)
{
    struct server servers[ENGINE_SERVERS_MAX];
    struct engine engine = {.servers = servers,
                            .workload = {.next = next, .done = done, .tick = tick}};
    int at = take_options(argc, argv);

    if (at == argc || argc - at > ENGINE_SERVERS_MAX) {
        fputs(help, stderr);
        return 64;
    }
    for (; at < argc; at++) {
        if (server_parse(argv[at], &servers[engine.servers_count++]) != 0) {
            fprintf(stderr, "clients: no address: %s\n", argv[at]);
            return 64;
        }
    }
    if (only_read)
        options[CLIENTS] = engine.servers_count;
    engine.timeout_ns = options[TIMEOUT] * 1000000u;
    engine.body_max = options[LARGE] + COMPRESSED_PADDING + TEXT_MAX;
    rng_init(&rng, test_seed());
    signal(SIGTERM, on_signal);
    return run(&engine);
}
