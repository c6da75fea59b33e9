/* Three replicas that work together, while the input changes some of the frames between them.
 *
 * Most frames are only read as the answer to another one: by a leader that sends a snapshot, or by a node that
 * repairs its log.  Bytes that are made up never get there, and a real frame with one wrong field does. */
#ifndef TESTS_FUZZ_TRIO_H
#define TESTS_FUZZ_TRIO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Each four bytes are one act.  The invariants of the simulator hold until the first frame is changed.  After
 * that a node may stop and say why, but it never breaks, and each client gets one answer. */
void trio_play(bool is_in_memory, const uint8_t *data, size_t size);

#endif
