#include "cli/term/progress.h"

#include "base/clock.h"
#include "base/human.h"
#include "cli/fields.h"
#include "cli/term/term.h"

enum {
    FIRST_BAR_US = 1000000,
    NEXT_BAR_US = 100000,
    NEXT_LINE_US = 10000000,
    /* The figures get a fixed width, so that the bar keeps its length. */
    FIGURES_COLUMNS = 52,
    BAR_MIN = 8,
    BAR_MAX = 40
};

void progress_start(struct progress *progress, const char *label, const char *unit, uint64_t total)
{
    uint64_t now_us = clock_now_us();

    *progress = (struct progress){label,
                                  unit,
                                  total,
                                  now_us,
                                  now_us + (term_is_capable(stderr) ? FIRST_BAR_US : NEXT_LINE_US),
                                  NULL};
}

static void add_bar(struct buf *to, double share, size_t width)
{
    size_t full = (size_t)(share * (double)width);

    buf_add_text(to, "[");
    for (size_t i = 0; i < width; i++)
        buf_add_u8(to, i < full ? '=' : i == full ? '>' : ' ');
    buf_add_text(to, "] ");
}

void progress_format(struct buf *to, const struct progress *progress, uint64_t done, double seconds,
                     size_t columns)
{
    struct human (*amount)(double) = progress->unit == NULL ? human_size : human_count;
    size_t taken = term_width(slice_of(progress->label)) + FIGURES_COLUMNS + 4;
    double total = (double)progress->total, rate = seconds > 0 ? (double)done / seconds : 0;
    bool has_total = progress->total >= done && progress->total > 0;

    if (progress->afterwards != NULL && done == progress->total) {
        buf_addf(to, "%s (%s)", progress->afterwards, human_duration((int)seconds).text);
        return;
    }
    buf_addf(to, "%s ", progress->label);
    if (has_total && columns >= taken + BAR_MIN)
        add_bar(to, (double)done / total, columns - taken < BAR_MAX ? columns - taken : BAR_MAX);
    if (has_total)
        buf_addf(to, "%3u%%  ", (unsigned)((double)done * 100 / total));
    buf_add_text(to, amount((double)done).text);
    if (has_total)
        buf_addf(to, " of %s", amount(total).text);
    if (progress->unit != NULL)
        buf_addf(to, " %s", progress->unit);
    buf_addf(to, "  %s/s", amount(rate).text);
    if (has_total && rate > 0 && done < progress->total) {
        double left = (total - (double)done) / rate;

        buf_addf(to, "  %s left", human_duration(left < 60 ? (int)left + 1 : left).text);
    }
}

void progress_update(struct progress *progress, uint64_t done)
{
    uint64_t now_us = clock_now_us();
    struct buf line = {0};
    size_t columns;

    if (now_us < progress->due_us)
        return;
    columns = term_is_capable(stderr) ? term_columns(stderr) : 0;
    progress_format(&line, progress, done, (double)(now_us - progress->start_us) / 1e6, columns);
    if (columns > 0) {
        line.len = term_fit(slice_of_buf(&line), columns - 1);
        say_transient(buf_to_text(&line));
    } else {
        say("%s", buf_to_text(&line));
    }
    progress->due_us = now_us + (columns > 0 ? NEXT_BAR_US : NEXT_LINE_US);
    buf_fini(&line);
}

double progress_finish(struct progress *progress)
{
    say_transient("");
    return (double)(clock_now_us() - progress->start_us) / 1e6;
}
