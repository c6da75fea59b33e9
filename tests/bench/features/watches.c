/* Idle watches, the latency of an event, and one event for many watchers. */
#include "bench/features/features.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "bench/load/histogram.h"

enum { LINE_BYTES = 1024, BLOCK_WRITES = 100, FANOUT_ROUNDS = 20 };

/* The first line says that the node has registered the watch. */
static void open_watch(struct stream *watch, const struct server *server, const char *key)
{
    char target[64];

    snprintf(target, sizeof(target), "/watch?key=%s", key);
    stream_open(watch, server, LINE_BYTES);
    stream_send(watch, "GET", target, "");
    (void)stream_line(watch);
}

static void await_event(struct stream *watch)
{
    while (strstr(stream_line(watch), "\"type\"") == NULL)
        continue;
}

static void await_written(struct stream *writer)
{
    int status = stream_finish(writer);

    if (status != 201 && status != 204)
        die("a write is answered with %d", status);
}

static double milliseconds(const struct histogram *histogram, double percent)
{
    return (double)histogram_percentile(histogram, percent) / 1e6;
}

/* The progress lines fit into the sockets, so nothing is read until the end. */
void run_idle(const struct setup *setup)
{
    struct stream *watches = xcalloc(setup->count, sizeof(*watches));
    unsigned open = 0;

    for (unsigned i = 0; i < setup->count; i++) {
        char key[32];

        snprintf(key, sizeof(key), "idle/%u", i);
        open_watch(&watches[i], &setup->servers[0], key);
    }
    fputs("ready\n", stderr);
    while (*setup->stop == 0)
        (void)usleep(100000);
    for (unsigned i = 0; i < setup->count; i++) {
        char data[4096];
        ssize_t got;

        while ((got = recv(watches[i].fd, data, sizeof(data), MSG_DONTWAIT)) > 0)
            (void)response_feed(&watches[i].response, data, (size_t)got);
        open += got < 0 && watches[i].response.state != RESPONSE_DONE;
        stream_close(&watches[i]);
    }
    free(watches);
    printf("{\"open\":%u}\n", open);
}

/* Blocks of lone writes and of watched ones alternate. No write follows before the event has come,
 * so the follower cannot learn of the commit from the next entry. */
void run_latency(const struct setup *setup)
{
    static struct histogram writes, events;
    struct stream writer, watch;

    histogram_reset(&writes);
    histogram_reset(&events);
    stream_open(&writer, &setup->servers[0], LINE_BYTES);
    open_watch(&watch, &setup->servers[1], "watched");
    for (unsigned i = 0; i < 2 * setup->count; i++) {
        bool is_watched = i / BLOCK_WRITES % 2 == 1;
        uint64_t began_ns = engine_now_ns();

        stream_send(&writer, "PUT", is_watched ? "/kv/watched" : "/kv/unwatched", "value");
        if (is_watched) {
            await_event(&watch);
            histogram_add(&events, engine_now_ns() - began_ns);
        }
        await_written(&writer);
        if (!is_watched)
            histogram_add(&writes, engine_now_ns() - began_ns);
    }
    stream_close(&writer);
    stream_close(&watch);
    printf("{\"write_p99_ms\":%.3f,\"event_p99_ms\":%.3f}\n", milliseconds(&writes, 99),
           milliseconds(&events, 99));
}

/* The time runs from the start of the write until the last watcher has read its event. */
void run_fanout(const struct setup *setup)
{
    static struct histogram rounds;
    struct stream *watches = xcalloc(setup->count, sizeof(*watches));
    struct stream writer;

    histogram_reset(&rounds);
    stream_open(&writer, &setup->servers[0], LINE_BYTES);
    for (unsigned i = 0; i < setup->count; i++)
        open_watch(&watches[i], &setup->servers[1], "shared");
    for (unsigned round = 0; round < FANOUT_ROUNDS; round++) {
        uint64_t began_ns = engine_now_ns();

        stream_send(&writer, "PUT", "/kv/shared", "value");
        for (unsigned i = 0; i < setup->count; i++)
            await_event(&watches[i]);
        histogram_add(&rounds, engine_now_ns() - began_ns);
        await_written(&writer);
    }
    for (unsigned i = 0; i < setup->count; i++)
        stream_close(&watches[i]);
    stream_close(&writer);
    free(watches);
    printf("{\"median_ms\":%.1f,\"max_ms\":%.1f}\n", milliseconds(&rounds, 50),
           milliseconds(&rounds, 100));
}
