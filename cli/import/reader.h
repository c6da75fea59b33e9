/* Reads the keys and values of a file to import, and prints nothing.  Its memory is constant, but
 * for a hash of each key in the format json, and the records of the format env.  docs/dkvctl.md
 * describes the formats. */
#ifndef CLI_IMPORT_READER_H
#define CLI_IMPORT_READER_H

#include <jansson.h>

#include "cli/import/source.h"

/* No cluster can be configured to take more. */
enum { IMPORT_KEY_MAX = 4096, IMPORT_VALUE_MAX = 8 << 20 };

/* In the order of the choices of --format. */
enum import_format {
    IMPORT_AUTO,
    IMPORT_DKV,
    IMPORT_CSV,
    IMPORT_CONSUL,
    IMPORT_ETCD,
    IMPORT_ENV,
    IMPORT_JSON,
    IMPORT_PROPERTIES
};

/* What the file has and the import leaves out or changes. */
enum import_loss {
    IMPORT_LOSS_TITLE,
    IMPORT_LOSS_COLUMN,
    IMPORT_LOSS_LINE_ENDS,
    IMPORT_LOSS_FLAGS,
    IMPORT_LOSS_BARE_NAME,
    IMPORT_LOSS_BACKSLASH,
    IMPORT_LOSS_JSON,
    IMPORT_LOSS_COUNT
};

enum { IMPORT_WARNING_SIZE = 512 };

/* Zero it, set the fields up to `context`, and call import_read. */
struct import_reader {
    enum import_format format; /* afterwards, the one that the file has */
    const char *path;          /* A suffix of its name decides the format.  It may be NULL. */
    const char *encoding;      /* NULL for UTF-8, or what a byte order mark says */
    bool has_prefix;           /* the caller adds one, so a name in the format json may be empty */
    bool takes_leased;         /* Otherwise a record with a lease and no ttl is only mentioned. */
    /* Borrows the record.  To stop, it returns the result of source_fail. */
    bool (*on_record)(struct import_reader *reader, struct dkv_slice key, struct dkv_slice value,
                      uint64_t line);
    /* Borrows a name that the file has without a value.  It may be NULL. */
    void (*on_mention)(struct import_reader *reader, struct dkv_slice name);
    /* Borrows the name of an earlier record that a value has expanded.  It may be NULL. */
    void (*on_reference)(struct import_reader *reader, struct dkv_slice name);
    void *context;

    struct source source;
    uint64_t count;
    uint64_t ttl_ms;      /* of the record that on_record() gets; 0: none */
    uint64_t leased;      /* records that were left out */
    bool has_equals_sign; /* A name of a .env or .properties file is followed by one. */
    bool is_guessed;      /* Only the content has told the format. */
    const char *advice;   /* names the flag for another format that the file may have, or is NULL */
    char warnings[IMPORT_LOSS_COUNT][IMPORT_WARNING_SIZE]; /* the first of each kind, or empty */
};

/* False if the file is bad; source.error then names line and cause. */
bool import_read(struct import_reader *reader, FILE *file);
/* Whether an import without --format would take the file for this format, or find it empty. */
bool import_is_recognized_as(FILE *file, enum import_format format);
const char *import_format_name(enum import_format format);

/* The rest is for the readers of the formats. */

#define IMPORT_ENCODING_ADVICE "name the file's encoding, such as --encoding windows-1252"

/* An escaped byte takes six. */
enum { IMPORT_JSON_TEXT_MAX = 6 * IMPORT_VALUE_MAX + 64 * 1024 };

/* In text a control character is most likely a mistake, so only a key in base64 may have one. */
bool import_deliver(struct import_reader *reader, struct dkv_slice key, bool was_base64,
                    struct dkv_slice value, uint64_t line);
/* Gives the next record this TTL, or none if the text is empty. */
bool import_set_ttl(struct import_reader *reader, struct dkv_slice text, uint64_t line);
void import_mention(struct import_reader *reader, struct dkv_slice name);
/* Adds the key to the error, and returns false. */
bool import_blame_key(struct import_reader *reader, struct dkv_slice key);
void import_warn(struct import_reader *reader, enum import_loss loss, uint64_t line,
                 const char *format, ...) DKV_PRINTF(4, 5);
/* Replaces the content of `to`.  `what` names the field for the error. */
bool import_decode_base64(struct import_reader *reader, struct dkv_slice text, const char *what,
                          uint64_t line, struct buf *to);

/* Whether the text begins like a section of TOML or INI, and so is no array of records. */
bool import_begins_section(struct dkv_slice text);

#define IMPORT_CSV_DELIMITERS ",;\t|"

bool import_csv_has_header(const struct source *source);
bool import_csv(struct import_reader *reader);
/* Whether an assignment follows the leading comments, or the file has only comments. */
bool import_env_is_recognized(const struct source *source);
bool import_env(struct import_reader *reader);
/* Whether the first object is a record of dkv, Consul or etcd, or a list of them and no more. */
bool import_json_has_records(struct source *source);
/* Whether it is an error of dkv or etcd's gateway. */
bool import_json_is_error(const struct source *source);
/* Appends the rest of a string with its closing quote, but stops at IMPORT_JSON_TEXT_MAX. */
bool import_json_copy_string(struct source *source, struct buf *to);
/* Appends the comment that begins with the slash at the cursor. */
bool import_json_copy_comment(struct source *source, struct buf *to);
/* Fails with jansson's error, but quotes no text. */
bool import_json_fail(struct source *source, uint64_t line, const json_error_t *error);
bool import_json(struct import_reader *reader);
bool import_json_tree(struct import_reader *reader);
bool import_properties(struct import_reader *reader);

#endif
