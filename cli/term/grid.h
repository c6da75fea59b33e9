/* A table with aligned columns.  Cells are added row by row, and escaped. */
#ifndef CLI_TERM_GRID_H
#define CLI_TERM_GRID_H

#include "cli/term/term.h"

enum { GRID_COLUMNS_MAX = 10 };

struct grid {
    const char *const *titles;
    size_t columns, widths[GRID_COLUMNS_MAX];
    struct grid_cell *cells;
    size_t count;
    struct buf text;
    bool is_raw;
    bool cuts_last_column; /* to fit a terminal; otherwise it is wrapped */
};

/* Borrows the titles, which end with NULL.  A title that begins with > aligns its column to the
 * right.  A raw table has tabs between its cells, and no titles. */
void grid_init(struct grid *grid, const char *const *titles, bool is_raw);
void grid_add(struct grid *grid, const char *format, ...) DKV_PRINTF(2, 3);
void grid_add_text(struct grid *grid, const char *text); /* "-" if it is empty */
void grid_add_bytes(struct grid *grid, struct dkv_slice bytes);
void grid_color(struct grid *grid, enum color color); /* of the last cell */
/* Prints the rows so far and forgets them, so that a long list needs little memory. */
void grid_flush(struct grid *grid);
/* Prints the rest, and frees the table. */
void grid_finish(struct grid *grid);
/* Only frees it. */
void grid_discard(struct grid *grid);

/* Prints a whole table, with the rows that `add` makes of each element of a JSON array. */
void grid_print(const char *const *titles, bool is_raw, const json_t *array,
                void (*add)(struct grid *grid, const json_t *element));

#endif
