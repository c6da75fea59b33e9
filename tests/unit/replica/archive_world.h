/* Three replicas with an archive in memory. Each write adds one key, so the number of keys tells
 * what an extraction has. */
#ifndef TESTS_ARCHIVE_WORLD_H
#define TESTS_ARCHIVE_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "bucket_mem.h"
#include "restores.h"

#define SECOND_US   UINT64_C(1000000)
#define INTERVAL_US (2 * SECOND_US)
#define TEST(test)  cmocka_unit_test_setup_teardown(test, archive_setup, archive_teardown)

enum { NODES = 3 };

extern struct replicas *all;
extern struct bucket_mem bucket;
extern struct archive_host settings; /* of each later start */
extern const char *key_prefix;       /* of later writes */
extern int64_t clock_error_us;       /* of the nodes' wall clocks */
extern bool clock_may_jump;          /* Nodes that start later read it each time. */

int archive_setup(void **state);
int archive_teardown(void **state);

/* Replaces the cluster by empty nodes, which have not had a turn yet. */
void new_nodes(void);
/* The same, and waits for the first base. */
void new_cluster(void);
/* Gives a second cluster, started on these copies, which it takes. One copy recovers alone. */
struct replicas *copy_nodes(struct host_copy *copies, uint32_t count);
void cut_power(uint32_t node);
void restart_all(void);
void change_leader(void);
void set_bucket_status(int status);
uint64_t wall_us(void);
struct archive_view leader_view(void);

/* Returns the revision of the last. */
uint64_t write_keys(unsigned count);
/* Clears request->done. */
void on_answered(struct request *request);
int flush(uint32_t node, struct request_flush *request);
int take_over(uint32_t node);
void first_timeline(char text_out[ARCHIVE_ID_TEXT_SIZE]);
uint64_t write_and_flush(unsigned count);
void remove_object(const char *name);
void flip_bit(struct bucket_object *object);

/* The extraction must succeed. */
uint64_t keys_at(enum archive_goal goal, uint64_t at);
/* It must fail, with this text in its error. Returns the last good revision. */
uint64_t refused_at(enum archive_goal goal, uint64_t at, const char *text);
void assert_contains(const char *text, const char *part);

#endif
