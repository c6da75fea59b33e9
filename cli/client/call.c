/* A call's target, and the report of its failure. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cli/client/private.h"
#include "cli/fields.h"
#include "cli/term/term.h"

static void add_encoded(struct buf *to, struct dkv_slice bytes)
{
    const uint8_t *data = bytes.data;

    for (size_t i = 0; i < bytes.len; i++) {
        bool is_letter = (data[i] | 0x20) >= 'a' && (data[i] | 0x20) <= 'z';

        if (is_letter || (data[i] != 0 && strchr("0123456789-._~/", data[i]) != NULL))
            buf_add_u8(to, data[i]);
        else
            buf_addf(to, "%%%02X", data[i]);
    }
}

void call_path(struct call *call, const char *path, struct dkv_slice name)
{
    dkv_assert(path[0] == '/');
    buf_reset(&call->target);
    buf_add_text(&call->target, path);
    add_encoded(&call->target, name);
}

void call_query(struct call *call, const char *name, struct dkv_slice value)
{
    bool is_first = strchr(buf_to_text(&call->target), '?') == NULL;

    buf_addf(&call->target, "%c%s=", is_first ? '?' : '&', name);
    add_encoded(&call->target, value);
}

void call_query_number(struct call *call, const char *name, uint64_t number, const char *unit)
{
    call_query(call, name, slice_of(""));
    buf_addf(&call->target, "%" PRIu64 "%s", number, unit);
}

/* A proxy that rewrites a path decodes it, merges slashes, and resolves dots. */
size_t call_fragile_path_length(struct call *call)
{
    const char *target = buf_to_text(&call->target);
    bool is_fragile = false;
    size_t len = 0;

    for (const char *at = target; *at != '\0' && *at != '?'; at += *at == '%' ? 3 : 1, len++) {
        size_t segment = *at == '/' ? strcspn(at + 1, "/?") : 0;

        is_fragile |= strncmp(at, "//", 2) == 0 || strncmp(at, "%2F", 3) == 0 ||
                      (segment > 0 && segment <= 2 && strspn(at + 1, ".") == segment);
    }
    return is_fragile ? len : 0;
}

/* A proxy below a path decodes the slash in the name of a user or role, which then names another
 * route.  The decoded path keeps its length, so the node cannot notice that. */
bool call_keeps_path(const struct client *client, struct call *call)
{
    const char *target = buf_to_text(&call->target);
    bool has_encoded_slash = memmem(target, strcspn(target, "?"), "%2F", 3) != NULL;

    for (size_t i = 0; has_encoded_slash && i < client->count; i++) {
        if (!endpoint_has_path(&client->endpoints[i]))
            continue;
        call->verdict = (struct verdict){.exit = CTL_USAGE};
        (void)snprintf(call->verdict.text, sizeof(call->verdict.text),
                       "the proxy at %s would decode the slash in this name, and so reach "
                       "another; use an endpoint without a path",
                       client->endpoints[i].url);
        return false;
    }
    return true;
}

bool call_failed_with(const struct call *call, const char *code)
{
    return call->verdict.exit != CTL_UNKNOWN && strcmp(call->verdict.code, code) == 0;
}

void call_hide_place(struct call *call)
{
    const char *place = field_text(call->json, "place");
    char *at = place[0] != '\0' ? strstr(call->verdict.text, place) : NULL;
    const char *rest;

    if (at == NULL)
        return;
    rest = at + strlen(place);
    rest += strspn(rest, ": ");
    memmove(at, rest, strlen(rest) + 1);
}

size_t call_place_index(const struct call *call)
{
    const char *bracket = strchr(field_text(call->json, "place"), '[');

    return bracket != NULL ? strtoul(bracket + 1, NULL, 10) : SIZE_MAX;
}

int call_report(struct call *call)
{
    int exit = call->verdict.exit;
    const char *lines = buf_to_text(&call->failures);
    const char *hint = (exit == CTL_UNHEALTHY || call->verdict.is_silent) && !call->is_to_etcd
                           ? "\n\"dkvctl status\" shows what is wrong."
                           : "";

    if (exit == CTL_OK)
        return exit;
    if (exit == CTL_UNKNOWN)
        return say_error(exit,
                         "the write may or may not have taken effect; check before you "
                         "repeat it%s",
                         lines);
    if (lines[0] == '\0')
        return say_error(exit, "%s%s", call->verdict.text, hint);
    if (strchr(lines + 1, '\n') == NULL)
        return say_error(exit, "%s%s", lines + strspn(lines, "\n "), hint);
    return say_error(exit, "every endpoint has failed%s%s", lines, hint);
}

void call_forget_answer(struct call *call)
{
    call->lease[0] = '\0';
    call->has_expiry = false;
    call->status = 0;
    call->revision = call->keys = 0;
    call->date_s = 0;
    buf_reset(&call->answer);
    json_decref(call->json);
    call->json = NULL;
}

void call_fini(struct call *call)
{
    dkv_assert(call->attempts == NULL);
    curl_easy_cleanup(call->curl);
    json_decref(call->json);
    buf_fini(&call->target);
    buf_fini(&call->answer);
    buf_fini(&call->failures);
    *call = (struct call){0};
}
