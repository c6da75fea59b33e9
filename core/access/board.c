#include "access/board.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "access/jwt.h"
#include "access/logins.h"
#include "access/users.h"
#include "access/writers.h"
#include "base/assert.h"
#include "base/mem.h"

struct access_board {
    pthread_mutex_t lock; /* guards state; held for a copy only */
    struct access_state state;
    _Atomic uint64_t version;  /* grows with every change, under the lock */
    _Atomic uint64_t revision; /* of state.table, for those who need no lock */
    atomic_bool has_users, is_enabled;
    struct access_meters meters;
};

struct access_board *access_board_new(void)
{
    struct access_board *board = xcalloc(1, sizeof(*board));

    (void)pthread_mutex_init(&board->lock, NULL);
    atomic_init(&board->version, 1);
    return board;
}

void access_board_free(struct access_board **board)
{
    struct access_board *b = *board;

    if (b == NULL)
        return;
    *board = NULL;
    access_table_unref(b->state.table);
    jwt_key_free(&b->state.jwt_key);
    access_writers_free(&b->meters.writers);
    access_logins_free(&b->meters.logins);
    (void)pthread_mutex_destroy(&b->lock);
    free(b);
}

struct access_meters access_board_meters(struct access_board *board, const uint64_t hash_key[2])
{
    (void)pthread_mutex_lock(&board->lock);
    if (board->meters.writers == NULL)
        board->meters =
            (struct access_meters){access_writers_new(hash_key), access_logins_new(hash_key)};
    (void)pthread_mutex_unlock(&board->lock);
    return board->meters;
}

static void unlock_changed(struct access_board *board)
{
    struct access_state *state = &board->state;
    const struct access_users *users = access_table_users(state->table);

    /* The tables that a start replays may be followed by one that disables authentication. */
    state->is_held &= state->was_enabled || !users->is_enabled;
    board->has_users = users->users_count > 0 && (users->is_enabled || !state->is_held);
    board->is_enabled = users->is_enabled || state->is_held;
    board->revision = access_table_revision(state->table);
    atomic_fetch_add_explicit(&board->version, 1, memory_order_release);
    (void)pthread_mutex_unlock(&board->lock);
}

void access_board_put_table(struct access_board *board, struct access_table *table)
{
    struct access_table *other = table;

    (void)pthread_mutex_lock(&board->lock);
    if (access_table_revision(table) >= access_table_revision(board->state.table)) {
        other = board->state.table;
        board->state.table = table;
    }
    unlock_changed(board);
    access_table_unref(other);
}

void access_board_set_mode(struct access_board *board, bool is_on, const struct access_hash *first)
{
    (void)pthread_mutex_lock(&board->lock);
    board->state.is_on = is_on;
    board->state.has_first = first != NULL;
    if (first != NULL)
        board->state.first = *first;
    unlock_changed(board);
}

void access_board_keep_closed(struct access_board *board, bool stays_closed)
{
    (void)pthread_mutex_lock(&board->lock);
    board->state.stays_closed = stays_closed;
    unlock_changed(board);
}

void access_board_set_jwt_key(struct access_board *board, struct jwt_key *key)
{
    (void)pthread_mutex_lock(&board->lock);
    dkv_assert(board->state.jwt_key == NULL);
    board->state.jwt_key = key;
    unlock_changed(board);
}

void access_board_set_whole(struct access_board *board, bool is_whole)
{
    (void)pthread_mutex_lock(&board->lock);
    board->state.is_whole = is_whole;
    board->state.was_enabled &= !is_whole;
    unlock_changed(board);
}

void access_board_presume_enabled(struct access_board *board, bool may_have_lost_table)
{
    (void)pthread_mutex_lock(&board->lock);
    board->state.was_enabled = true;
    board->state.is_held = may_have_lost_table;
    unlock_changed(board);
}

void access_board_close_until_whole(struct access_board *board)
{
    (void)pthread_mutex_lock(&board->lock);
    if (board->state.is_whole || board->state.was_enabled) {
        (void)pthread_mutex_unlock(&board->lock);
        return;
    }
    board->state.was_enabled = true;
    unlock_changed(board);
}

bool access_board_has_users(const struct access_board *board)
{
    return atomic_load(&board->has_users);
}

bool access_board_is_enabled(const struct access_board *board)
{
    return atomic_load(&board->is_enabled);
}

uint64_t access_board_revision(const struct access_board *board)
{
    return atomic_load(&board->revision);
}

struct access_table *access_board_table(struct access_board *board)
{
    struct access_table *table;

    (void)pthread_mutex_lock(&board->lock);
    table = access_table_ref(board->state.table);
    (void)pthread_mutex_unlock(&board->lock);
    return table;
}

bool access_board_look(struct access_board *board, uint64_t *version,
                       struct access_state *state_out)
{
    if (atomic_load_explicit(&board->version, memory_order_acquire) == *version)
        return false;
    (void)pthread_mutex_lock(&board->lock);
    *state_out = board->state;
    (void)access_table_ref(state_out->table);
    *version = atomic_load_explicit(&board->version, memory_order_relaxed);
    (void)pthread_mutex_unlock(&board->lock);
    return true;
}
