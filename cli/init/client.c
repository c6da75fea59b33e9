/* `dkvctl bundle client`: a client's certificate, its rights in the cluster, and its settings. */
#include <string.h>

#include "base/text.h"
#include "cli/ctl/target.h"
#include "cli/init/remote.h"

struct program {
    const char *name;
    const char *prefix; /* of the keys that it gets without rules; NULL if it needs rules */
    const char *scheme;
    void (*print)(const char *endpoints, const char *directory);
};

static void print_shell_path(const char *before, const char *directory, const char *name)
{
    printf("%s%s\n", before, path_for_shell(path_format("%s/%s", directory, name).text).text);
}

static void print_etcdctl(const char *endpoints, const char *directory)
{
    printf("export ETCDCTL_ENDPOINTS='%s'\n", endpoints);
    print_shell_path("export ETCDCTL_CACERT=", directory, "ca.pem");
    print_shell_path("export ETCDCTL_CERT=", directory, "client.pem");
    print_shell_path("export ETCDCTL_KEY=", directory, "client.key");
}

static void print_apiserver(const char *endpoints, const char *directory)
{
    printf("--etcd-servers=%s\n", endpoints);
    print_shell_path("--etcd-cafile=", directory, "ca.pem");
    print_shell_path("--etcd-certfile=", directory, "client.pem");
    print_shell_path("--etcd-keyfile=", directory, "client.key");
}

static void print_yaml_path(const char *key, const char *directory, const char *name)
{
    struct path path = path_format("%s/%s", directory, name);
    struct buf quoted = {0};

    text_add_json_string(&quoted, path.text, strlen(path.text));
    printf("  %s: %s\n", key, buf_to_text(&quoted));
    buf_fini(&quoted);
}

/* Without use_proxies, Patroni would change to the advertised addresses, which it may not reach. */
static void print_patroni(const char *endpoints, const char *directory)
{
    printf("etcd3:\n  hosts: \"%s\"\n  use_proxies: true\n  protocol: https\n", endpoints);
    print_yaml_path("cacert", directory, "ca.pem");
    print_yaml_path("cert", directory, "client.pem");
    print_yaml_path("key", directory, "client.key");
}

/* kube-apiserver has no prefix here, because it keeps compact_rev_key outside its own. */
static const struct program programs[] = {
    {"etcdctl", NULL, "https://", print_etcdctl},
    {"kube-apiserver", NULL, "https://", print_apiserver},
    {"patroni", "/service/", "", print_patroni},
};

static const struct program *choose_program(const struct args *args)
{
    const char *name = args->has[FLAG_FOR] ? args->text[FLAG_FOR] : args->operands[0];

    for (size_t i = 0; i < sizeof(programs) / sizeof(programs[0]); i++) {
        if (strcmp(name, programs[i].name) == 0)
            return &programs[i];
    }
    return &programs[0];
}

static bool names_rules(const struct args *args)
{
    return args->count > 1 || args->has[FLAG_ALL];
}

/* NULL if a rule is not UTF-8. */
static json_t *make_rules(const struct args *args)
{
    const char *prefix = args->has[FLAG_ALL] ? "*" : choose_program(args)->prefix;

    if (args->count > 1)
        return field_make_rules(args->operands + 1);
    return json_pack("[s+,s+,s+]", "allow read ", prefix, "allow write ", prefix, "allow list ",
                     prefix);
}

static void say_permissions(const char *kind, const json_t *holder, const char *field)
{
    char *list = json_dumps(json_object_get(holder, field), 0);

    say("The %s %s has the %s %s.", kind, field_text(holder, "name"), field,
        list != NULL ? list : "[]");
    free(list);
}

/* A certificate without a token stands for the user of its name, whose roles a token would override. */
static int find_user(struct ctl *ctl, const char *name)
{
    struct call call = {0};
    int exit;

    call_path(&call, "/access/users/", slice_of(name));
    exit = client_try(&ctl->client, &call);
    if (exit == CTL_OK)
        say_permissions("user", call.json, "roles");
    else if (exit != CTL_NOT_FOUND)
        call_report(&call);
    call_fini(&call);
    return exit;
}

static int refuse_expired(const struct directory *d, const char *name)
{
    char *command = directory_command(d, "token revoke", WORDS(name));

    say_error(CTL_FAILED,
              "nothing was issued: the token %s has expired; revoke it, and repeat this with its "
              "rules:\n  %s",
              name, command);
    free(command);
    return CTL_FAILED;
}

static int refuse_without_rules(const char *name)
{
    return say_error(CTL_USAGE,
                     "nothing was issued: the new client %s needs rules. Append them, as in\n"
                     "  'allow read %s/' 'allow write %s/' 'allow list %s/'\n"
                     "or add --all to let it read, write and list every key",
                     name, name, name, name);
}

/* A client that exists keeps its rules unless new ones are given, so a renewal never widens them. */
static int put_token(struct ctl *ctl, const struct directory *d, struct call *call,
                     const char *name)
{
    int exit = client_try(&ctl->client, call);

    if (exit != CTL_OK && exit != CTL_NOT_FOUND)
        return say_error(call_report(call),
                         "nothing was issued: the cluster must give %s its permissions", name);
    if (remote_clock_is_behind(call))
        return say_error(CTL_FAILED,
                         "nothing was issued: the clock of %s is over a day behind that of this "
                         "machine; correct the wrong one",
                         call->endpoint->url);
    if (exit == CTL_OK && !field_is(call->json, "certificate", name))
        return say_error(CTL_FAILED, "the cluster has another token named %s; take another name",
                         name);
    if (exit == CTL_OK && remote_has_expired(call->json))
        return refuse_expired(d, name);
    if (exit == CTL_NOT_FOUND && !names_rules(&ctl->args))
        exit = find_user(ctl, name);
    if (exit != CTL_NOT_FOUND && !names_rules(&ctl->args))
        return exit;
    if (!names_rules(&ctl->args) && choose_program(&ctl->args)->prefix == NULL)
        return refuse_without_rules(name);
    call->method = "PUT";
    return ctl_send_json(ctl, call,
                         json_pack("{s:o,s:s,s:O*,s:O*}", "rules", make_rules(&ctl->args),
                                   "certificate", name, "expires",
                                   json_object_get(call->json, "expires"), "max_writes",
                                   json_object_get(call->json, "max_writes")));
}

static int grant(struct ctl *ctl, struct directory *d, const char *name)
{
    struct call call = {0};
    struct remote remote;
    int exit = remote_open(&remote, ctl, d, NULL);

    call_path(&call, "/access/tokens/", slice_of(name));
    if (exit == CTL_OK)
        exit = put_token(ctl, d, &call, name);
    if (exit == CTL_OK && field_exists(call.json, "rules"))
        say_permissions("token", call.json, "rules");
    call_fini(&call);
    remote_close(&remote);
    return exit;
}

static int print_settings(const struct ctl *ctl, struct directory *d, const char *name)
{
    const struct program *program = choose_program(&ctl->args);
    struct path relative = path_format("%s/clients/%s", d->path.text, name), absolute;
    bool has_etcd = field_u64(topology_node(d->topology, 0), "etcd") != 0;
    struct buf endpoints = {0};

    if (realpath(relative.text, absolute.text) == NULL)
        return directory_report(d, files_fail(&d->err, "find", relative.text));
    say("Its files are in %s. If you copy them elsewhere, change the paths.", relative.text);
    topology_add_endpoints(&endpoints, d->topology, program->scheme, has_etcd ? "etcd" : "http");
    if (ctl->output == OUTPUT_JSON) {
        text_make_utf8(absolute.text);
        ctl_print_new(json_pack("{s:s,s:s,s:s}", "name", name, "directory", absolute.text,
                                "endpoints", buf_to_text(&endpoints)));
    } else if (has_etcd) {
        program->print(buf_to_text(&endpoints), absolute.text);
    } else {
        say("This cluster does not serve etcd's API, so the setting is for dkvctl.");
        print_shell_path("export DKVCTL_CONFIG=", absolute.text, "dkvctl.conf");
    }
    buf_fini(&endpoints);
    return CTL_OK;
}

static int issue_client(struct ctl *ctl, struct directory *d)
{
    const char *name = ctl->args.operands[0];
    int exit;

    if (topology_check_name(name, &d->err) != DKV_OK)
        return say_error(CTL_USAGE, "%s", d->err.text);
    if (ctl->args.has[FLAG_ALL] && ctl->args.count > 1)
        return say_error(CTL_USAGE, "give either rules or --all");
    if (topology_find(d->topology, "nodes", name) != NULL)
        return say_error(CTL_USAGE, "%s is a node; take another name", name);
    /* Once its token is revoked, a certificate stands for the user of its name. */
    if (strcmp(name, "root") == 0)
        return say_error(CTL_USAGE, "root is the user with all permissions; take another name");
    if (topology_find(d->topology, "clients", name) == NULL)
        field_insert_named(json_object_get(d->topology, "clients"),
                           json_pack("{s:s}", "name", name));
    exit = grant(ctl, d, name);
    if (exit == CTL_OK)
        exit = directory_issue(d, topology_find(d->topology, "clients", name));
    if (exit == CTL_OK)
        exit = directory_publish(d);
    return exit == CTL_OK ? print_settings(ctl, d, name) : exit;
}

int run_bundle_client(struct ctl *ctl)
{
    return directory_run(ctl, issue_client);
}
