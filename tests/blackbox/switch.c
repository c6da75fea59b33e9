/* switch: a network switch with faults, between the interfaces named on the command line.
 *
 * The kernels of small machines have neither netem nor a way to damage what is sent, so this program carries
 * each frame itself.  Interfaces have the numbers 0, 1, ... in their order, and the station behind number N
 * has the address 02:00:00:00:00:0N.  Commands come on standard input, and each is answered with a line:
 *
 *   set FROM TO FAULT N   FROM and TO are numbers or `*`.  Faults: loss, twice, late, damage, reset (percent
 *                         of the frames), delay, jitter (ms), rate (kbit/s; what would wait longer than 400 ms is lost)
 *   set FROM TO forget 1  as a firewall that has restarted: only connections made from now on pass
 *   line PORT KBIT MS     all traffic of that station shares this rate in each direction, and a queue of MS
 *   received PORT         how many bytes have been delivered to that station
 *   heal                  no faults any more
 *   count                 how many frames were passed, lost, twice, late, damaged, reset, delayed, since
 *                         the last `count`
 *
 * `reset` makes it look as if the sender had given up the connection, which the sender does not know.  `late` holds a
 * frame back for 20 ms, so that others overtake it.  `damage` swaps two pairs of bytes in what TCP
 * carries, which its checksum does not notice. */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/rng.h"
#include "seed.h"

#define LATE_NS      UINT64_C(20000000)
#define LONGEST_NS   UINT64_C(400000000)
#define NS_PER_MS    UINT64_C(1000000)
#define ROUND_FRAMES 64

enum { PORTS_MAX = 10, FRAME_MAX = 2048, WAITING_MAX = 20000, HEADERS = 14 + 20 + 20 };
enum { CONNECTIONS_MAX = 256 };

enum fault { LOSS, TWICE, LATE, DAMAGE, RESET, DELAY, JITTER, RATE, FORGET, FAULTS };
enum count { PASSED, LOST, SENT_TWICE, SENT_LATE, DAMAGED, WERE_RESET, DELAYED, COUNTS };

static const char *const fault_names[FAULTS] = {"loss",  "twice",  "late", "damage", "reset",
                                                "delay", "jitter", "rate", "forget"};

struct link {
    uint32_t faults[FAULTS];
    uint64_t free_ns; /* when all before has been sent, at the rate */
    uint64_t last_ns; /* when the newest frame leaves: the order stays */
    /* This ring has the pairs of TCP ports that have connected since `forget`. */
    uint32_t connections[CONNECTIONS_MAX];
    size_t connections_count;
};

/* One direction of a station's line. */
struct line {
    uint32_t kbit, queue_ms;
    uint64_t free_ns;
};

/* A heap by time. */
struct frame {
    uint64_t due_ns, number;
    size_t size;
    unsigned to;
    uint8_t *data;
};

static struct link links[PORTS_MAX][PORTS_MAX];
static struct line uplinks[PORTS_MAX], downlinks[PORTS_MAX];
static uint64_t received_bytes[PORTS_MAX];
static int sockets[PORTS_MAX];
static unsigned ports;
static struct frame waiting[WAITING_MAX + 1];
static size_t waiting_count;
static uint64_t frames_number, counts[COUNTS];
static struct rng rng;

static uint64_t now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static bool is_before(const struct frame *a, const struct frame *b)
{
    return a->due_ns != b->due_ns ? a->due_ns < b->due_ns : a->number < b->number;
}

static void send_frame(unsigned to, const uint8_t *data, size_t size)
{
    /* A station that is not there loses what is sent to it, as on any network. */
    if (send(sockets[to], data, size, MSG_DONTWAIT) < 0)
        counts[LOST]++;
    else
        received_bytes[to] += size;
}

static void keep(unsigned to, const uint8_t *data, size_t size, uint64_t due_ns)
{
    size_t at = ++waiting_count;
    struct frame frame = {.due_ns = due_ns, .number = frames_number++, .size = size, .to = to};

    frame.data = xmalloc(size);
    memcpy(frame.data, data, size);
    for (; at > 1 && is_before(&frame, &waiting[at / 2]); at /= 2)
        waiting[at] = waiting[at / 2];
    waiting[at] = frame;
}

static void send_first(void)
{
    struct frame first = waiting[1], last = waiting[waiting_count--];
    size_t at = 1, child;

    for (; (child = at * 2) <= waiting_count; at = child) {
        if (child < waiting_count && is_before(&waiting[child + 1], &waiting[child]))
            child++;
        if (!is_before(&waiting[child], &last))
            break;
        waiting[at] = waiting[child];
    }
    waiting[at] = last;
    send_frame(first.to, first.data, first.size);
    free(first.data);
}

static bool happens(const struct link *link, enum fault fault)
{
    return link->faults[fault] > 0 && rng_below(&rng, 100) < link->faults[fault];
}

/* Where the header of TCP begins; 0: the frame has none. */
static size_t find_tcp(const uint8_t *data, size_t size)
{
    size_t start = ETH_HLEN + (size_t)(data[ETH_HLEN] & 15) * 4;

    if (size < HEADERS || data[12] != 8 || data[13] != 0 || data[ETH_HLEN + 9] != IPPROTO_TCP)
        return 0;
    return start + 20 <= size ? start : 0;
}

/* Damages what TCP carries, if it carries anything. */
static bool damage(uint8_t *data, size_t size)
{
    size_t start = find_tcp(data, size), words, one, other;
    uint8_t pair[2];

    if (start == 0)
        return false;
    start += (size_t)(data[start + 12] >> 4) * 4;
    if (start + 8 > size)
        return false;
    words = (size - start) / 2;
    one = start + rng_below(&rng, words) * 2;
    other = start + rng_below(&rng, words) * 2;
    if (memcmp(data + one, data + other, 2) == 0)
        return false;
    memcpy(pair, data + one, 2);
    memcpy(data + one, data + other, 2);
    memcpy(data + other, pair, 2);
    return true;
}

static bool reset(uint8_t *data, size_t size)
{
    enum { FLAGS = 13, CHECKSUM = 16, RST = 4 };
    size_t tcp = find_tcp(data, size);
    uint32_t sum;

    if (tcp == 0 || (data[tcp + FLAGS] & RST) != 0)
        return false;
    data[tcp + FLAGS] |= RST;
    /* The checksum is the complement of a sum, to which the flag is added. */
    sum = (uint32_t)(data[tcp + CHECKSUM] << 8 | data[tcp + CHECKSUM + 1]);
    sum = sum >= RST ? sum - RST : sum + 0xffff - RST;
    data[tcp + CHECKSUM] = (uint8_t)(sum >> 8);
    data[tcp + CHECKSUM + 1] = (uint8_t)sum;
    return true;
}

static bool passes_firewall(struct link *link, const uint8_t *data, size_t size)
{
    enum { FLAGS = 13, SYN = 2 };
    size_t tcp = find_tcp(data, size);
    uint32_t pair;

    if (link->faults[FORGET] == 0 || tcp == 0)
        return true;
    memcpy(&pair, data + tcp, sizeof(pair));
    for (size_t i = 0; i < link->connections_count && i < CONNECTIONS_MAX; i++) {
        if (link->connections[i] == pair)
            return true;
    }
    if ((data[tcp + FLAGS] & SYN) == 0)
        return false;
    link->connections[link->connections_count++ % CONNECTIONS_MAX] = pair;
    return true;
}

/* Raises *sent_ns to the time at which the line has sent the frame.  False if its queue is full. */
static bool enqueue(struct line *line, size_t size, uint64_t now, uint64_t *sent_ns)
{
    if (line->kbit == 0)
        return true;
    if (line->free_ns < now)
        line->free_ns = now;
    if (line->free_ns - now > line->queue_ms * NS_PER_MS)
        return false;
    line->free_ns += size * 8 * NS_PER_MS / line->kbit;
    if (*sent_ns < line->free_ns)
        *sent_ns = line->free_ns;
    return true;
}

/* When the frame is to leave; 0: it is lost. */
static uint64_t due_time(struct link *link, size_t size, uint64_t now)
{
    uint64_t due = now;

    if (happens(link, LOSS))
        return 0;
    if (link->faults[RATE] > 0) {
        link->free_ns = link->free_ns > now ? link->free_ns : now;
        if (link->free_ns - now > LONGEST_NS)
            return 0;
        link->free_ns += size * 8 * 1000000 / link->faults[RATE];
        due = link->free_ns;
    }
    due += link->faults[DELAY] * NS_PER_MS;
    if (link->faults[JITTER] > 0)
        due += rng_below(&rng, link->faults[JITTER] * NS_PER_MS);
    link->last_ns = due > link->last_ns ? due : link->last_ns;
    return link->last_ns;
}

static void carry(unsigned from, unsigned to, uint8_t *data, size_t size, uint64_t now)
{
    struct link *link = &links[from][to];
    uint64_t due = 0, sent_ns = now;

    if (passes_firewall(link, data, size) && enqueue(&uplinks[from], size, now, &sent_ns) &&
        enqueue(&downlinks[to], size, now, &sent_ns))
        due = due_time(link, size, sent_ns);
    if (due == 0 || waiting_count + 2 > WAITING_MAX) {
        counts[LOST]++;
        return;
    }
    if (happens(link, DAMAGE) && damage(data, size))
        counts[DAMAGED]++;
    if (happens(link, RESET) && reset(data, size))
        counts[WERE_RESET]++;
    counts[PASSED]++;
    counts[DELAYED] += due > now;
    if (happens(link, LATE)) {
        counts[SENT_LATE]++;
        keep(to, data, size, due + LATE_NS);
        return;
    }
    if (happens(link, TWICE)) {
        counts[SENT_TWICE]++;
        keep(to, data, size, due + NS_PER_MS);
    }
    if (due <= now)
        send_frame(to, data, size);
    else
        keep(to, data, size, due);
}

static void receive(unsigned from)
{
    uint8_t data[FRAME_MAX], copy[FRAME_MAX];

    for (int i = 0; i < ROUND_FRAMES; i++) {
        ssize_t got = recv(sockets[from], data, sizeof(data), MSG_DONTWAIT | MSG_TRUNC);
        uint64_t now = now_ns();

        if (got < (ssize_t)ETH_HLEN)
            return;
        if ((size_t)got > sizeof(data)) {
            fputs("switch: a frame is too long: its station must not leave cutting to its card\n",
                  stderr);
            exit(1);
        }
        for (unsigned to = 0; to < ports; to++) {
            if (to == from || ((data[0] & 1) == 0 && data[5] != to))
                continue;
            memcpy(copy, data, (size_t)got);
            carry(from, to, copy, (size_t)got, now);
        }
    }
}

static bool matches(const char *word, unsigned port)
{
    return strcmp(word, "*") == 0 || strtoul(word, NULL, 10) == port;
}

static bool set(const char *from, const char *to, const char *name, uint32_t value)
{
    int fault = 0;

    while (fault < FAULTS && strcmp(fault_names[fault], name) != 0)
        fault++;
    for (unsigned i = 0; fault < FAULTS && i < ports; i++) {
        for (unsigned j = 0; j < ports; j++) {
            if (!matches(from, i) || !matches(to, j))
                continue;
            links[i][j].faults[fault] = value;
            if (fault == FORGET)
                links[i][j].connections_count = 0;
        }
    }
    return fault < FAULTS;
}

/* False at the end of the input, which ends the program. */
static bool obey(void)
{
    char line[128], from[8], to[8], name[16];
    unsigned value, port, queue_ms;

    if (fgets(line, sizeof(line), stdin) == NULL)
        return false;
    if (strcmp(line, "heal\n") == 0) {
        memset(links, 0, sizeof(links));
        memset(uplinks, 0, sizeof(uplinks));
        memset(downlinks, 0, sizeof(downlinks));
        puts("ok");
    } else if (sscanf(line, "line %u %u %u", &port, &value, &queue_ms) == 3 && port < ports) {
        uplinks[port] = downlinks[port] = (struct line){.kbit = value, .queue_ms = queue_ms};
        puts("ok");
    } else if (sscanf(line, "received %u", &port) == 1 && port < ports) {
        printf("%llu\n", (unsigned long long)received_bytes[port]);
    } else if (strcmp(line, "count\n") == 0) {
        for (int i = 0; i < COUNTS; i++)
            printf("%llu%c", (unsigned long long)counts[i], i == COUNTS - 1 ? '\n' : ' ');
        memset(counts, 0, sizeof(counts));
    } else if (sscanf(line, "set %7s %7s %15s %u", from, to, name, &value) == 4 &&
               set(from, to, name, value)) {
        puts("ok");
    } else {
        puts("what?");
    }
    fflush(stdout);
    return true;
}

static void open_port(const char *name)
{
    struct sockaddr_ll address = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL)};
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0), on = 1, room = 4 << 20;

    address.sll_ifindex = (int)if_nametoindex(name);
    if (fd < 0 || address.sll_ifindex == 0 ||
        setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof(on)) != 0 ||
        bind(fd, (struct sockaddr *)&address, sizeof(address)) != 0) {
        fprintf(stderr, "switch: %s: %s\n", name, strerror(errno));
        exit(1);
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &room, sizeof(room));
    sockets[ports++] = fd;
}

int main(int argc, char **argv)
{
    struct pollfd polls[PORTS_MAX + 1] = {{.fd = STDIN_FILENO, .events = POLLIN}};

    if (argc < 2 || argc > PORTS_MAX + 1) {
        fputs("usage: switch INTERFACE...\n", stderr);
        return 64;
    }
    rng_init(&rng, test_seed());
    for (int i = 1; i < argc; i++) {
        open_port(argv[i]);
        polls[i] = (struct pollfd){.fd = sockets[i - 1], .events = POLLIN};
    }
    setvbuf(stdin, NULL, _IONBF, 0);
    puts("ready");
    fflush(stdout);
    for (;;) {
        uint64_t now = now_ns(), due = waiting_count > 0 ? waiting[1].due_ns : now + 1000000000u;
        struct timespec wait = {0};

        if (due > now)
            wait = (struct timespec){(time_t)((due - now) / 1000000000u),
                                     (long)((due - now) % 1000000000u)};
        if (ppoll(polls, ports + 1, &wait, NULL) < 0 && errno != EINTR)
            return 1;
        if (polls[0].revents != 0 && !obey())
            return 0;
        for (unsigned i = 0; i < ports; i++) {
            if (polls[i + 1].revents != 0)
                receive(i);
        }
        for (now = now_ns(); waiting_count > 0 && waiting[1].due_ns <= now;)
            send_first();
    }
}
