#include "cli/status/writers.h"

#include <inttypes.h>

#include "cli/fields.h"

/* Removes the client's row from `all`, and gives it.  A new client gets an empty one. */
static json_t *take_row(json_t *all, const json_t *writer)
{
    const char *name = field_text(writer, "name"), *kind = field_text(writer, "kind");

    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *row = json_array_get(all, i);

        if (field_is(row, "name", name) && field_is(row, "kind", kind)) {
            json_incref(row);
            json_array_remove(all, i);
            return row;
        }
    }
    return json_pack("{s:s,s:s,s:O?,s:[]}", "name", name, "kind", kind, "max_writes",
                     json_object_get(writer, "max_writes"), "nodes");
}

static void add_counter(json_t *row, const json_t *writer, const char *total, const char *rate)
{
    uint64_t sum = field_u64(row, total) + field_u64(writer, total);

    json_object_set_new(row, total, json_integer((json_int_t)sum));
    json_object_set_new(row, rate, json_real(field_number(row, rate) + field_number(writer, rate)));
}

static double attempts_per_s(const json_t *row)
{
    return field_number(row, "writes_per_s") + field_number(row, "refused_per_s");
}

static bool is_busier(const json_t *one, const json_t *other)
{
    double lead = attempts_per_s(one) - attempts_per_s(other);

    return lead > 0 || (lead >= 0 && field_u64(one, "writes") > field_u64(other, "writes"));
}

void writers_merge(json_t *all, const json_t *writers, const json_t *node)
{
    FOR_EACH_JSON (writer, writers) {
        json_t *row = take_row(all, writer);
        size_t at = json_array_size(all);

        add_counter(row, writer, "writes", "writes_per_s");
        add_counter(row, writer, "refused", "refused_per_s");
        json_array_append_new(json_object_get(row, "nodes"), json_string(field_text(node, "name")));
        while (at > 0 && is_busier(row, json_array_get(all, at - 1)))
            at--;
        json_array_insert_new(all, at, row);
    }
}

static void add_row(struct grid *grid, const json_t *row)
{
    const json_t *nodes = json_object_get(row, "nodes");
    struct buf names = {0};

    for (size_t i = 0; i < json_array_size(nodes); i++)
        buf_addf(&names, "%s%s", i == 0 ? "" : ",", json_string_value(json_array_get(nodes, i)));
    grid_add_text(grid, field_text(row, "name"));
    grid_add_text(grid, field_text(row, "kind"));
    grid_add(grid, "%.1f", field_number(row, "writes_per_s"));
    grid_add(grid, "%.1f", field_number(row, "refused_per_s"));
    writers_add_limit(grid, row);
    grid_add(grid, "%" PRIu64, field_u64(row, "writes"));
    grid_add_text(grid, buf_to_text(&names));
    buf_fini(&names);
}

void writers_add_limit(struct grid *grid, const json_t *client)
{
    if (field_exists(client, "max_writes"))
        grid_add(grid, "%" PRIu64, field_u64(client, "max_writes"));
    else
        grid_add_text(grid, "");
}

void writers_print(const json_t *all, bool is_raw)
{
    static const char *const titles[] = {"CLIENT", "KIND",    ">WRITES/S", ">REFUSED/S",
                                         ">LIMIT", ">WRITES", "NODES",     NULL};

    if (json_array_size(all) == 0) {
        say("No client has written since the nodes started.");
        return;
    }
    grid_print(titles, is_raw, all, add_row);
}
