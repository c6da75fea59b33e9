#include "cli/import/upload.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "cli/fields.h"
#include "cli/import/batch.h"
#include "cli/import/spool.h"
#include "cli/term/term.h"

enum {
    FLIGHTS = 32,
    BATCH_BYTES = 192 * 1024,
    /* A larger value gains nothing from a transaction, and goes as a PUT without base64. */
    LARGE_VALUE = 32 * 1024,
    FLYING_BYTES = 8 << 20
};

struct flight {
    struct call call;
    struct batch batch;
    uint64_t first; /* the number of its first record */
    bool is_flying, is_transaction;
};

struct upload {
    struct client *client;
    FILE *spool;
    uint64_t count, next, written;
    uint64_t first_failed; /* all records before this one are written, once nothing flies */
    bool has_transactions, needs_fallback;
    int exit;
    struct buf key, value;
    struct flight flights[FLIGHTS], *filling;
    size_t flying, flying_bytes;
    struct progress progress;
};

static bool has_stopped(const struct upload *upload)
{
    return upload->exit != CTL_OK || upload->needs_fallback;
}

/* The cluster is older than 0.3, or the transaction exceeds a limit that single writes do not. */
static bool lacks_transactions(const struct call *call)
{
    return call_failed_with(call, "no_route") || call_failed_with(call, "upgrade_first") ||
           (call->verdict.exit == CTL_LIMIT && call->status == 413);
}

static void land(struct upload *upload)
{
    struct call *call = client_wait(upload->client, CLIENT_FOREVER, -1);
    struct flight *flight = call->context;

    flight->is_flying = false;
    upload->flying--;
    upload->flying_bytes -= call->body.len;
    if (call->verdict.exit == CTL_OK) {
        upload->written += flight->batch.count;
        progress_update(&upload->progress, upload->written);
        return;
    }
    if (flight->first < upload->first_failed)
        upload->first_failed = flight->first;
    if (flight->is_transaction && lacks_transactions(call))
        upload->needs_fallback = true;
    else if (upload->exit == CTL_OK)
        upload->exit = call_report(call);
}

static void launch(struct upload *upload)
{
    struct flight *flight = upload->filling;
    struct call *call;

    if (flight == NULL)
        return;
    upload->filling = NULL;
    call = &flight->call;
    call->method = flight->is_transaction ? "POST" : "PUT";
    call->is_text = !flight->is_transaction;
    call->body = slice_of_buf(&flight->batch.body);
    call->repeat = upload->has_transactions ? REPEAT_WITH_KEY : REPEAT_NEVER;
    call->is_patient = true;
    call->context = flight;
    flight->is_flying = true;
    upload->flying++;
    upload->flying_bytes += call->body.len;
    client_start(upload->client, call);
}

static bool is_flying(const struct upload *upload, uint64_t hash)
{
    for (size_t i = 0; i < FLIGHTS; i++) {
        if (upload->flights[i].is_flying && batch_has(&upload->flights[i].batch, hash))
            return true;
    }
    return false;
}

static void begin_flight(struct upload *upload, bool is_transaction)
{
    struct flight *flight = upload->flights;

    while (upload->flying == FLIGHTS || upload->flying_bytes > FLYING_BYTES)
        land(upload);
    while (flight->is_flying)
        flight++;
    batch_reset(&flight->batch);
    flight->first = upload->next;
    flight->is_transaction = is_transaction;
    call_path(&flight->call, is_transaction ? "/txn" : "/kv/",
              is_transaction ? slice_of_text("") : slice_of_buf(&upload->key));
    upload->filling = flight;
}

static void add_record(struct upload *upload)
{
    struct dkv_slice key = slice_of_buf(&upload->key), value = slice_of_buf(&upload->value);
    /* A path takes no key with control characters. */
    bool is_transaction =
        upload->has_transactions && (value.len <= LARGE_VALUE || slice_find_control(key) != NULL);
    uint64_t hash = batch_hash(key);
    struct batch *batch;

    if (!is_transaction || value.len > LARGE_VALUE)
        launch(upload);
    /* Requests overtake each other, so a key waits for its earlier record. */
    while (is_flying(upload, hash))
        land(upload);
    if (upload->filling == NULL)
        begin_flight(upload, is_transaction);
    if (has_stopped(upload))
        return;
    batch = &upload->filling->batch;
    if (is_transaction) {
        batch_add(batch, hash, key, value);
    } else {
        batch_add_hash(batch, hash);
        buf_add(&batch->body, value.data, value.len);
    }
    if (!is_transaction || batch->count == BATCH_RECORDS_MAX || batch->body.len >= BATCH_BYTES)
        launch(upload);
}

static void upload_from(struct upload *upload, uint64_t first)
{
    bool is_readable = spool_rewind(upload->spool);

    upload->written = first;
    upload->first_failed = upload->count;
    upload->filling = NULL;
    for (upload->next = 0; upload->next < upload->count && !has_stopped(upload); upload->next++) {
        if (!is_readable || !spool_read(upload->spool, &upload->key, &upload->value)) {
            upload->exit =
                say_error(CTL_FAILED, "cannot read the temporary file: %s", strerror(errno));
            upload->first_failed = first;
        } else if (upload->next >= first) {
            add_record(upload);
        }
    }
    if (!has_stopped(upload))
        launch(upload);
    while (upload->flying > 0)
        land(upload);
}

int upload_records(struct client *client, FILE *spool, uint64_t count)
{
    struct upload *upload = xcalloc(1, sizeof(*upload));
    int exit;

    upload->client = client;
    upload->spool = spool;
    upload->count = count;
    upload->has_transactions = true;
    progress_start(&upload->progress, "Importing", "keys", count);
    upload_from(upload, 0);
    if (upload->exit == CTL_OK && upload->needs_fallback) {
        upload->has_transactions = upload->needs_fallback = false;
        upload_from(upload, upload->first_failed);
    }
    progress_finish(&upload->progress);
    exit = upload->exit;
    dkv_assert(exit != CTL_OK || upload->written == count);
    if (exit != CTL_OK)
        say("The import has stopped after %" PRIu64 " of %" PRIu64 " keys. It can be run again.",
            upload->written, count);
    for (size_t i = 0; i < FLIGHTS; i++) {
        call_fini(&upload->flights[i].call);
        buf_fini(&upload->flights[i].batch.body);
    }
    buf_fini(&upload->key);
    buf_fini(&upload->value);
    free(upload);
    return exit;
}
