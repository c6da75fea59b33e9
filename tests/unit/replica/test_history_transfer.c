/* The history crosses a long line in few round trips, whatever its holder can take at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/codec.h"
#include "base/minmax.h"
#include "base/rng.h"
#include "history/files.h"
#include "replica/internal.h"
#include "replica/snapshot/window.h"
#include "replicas.h"

enum { HOLDER = 0, FETCHER = 1 };
enum { RTT_US = 80 * 1000, STEP_US = T_US / 40, QUEUE_MAX = 4096 };
enum {
    HISTORY_BYTES = 400 << 10,
    CHUNKS = HISTORY_BYTES / CHUNK,
};
enum { TICKET_BYTES = 8, OFFSET_AT = 24, LATER = 2 };

struct queued_frame {
    enum frame_type type;
    uint64_t due_us;
    struct buf payload;
};

/* The holder's chunks and clock readings take rtt_us.  All other frames arrive at once. */
static struct {
    struct replicas *all;
    struct replica_ops ops;
    struct queued_frame queue[QUEUE_MAX];
    size_t first, end;
    size_t queued_max; /* The line takes no more frames. */
    size_t burst_max;  /* The holder refuses more requests in one step. */
    size_t burst;
    size_t requests, failures;
    uint64_t rtt_us;
    uint64_t last_offset; /* that was asked for */
    size_t files;         /* requests for a first chunk */
} line;

static bool delay(enum frame_type type, const struct buf *payload)
{
    struct queued_frame *frame = &line.queue[line.end];

    if (line.end - line.first >= line.queued_max) {
        line.failures++;
        return false;
    }
    assert_true(++line.end < QUEUE_MAX);
    *frame = (struct queued_frame){.type = type, .due_us = line.all->now_us + line.rtt_us};
    buf_add(&frame->payload, payload->data, payload->len);
    return true;
}

static bool refuse(const struct buf *request)
{
    uint8_t answer[TICKET_BYTES + 1] = {[TICKET_BYTES] = LATER};

    line.failures++;
    memcpy(answer, request->data, TICKET_BYTES);
    return delay(FRAME_HISTORY, &(struct buf){.data = answer, .len = sizeof(answer)});
}

static bool send_by_line(void *ctx, raft_id to, enum frame_type type, const struct buf *payload)
{
    if (type == FRAME_HISTORY_WANTED && to == REPLICA_ID(HOLDER)) {
        struct decoder offset = decoder_of((const uint8_t *)payload->data + OFFSET_AT, 8);

        line.last_offset = decoder_u64(&offset);
        line.files += line.last_offset == 0;
        line.requests++;
        if (++line.burst > line.burst_max)
            return refuse(payload);
    }
    if (ctx == &line.all->nodes[HOLDER] && to == REPLICA_ID(FETCHER) &&
        (type == FRAME_HISTORY || type == FRAME_CLOCK))
        return delay(type, payload);
    return line.ops.send(ctx, to, type, payload);
}

static void step(void)
{
    for (; line.first < line.end && line.queue[line.first].due_us <= line.all->now_us;
         line.first++) {
        struct queued_frame *frame = &line.queue[line.first];

        (void)line.ops.send(&line.all->nodes[HOLDER], REPLICA_ID(FETCHER), frame->type,
                            &frame->payload);
        buf_fini(&frame->payload);
    }
    line.burst = 0;
    replicas_run(line.all, STEP_US);
}

/* The history keeps each value that is replaced.  Random ones do not shrink in its files. */
static void write_history(struct replicas *all)
{
    uint32_t leader = replicas_leader(all);
    char value[FILL_VALUE + 1] = "";
    struct client_write w;
    struct rng rng;

    rng_init(&rng, 1);
    for (int i = 0; i < HISTORY_BYTES / FILL_VALUE; i++) {
        for (size_t at = 0; at < FILL_VALUE; at++)
            value[at] = (char)(1 + rng_below(&rng, UINT8_MAX));
        replicas_write(all, leader, &w, "k", value);
        replicas_run(all, STEP_US);
        assert_answer(&w, DKV_OK);
    }
}

/* Only the holder has the history, in several files. */
static int set_up(void **state)
{
    struct replicas *all = replicas_new(3);

    *state = all;
    all->log_size = 4 * (uint64_t)HISTORY_BYTES;
    all->nodes[HOLDER].history_bytes = 4 << 20;
    for (uint32_t n = 0; n < all->count; n++) {
        replicas_kill(all, n);
        all->nodes[n].window_bytes = n == HOLDER ? HISTORY_BYTES : 64 << 10;
        replicas_start(all, n);
    }
    write_history(all);
    replicas_kill(all, FETCHER);
    all->nodes[FETCHER].history_bytes = 4 << 20;
    memset(&line, 0, sizeof(line));
    line.all = all;
    line.rtt_us = RTT_US;
    line.ops = all->ops;
    line.queued_max = line.burst_max = SIZE_MAX;
    all->ops.send = send_by_line;
    return 0;
}

static int tear_down(void **state)
{
    int result = replicas_teardown(state);

    while (line.first < line.end)
        buf_fini(&line.queue[line.first++].payload);
    return result;
}

static void await_requests(size_t count)
{
    for (int i = 0; line.requests < count; i++) {
        assert_true(i < 10000);
        step();
    }
}

static void begin_transfer(void)
{
    replicas_start(line.all, FETCHER);
    await_requests(1);
}

static void run_for(uint64_t us)
{
    for (uint64_t until_us = line.all->now_us + us; line.all->now_us < until_us;)
        step();
}

static size_t answers_in_flight(void)
{
    size_t count = 0;

    for (size_t i = line.first; i < line.end; i++)
        count += line.queue[i].type == FRAME_HISTORY;
    return count;
}

/* Returns the round trips that it took. */
static uint64_t finish_transfer(void)
{
    struct history *history = line.all->nodes[FETCHER].history;
    uint64_t began_us = line.all->now_us;

    for (int i = 0; history_files_check(history, 10) == HISTORY_EFETCHING; i++) {
        assert_true(i < 10000);
        step();
    }
    assert_int_equal(history_files_check(history, 10), DKV_OK);
    return (line.all->now_us - began_us) / RTT_US;
}

static void test_chunks_share_round_trips(void **state)
{
    (void)state;
    begin_transfer();
    assert_in_range(finish_transfer(), 1, CHUNKS / 6);
    assert_in_range(line.requests, CHUNKS * 3 / 4, CHUNKS * 5 / 4);
}

static void refuse_within_file(void)
{
    begin_transfer();
    line.burst_max = 0;
    await_requests(2);
    assert_int_not_equal(line.last_offset, 0);
}

static void test_a_busy_holder_costs_no_file(void **state)
{
    (void)state;
    refuse_within_file();
    line.burst_max = SIZE_MAX;
    await_requests(line.requests + 1);
    assert_int_equal(line.files, 1);
    (void)finish_transfer();
}

static void test_a_holder_that_stays_busy_is_left(void **state)
{
    (void)state;
    refuse_within_file();
    await_requests(line.requests + 12);
    assert_int_equal(line.last_offset, 0);
    line.burst_max = SIZE_MAX;
    (void)finish_transfer();
}

static void test_a_holder_that_ignores_a_single_request_is_left(void **state)
{
    struct replicas *all = *state;

    replicas_start(all, FETCHER);
    all->nodes[FETCHER].replica->config.unacknowledged_bytes_max = 1;
    await_requests(2);
    all->drops[FRAME_HISTORY] = true;
    await_requests(3);
    assert_int_equal(line.last_offset, 0);
    all->drops[FRAME_HISTORY] = false;
    (void)finish_transfer();
}

static void test_a_delay_under_load_does_not_widen_the_next_window(void **state)
{
    enum { CLOCK_READING_US = 2 * 1000 * 1000, FIRST_WINDOW = 4 };

    (void)state;
    line.burst_max = 0;
    begin_transfer();
    run_for(CLOCK_READING_US);
    line.rtt_us = 3 * (uint64_t)RTT_US;
    run_for(CLOCK_READING_US);
    line.burst_max = SIZE_MAX;
    for (size_t end = line.requests + CHUNKS / 4; line.requests < end;) {
        await_requests(line.requests + 1);
        assert_in_range(answers_in_flight(), 0, max_u64(FIRST_WINDOW, (16 << 10) / CHUNK));
    }
}

static void test_a_short_queue_costs_no_file(void **state)
{
    (void)state;
    line.queued_max = 6;
    begin_transfer();
    (void)finish_transfer();
    assert_in_range(line.failures, 1, CHUNKS / 8);
    assert_in_range(line.requests, 1, CHUNKS * 3 / 2);
}

static void test_frames_may_be_lost_doubled_and_overtaken(void **state)
{
    struct replicas *all = *state;

    begin_transfer();
    await_requests(CHUNKS / 8);
    all->drops[FRAME_HISTORY] = true;
    for (int i = 0; i < 2 * RTT_US / STEP_US; i++)
        step();
    all->drops[FRAME_HISTORY] = false;
    all->doubles[FRAME_HISTORY] = all->swaps[FRAME_HISTORY] = true;
    (void)finish_transfer();
}

static void test_a_slow_disk_limits_the_chunks_in_memory(void **state)
{
    enum { HELD_MAX = 10 };
    struct host *fetcher = &((struct replicas *)*state)->nodes[FETCHER];

    begin_transfer();
    fetcher->replica->config.unacknowledged_bytes_max = (uint64_t)HELD_MAX * CHUNK;
    fetcher->is_background_slow = true;
    line.requests = 0;
    for (int i = 0; i < 20 * RTT_US / STEP_US; i++)
        step();
    assert_in_range(line.requests, 2, HELD_MAX + 2);
    fetcher->is_background_slow = false;
    (void)finish_transfer();
}

/* The most chunks of 256 KiB that are ever in flight. */
static uint64_t chunks_in_flight(uint64_t mbit, uint64_t rtt_us)
{
    enum { BYTES = 256 << 10 };
    uint64_t chunk_us = 8 * (uint64_t)BYTES / mbit, most = 1;
    struct snapshot_window w;

    snapshot_window_init(&w, BYTES);
    for (int i = 0; i < 1000; i++) {
        uint64_t count = max_u64(1, w.bytes / BYTES);

        most = max_u64(most, count);
        snapshot_window_update_whole(&w, BYTES, max_u64(rtt_us + chunk_us, count * chunk_us),
                                     rtt_us);
    }
    return most;
}

static void test_a_thin_line_has_one_chunk_in_flight(void **state)
{
    (void)state;
    assert_int_equal(chunks_in_flight(1, RTT_US), 1);
    assert_int_equal(chunks_in_flight(10, RTT_US), 1);
    assert_int_equal(chunks_in_flight(30, 2000), 1);
    assert_in_range(chunks_in_flight(200, RTT_US), 8, 24);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_chunks_share_round_trips),
        WITH(test_a_busy_holder_costs_no_file),
        WITH(test_a_holder_that_stays_busy_is_left),
        WITH(test_a_holder_that_ignores_a_single_request_is_left),
        WITH(test_a_delay_under_load_does_not_widen_the_next_window),
        WITH(test_a_short_queue_costs_no_file),
        WITH(test_frames_may_be_lost_doubled_and_overtaken),
        WITH(test_a_slow_disk_limits_the_chunks_in_memory),
        cmocka_unit_test(test_a_thin_line_has_one_chunk_in_flight),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
