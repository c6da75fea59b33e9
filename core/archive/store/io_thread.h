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

enum io_verb { IO_PUT, IO_GET, IO_LIST, IO_REMOVE };

struct io_call {
    enum io_verb verb;
    char name[DKV_ARCHIVE_NAME_MAX + 1]; /* the prefix of a list */
    struct buf object;                   /* A put takes it, and a get gives it. */
    /* The rest is for a list.  each() runs on the thread, and only while the caller waits. */
    char after[DKV_ARCHIVE_NAME_MAX + 1];
    archive_name_fn *each;
    void *ctx;
};

/* Opens the plugin.  The thread starts with the first call, so followers have none. */
int io_thread_open(struct conf *conf, const char *url, struct io_thread **thread_out,
                   struct dkv_error *err);
/* Blocks, for one caller at a time, who frees call->object afterwards. */
int io_thread_call(struct io_thread *t, struct io_call *call, struct dkv_error *err);
/* Any thread.  The running call and all later ones return DKV_ECANCELED at once. */
void io_thread_cancel(struct io_thread *t);
/* No caller may be waiting. */
void io_thread_close(struct io_thread **thread);

#endif
