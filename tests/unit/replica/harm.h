/* What the tests of repair share: three replicas whose logs are not cut, harm that is done to their disks, and
 * what must hold afterwards.  Harm is synced, so it stays over a power cut. */
#ifndef TESTS_HARM_H
#define TESTS_HARM_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replicas.h"

enum { HARM_VALUE_BYTES = 32 };
#define HARM_SETTLE_US (5 * 1000 * 1000)

struct trio {
    uint32_t leader, a, b;
};
/* About twelve writes fill a segment.  It switches CHECK_DISKS off. */
struct trio harm_begin(struct replicas *all);
void harm_kill_all(struct replicas *all);
void harm_start_all(struct replicas *all); /* those that do not run */

/* Key and value have this number.  harm_write waits until each is acknowledged, and marked as durable. */
void harm_ask(struct replicas *all, uint32_t n, struct client_write *w, unsigned number);
void harm_write(struct replicas *all, uint32_t n, unsigned first, unsigned last);
/* Begins as harm_begin.  All have the writes up to 10, and b lacks those from 11 to last.  Nobody runs. */
struct trio harm_leave_b_behind(struct replicas *all, unsigned last);

struct place {
    char path[64];
    size_t offset;
};
/* Where the value with this number is, in a file of that folder whose name has this ending. */
struct place harm_find(struct fs *fs, const char *folder, const char *ending, unsigned number);
unsigned harm_count_files(struct fs *fs, const char *ending); /* in the folder of the log */
void harm_flip(struct fs *fs, const char *path, size_t bit);
void harm_zero(struct fs *fs, const char *path, size_t offset, size_t len);
void harm_payload(struct replicas *all, uint32_t n, unsigned number);
/* Both headers of the entry and its payload. */
void harm_identity(struct replicas *all, uint32_t n, unsigned number);

void assert_nobody_leads(struct replicas *all); /* for a long time */
/* Soon all three are whole and have the same content, of so many keys. */
void assert_repaired(struct replicas *all, uint64_t keys);

#endif
