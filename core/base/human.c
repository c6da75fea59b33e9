#include "base/human.h"

#include <stdio.h>

static struct human scaled(double value, double step, const char *const units[5])
{
    struct human human;
    int unit = 0;

    for (; value >= 999.5 && unit < 4; unit++)
        value /= step;
    snprintf(human.text, sizeof(human.text), "%.*f%s", unit > 0 && value < 9.95, value,
             units[unit]);
    return human;
}

struct human human_count(double count)
{
    return scaled(count, 1000, (const char *const[]){"", "k", "M", "G", "T"});
}

struct human human_size(double bytes)
{
    return scaled(bytes, 1024, (const char *const[]){" B", " KiB", " MiB", " GiB", " TiB"});
}

static struct human two_units(unsigned large, char large_unit, unsigned small, char small_unit)
{
    struct human human;

    if (small == 0)
        snprintf(human.text, sizeof(human.text), "%u%c", large, large_unit);
    else
        snprintf(human.text, sizeof(human.text), "%u%c %u%c", large, large_unit, small, small_unit);
    return human;
}

struct human human_duration(double seconds)
{
    unsigned whole = seconds <= 0 ? 0 : seconds < 4e9 ? (unsigned)(seconds + 0.5) : 4000000000U;
    double ms = seconds * 1000;
    struct human human;

    if (whole >= 86400)
        return two_units(whole / 86400, 'd', whole % 86400 / 3600, 'h');
    if (whole >= 3600)
        return two_units(whole / 3600, 'h', whole % 3600 / 60, 'm');
    if (whole >= 60)
        return two_units(whole / 60, 'm', whole % 60, 's');
    if (whole >= 10 || seconds <= 0 || seconds == whole)
        return two_units(whole, 's', 0, 0);
    if (ms >= 999.5)
        snprintf(human.text, sizeof(human.text), "%.1fs", seconds);
    else
        snprintf(human.text, sizeof(human.text), "%.*fms", ms < 1 ? 2 : ms < 10 ? 1 : 0, ms);
    return human;
}
