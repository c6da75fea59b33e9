/* Clients that save and restore backups in the world of replicas.h. */
#ifndef TESTS_RESTORES_H
#define TESTS_RESTORES_H

#include "replica/request_backup.h"
#include "replicas.h"

enum { BACKUP_REVISION = 50000, BACKUP_CLOCK_MS = 777 };

/* A file with the keys PREFIX0, PREFIX1 and so on, and with these tokens unless they are NULL. */
struct buf restores_make_file(const char *prefix, unsigned keys, size_t value_len,
                              const char *tokens);

struct client_backup {
    struct request_backup request;
    struct replica *replica;
    const struct buf *file; /* of a restore */
    size_t sent, stops_at;  /* The client vanishes when it has sent so much; 0: it does not. */
    bool is_over;           /* request.head.status is final */
};

/* Begins a restore, which goes on while the test lets the world run. */
void restores_begin(struct replicas *all, uint32_t n, struct client_backup *c,
                    const struct buf *file, enum backup_tokens tokens);
int restores_await(struct replicas *all, struct client_backup *c);
int restores_run(struct replicas *all, uint32_t n, struct client_backup *c, const struct buf *file);

/* Appends the next piece of a backup to `file`, and returns the status. `c` starts zeroed. */
int restores_read_piece(struct replicas *all, uint32_t n, struct client_backup *c,
                        struct buf *file);

/* The keys with this prefix in the storage of a node. */
unsigned restores_count_keys(const struct replicas *all, uint32_t n, const char *prefix);
/* The files in a folder of its disk whose names contain a text. */
unsigned restores_count_files(const struct replicas *all, uint32_t n, const char *folder,
                              const char *text);
/* Verifies the file that a finished restore names, and returns its number of keys. */
uint64_t restores_replaced_keys(const struct replicas *all, const struct client_backup *c);

#endif
