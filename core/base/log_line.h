/* One line of the log as bytes: text or JSON, never longer than its limit, always complete.
 *
 * Pure: the caller gives the time.  A string that does not fit is cut, a field that does not fit is
 * left out, and the line then says cut=true. */
#ifndef BASE_LOG_LINE_H
#define BASE_LOG_LINE_H

#include "base/log.h"
#include "base/log_keys.h"

#define LOG_LINE_MAX 1024u /* with the newline */
/* Of a request.  A pipe takes so much in one piece. */
#define LOG_LONG_LINE_MAX 4096u

struct log_line {
    char text[LOG_LONG_LINE_MAX + 1]; /* NUL-terminated by log_line_end */
    size_t len, len_max;
    size_t time_at; /* in text */
    bool is_json, is_cut;
    enum log_level level;
};

struct log_head {
    int64_t wall_us;
    enum log_level level;
    bool is_json, has_priority; /* "<4>" in front, for the journal */
    bool is_long;
    const char *comp, *event, *msg, *node;
};

void log_line_begin(struct log_line *line, const struct log_head *head);
/* The same at less cost, for the head of a line that has only been begun, at another time. */
void log_line_begin_like(struct log_line *line, const struct log_line *model, int64_t wall_us);
void log_line_add(struct log_line *line, const struct log_field *field, const uint64_t hash_key[2]);
/* A text that is not searched for secrets.  Printable UTF-8 stays as it is. */
void log_line_add_text(struct log_line *line, const char *name, struct dkv_slice text);
/* Adds as many of the keys as fit, and the number of the others; nothing if there are none. */
void log_line_add_keys(struct log_line *line, const char *name, const struct log_keys *keys);
void log_line_end(struct log_line *line);

#endif
