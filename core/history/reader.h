/* Reads the files of the history (files.h): by key through their indexes, and their times.
 *
 * Every call may block, so none belongs on a thread that serves Raft.  One thread at a time uses a
 * reader with its cursors, and holds references to their files meanwhile.
 *
 * HISTORY_EFETCHING from any call: the file was removed, is damaged or cannot be opened now.  Damage
 * has been reported by then, and history_files_get says what holds next. */
#ifndef HISTORY_READER_H
#define HISTORY_READER_H

#include "base/fs.h"
#include "history/files.h"
#include "kv/log_time.h"

struct history_reader;

enum { HISTORY_READER_FILES = 16 }; /* that a reader keeps open */

/* Borrows both; `fs` is the data directory. */
struct history_reader *history_reader_new(struct history *history, struct fs *fs);
void history_reader_free(struct history_reader **reader);
/* Closes its files.  Call it when no work waits, since a removed file takes space while it is open. */
void history_reader_rest(struct history_reader *reader);
/* Frees the block of changes that it keeps for the next read. */
void history_reader_drop_block(struct history_reader *reader);

/* --- by key --- */

/* A change as the index has it. */
struct history_entry {
    struct dkv_slice key; /* borrowed until the cursor moves */
    uint64_t revision;
    bool has_old, has_new;
    uint64_t place; /* It rises with the order in which the changes of a file were made. */
};

/* A position in a file's index, which is sorted by key and then by revision.  It holds one page. */
struct history_cursor;

struct history_cursor *history_cursor_new(struct history_reader *reader, struct history_file *file);
void history_cursor_free(struct history_cursor **cursor);
/* Moves to the key's first change after a revision, or else to the first change of the next key,
 * whatever its revision.  So UINT64_MAX skips a key.  The key may be that of the cursor's last entry.
 * A seek within the current page reads nothing.  DKV_OK, or DKV_ENOENT at the end. */
int history_cursor_seek(struct history_cursor *cursor, struct dkv_slice key, uint64_t after,
                        struct history_entry *entry_out);
/* Moves to the change before the one that history_cursor_seek finds: the key's last one up to a
 * revision, or else the last change of the previous key.  DKV_OK, or DKV_ENOENT at the beginning. */
int history_cursor_seek_back(struct history_cursor *cursor, struct dkv_slice key, uint64_t through,
                             struct history_entry *entry_out);
/* Only after DKV_OK. */
int history_cursor_next(struct history_cursor *cursor, struct history_entry *entry_out);
/* As history_cursor_next, but passes the other changes of the same key. */
int history_cursor_next_key(struct history_cursor *cursor, struct history_entry *entry_out);

/* The users' keys in [first, end) that the file's changes after a revision have created, less those
 * deleted.  An empty end is no bound.  The file remembers the sums of its pages, so a repetition
 * reads only the two at the bounds.  The cursor needs a seek afterwards. */
int history_cursor_growth(struct history_cursor *cursor, struct dkv_slice first,
                          struct dkv_slice end, uint64_t after, struct budget *budget,
                          int64_t *sum_out);

/* Reads the change at an entry's place, which is borrowed until the reader's next call of this
 * function.  A change from a file has `has_new`, but its new_record is empty. */
int history_reader_change(struct history_reader *reader, struct history_file *file, uint64_t place,
                          struct kv_change *change_out);

/* Adds the periods of a file.  times.h also knows which of them a later correction has voided. */
int history_reader_periods(struct history_reader *reader, struct history_file *file,
                           struct kv_periods *to);

#endif
