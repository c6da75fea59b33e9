/* Standard output for a download whose reader may pause, for example to ask for a passphrase.
 *
 * A node drops a client that stops reading. So the download goes on slowly during a pause, into a
 * bounded backlog. That is in memory, because what is piped into gpg must not reach a disk. */
#ifndef CLI_FILES_PATIENT_OUTPUT_H
#define CLI_FILES_PATIENT_OUTPUT_H

#include <stdbool.h>

#include "base/buf.h"

/* It starts zeroed. */
struct patient_output {
    struct output_chunk *first, *last;
    size_t backlog_bytes;
    bool is_paused;
    int error; /* the errno of the first write that has failed */
};

/* Copies the bytes, and blocks while the backlog is full. Returns false once `error` is set. */
bool patient_output_write(struct patient_output *output, struct dkv_slice bytes);
/* Writes the backlog, however long that takes, or sets `error`. */
void patient_output_flush(struct patient_output *output);
/* Discards the backlog. */
void patient_output_fini(struct patient_output *output);

#endif
