/* A second cluster beside that of archive_world.h, with the same bucket. */
#ifndef TESTS_ARCHIVE_COPIES_H
#define TESTS_ARCHIVE_COPIES_H

#include "archive_world.h"

/* Unlike a hot copy, a clone does not know that its data directories come from running nodes. */
enum copy_kind { CLONE, HOT_COPY, RECOVERED_ALONE, BOOTSTRAPPED, COPY_KINDS };

int copies_teardown(void **state);
/* Makes `all` the other cluster. */
void swap_clusters(void);
/* The copy is taken now. `meanwhile`, unless NULL, runs before it starts. Returns if it serves. */
bool start_copy(enum copy_kind kind, void (*meanwhile)(void));
/* Returns the status of a flush after the writes. */
int write_in_copy(unsigned count);
/* A recovery has no key of a copy, and at least so many of the original, which are its oldest. */
bool recovers(unsigned keys);
void assert_answers(enum archive_answer answer);
void let_pass(uint64_t us);

#endif
