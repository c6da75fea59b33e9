/* What the tests of dkvctl's reader share. */
#ifndef TESTS_UNIT_CLI_IMPORT_TEST_H
#define TESTS_UNIT_CLI_IMPORT_TEST_H

#include "cli/import/reader.h"
#include "cli/term/escape.h"

static struct import_reader reader;
static struct buf records; /* KEY=VALUE| for each, escaped */

static bool collect(struct import_reader *from, struct dkv_slice key, struct dkv_slice value,
                    uint64_t line)
{
    (void)line;
    escape_line(&records, key);
    buf_add_text(&records, "=");
    escape_line(&records, value);
    if (from->ttl_ms != 0)
        buf_addf(&records, " for %llu", (unsigned long long)from->ttl_ms);
    buf_add_text(&records, "|");
    return true;
}

#endif
