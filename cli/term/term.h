/* Standard output for data, and standard error for messages and questions.  All that dkvctl prints
 * of a node's answer or a user's file goes through here, and is escaped for a terminal. */
#ifndef CLI_TERM_TERM_H
#define CLI_TERM_TERM_H

#include <jansson.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>

#include "base/buf.h"

enum color { COLOR_NONE, COLOR_BOLD, COLOR_GREEN, COLOR_YELLOW, COLOR_RED };

bool term_is_terminal(FILE *stream);
/* Whether it also understands escape sequences. */
bool term_is_capable(FILE *stream);
/* SIZE_MAX unless it is a terminal. */
size_t term_columns(FILE *stream);
/* The columns that escaped text takes. */
size_t term_width(struct dkv_slice text);
/* The length of the longest beginning of escaped text that fits into `columns`. */
size_t term_fit(struct dkv_slice text, size_t columns);
/* Writes text that is escaped already; in color only on a terminal, and without NO_COLOR. */
void term_paint(FILE *stream, enum color color, struct dkv_slice text);

/* Prints escaped text from column `indent` on, and breaks it at spaces to fit a terminal. */
void print_wrapped(struct dkv_slice text, size_t indent);
/* Exactly these bytes, unless standard output is a terminal. */
void print_bytes(struct dkv_slice bytes);
/* The same with a line feed; on a terminal it stays one line. */
void print_line(struct dkv_slice bytes);
/* Indented on a terminal, and one line elsewhere. */
void print_json(const json_t *json);
void print_json_line(const json_t *json);
/* Without a line feed. */
void print_json_compact(const json_t *json);

/* Each prints one message, and adds the line feed. */
void say(const char *format, ...) DKV_PRINTF(1, 2);
void say_warning(const char *format, ...) DKV_PRINTF(1, 2);
/* Returns `exit`. */
int say_error(int exit, const char *format, ...) DKV_PRINTF(2, 3);
/* Shows a line that the next one, or the next message, replaces.  "" removes it. */
void say_transient(const char *line);

/* For target_confirm: asks whether to go on.  Returns CTL_OK for yes, and otherwise the exit code,
 * after it has said why. */
int term_confirm(const char *format, va_list arguments) DKV_PRINTF(1, 0);

#endif
