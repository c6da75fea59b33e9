#include "cli/export/document.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
#include "cli/ctl/ctl.h"
#include "cli/export/env.h"
#include "cli/files/spool.h"
#include "cli/files/stream.h"
#include "cli/import/reader.h"
#include "cli/term/escape.h"

static enum import_format import_format_of(const struct export_document *document)
{
    return document->format == EXPORT_ENV ? IMPORT_ENV : IMPORT_JSON;
}

static int fail_spool(void)
{
    int exit = spool_report("the export");

    say("Nothing was written.");
    return exit;
}

static int spool_text(struct export_document *document)
{
    struct buf *text = &document->text;

    if (text->len > 0 && fwrite(text->data, text->len, 1, document->spool) != 1)
        return fail_spool();
    buf_reset(text);
    return CTL_OK;
}

static bool is_binary(struct dkv_slice value)
{
    return !text_is_utf8(value.data, value.len) || memchr(value.data, '\0', value.len) != NULL;
}

static int refuse_key(const struct export_document *document, struct dkv_slice key,
                      const char *reason, bool fits_file)
{
    const char *advice =
        fits_file && document->can_use_directory
            ? "With --dir DIR in place of --format, each key becomes a file, which apply can read."
            : "The format dkv holds every key, but under its whole name, so it cannot be applied "
              "below another prefix.";
    struct buf shown = {0};

    escape_line(&shown, key);
    say_error(CTL_FAILED,
              "--format %s cannot hold the key \"%.4096s\": %s\n"
              "Nothing was written. %s",
              import_format_name(import_format_of(document)), buf_to_text(&shown), reason, advice);
    buf_fini(&shown);
    return CTL_FAILED;
}

int export_document_open(struct export_document *document, enum export_format format, bool is_typed,
                         size_t prefix_len)
{
    dkv_assert(format == EXPORT_ENV || format == EXPORT_JSON);
    *document = (struct export_document){.format = format,
                                         .prefix_len = prefix_len,
                                         .spool = spool_open(),
                                         .tree = {.is_typed = is_typed}};
    return document->spool != NULL ? CTL_OK : fail_spool();
}

static void note_misread(struct export_misread *misread, struct dkv_slice key)
{
    if (misread->count++ == 0)
        escape_line(&misread->first, key);
}

int export_document_add(struct export_document *document, struct dkv_slice key,
                        struct dkv_slice value)
{
    size_t prefix_len = document->prefix_len, blamed_len;
    struct dkv_slice name;
    const char *reason;

    if (key.len < prefix_len)
        return say_error(CTL_FAILED, "the node has listed a key that lacks the prefix");
    name = (struct dkv_slice){(const char *)key.data + prefix_len, key.len - prefix_len};
    blamed_len = name.len;
    if (document->format == EXPORT_JSON)
        reason = export_tree_add(&document->tree, &document->text, name, value, &blamed_len);
    else
        reason = export_env_add(&document->text, name, value);
    if (reason != NULL && key_is_folder_marker(key, value.len)) {
        document->skipped_folders++;
        return CTL_OK;
    }
    if (reason != NULL)
        return refuse_key(document, (struct dkv_slice){key.data, prefix_len + blamed_len}, reason,
                          is_binary(value) && blamed_len == name.len);
    if (document->format == EXPORT_ENV && export_env_needs_quotes(value))
        note_misread(&document->by_docker, key);
    if (document->format == EXPORT_ENV && !export_env_is_portable(value))
        note_misread(&document->by_dotenv, key);
    return spool_text(document);
}

/* An object with the members "key" and "value", for example, is also one of JSON Lines. */
static void warn_of_misreading(struct export_document *document, bool is_recognized)
{
    if (!is_recognized)
        say_warning("the output resembles another format, so import it with --format %s",
                    import_format_name(import_format_of(document)));
    if (document->by_docker.count > 0)
        say_warning("\"docker run --env-file\" would keep the quotes of %" PRIu64
                    " value%s, such as that of \"%s\"",
                    document->by_docker.count, human_plural(document->by_docker.count),
                    buf_to_text(&document->by_docker.first));
    if (document->by_dotenv.count > 0)
        say_warning("a shell and \"dkvctl import\" read every value exactly, but Compose or a "
                    "dotenv library may misread %" PRIu64 ", such as that of \"%s\"",
                    document->by_dotenv.count, buf_to_text(&document->by_dotenv.first));
}

/* Whole lines, because a terminal gets the halves of a character escaped. */
static int print_spool(FILE *spool)
{
    char *line = NULL;
    size_t size = 0;

    for (ssize_t len; !ferror(stdout) && (len = getline(&line, &size, spool)) > 0;)
        print_bytes((struct dkv_slice){line, (size_t)len});
    free(line);
    if (ferror(stdout))
        return CTL_FAILED;
    if (!feof(spool))
        return say_error(CTL_FAILED, "cannot read the temporary file: %s", strerror(errno));
    return CTL_OK;
}

int export_document_print(struct export_document *document)
{
    bool is_recognized;
    int exit;

    if (document->format == EXPORT_JSON)
        export_tree_end(&document->tree, &document->text);
    exit = spool_text(document);
    if (exit != CTL_OK)
        return exit;
    if (!spool_rewind(document->spool))
        return fail_spool();
    is_recognized = import_is_recognized_as(document->spool, import_format_of(document));
    exit = spool_rewind(document->spool) ? print_spool(document->spool) : fail_spool();
    if (exit == CTL_OK)
        warn_of_misreading(document, is_recognized);
    return exit;
}

void export_document_close(struct export_document *document)
{
    if (document->spool != NULL)
        (void)fclose(document->spool);
    export_tree_fini(&document->tree);
    buf_fini(&document->text);
    buf_fini(&document->by_docker.first);
    buf_fini(&document->by_dotenv.first);
}
