/* --debug: requests as curl commands.  The token is never printed. */
#include <string.h>

#include "base/clock.h"
#include "base/human.h"
#include "base/shell.h"
#include "cli/client/private.h"
#include "cli/fields.h"
#include "cli/term/term.h"

enum { BODY_SHOWN_MAX = 1024 };

static void add_option(struct buf *to, const char *option, const char *value)
{
    if (value == NULL)
        return;
    buf_addf(to, " %s ", option);
    shell_add_word(to, slice_of(value));
}

static void add_headers(struct buf *to, const struct client *client, const struct call *call)
{
    const char *file = client->args->text[FLAG_TOKEN_FILE];

    for (const struct curl_slist *line = call->attempts->headers; line != NULL; line = line->next) {
        if (strncmp(line->data, "Authorization:", 14) != 0) {
            add_option(to, "-H", strcmp(line->data, "Expect:") == 0 ? NULL : line->data);
        } else if (client->is_etcd) {
            buf_add_text(to, " -H \"Authorization: $TOKEN\"");
        } else if (file == NULL) {
            buf_add_text(to, " -H \"Authorization: Bearer $DKVCTL_TOKEN\"");
        } else {
            add_option(to, "-H \"Authorization: Bearer $(cat", file);
            buf_add_text(to, ")\"");
        }
    }
}

void debug_request(const struct client *client, struct call *call)
{
    const char *const *text = client->args->text;
    const struct call *request = transfer_request(call);
    struct buf line = {0}, url = {0};

    transfer_add_url(&url, call);
    buf_add_text(&line, strstr(buf_to_text(&url), "/.") != NULL ? "curl --path-as-is" : "curl");
    add_option(&line, "-X", request->method);
    add_option(&line, "--cacert", text[FLAG_CACERT]);
    add_option(&line, "--cert", text[FLAG_CERT]);
    add_option(&line, "--key", text[FLAG_KEY]);
    add_headers(&line, client, call);
    if (request->upload != NULL || request->has_secret_body || request->body.len > BODY_SHOWN_MAX ||
        (request->body.len > 0 && memchr(request->body.data, '\0', request->body.len) != NULL)) {
        buf_add_text(&line, " --data-binary @FILE");
    } else if (request->body.len > 0) {
        buf_add_text(&line, " --data-raw ");
        shell_add_word(&line, request->body);
    }
    buf_add_text(&line, " ");
    shell_add_word(&line, slice_of_buf(&url));
    say("%s", buf_to_text(&line));
    buf_fini(&line);
    buf_fini(&url);
}

void debug_result(const struct call *call)
{
    double seconds = (double)(clock_now_us() - call->attempts->began_us) / 1e6;

    say("# %03ld after %s%s%s", call->status, human_duration(seconds).text,
        call->verdict.exit == CTL_OK ? "" : ": ", call->verdict.text);
}
