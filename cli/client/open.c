/* Checks the endpoints, the files for TLS and the token before the first request. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/typed.h"
#include "cli/client/private.h"
#include "cli/fields.h"
#include "cli/term/term.h"

enum { TOKEN_FILE_MAX = 4096 };

static const char *add_endpoint(struct client *client, struct dkv_slice text)
{
    bool is_secure = client->args->has[FLAG_CACERT] || client->args->has[FLAG_CERT];
    size_t index = client->count++;
    const char *wrong = endpoint_parse(text, is_secure, &client->endpoints[index]);

    if (wrong == NULL && endpoint_has_scheme(text) &&
        !endpoint_is_secure(&client->endpoints[index]))
        client->typed_http |= endpoint_bit(index);
    return wrong;
}

static int add_endpoints(struct client *client)
{
    const char *at = client->args->text[FLAG_ENDPOINTS];
    struct dkv_slice text;

    while (endpoint_next(&at, &text)) {
        const char *wrong;

        if (client->count == ENDPOINTS_MAX)
            return say_error(CTL_USAGE, "there are more than %d endpoints", ENDPOINTS_MAX);
        wrong = add_endpoint(client, text);
        /* What precedes an @ may be a password. */
        if (wrong != NULL && memchr(text.data, '@', text.len) != NULL)
            return say_error(CTL_USAGE, "endpoint %zu %s", client->count, wrong);
        if (wrong != NULL)
            return say_error(CTL_USAGE, "the endpoint \"%.*s\" %s", (int)text.len,
                             (const char *)text.data, wrong);
    }
    return client->count > 0 ? CTL_OK : say_error(CTL_USAGE, "--endpoints names no node");
}

static bool is_overheard(const struct endpoint *endpoint)
{
    return !endpoint_is_secure(endpoint) && !endpoint_is_loopback(endpoint);
}

bool client_may_send_secret(const struct client *client, const struct endpoint *only,
                            struct verdict *verdict_out)
{
    /* The address of a member has no scheme, so the consent for an endpoint covers it. */
    const struct endpoint *exposed =
        only != NULL && is_overheard(only) && client->typed_http == 0 ? only : NULL;

    for (size_t i = 0; i < client->count && exposed == NULL; i++) {
        if (is_overheard(&client->endpoints[i]) && (client->typed_http & endpoint_bit(i)) == 0)
            exposed = &client->endpoints[i];
    }
    if (exposed == NULL)
        return true;
    *verdict_out = (struct verdict){.exit = CTL_USAGE, .code = CLEAR_TEXT};
    (void)snprintf(verdict_out->text, sizeof(verdict_out->text),
                   "a token or a password would go to %s in clear text; begin each endpoint with "
                   "https:// for TLS, or with http:// to allow that",
                   exposed->url + strlen("http://"));
    return false;
}

static int refuse_file(const struct args *args, int id)
{
    if (args->config.values[id] != NULL)
        return say_error(CTL_USAGE, "%s:%u: cannot read %s: %s", args->config.path,
                         args->config.lines[id], args->text[id], strerror(errno));
    return say_error(CTL_USAGE, "--%s: cannot read %s: %s", flags[id].name, args->text[id],
                     strerror(errno));
}

static int check_files(const struct args *args)
{
    for (int id = 0; id < FLAG_FIRST_LOCAL; id++) {
        if (flags[id].type == TYPE_FILE && id != FLAG_PASSWORD_FILE && id != FLAG_CONFIG &&
            args->has[id] && faccessat(AT_FDCWD, args->text[id], R_OK, AT_EACCESS) != 0)
            return refuse_file(args, id);
    }
    if (args->has[FLAG_PASSWORD_FILE] && !args->has[FLAG_USER])
        return say_error(CTL_USAGE, "--password-file needs --user");
    if (args->has[FLAG_KEY] && !args->has[FLAG_CERT])
        return say_error(CTL_USAGE, "--key is the private key of --cert, which is missing");
    return CTL_OK;
}

static bool is_token(struct dkv_slice token)
{
    const uint8_t *bytes = token.data;

    for (size_t i = 0; i < token.len; i++) {
        if (bytes[i] <= ' ' || bytes[i] >= 0x7f)
            return false;
    }
    return token.len > 0;
}

static void forget_token(struct client *client)
{
    if (client->authorization != NULL)
        mem_free_secret(client->authorization, strlen(client->authorization));
    client->authorization = NULL;
}

static int set_token(struct client *client, struct dkv_slice text, const char *origin)
{
    struct buf room = {0}, header = {0};
    struct dkv_slice token = typed_trim(typed_decode(text, &room));
    bool is_good = is_token(token) && text.len < TOKEN_FILE_MAX;

    if (is_good) {
        buf_addf(&header, "Authorization: Bearer %.*s", (int)token.len, (const char *)token.data);
        client->authorization = (char *)header.data;
    }
    mem_free_secret(room.data, room.cap);
    return is_good ? CTL_OK : say_error(CTL_USAGE, "%s must hold a token and nothing else", origin);
}

int client_set_token(struct client *client, const char *token)
{
    forget_token(client);
    return set_token(client, slice_of(token), "the answer to the login");
}

/* etcd 3.4 takes "Bearer " for a part of the token. */
bool client_set_etcd_token(struct client *client, const char *token)
{
    struct buf header = {0};

    forget_token(client);
    if (token == NULL || !is_token(slice_of(token)))
        return false;
    buf_addf(&header, "Authorization: %s", token);
    client->authorization = (char *)header.data;
    return true;
}

static int read_token(struct client *client)
{
    const char *path = client->args->text[FLAG_TOKEN_FILE];
    const char *variable = config_variable(&client->args->config, CONFIG_TOKEN, "DKVCTL_TOKEN");
    const char *setting = client->args->config.values[CONFIG_TOKEN];
    char text[TOKEN_FILE_MAX];
    FILE *file;
    size_t len;

    if (setting != NULL)
        return set_token(client, slice_of(setting), "token in the configuration file");
    if (path == NULL && variable != NULL && variable[0] != '\0')
        return set_token(client, slice_of(variable), "DKVCTL_TOKEN");
    if (path == NULL)
        return CTL_OK;
    file = fopen(path, "re");
    if (file == NULL)
        return refuse_file(client->args, FLAG_TOKEN_FILE);
    len = fread(text, 1, sizeof(text), file);
    (void)fclose(file);
    return set_token(client, (struct dkv_slice){text, len}, path);
}

static int start_curl(struct client *client)
{
    if (curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
        client->multi = curl_multi_init();
    return client->multi != NULL ? CTL_OK : say_error(CTL_FAILED, "libcurl cannot be initialized");
}

static int take_cluster_name(struct client *client)
{
    const char *name = client->args->text[FLAG_EXPECTED_CLUSTER];

    if (name == NULL)
        return CTL_OK;
    if (strlen(name) >= sizeof(client->cluster.name))
        return say_error(CTL_USAGE,
                         "the name of a cluster has at most %d characters, unlike \"%s\"",
                         CLUSTER_NAME_SIZE - 1, name);
    (void)snprintf(client->cluster.name, sizeof(client->cluster.name), "%s", name);
    return CTL_OK;
}

int client_open(struct client *client, const struct args *args)
{
    int exit;

    client->args = args;
    exit = add_endpoints(client);
    if (exit == CTL_OK)
        exit = take_cluster_name(client);
    if (exit == CTL_OK)
        exit = check_files(args);
    if (exit == CTL_OK && !args->has[FLAG_USER])
        exit = read_token(client);
    return exit == CTL_OK ? start_curl(client) : exit;
}

int client_open_copy(struct client *client, const struct client *original)
{
    dkv_assert(original->calls == NULL);
    *client = *original;
    client->multi = NULL;
    if (original->authorization != NULL)
        client->authorization = xstrdup(original->authorization);
    return start_curl(client);
}

int client_open_etcd(struct client *client, const struct args *args, const char *url)
{
    bool is_host = url[0] != '\0' &&
                   (strpbrk(url, ":/") == NULL || (url[0] == '[' && url[strlen(url) - 1] == ']'));
    struct buf whole = {0};
    const char *wrong;
    int exit;

    client->args = args;
    client->is_etcd = true;
    if (strchr(url, '@') != NULL)
        return say_error(CTL_USAGE, "etcd's URL has a user name; use --user");
    if (strchr(url, ',') != NULL)
        return say_error(CTL_USAGE, "give the URL of only one member of etcd");
    buf_addf(&whole, "%s%s", url, is_host ? ":2379" : "");
    wrong = add_endpoint(client, slice_of_buf(&whole));
    buf_fini(&whole);
    if (wrong != NULL)
        return say_error(CTL_USAGE, "etcd's URL \"%s\" %s", url, wrong);
    exit = check_files(args);
    return exit == CTL_OK ? start_curl(client) : exit;
}

bool client_has_credentials(const struct client *client)
{
    return client->authorization != NULL || client->args->text[FLAG_CERT] != NULL;
}

void client_close(struct client *client)
{
    dkv_assert(client->calls == NULL);
    forget_token(client);
    if (client->multi != NULL) {
        curl_multi_cleanup(client->multi);
        curl_global_cleanup();
        client->multi = NULL;
    }
}
