/* Reads the keys and values of a file to import, in constant memory.  It prints nothing.
 * docs/dkvctl.md describes the formats. */
#ifndef CLI_IMPORT_READER_H
#define CLI_IMPORT_READER_H

#include "cli/import/source.h"

/* No cluster can be configured to take more. */
enum { IMPORT_KEY_MAX = 4096, IMPORT_VALUE_MAX = 8 << 20 };

/* In the order of the choices of --format. */
enum import_format { IMPORT_AUTO, IMPORT_DKV, IMPORT_CSV, IMPORT_CONSUL, IMPORT_ETCD };

/* What the file has and the import leaves out or changes. */
enum import_loss {
    IMPORT_LOSS_TITLE,
    IMPORT_LOSS_COLUMN,
    IMPORT_LOSS_LINE_ENDS,
    IMPORT_LOSS_FLAGS,
    IMPORT_LOSS_LEASE,
    IMPORT_LOSS_PARTIAL,
    IMPORT_LOSS_COUNT
};

enum { IMPORT_WARNING_SIZE = 200 };

/* Zero it, set the first four fields, and call import_read. */
struct import_reader {
    enum import_format format; /* afterwards, the one that the file has */
    const char *encoding;      /* NULL to detect it */
    /* Borrows the record.  To stop, it returns the result of source_fail. */
    bool (*on_record)(struct import_reader *reader, struct dkv_slice key, struct dkv_slice value,
                      uint64_t line);
    void *context;

    struct source source;
    uint64_t count;
    char warnings[IMPORT_LOSS_COUNT][IMPORT_WARNING_SIZE]; /* the first of each kind, or empty */
};

/* False if the file is bad; source.error then names line and cause. */
bool import_read(struct import_reader *reader, FILE *file);

/* The rest is for csv.c and json.c. */

/* In text a control character is most likely a mistake, so only a key in base64 may have one. */
bool import_deliver(struct import_reader *reader, struct dkv_slice key, bool was_base64,
                    struct dkv_slice value, uint64_t line);
void import_warn(struct import_reader *reader, enum import_loss loss, uint64_t line,
                 const char *format, ...) DKV_PRINTF(4, 5);
/* Replaces the content of `to`.  `what` names the field for the error. */
bool import_decode_base64(struct import_reader *reader, struct dkv_slice text, const char *what,
                          uint64_t line, struct buf *to);

bool import_csv_has_header(const struct source *source);
bool import_csv(struct import_reader *reader);
bool import_json(struct import_reader *reader);

#endif
