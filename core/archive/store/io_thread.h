/* Calls an archive plugin on a thread of its own, so that the caller can stop waiting.
 *
 * Nothing interrupts a system call on a dead network disk.  So the thread owns all that a call
 * uses, and is abandoned if the call does not return. */
#ifndef ARCHIVE_STORE_IO_THREAD_H
#define ARCHIVE_STORE_IO_THREAD_H

#include "dkv/archive.h"
#include "archive/store.h"

struct conf;
struct io_thread;

enum io_verb { IO_PUT, IO_GET, IO_LIST, IO_REMOVE, IO_VERSIONS };

struct io_call {
    enum io_verb verb;
    char name[DKV_ARCHIVE_NAME_MAX + 1]; /* the prefix of a list */
    struct buf object;                   /* of a put; IO_VERSIONS gives one bool */
    /* The rest is for a list.  each() runs on the thread, and only while the caller waits. */
    char after[DKV_ARCHIVE_NAME_MAX + 1];
    archive_name_fn *each;
    void *ctx;
};

/* Loads the plugin, and borrows conf.  The first call opens an instance and starts the thread, so
 * followers have neither. */
int io_thread_open(struct conf *conf, const char *url, struct io_thread **thread_out,
                   struct dkv_error *err);
/* For one caller at a time.  With DKV_OK it takes call->object, and one of the next two follows. */
int io_thread_begin(struct io_thread *t, struct io_call *call, struct dkv_error *err);
/* Blocks.  The caller frees the object, also after an error. */
int io_thread_wait(struct io_thread *t, struct buf *object_out, struct dkv_error *err);
/* Gives up the result of the last call, if any.  Returns false while that call still runs. */
bool io_thread_discard(struct io_thread *t);
/* Any thread.  The running call and all later ones return DKV_ECANCELED at once. */
void io_thread_cancel(struct io_thread *t);
/* All were canceled, and no caller may be waiting. */
void io_threads_close(struct io_thread *const *threads, size_t count);

#endif
