#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/mem.h"
#include "cli/commands/commands.h"
#include "cli/import/reader.h"
#include "cli/import/room.h"
#include "cli/import/spool.h"
#include "cli/import/upload.h"
#include "cli/status/survey.h"

/* A small import does not wait for the members to report their room. */
enum { SURVEY_ABOVE_BYTES = 192 * 1024 };

/* The record that tests one of the cluster's limits. */
struct extreme {
    struct buf key;
    size_t value_len;
    uint64_t line;
};

struct import {
    struct ctl *ctl;
    const char *name;
    struct import_reader reader;
    FILE *spool; /* NULL with --dry-run */
    int spool_error;
    struct buf key; /* with --prefix */
    struct extreme longest_key, longest_value;
    struct kv_footprint footprint;
    bool has_control_keys;
    struct progress progress;
};

static void set_extreme(struct extreme *extreme, struct dkv_slice key, size_t value_len,
                        uint64_t line)
{
    buf_set(&extreme->key, key);
    /* The test is a PUT, whose path takes no control characters. */
    for (size_t i = 0; i < key.len; i++) {
        if (slice_find_control((struct dkv_slice){extreme->key.data + i, 1}) != NULL)
            extreme->key.data[i] = '?';
    }
    extreme->value_len = value_len;
    extreme->line = line;
}

static bool fail_spool(struct import *import)
{
    import->spool_error = errno;
    return source_fail(&import->reader.source, 0,
                       "cannot keep its keys in %s: %s; set TMPDIR to another directory",
                       spool_directory(), strerror(errno));
}

static bool on_record(struct import_reader *reader, struct dkv_slice key, struct dkv_slice value,
                      uint64_t line)
{
    struct import *import = reader->context;
    const char *prefix = import->ctl->args.text[FLAG_ADD_PREFIX];

    if (prefix != NULL) {
        buf_reset(&import->key);
        buf_add_text(&import->key, prefix);
        buf_add(&import->key, key.data, key.len);
        key = slice_of_buf(&import->key);
    }
    if (key.len > IMPORT_KEY_MAX)
        return source_fail(&reader->source, line,
                           "with --prefix the key has %zu bytes; no cluster takes more than %d",
                           key.len, IMPORT_KEY_MAX);
    if (key.len > import->longest_key.key.len)
        set_extreme(&import->longest_key, key, 0, line);
    if (value.len > import->longest_value.value_len)
        set_extreme(&import->longest_value, key, value.len, line);
    room_add_record(&import->footprint, key.len, value.len);
    import->has_control_keys |= slice_find_control(key) != NULL;
    progress_update(&import->progress, reader->source.bytes_read);
    return import->spool == NULL || spool_write(import->spool, key, value, line) ||
           fail_spool(import);
}

static int check_file(struct import *import, FILE *file)
{
    struct import_reader *reader = &import->reader;
    bool needs_spool = !import->ctl->args.has[FLAG_DRY_RUN], is_good;
    struct stat facts;

    progress_start(&import->progress, "Checking", NULL,
                   fstat(fileno(file), &facts) == 0 ? (uint64_t)facts.st_size : 0);
    import->spool = needs_spool ? spool_open() : NULL;
    is_good = (!needs_spool || import->spool != NULL || fail_spool(import)) &&
              import_read(reader, file) &&
              (!needs_spool || fflush(import->spool) == 0 || fail_spool(import));
    progress_finish(&import->progress);
    if (!is_good)
        return say_error(exit_of_errno(import->spool_error), "%s: %s\nNothing was written.",
                         import->name, reader->source.error);
    if (reader->format == IMPORT_ETCD && import->longest_value.value_len == 0 &&
        import->ctl->args.number[FLAG_FORMAT] == IMPORT_AUTO)
        return say_error(CTL_FAILED,
                         "%s has no values, as with --keys-only; add --format etcd to "
                         "import empty values\nNothing was written.",
                         import->name);
    if (reader->count == 0)
        say_warning("%s has no keys%s%s", import->name, reader->advice != NULL ? "; " : "",
                    reader->advice != NULL ? reader->advice : "");
    else if (reader->advice != NULL)
        say_warning("%s is read as a table; %s", import->name, reader->advice);
    for (int i = 0; i < IMPORT_LOSS_COUNT; i++) {
        if (reader->warnings[i][0] != '\0')
            say_warning("%s: %s", import->name, reader->warnings[i]);
    }
    return CTL_OK;
}

static int refuse_line(const struct import *import, uint64_t line, const struct verdict *verdict)
{
    /* The place in a trial transaction, such as "else[0].put.key: ", means nothing to the user. */
    const char *text = verdict->text, *place = strstr(text, ": else[0]");
    const char *rest = place != NULL ? strchr(place + 1, ':') : NULL;

    return say_error(verdict->exit == CTL_USAGE ? CTL_LIMIT : verdict->exit,
                     "%s: line %" PRIu64 ": %.*s%s", import->name, line,
                     rest != NULL ? (int)(place - text) : 0, text, rest != NULL ? rest : text);
}

/* A whole file of JSON may be one line. */
static int refuse_extreme(const struct import *import, const struct extreme *extreme,
                          const struct verdict *verdict)
{
    int exit = refuse_line(import, extreme->line, verdict);

    say("The key is \"%.*s\".", (int)extreme->key.len, (const char *)extreme->key.data);
    return exit;
}

/* A write whose condition cannot hold changes nothing, but meets the cluster's limits and rules. */
static int check_limit(struct import *import, const struct extreme *extreme)
{
    struct call call = {.method = "PUT", .header = UPLOAD_NEVER_MATCHES};
    void *zeros = xcalloc(1, extreme->value_len);
    int exit;

    call.body = (struct dkv_slice){zeros, extreme->value_len};
    call_path(&call, "/kv/", slice_of_buf(&extreme->key));
    exit = client_try(&import->ctl->client, &call);
    if (exit == CTL_CONDITION)
        exit = CTL_OK;
    else if (call_failed_with(&call, "bad_key") || call_failed_with(&call, "value_too_long") ||
             call_failed_with(&call, "right_missing"))
        exit = refuse_extreme(import, extreme, &call.verdict);
    else
        call_report(&call);
    call_fini(&call);
    free(zeros);
    return exit;
}

static int check_each_key(struct import *import)
{
    struct upload_match refused;
    int exit = upload_find(&import->ctl->client, import->spool, import->reader.count,
                           UPLOAD_FIND_REFUSED, &refused);

    return exit == CTL_OK && refused.is_found ? refuse_line(import, refused.line, &refused.verdict)
                                              : exit;
}

static int warn_of_leased_keys(struct import *import)
{
    struct upload_match leased;
    int exit = upload_find(&import->ctl->client, import->spool, import->reader.count,
                           UPLOAD_FIND_LEASED, &leased);

    if (exit == CTL_OK && leased.is_found)
        say_warning("%s: line %" PRIu64 ": the cluster has this key as a lock or with a lease; the "
                    "import makes it, and any other such key, permanent",
                    import->name, leased.line);
    return exit;
}

static bool is_known_empty(const json_t *survey)
{
    const json_t *nodes = json_object_get(survey, "nodes");

    FOR_EACH_JSON (node, nodes) {
        if (!field_exists(node, "keys") || field_u64(node, "keys") > 0)
            return false;
    }
    return json_array_size(nodes) > 0;
}

static int check_content(struct import *import)
{
    struct client *client = &import->ctl->client;
    uint64_t bytes = import->footprint.key_bytes + import->footprint.value_bytes;
    json_t *survey = bytes > SURVEY_ABOVE_BYTES ? survey_take(client) : NULL;
    int exit = room_check(client, survey, import->spool, &import->footprint);

    if (exit == CTL_OK && !is_known_empty(survey))
        exit = warn_of_leased_keys(import);
    json_decref(survey);
    return exit;
}

static int write_all(struct import *import)
{
    int exit = check_limit(import, &import->longest_key);

    if (exit == CTL_OK && import->longest_value.value_len > 0)
        exit = check_limit(import, &import->longest_value);
    /* A client without credentials may write all keys or none. */
    if (exit == CTL_OK &&
        (client_has_credentials(&import->ctl->client) || import->has_control_keys))
        exit = check_each_key(import);
    if (exit == CTL_OK)
        exit = check_content(import);
    if (exit == CTL_OK)
        return upload_records(&import->ctl->client, import->spool, import->reader.count);
    say("Nothing was written.");
    return exit;
}

static void show(const struct import *import, double seconds)
{
    const char *format = import_format_name(import->reader.format);
    uint64_t count = import->reader.count;

    if (import->ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack("{s:I,s:s,s:b}", "keys", (json_int_t)count, "format", format,
                                "written", import->spool != NULL));
    else if (import->ctl->output == OUTPUT_RAW)
        printf("%" PRIu64 "\n", count);
    else if (import->spool == NULL)
        say("%s is valid: %" PRIu64 " key%s, format %s. Nothing was written.", import->name, count,
            human_plural(count), format);
    else
        say("Imported %" PRIu64 " key%s in %s.", count, human_plural(count),
            human_duration(seconds).text);
}

int run_import(struct ctl *ctl)
{
    uint64_t start_us = clock_now_us();
    const char *prefix = ctl->args.text[FLAG_ADD_PREFIX];
    struct import *import;
    FILE *file;
    int exit;

    if (prefix != NULL && slice_find_control(slice_of_text(prefix)) != NULL)
        return say_error(CTL_USAGE, "--prefix has a control character");
    file = input_open(ctl->args.operands[0]);
    if (file == NULL)
        return CTL_FAILED;
    import = xcalloc(1, sizeof(*import));
    import->ctl = ctl;
    import->name = input_name(ctl->args.operands[0]);
    import->reader.format = (enum import_format)ctl->args.number[FLAG_FORMAT];
    import->reader.encoding = ctl->args.text[FLAG_ENCODING];
    import->reader.has_prefix = prefix != NULL;
    import->reader.on_record = on_record;
    import->reader.context = import;
    exit = check_file(import, file);
    input_close(file);
    if (exit == CTL_OK && import->spool != NULL && import->reader.count > 0)
        exit = write_all(import);
    if (exit == CTL_OK)
        show(import, (double)(clock_now_us() - start_us) / 1e6);
    if (import->spool != NULL)
        (void)fclose(import->spool);
    buf_fini(&import->key);
    buf_fini(&import->longest_key.key);
    buf_fini(&import->longest_value.key);
    free(import);
    return exit;
}
