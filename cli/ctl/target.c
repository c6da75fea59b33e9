#include "cli/ctl/target.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/shell.h"

#define LOCK_CLUSTER   "DKVCTL_LOCK_CLUSTER"
#define LOCK_ENDPOINTS "DKVCTL_LOCK_ENDPOINTS"
#define LOCK_IDENTITY  "DKVCTL_LOCK_IDENTITY"

/* --- the description --- */

static void add_endpoints(struct buf *to, const struct client *client)
{
    for (size_t i = 0; i < client->count; i++)
        buf_addf(to, "%s%s", i == 0 ? "" : ",", client->endpoints[i].url);
}

static bool has_answered(const struct client *client)
{
    return client->cluster.endpoint.url[0] != '\0';
}

/* Any other endpoint may belong to another cluster of the same name. */
static void add_used_endpoint(struct buf *to, const struct client *client)
{
    if (has_answered(client))
        buf_add_text(to, client->cluster.endpoint.url);
    else
        add_endpoints(to, client);
}

static void add_origin(struct buf *to, const struct args *args, enum flag_id id)
{
    if (args->is_on_command_line[id])
        buf_addf(to, " (from --%s)", flags[id].name);
    else if (!args->has[id])
        buf_add_text(to, " (the default)");
    else
        buf_addf(to, " (from %s)",
                 args->config.values[id] != NULL ? args->config.path : flags[id].variable);
}

void target_describe(struct buf *to, const struct ctl *ctl)
{
    const struct client *client = &ctl->client;

    if (ctl->directory.path != NULL) {
        buf_addf(to, "cluster %s in %s", ctl->directory.cluster, ctl->directory.path);
        add_origin(to, &ctl->args, FLAG_DIR);
        return;
    }
    if (has_answered(client) && client->cluster.name[0] != '\0')
        buf_addf(to, "cluster %s at ", client->cluster.name);
    else
        buf_add_text(to, "the cluster at ");
    add_used_endpoint(to, client);
    add_origin(to, &ctl->args, FLAG_ENDPOINTS);
}

void target_show(struct ctl *ctl)
{
    struct buf text = {0};

    target_describe(&text, ctl);
    if (strcmp(buf_to_text(&text), buf_to_text(&ctl->shown_target)) != 0)
        say("Target: %s", buf_to_text(&text));
    buf_fini(&ctl->shown_target);
    ctl->shown_target = text;
}

int target_confirm(struct ctl *ctl, const char *format, ...)
{
    va_list arguments;
    int exit = CTL_OK;

    if (ctl->args.has[FLAG_YES]) {
        client_keep_cluster(&ctl->client);
        return CTL_OK;
    }
    if (ctl->directory.path == NULL)
        exit = client_identify_cluster(&ctl->client);
    if (exit != CTL_OK)
        return exit;
    target_show(ctl);
    va_start(arguments, format);
    exit = term_confirm(format, arguments);
    va_end(arguments);
    buf_reset(&ctl->shown_target);
    /* The answer may have taken long enough for a forwarded port to lead elsewhere. */
    ctl->client.cluster.is_checked = false;
    return exit;
}

/* --- next commands --- */

static void add_word(struct buf *to, const char *word)
{
    buf_add_u8(to, ' ');
    shell_add_word(to, slice_of(word));
}

static void add_flag(struct buf *to, enum flag_id id, const char *value)
{
    buf_addf(to, " --%s", flags[id].name);
    add_word(to, value);
}

/* A link may come to select another cluster.  A pipe cannot be read again, so it is left out. */
static void add_file_flag(struct buf *to, enum flag_id id, const char *path)
{
    char *real = strcmp(path, "-") == 0 ? NULL : realpath(path, NULL);
    struct stat facts;

    if (real != NULL && stat(real, &facts) == 0 && !S_ISFIFO(facts.st_mode))
        add_flag(to, id, real);
    free(real);
}

/* The flags come before the words, so a line that was copied in part is refused. */
char *target_command_with(const char *const values[FLAG_COUNT], const char *name,
                          const char *const *words)
{
    struct buf line = {0};

    buf_addf(&line, "dkvctl %s", name);
    for (enum flag_id id = 0; id < FLAG_COUNT; id++) {
        if (values[id] != NULL && flags[id].type == TYPE_FILE)
            add_file_flag(&line, id, values[id]);
        else if (values[id] != NULL)
            add_flag(&line, id, values[id]);
    }
    for (; words != NULL && *words != NULL; words++)
        add_word(&line, *words);
    return buf_to_text(&line);
}

/* Only flags outrank the variables and the file of another shell. */
char *target_command(const struct ctl *ctl, const char *name, const char *const *words)
{
    static const enum flag_id credentials[] = {FLAG_CACERT,     FLAG_CERT, FLAG_KEY,
                                               FLAG_TOKEN_FILE, FLAG_USER, FLAG_PASSWORD_FILE};
    const struct args *args = &ctl->args;
    const char *values[FLAG_COUNT] = {0};
    struct buf endpoints = {0};
    char *line;

    add_used_endpoint(&endpoints, &ctl->client);
    values[FLAG_ENDPOINTS] = buf_to_text(&endpoints);
    if (ctl->client.cluster.name[0] != '\0')
        values[FLAG_EXPECTED_CLUSTER] = ctl->client.cluster.name;
    if (config_has_credentials(&args->config))
        values[FLAG_CONFIG] = args->config.path;
    for (size_t i = 0; i < sizeof(credentials) / sizeof(credentials[0]); i++) {
        if (args->config.values[credentials[i]] == NULL)
            values[credentials[i]] = args->text[credentials[i]];
    }
    line = target_command_with(values, name, words);
    buf_fini(&endpoints);
    return line;
}

/* --- checks --- */

static bool is_typed(const struct args *args)
{
    return args->is_on_command_line[FLAG_CONFIG] || args->is_on_command_line[FLAG_ENDPOINTS];
}

static bool lists_any_endpoint(const char *list, const struct client *client)
{
    struct dkv_slice url;

    while (endpoint_next(&list, &url)) {
        for (size_t i = 0; i < client->count; i++) {
            if (slice_is(url, client->endpoints[i].url))
                return true;
        }
    }
    return false;
}

/* Returns the exit code, and has said if no endpoint answers. */
static int reach_cluster(struct client *client)
{
    struct call call = {0};
    int exit;

    client_keep_cluster(client);
    exit = client_do(client, &call);
    call_fini(&call);
    return exit;
}

/* A shared address spares a put the round trip.  Names would not do, since many are the default. */
int target_check_lock(struct ctl *ctl)
{
    const char *endpoints = getenv(LOCK_ENDPOINTS), *name = getenv(LOCK_CLUSTER);
    const char *identity = ctl->client.cluster.identity;
    struct buf target = {0};
    int exit;

    if (endpoints == NULL || name == NULL || is_typed(&ctl->args) ||
        lists_any_endpoint(endpoints, &ctl->client))
        return CTL_OK;
    exit = reach_cluster(&ctl->client);
    if (exit != CTL_OK)
        return exit;
    if (identity[0] != '\0' && text_is(getenv(LOCK_IDENTITY), identity))
        return CTL_OK;
    target_describe(&target, ctl);
    exit = say_error(CTL_USAGE,
                     "this command would go to %s, but runs under a lock of %s%s at %s; name its "
                     "cluster with --config or --endpoints",
                     buf_to_text(&target), name[0] != '\0' ? "cluster " : "the cluster", name,
                     endpoints);
    buf_fini(&target);
    return exit;
}

bool target_may_have_lock(struct ctl *ctl)
{
    const char *identity = getenv(LOCK_IDENTITY);

    if (identity == NULL)
        return true;
    client_try_identify_cluster(&ctl->client);
    return ctl->client.cluster.identity[0] == '\0' ||
           text_is(identity, ctl->client.cluster.identity);
}

int target_check_directory(const struct ctl *ctl)
{
    const struct args *args = &ctl->args;

    if (!is_typed(args) || args->is_on_command_line[FLAG_DIR])
        return CTL_OK;
    return say_error(CTL_USAGE,
                     "--config and --endpoints do not select the cluster of %s, which would act on "
                     "%s; name the directory with --dir",
                     args->command->name, ctl->directory.path);
}

bool target_export_lock(const struct ctl *ctl)
{
    struct buf endpoints = {0};
    bool is_set;

    add_endpoints(&endpoints, &ctl->client);
    is_set = setenv(LOCK_ENDPOINTS, buf_to_text(&endpoints), 1) == 0 &&
             setenv(LOCK_CLUSTER, ctl->client.cluster.name, 1) == 0 &&
             setenv(LOCK_IDENTITY, ctl->client.cluster.identity, 1) == 0;
    buf_fini(&endpoints);
    return is_set;
}
