/* The lock of the in-memory storages: a waiting writer goes before readers that come later. */
/* stages: main full:gcc asan tsan */
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "storage/memory/rwlock.h"

enum { ROUNDS = 50 };

struct shared {
    struct rwlock lock;
    atomic_bool reader_started;
    bool is_written, reader_saw_write;
};

static void *write_once(void *arg)
{
    struct shared *s = arg;

    rwlock_write(&s->lock);
    s->is_written = true;
    rwlock_unlock(&s->lock);
    return NULL;
}

static void *read_once(void *arg)
{
    struct shared *s = arg;

    atomic_store(&s->reader_started, true);
    rwlock_read(&s->lock);
    s->reader_saw_write = s->is_written;
    rwlock_unlock(&s->lock);
    return NULL;
}

static void a_later_reader_does_not_overtake_a_waiting_writer(void **state)
{
    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        struct shared s = {0};
        pthread_t writer, reader;

        rwlock_init(&s.lock);
        rwlock_read(&s.lock);
        assert_int_equal(pthread_create(&writer, NULL, write_once, &s), 0);
        while (!atomic_load(&s.lock.writer_waits))
            (void)sched_yield();
        assert_int_equal(pthread_create(&reader, NULL, read_once, &s), 0);
        while (!atomic_load(&s.reader_started))
            (void)sched_yield();
        rwlock_unlock(&s.lock);
        assert_int_equal(pthread_join(writer, NULL), 0);
        assert_int_equal(pthread_join(reader, NULL), 0);
        assert_true(s.reader_saw_write);
        rwlock_destroy(&s.lock);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_later_reader_does_not_overtake_a_waiting_writer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
