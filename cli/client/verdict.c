#include "cli/client/verdict.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "base/human.h"
#include "cli/fields.h"

static void DKV_PRINTF(2, 3) explain(struct verdict *verdict, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(verdict->text, sizeof(verdict->text), format, arguments);
    va_end(arguments);
}

static bool mentions(const struct evidence *evidence, const char *words)
{
    return strcasestr(evidence->error, words) != NULL;
}

static bool is_out_of_date(const struct evidence *evidence)
{
    return mentions(evidence, "expired") || mentions(evidence, "not yet");
}

/* libcurl has one code for many TLS failures, so its text must tell them apart. */
static bool judge_certificates(const struct evidence *evidence, struct verdict *verdict)
{
    const char *error = evidence->error, *alert = strstr(error, "alert ");

    verdict->has_other_ca = evidence->result == CURLE_PEER_FAILED_VERIFICATION &&
                            !mentions(evidence, "subject name") && !is_out_of_date(evidence);
    if (evidence->result == CURLE_SSL_CACERT_BADFILE)
        explain(verdict, "the file of --cacert has no usable certificate in PEM format");
    else if (evidence->result == CURLE_SSL_CERTPROBLEM || mentions(evidence, "private key"))
        explain(verdict,
                "the client certificate cannot be used; check that --cert and --key are "
                "PEM files that belong together (%s)",
                error);
    else if (evidence->result == CURLE_PEER_FAILED_VERIFICATION &&
             mentions(evidence, "subject name"))
        explain(verdict, "the node's certificate is not for this host; use a name or address "
                         "that it lists");
    else if (evidence->result == CURLE_PEER_FAILED_VERIFICATION)
        explain(verdict, "the node's certificate is not trusted (%s); %s", error,
                is_out_of_date(evidence) ? "renew it, or check the clock"
                : evidence->has_ca       ? "check that --cacert is this cluster's CA"
                                         : "name the cluster's CA with --cacert");
    else if (alert != NULL &&
             (mentions(evidence, "certificate") || mentions(evidence, "unknown ca")))
        explain(verdict, "the node %s (TLS %.*s)",
                evidence->has_certificate ? "refuses the client certificate of --cert"
                                          : "needs a client certificate; add --cert and --key",
                (int)strcspn(alert, ","), alert);
    else
        return false;
    /* A node that refuses the handshake has read no request. */
    verdict->is_uncertain = false;
    snprintf(verdict->code, sizeof(verdict->code), "bad_certificate");
    return true;
}

/* The variable's value is not shown, because it may have a password. */
static void blame_proxy(const struct evidence *evidence, struct verdict *verdict, const char *cause)
{
    explain(verdict,
            "the request has failed at the proxy in %s (%s); check that proxy, or list the host in "
            "no_proxy",
            evidence->proxy, cause);
}

static void judge_transport(const struct evidence *evidence, struct verdict *verdict)
{
    CURLcode result = evidence->result;
    const char *server = evidence->is_etcd ? "etcd" : "dkvd";
    const char *port = evidence->is_etcd ? "--listen-client-urls" : "http.listen";

    *verdict = (struct verdict){
        .exit = CTL_UNREACHABLE, .is_transient = true, .is_uncertain = evidence->was_sent};
    verdict->is_silent = result == CURLE_OPERATION_TIMEDOUT && evidence->was_sent;
    if (evidence->is_secure && judge_certificates(evidence, verdict))
        return;
    if (evidence->proxy != NULL && evidence->status == 0 && !verdict->is_silent)
        blame_proxy(evidence, verdict, evidence->error);
    else if (result == CURLE_OPERATION_TIMEDOUT && evidence->is_resolving)
        explain(verdict, "no name server has answered within %s",
                human_duration(evidence->seconds).text);
    else if (result == CURLE_COULDNT_RESOLVE_HOST)
        explain(verdict, "unknown host; check the endpoint");
    else if (result == CURLE_COULDNT_CONNECT && evidence->os_error == ECONNREFUSED)
        explain(verdict, "connection refused; check the endpoint, and that %s runs there", server);
    else if (result == CURLE_COULDNT_CONNECT)
        explain(verdict, "cannot connect: %s; check the endpoint", strerror(evidence->os_error));
    else if (result == CURLE_OPERATION_TIMEDOUT)
        explain(verdict, "no %s within %s%s%s", evidence->was_sent ? "answer" : "connection",
                human_duration(evidence->seconds).text,
                evidence->proxy != NULL ? " through the proxy in " : "",
                evidence->proxy != NULL ? evidence->proxy : "");
    else if (result == CURLE_SSL_CONNECT_ERROR)
        explain(verdict, "the TLS handshake failed; if the endpoint has no TLS, use http:// (%s)",
                evidence->error);
    else if (result == CURLE_UNSUPPORTED_PROTOCOL || result == CURLE_WEIRD_SERVER_REPLY)
        explain(verdict, "the endpoint does not speak HTTP; use the port of %s", port);
    else if (evidence->status != 0)
        explain(verdict, "the connection broke during the answer");
    else if (result == CURLE_GOT_NOTHING || result == CURLE_RECV_ERROR ||
             result == CURLE_SEND_ERROR || result == CURLE_SEND_FAIL_REWIND)
        explain(verdict, "the connection ended without an answer: the node has stopped, or %s%s",
                evidence->is_secure ? "refuses the client certificate (--cert)"
                                    : "the endpoint is not the port of ",
                evidence->is_secure ? "" : port);
    else
        explain(verdict, "%s", evidence->error);
}

static int exit_of(long status, const char *code)
{
    static const struct {
        const char *code;
        int exit;
    } by_code[] = {{"not_found", CTL_NOT_FOUND},      {"lease_not_found", CTL_NOT_FOUND},
                   {"locked", CTL_CONDITION},         {"majority_at_risk", CTL_UNHEALTHY},
                   {"https_needed", CTL_UNREACHABLE}, {"bad_key", CTL_USAGE},
                   {"target_too_long", CTL_USAGE},    {"bad_lease", CTL_USAGE},
                   {"bad_time", CTL_USAGE},           {"bad_ttl", CTL_USAGE},
                   {"out_of_bounds", CTL_CONDITION},  {"not_a_number", CTL_CONDITION},
                   {"no_lease", CTL_CONDITION}};

    for (size_t i = 0; i < sizeof(by_code) / sizeof(by_code[0]); i++) {
        if (strcmp(code, by_code[i].code) == 0)
            return by_code[i].exit;
    }
    if (status == 401 || status == 403)
        return CTL_DENIED;
    if (status == 413 || status == 429 || status == 507)
        return CTL_LIMIT;
    if (status == 503 || status == 504)
        return CTL_UNHEALTHY;
    return status == 412 ? CTL_CONDITION : CTL_FAILED;
}

static void judge_problem(const struct evidence *evidence, struct verdict *verdict)
{
    const char *code = field_text(evidence->json, "code");
    const char *detail = field_text(evidence->json, "detail");
    long status = evidence->status;

    snprintf(verdict->code, sizeof(verdict->code), "%s", code);
    verdict->exit = exit_of(status, code);
    verdict->is_uncertain = !field_is(evidence->json, "outcome", "none");
    verdict->is_transient = (status == 429 || status == 500 || status == 503 || status == 504) &&
                            strcmp(code, "cluster_conflict") != 0;
    if (status == 401 && !evidence->has_token)
        explain(verdict, "the node needs a token; name one with --token-file or DKVCTL_TOKEN, "
                         "or log in with --user");
    else if (status == 401)
        explain(verdict, "the token is refused: %s", detail);
    else if (strcmp(code, "https_needed") == 0)
        explain(verdict, "the endpoint speaks TLS; use https:// and --cacert");
    else if (strcmp(code, "no_route") == 0)
        explain(verdict,
                "the node does not know this request: it is older than dkvctl %s, or the "
                "endpoint has a wrong path",
                PACKAGE_VERSION);
    else if (strcmp(code, "bad_lease") == 0)
        explain(verdict, "%s: %s; \"dkvctl lease list\" shows the ids",
                field_text(evidence->json, "title"), detail);
    else
        explain(verdict, "%s: %s", field_text(evidence->json, "title"), detail);
    /* A title begins a sentence, unless its first word is a name such as Idempotency-Key. */
    if (isupper((unsigned char)verdict->text[0]) &&
        strspn(verdict->text + 1, "abcdefghijklmnopqrstuvwxyz") == strcspn(verdict->text + 1, " :"))
        verdict->text[0] = (char)tolower((unsigned char)verdict->text[0]);
}

/* An answer without a message is that of the HTTP server in front of the gateway. */
static void judge_etcd_server(const struct evidence *evidence, struct verdict *verdict)
{
    enum { SHOWN_MAX = 200 };
    char text[SHOWN_MAX + 1] = "";

    if (evidence->body.len > 0)
        memcpy(text, evidence->body.data,
               evidence->body.len < SHOWN_MAX ? evidence->body.len : SHOWN_MAX);
    text[strcspn(text, "\r\n")] = '\0';
    *verdict = (struct verdict){.exit = CTL_UNREACHABLE, .is_transient = true};
    if (strstr(text, "CommonName") != NULL)
        explain(verdict, "with authentication on, etcd's gateway refuses a client certificate that "
                         "has a common name; use one without, and --user");
    else if (strstr(text, "HTTPS") != NULL)
        explain(verdict, "the endpoint speaks TLS; use https:// and --cacert");
    else
        explain(verdict,
                "the endpoint does not answer like etcd 3.4 or later with --enable-grpc-gateway "
                "(HTTP %ld)",
                evidence->status);
}

static void judge_etcd(const struct evidence *evidence, struct verdict *verdict)
{
    static const struct {
        const char *words, *advice;
        int exit;
    } known[] = {
        {"user name is empty", "; name a user with --user", CTL_DENIED},
        {"authentication failed", "", CTL_DENIED},
        {"invalid auth token", "", CTL_DENIED},
        {"revision of auth store is old", "", CTL_DENIED},
        {"permission denied", "; the user must be able to read all keys", CTL_DENIED},
        {"database space exceeded", "; raise --quota-backend-bytes", CTL_LIMIT},
        {"larger than max", "", CTL_LIMIT},
        {"has been compacted", "; stop the programs that write to it, and try again", CTL_FAILED}};
    const char *message = field_text(evidence->json, "message");
    bool is_unrouted = evidence->status == 404 && strstr(message, "etcdserver: ") == NULL;

    if (message[0] == '\0' || is_unrouted || evidence->status / 100 == 2) {
        judge_etcd_server(evidence, verdict);
        return;
    }
    verdict->is_transient = evidence->status == 429 || evidence->status >= 503;
    verdict->exit = verdict->is_transient ? CTL_UNHEALTHY : CTL_FAILED;
    explain(verdict, "%s", message);
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strstr(message, known[i].words) != NULL) {
            verdict->exit = known[i].exit;
            verdict->is_transient = false;
            explain(verdict, "%s%s", message, known[i].advice);
        }
    }
}

/* Within a tunnel for TLS, the proxy of the environment cannot answer. */
static bool is_from_proxy(const struct evidence *evidence)
{
    long status = evidence->status;

    return evidence->proxy != NULL && !evidence->is_secure && evidence->json == NULL &&
           (status == 403 || status == 407 || status >= 500);
}

/* The answer is none of dkv's. */
static void judge_stranger(const struct evidence *evidence, struct verdict *verdict)
{
    long status = evidence->status;
    char cause[32];

    /* A proxy may have passed the request on. */
    *verdict = (struct verdict){.exit = status >= 500 ? CTL_UNHEALTHY : CTL_UNREACHABLE,
                                .is_transient = true,
                                .is_uncertain = status >= 500 || status / 100 == 2};
    (void)snprintf(cause, sizeof(cause), "HTTP %ld", status);
    if (is_from_proxy(evidence)) {
        blame_proxy(evidence, verdict, cause);
    } else if (status >= 500) {
        explain(verdict, "%s from a proxy, or from a node with too many connections", cause);
    } else if (status == 429) {
        verdict->exit = CTL_LIMIT;
        explain(verdict, "%s from a proxy that limits the rate of requests", cause);
    } else if (status == 413) {
        /* It has the node's code, so that a command which can split its request does so. */
        *verdict = (struct verdict){.exit = CTL_LIMIT, .code = "body_too_large"};
        explain(verdict, "a proxy refuses a request of this size (HTTP 413); raise its limit, "
                         "such as client_max_body_size in nginx");
    } else if (status == 414) {
        *verdict = (struct verdict){.exit = CTL_LIMIT};
        explain(verdict, "a proxy refuses a URL of this length (HTTP 414); raise its limit, such "
                         "as large_client_header_buffers in nginx");
    } else {
        explain(verdict, "the endpoint does not answer like dkv (%s)%s", cause,
                status == 404 ? "; use the port of http.listen" : "");
    }
}

void verdict_judge(const struct evidence *evidence, struct verdict *verdict_out)
{
    long status = evidence->status;
    bool is_good = status / 100 == 2 && (!evidence->needs_json || json_is_object(evidence->json));

    *verdict_out = (struct verdict){.exit = CTL_OK};
    if (evidence->is_etcd && evidence->result == CURLE_OK && !is_good && !is_from_proxy(evidence)) {
        judge_etcd(evidence, verdict_out);
    } else if (status >= 400 && field_exists(evidence->json, "code") &&
               field_exists(evidence->json, "outcome")) {
        judge_problem(evidence, verdict_out);
    } else if (evidence->result != CURLE_OK) {
        judge_transport(evidence, verdict_out);
    } else if (!is_good) {
        judge_stranger(evidence, verdict_out);
    }
}
