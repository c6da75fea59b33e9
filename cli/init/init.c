/* `dkvctl init`: makes the directory of a new cluster.  It contacts nobody, and resolves no name. */
#include <ctype.h>
#include <dirent.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/error.h"
#include "base/mem.h"
#include "cli/files/stream.h"
#include "cli/init/directory.h"
#include "cli/init/kubernetes.h"
#include "conf/conf.h"
#include "setup/bundle.h"

enum { FIRST_UNPRIVILEGED_PORT = 1024 };

static int check_kubernetes_flags(const struct args *args)
{
    static const int in_chart[] = {FLAG_HTTP_PORT,     FLAG_ETCD_PORT, FLAG_PEER_PORT,
                                   FLAG_STORAGE,       FLAG_ARCHIVE,   FLAG_ARCHIVE_ENDPOINT,
                                   FLAG_ARCHIVE_REGION};

    for (size_t i = 0; i < sizeof(in_chart) / sizeof(in_chart[0]); i++) {
        if (args->has[in_chart[i]])
            return say_error(CTL_USAGE, "--%s: for Kubernetes the chart sets that",
                             flags[in_chart[i]].name);
    }
    return CTL_OK;
}

static int check_flags(const struct args *args)
{
    const uint64_t *number = args->number;

    if (strcmp(args->text[FLAG_TARGET], "kubernetes") == 0)
        return check_kubernetes_flags(args);
    if (number[FLAG_HTTP_PORT] == number[FLAG_ETCD_PORT] ||
        number[FLAG_HTTP_PORT] == number[FLAG_PEER_PORT] ||
        number[FLAG_ETCD_PORT] == number[FLAG_PEER_PORT])
        return say_error(CTL_USAGE, "--http-port, --etcd-port and --peer-port must differ");
    for (int flag = FLAG_ARCHIVE_ENDPOINT; flag <= FLAG_ARCHIVE_CREDENTIALS; flag++) {
        if (args->has[flag] && !args->has[FLAG_ARCHIVE])
            return say_error(CTL_USAGE, "--%s needs --archive", flags[flag].name);
    }
    return CTL_OK;
}

/* The daemon's own rules apply, so that no bundle is made which every node would refuse. */
static int check_archive(const json_t *archive)
{
    const char *sets[TOPOLOGY_ARCHIVE_KEYS + 3] = {
        "node.name=n1", ("node.data_dir=" BUNDLE_DATA_DIR), "archive.encrypt=no"};
    struct conf_input input = {.sets = sets, .sets_count = 3};
    struct buf texts[TOPOLOGY_ARCHIVE_KEYS] = {0};
    struct conf *conf;
    int exit = CTL_OK;

    for (int i = 0; i < TOPOLOGY_ARCHIVE_KEYS; i++) {
        const char *key = topology_archive_keys[i];

        buf_addf(&texts[i], "archive.%s=%s", key, field_text(archive, key));
        if (field_exists(archive, key))
            sets[input.sets_count++] = buf_to_text(&texts[i]);
    }
    conf = conf_load(&input);
    if (conf_failed(conf)) {
        exit = say_error(CTL_USAGE, "the nodes would refuse this --archive:");
        conf_report(conf, stderr);
    }
    conf_free(&conf);
    for (int i = 0; i < TOPOLOGY_ARCHIVE_KEYS; i++)
        buf_fini(&texts[i]);
    return exit;
}

/* All clusters on a Docker host are on 127.0.0.1, so their names should tell them apart. */
static struct path with_suffix_of_path(const char *name, const char *path)
{
    char *cwd = getcwd(NULL, 0);
    struct path whole = path_format("%s/%s", path[0] != '/' && cwd != NULL ? cwd : "", path);
    unsigned hash = XXH32(whole.text, strlen(whole.text), 0) >> 8;

    free(cwd);
    return path_format("%.48s-%06x", name, hash);
}

static struct path cluster_name(const struct directory *d, const struct args *args)
{
    const char *target = args->text[FLAG_TARGET];
    bool is_compose = strcmp(target, "compose") == 0;
    char *cwd = is_compose && strcmp(d->path.text, ".") == 0 ? getcwd(NULL, 0) : NULL;
    const struct path path = path_format("%s", cwd != NULL ? cwd : d->path.text);
    const char *slash = strrchr(path.text, '/');
    const char *name = slash != NULL ? slash + 1 : path.text;

    free(cwd);
    if (args->has[FLAG_CLUSTER])
        return path_format("%s", args->text[FLAG_CLUSTER]);
    if (strcmp(target, "kubernetes") == 0 || topology_check_name(name, NULL) != DKV_OK)
        name = "dkv";
    return is_compose ? with_suffix_of_path(name, path.text) : path_format("%s", name);
}

static int add_node(struct directory *d, const char *operand)
{
    json_t *node = topology_parse_node(d->topology, operand, &d->err);
    int status;

    if (node == NULL)
        return d->err.status;
    status = topology_add_node(d->topology, node, &d->err);
    json_object_set_new(node, "bootstrap", json_true());
    json_decref(node);
    return status;
}

static int add_nodes(struct directory *d, const char *const *operands)
{
    static const char *const services[] = {"n1", "n2", "n3", NULL};
    int pods =
        *operands == NULL && topology_is_for(d->topology, "kubernetes") ? KUBERNETES_PODS : 0;
    int status = DKV_OK;

    if (*operands == NULL && topology_is_for(d->topology, "machines"))
        return dkv_error_set(&d->err, DKV_EINVAL, "name the nodes: n1=HOST1 n2=HOST2 n3=HOST3");
    if (*operands == NULL && topology_is_for(d->topology, "compose"))
        operands = services;
    for (int i = 0; i < pods && status == DKV_OK; i++)
        status = add_node(d, path_format("%s-%d", field_text(d->topology, "cluster"), i).text);
    for (; *operands != NULL && status == DKV_OK; operands++)
        status = add_node(d, *operands);
    return status;
}

static int make_topology(struct directory *d, const struct args *args)
{
    const char *const *text = args->text;

    d->topology = json_pack(
        "{s:i,s:s,s:s,s:i,s:s,s:{s:i,s:i,s:i},s:{s:s*,s:s*,s:s*,s:b},s:[],s:[]}", "version",
        TOPOLOGY_VERSION, "cluster", cluster_name(d, args).text, "target", text[FLAG_TARGET],
        "days", (int)args->number[FLAG_DAYS], "storage", text[FLAG_STORAGE], "ports", "http",
        (int)args->number[FLAG_HTTP_PORT], "etcd", (int)args->number[FLAG_ETCD_PORT], "peer",
        (int)args->number[FLAG_PEER_PORT], "archive", "url", text[FLAG_ARCHIVE], "endpoint",
        text[FLAG_ARCHIVE_ENDPOINT], "region", text[FLAG_ARCHIVE_REGION], "credentials",
        args->has[FLAG_ARCHIVE_CREDENTIALS], "nodes", "clients");
    if (d->topology == NULL)
        return say_error(CTL_USAGE, "the value of a flag is not UTF-8");
    if (!args->has[FLAG_ARCHIVE] && !args->has[FLAG_ARCHIVE_CREDENTIALS])
        json_object_del(d->topology, "archive");
    if (directory_set_namespace(d, args) != DKV_OK || add_nodes(d, args->operands) != DKV_OK ||
        topology_check(d->topology, &d->err) != DKV_OK)
        return say_error(CTL_USAGE, "%s", d->err.text);
    return args->has[FLAG_ARCHIVE] ? check_archive(json_object_get(d->topology, "archive"))
                                   : CTL_OK;
}

static bool is_empty(const char *path)
{
    DIR *directory = opendir(path);
    const struct dirent *entry;
    bool has_file = false;

    if (directory == NULL)
        return false;
    while (!has_file && (entry = readdir(directory)) != NULL)
        has_file = entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0 &&
                   strstr(entry->d_name, FILES_STAGED) == NULL;
    closedir(directory);
    return !has_file;
}

/* Only the topology of an interrupted init can be equal, because a finished one has a serial. */
static int check_unused(const struct directory *d)
{
    json_t *found = json_load_file(directory_path(d, DIRECTORY_PLAN).text, 0, NULL);
    int exit = CTL_OK;

    json_object_del(found, "project");
    if (field_exists(found, "serial"))
        exit = say_error(CTL_FAILED,
                         "%s already has the cluster %s, and stays as it is. \"dkvctl bundle\" "
                         "changes that cluster; for a new one, name another --dir",
                         d->path.text, field_text(found, "cluster"));
    else if (!json_equal(found, d->topology) && !is_empty(d->path.text))
        exit =
            say_error(CTL_FAILED, "%s is not empty; name a new directory with --dir", d->path.text);
    json_decref(found);
    return exit;
}

/* Takes the text. */
static void stage_if_missing(struct directory *d, const char *name, char *text)
{
    if (path_exists(directory_path(d, name).text))
        free(text);
    else
        directory_stage(d, name, text, 0600);
}

static int stage_credentials(struct directory *d, const char *path)
{
    struct buf bytes = {0};
    int exit = input_read_all(path, 64 << 10, &bytes);
    char *text = bundle_normalize(slice_of_buf(&bytes));

    buf_fini(&bytes);
    if (exit == CTL_OK && (text == NULL || strcasestr(text, "aws_secret_access_key") == NULL))
        exit = say_error(CTL_FAILED, "%s has no aws_secret_access_key", input_name(path));
    if (exit == CTL_OK)
        directory_stage(d, DIRECTORY_CREDENTIALS, text, 0600);
    else
        free(text);
    return exit;
}

static int commit_with_archive_secrets(struct directory *d, const struct args *args)
{
    int exit = CTL_OK;

    if (field_exists(d->topology, "archive"))
        stage_if_missing(d, DIRECTORY_ARCHIVE_KEY, directory_make_archive_key());
    if (args->has[FLAG_ARCHIVE_CREDENTIALS])
        exit = stage_credentials(d, args->text[FLAG_ARCHIVE_CREDENTIALS]);
    return exit == CTL_OK ? directory_report(d, file_set_commit(&d->files)) : exit;
}

/* Docker names projects and volumes for the whole host.  The suffix is random, because names repeat,
 * and so do paths after a move or in a container. */
static int choose_project(struct directory *d)
{
    struct path name;
    uint8_t suffix[4];

    if (!topology_is_for(d->topology, "compose"))
        return CTL_OK;
    if (RAND_bytes(suffix, sizeof(suffix)) != 1)
        return say_error(CTL_FAILED, "the system gives no random numbers");
    name = path_format("dkv-%.32s-%02x%02x%02x%02x", field_text(d->topology, "cluster"), suffix[0],
                       suffix[1], suffix[2], suffix[3]);
    for (char *at = name.text; *at != '\0'; at++)
        *at = (char)(isalnum((unsigned char)*at) ? tolower((unsigned char)*at) : '-');
    json_object_set_new(d->topology, "project", json_string(name.text));
    return CTL_OK;
}

static int write_secrets(struct directory *d, const struct args *args)
{
    directory_stage_topology(d);
    directory_stage_project(d);
    stage_if_missing(d, ".gitignore", xstrdup(DIRECTORY_GITIGNORE));
    stage_if_missing(d, DIRECTORY_TOKEN, directory_make_token());
    return commit_with_archive_secrets(d, args);
}

static int check_archive_change(struct directory *d, const struct args *args)
{
    const json_t *archive = json_object_get(d->topology, "archive");

    if (topology_is_for(d->topology, "kubernetes"))
        return check_kubernetes_flags(args);
    if (!field_exists(archive, "url"))
        return say_error(CTL_USAGE, "%s has no archive yet; add --archive", d->path.text);
    if (topology_check(d->topology, &d->err) != DKV_OK)
        return say_error(CTL_USAGE, "%s", d->err.text);
    return check_archive(archive);
}

int directory_set_archive(struct directory *d, const struct args *args)
{
    const char *const *text = args->text;
    json_t *archive = json_pack("{s:s*,s:s*,s:s*}", "url", text[FLAG_ARCHIVE], "endpoint",
                                text[FLAG_ARCHIVE_ENDPOINT], "region", text[FLAG_ARCHIVE_REGION]);
    int exit;

    if (archive == NULL)
        return say_error(CTL_USAGE, "the value of a flag is not UTF-8");
    if (args->has[FLAG_ARCHIVE_CREDENTIALS])
        json_object_set_new(archive, "credentials", json_true());
    if (json_object_size(archive) == 0) {
        json_decref(archive);
        return CTL_OK;
    }
    /* A new key in place of a lost one would drop that from the bundles too. */
    if (field_exists(d->topology, "archive"))
        free(directory_read(d, DIRECTORY_ARCHIVE_KEY));
    json_object_update_missing(archive, json_object_get(d->topology, "archive"));
    json_object_set_new(d->topology, "archive", archive);
    exit = check_archive_change(d, args);
    return exit == CTL_OK ? commit_with_archive_secrets(d, args) : exit;
}

static int create(struct directory *d, const struct args *args)
{
    struct ca_order order = directory_ca_order(d);
    int exit = directory_report(d, file_set_mkdir(&d->files, d->path.text, 0700));

    if (exit == CTL_OK)
        exit = directory_report(d, files_lock(d->path.text, &d->lock, &d->err));
    if (exit == CTL_OK)
        exit = check_unused(d);
    if (exit == CTL_OK)
        exit = choose_project(d);
    if (exit == CTL_OK)
        exit = write_secrets(d, args);
    if (exit == CTL_OK)
        exit = directory_report(d, ca_open(&d->ca, directory_path(d, "ca").text, &order, &d->err));
    return exit == CTL_OK ? directory_publish(d) : exit;
}

static void warn_of_topology(const struct directory *d, const struct args *args)
{
    if (topology_node_count(d->topology) == 2)
        say_warning("two nodes tolerate no failure; three tolerate one");
    if (!topology_is_for(d->topology, "machines"))
        return;
    directory_warn_of_hosts(d);
    for (int flag = FLAG_HTTP_PORT; flag <= FLAG_PEER_PORT; flag++) {
        if (args->number[flag] != 0 && args->number[flag] < FIRST_UNPRIVILEGED_PORT)
            say_warning("--%s %s needs CAP_NET_BIND_SERVICE in the service's AmbientCapabilities= "
                        "and CapabilityBoundingSet=",
                        flags[flag].name, args->text[flag]);
    }
}

static void print_helm(const json_t *topology)
{
    const char *name = field_text(topology, "cluster");

    printf("  helm%s install %s contrib/helm/dkv", kubernetes_namespace_flag(topology).text, name);
    if (field_exists(topology, "archive"))
        printf(" --set archive.url=URL,archive.credentialsSecret=%s-archive", name);
    putchar('\n');
}

/* init asks neither Docker nor Kubernetes, so it cannot know what they have. */
static void say_what_is_named(const json_t *topology)
{
    if (topology_is_for(topology, "compose"))
        say("Its volumes are named %s-NODE.\nEach cluster on a Docker host needs its own ports.",
            field_text(topology, "project"));
    else if (topology_is_for(topology, "kubernetes"))
        say("If its Secrets exist already, they are another cluster's: keep them, and repeat this "
            "in a new\ndirectory with another --cluster or --namespace.");
}

static void print_next(const struct directory *d)
{
    printf("Made the cluster %s in %s. Keep that directory secret, and back it up:\n"
           "it has the CA's key%s and the root token.\n\n",
           field_text(d->topology, "cluster"), path_for_shell(d->path.text).text,
           field_exists(d->topology, "archive") ? ", the archive's key" : "");
    puts(topology_is_for(d->topology, "machines")
             ? "Install dkv on each machine, and give it its bundle:"
             : "Build the image, and start the nodes:");
    directory_print_install(d, NULL, false);
    if (topology_is_for(d->topology, "kubernetes"))
        print_helm(d->topology);
    puts("Then:");
    directory_print_command(d, "status", NULL);
    say_what_is_named(d->topology);
}

static int init_new(const struct ctl *ctl)
{
    struct directory *d = directory_new(ctl);
    int exit = check_flags(&ctl->args);

    if (exit == CTL_OK)
        exit = make_topology(d, &ctl->args);
    if (exit == CTL_OK)
        exit = create(d, &ctl->args);
    if (exit == CTL_OK)
        warn_of_topology(d, &ctl->args);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        print_json(d->topology);
    else if (exit == CTL_OK)
        print_next(d);
    directory_free(d);
    return exit;
}

static int complete_rebuilt(struct ctl *ctl, struct directory *d)
{
    int exit = directory_publish(d);

    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        print_json(d->topology);
    return exit;
}

static int init_from_secrets(struct ctl *ctl)
{
    int exit;

    for (int flag = FLAG_FIRST_LOCAL; flag < FLAG_COUNT; flag++) {
        if (ctl->args.has[flag] && flag != FLAG_DIR && flag != FLAG_TARGET)
            return say_error(CTL_USAGE, "--%s is not for the Secrets of an existing release",
                             flags[flag].name);
    }
    exit = directory_rebuild(ctl);
    return exit == CTL_OK ? directory_run(ctl, complete_rebuilt) : exit;
}

int run_init(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    bool reads_secrets = strcmp(args->text[FLAG_TARGET], "kubernetes") == 0 && args->count == 1 &&
                         strcmp(args->operands[0], "-") == 0;

    return reads_secrets ? init_from_secrets(ctl) : init_new(ctl);
}
