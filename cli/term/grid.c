#include "cli/term/grid.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "cli/fields.h"
#include "cli/term/escape.h"

enum { GAP = 2, CELL_SIZE = 1024, CELLS_STEP = 256, NARROWEST_CUT = 20 };

/* A wider cell overflows its column, so that one long key does not pad every row. */
enum { COLUMN_WIDTH_MAX = 200 };

struct grid_cell {
    size_t offset, len;
    size_t width; /* SIZE_MAX if it is never padded */
    enum color color;
};

static bool is_right_aligned(const struct grid *grid, size_t column)
{
    return grid->titles[column][0] == '>';
}

void grid_init(struct grid *grid, const char *const *titles, bool is_raw)
{
    *grid = (struct grid){.titles = titles, .is_raw = is_raw};
    while (titles[grid->columns] != NULL)
        grid->columns++;
    dkv_assert(grid->columns > 0 && grid->columns <= GRID_COLUMNS_MAX);
    for (size_t i = 0; i < grid->columns && !is_raw; i++) {
        grid_add_text(grid, titles[i] + is_right_aligned(grid, i));
        grid_color(grid, COLOR_BOLD);
    }
}

static struct dkv_slice text_of(const struct grid *grid, const struct grid_cell *cell)
{
    return (struct dkv_slice){(const char *)slice_of_buf(&grid->text).data + cell->offset,
                              cell->len};
}

/* Measuring is slow, and only a cell that may be padded needs it. */
static size_t width_of(const struct grid *grid, size_t column, struct dkv_slice text)
{
    bool is_aligned =
        !grid->is_raw && (column + 1 < grid->columns || is_right_aligned(grid, column));

    return is_aligned && term_fit(text, COLUMN_WIDTH_MAX) == text.len ? term_width(text) : SIZE_MAX;
}

void grid_add_bytes(struct grid *grid, struct dkv_slice bytes)
{
    struct grid_cell cell = {.offset = grid->text.len};
    size_t column = grid->count % grid->columns;

    escape_line(&grid->text, bytes);
    cell.len = grid->text.len - cell.offset;
    cell.width = width_of(grid, column, text_of(grid, &cell));
    if (cell.width > grid->widths[column] && cell.width <= COLUMN_WIDTH_MAX)
        grid->widths[column] = cell.width;
    if (grid->count % CELLS_STEP == 0)
        grid->cells = xreallocarray(grid->cells, grid->count + CELLS_STEP, sizeof(cell));
    grid->cells[grid->count++] = cell;
}

void grid_add_text(struct grid *grid, const char *text)
{
    grid_add_bytes(grid, slice_of(text[0] == '\0' ? "-" : text));
}

void grid_add(struct grid *grid, const char *format, ...)
{
    char text[CELL_SIZE];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    grid_add_bytes(grid, slice_of(text));
}

void grid_color(struct grid *grid, enum color color)
{
    dkv_assert(grid->count > 0);
    grid->cells[grid->count - 1].color = color;
}

static void print_last(const struct grid *grid, struct dkv_slice text, size_t indent, size_t screen)
{
    size_t room = screen > indent + NARROWEST_CUT ? screen - indent : NARROWEST_CUT;

    if (!grid->cuts_last_column) {
        print_wrapped(text, indent);
    } else if (term_fit(text, room) == text.len) {
        term_paint(stdout, COLOR_NONE, text);
    } else {
        term_paint(stdout, COLOR_NONE, (struct dkv_slice){text.data, term_fit(text, room - 3)});
        fputs("...", stdout);
    }
}

static void print_row(const struct grid *grid, const struct grid_cell *cells, size_t screen)
{
    size_t used = 0, blanks = 0;

    for (size_t i = 0; i < grid->columns; i++) {
        struct dkv_slice text = text_of(grid, &cells[i]);
        size_t padding = cells[i].width < grid->widths[i] ? grid->widths[i] - cells[i].width : 0;

        blanks += is_right_aligned(grid, i) ? padding : 0;
        for (; text.len > 0 && blanks > 0; blanks--)
            putchar(' ');
        if (i + 1 == grid->columns && cells[i].color == COLOR_NONE)
            print_last(grid, text, used, screen);
        else
            term_paint(stdout, cells[i].color, text);
        blanks += GAP + (is_right_aligned(grid, i) ? 0 : padding);
        used += grid->widths[i] + GAP;
    }
    putchar('\n');
}

void grid_flush(struct grid *grid)
{
    size_t screen = term_columns(stdout);

    dkv_assert(grid->count % grid->columns == 0);
    say_transient("");
    for (size_t i = 0; i < grid->count; i++) {
        if (grid->is_raw) {
            term_paint(stdout, COLOR_NONE, text_of(grid, &grid->cells[i]));
            putchar((i + 1) % grid->columns == 0 ? '\n' : '\t');
        } else if (i % grid->columns == 0) {
            print_row(grid, &grid->cells[i], screen);
        }
    }
    grid->count = 0;
    buf_reset(&grid->text);
}

void grid_finish(struct grid *grid)
{
    grid_flush(grid);
    grid_discard(grid);
}

void grid_discard(struct grid *grid)
{
    free(grid->cells);
    buf_fini(&grid->text);
}

void grid_print(const char *const *titles, bool is_raw, const json_t *array,
                void (*add)(struct grid *grid, const json_t *element))
{
    struct grid grid;

    grid_init(&grid, titles, is_raw);
    for (size_t i = 0; i < json_array_size(array); i++)
        add(&grid, json_array_get(array, i));
    grid_finish(&grid);
}
