/* `dkv-pod secrets`: creates the Secrets of a release that are absent.  It never changes one, so it
 * can run before every upgrade, and again after an interruption.  Nor does it make a new CA or a new
 * key of the archive for a release that has had one. */
#include <getopt.h>
#include <string.h>

#include "base/error.h"
#include "base/text.h"
#include "cli/certs/names.h"
#include "cli/init/directory.h"
#include "cli/init/kubernetes.h"
#include "cli/pod/api.h"
#include "cli/pod/release.h"

struct job {
    struct kubernetes_release release;
    const char *hosts;
    bool wants_tls, wants_token, wants_archive;
    struct dkv_error err;
    struct buf advice; /* whole lines that follow the error */
};

/* Adds the keys of a new Secret to `data`. */
typedef int fill_fn(struct job *job, json_t *data);

static const char *const CA_FILES[] = {"ca.pem", "ca.key", "crl.pem", "ca.index", NULL};

/* --- what an earlier installation forbids --- */

static int check_first_ca(struct job *job)
{
    const char *name = job->release.name, *space = job->release.namespace_name;
    struct release_search search = release_find(name, name, &job->err);

    if (search.found.text[0] == '\0')
        return search.status;
    buf_addf(&job->advice,
             "No client would trust a new CA. Create the absent Secrets from the cluster's "
             "directory:\n  kubectl -n %s create -f DIR/secrets.yaml\n"
             "To have other hosts signed, put the CA back instead:\n"
             "  kubectl -n %s create secret generic %s-ca "
             "--from-file=DIR/ca/{ca.pem,ca.key,crl.pem,ca.index}\n"
             "If the CA is lost, make a new CA and root token, apply them, and give them to the "
             "clients:\n  dkvctl init --dir DIR --target kubernetes --cluster %s --namespace %s "
             "--cluster-domain %s\n",
             space, space, name, name, space, job->release.domain);
    return dkv_error_set(&job->err, DKV_EINVAL,
                         "the Secrets %s-tls and %s-ca are gone, but the release still has %s",
                         name, name, search.found.text);
}

/* A release may get its first archive at any time, so only its pods show that it has a key. */
static int check_first_archive_key(struct job *job)
{
    const char *name = job->release.name, *space = job->release.namespace_name;
    struct release_search search = release_find_pod(name, "archive", &job->err);

    if (search.found.text[0] == '\0')
        return search.status;
    buf_addf(&job->advice,
             "A new key could not read the archive. Put the old one back:\n"
             "  key=$(kubectl -n %s exec %s -- cat /etc/dkv/archive/key) && echo \"$key\" |\n"
             "    kubectl -n %s create secret generic %s-archive --from-file=key=/dev/stdin\n",
             space, search.found.text, space, name);
    return dkv_error_set(&job->err, DKV_EINVAL, "the Secret %s-archive is gone, but %s uses a key",
                         name, search.found.text);
}

/* A subchart of 0.5 had another name.  The templates keep it, unless they are rendered offline. */
static int check_name(struct job *job)
{
    const char *name = job->release.name, *former = pod_variable("POD_FORMER_NAME");
    struct release_search search;

    if (former[0] == '\0')
        return DKV_OK;
    search = release_find(name, name, &job->err);
    if (search.status != DKV_OK || search.found.text[0] != '\0')
        return search.status;
    search = release_find(former, name, &job->err);
    if (search.found.text[0] == '\0')
        return search.status;
    buf_addf(&job->advice,
             "Set the subchart's fullnameOverride to %s to keep its data, or to %s for a second, "
             "empty cluster.\n",
             former, name);
    return dkv_error_set(&job->err, DKV_EINVAL, "dkv is installed under the name %s, and has %s",
                         former, search.found.text);
}

/* --- Secrets --- */

static struct api_answer request(const char *resource, const json_t *body)
{
    return api_request_with_retries("api/v1", resource, body);
}

static struct api_answer create(const struct job *job, const char *name, json_t *data)
{
    json_t *secret = json_pack("{s:s,s:s,s:{s:s,s:{s:s}},s:O}", "apiVersion", "v1", "kind",
                               "Secret", "metadata", "name", name, "labels",
                               "app.kubernetes.io/name", job->release.name, "stringData", data);
    struct api_answer answer = request("secrets", secret);

    json_decref(secret);
    if (answer.json != NULL)
        pod_log("created the Secret %s", name);
    return answer;
}

/* Gives the Secret as Kubernetes has it, or NULL with an error. */
static json_t *get_or_create(struct job *job, const char *suffix, fill_fn *fill)
{
    struct path name = path_format("%s-%s", job->release.name, suffix);
    struct path resource = path_format("secrets/%s", name.text);
    struct api_answer answer = request(resource.text, NULL);

    if (answer.status == 404) {
        json_t *data = json_object();
        int status = fill(job, data);

        if (status == DKV_OK)
            answer = create(job, name.text, data);
        json_decref(data);
        if (status != DKV_OK)
            return NULL;
    }
    if (answer.status == 409)
        answer = request(resource.text, NULL);
    if (answer.json == NULL)
        dkv_error_set(&job->err, DKV_EUNAVAIL, "the Secret %s: %s", name.text, answer.error);
    return answer.json;
}

static bool ensure(struct job *job, const char *suffix, fill_fn *fill)
{
    json_t *secret = get_or_create(job, suffix, fill);
    bool exists = secret != NULL;

    json_decref(secret);
    return exists;
}

/* --- their data --- */

/* Takes the text.  Without its line feed, a token also works as a variable. */
static int add_random(struct job *job, json_t *data, const char *key, char *text)
{
    if (text == NULL)
        return dkv_error_set(&job->err, DKV_EIO, "the system gives no random numbers");
    json_object_set_new(data, key, json_stringn(text, strcspn(text, "\n")));
    free(text);
    return DKV_OK;
}

static int fill_token(struct job *job, json_t *data)
{
    return add_random(job, data, "root", directory_make_token());
}

static int fill_archive(struct job *job, json_t *data)
{
    int status = check_first_archive_key(job);

    return status == DKV_OK ? add_random(job, data, "key", directory_make_archive_key()) : status;
}

static int add_files(struct job *job, const struct ca *ca, const char *const *names, json_t *data)
{
    struct buf text = {0};
    int status = DKV_OK;

    for (; *names != NULL && status == DKV_OK; names++) {
        status =
            files_read(path_format("%s/%s", ca->directory.text, *names).text, &text, &job->err);
        json_object_set_new(data, *names, json_string(buf_to_text(&text)));
    }
    buf_fini(&text);
    return status;
}

static int fill_ca(struct job *job, json_t *data)
{
    struct ca_order order = {.cluster = job->release.name, .days = CA_DEFAULT_DAYS};
    struct ca ca;
    int status = check_first_ca(job);

    if (status != DKV_OK)
        return status;
    status = ca_open(&ca, pod_temporary_path("ca").text, &order, &job->err);
    if (status == DKV_OK)
        status = add_files(job, &ca, CA_FILES, data);
    ca_close(&ca);
    return status;
}

/* The CA is stored before it signs, so its Secret always has the key of the certificates' issuer. */
static int fetch_ca(struct job *job, const char *directory)
{
    json_t *secret = get_or_create(job, "ca", fill_ca);
    struct file_set files = {.err = &job->err};

    if (secret == NULL)
        return job->err.status;
    file_set_mkdir(&files, directory, 0700);
    for (const char *const *name = CA_FILES; *name != NULL; name++) {
        const char *encoded = field_text(json_object_get(secret, "data"), *name);
        struct buf text = {0};

        /* The index of a rebuilt directory is empty. */
        if ((encoded[0] == '\0' && strcmp(*name, "ca.index") != 0) ||
            !text_decode_base64(&text, encoded, strlen(encoded)))
            files.status = dkv_error_set(&job->err, DKV_EINVAL, "the Secret %s-ca has no %s",
                                         job->release.name, *name);
        file_set_stage(&files, path_format("%s/%s", directory, *name).text, buf_to_text(&text),
                       0600);
        buf_fini(&text);
    }
    json_decref(secret);
    return file_set_commit(&files);
}

static int add_certificate(struct job *job, struct ca *ca, int ordinal, json_t *data)
{
    struct path pod = path_format("%s-%d", job->release.name, ordinal);
    struct path pem = path_format("%s.pem", pod.text), key = path_format("%s.key", pod.text);
    struct ca_order order = {
        .name = pod.text, .role = X509_ROLE_NODE, .cluster = job->release.name};
    struct buf hosts = {0};
    int status;

    buf_addf(&hosts, "%s.%s-peers,%s", pod.text, job->release.name, job->hosts);
    kubernetes_add_hosts(&hosts, &job->release, pod.text);
    order.hosts = buf_to_text(&hosts);
    status = ca_issue(ca, &order, &job->err);
    buf_fini(&hosts);
    if (status != DKV_OK)
        return status;
    return add_files(job, ca, (const char *[]){pem.text, key.text, NULL}, data);
}

static int fill_tls(struct job *job, json_t *data)
{
    struct path directory = pod_temporary_path("ca");
    int status = fetch_ca(job, directory.text);
    struct ca ca;

    if (status != DKV_OK)
        return status;
    status = ca_open(&ca, directory.text, NULL, &job->err);
    if (status == DKV_OK)
        status = add_files(job, &ca, (const char *[]){"ca.pem", "crl.pem", NULL}, data);
    for (int i = 0; i < KUBERNETES_PODS && status == DKV_OK; i++)
        status = add_certificate(job, &ca, i, data);
    ca_close(&ca);
    return status;
}

/* --- the command --- */

/* The kubelet puts NAMESPACE.svc.DOMAIN into the search list of each pod. */
static struct path find_domain(void)
{
    struct path prefix = path_format(" %s.svc.", api_namespace()), domain = {KUBERNETES_DOMAIN};
    struct buf text = {0};
    const char *at;

    (void)files_read("/etc/resolv.conf", &text, NULL);
    at = strstr(buf_to_text(&text), prefix.text);
    if (at != NULL) {
        size_t len;

        at += strlen(prefix.text);
        len = strcspn(at, " \t\n");
        domain = path_format("%.*s", (int)(len > 0 && at[len - 1] == '.' ? len - 1 : len), at);
    }
    buf_fini(&text);
    return domain;
}

static int parse(struct job *job, int argc, char **argv)
{
    static const struct option options[] = {
        {"tls", no_argument, NULL, 'c'},         {"token", no_argument, NULL, 't'},
        {"archive", no_argument, NULL, 'a'},     {"domain", required_argument, NULL, 'd'},
        {"hosts", required_argument, NULL, 'h'}, {0}};
    struct buf operand = {0};
    int letter, status;

    while ((letter = getopt_long(argc, argv, "", options, NULL)) != -1 && letter != '?') {
        job->wants_tls |= letter == 'c';
        job->wants_token |= letter == 't';
        job->wants_archive |= letter == 'a';
        if (letter == 'd')
            job->release.domain = optarg;
        if (letter == 'h')
            job->hosts = optarg;
    }
    if (letter == '?' || optind != argc - 1)
        return dkv_error_set(&job->err, DKV_EINVAL, "\"dkv-pod --help\" shows the usage");
    job->release.name = argv[optind];
    buf_addf(&operand, "hosts=%s", job->hosts);
    status = names_check_node(buf_to_text(&operand), &job->err);
    buf_fini(&operand);
    return status == DKV_OK ? kubernetes_check(&job->release, &job->err) : status;
}

int pod_create_secrets(int argc, char **argv)
{
    struct path domain = find_domain();
    struct job job = {.release = {.namespace_name = api_namespace(), .domain = domain.text},
                      .hosts = ""};
    int exit = CTL_OK;

    if (!api_is_configured())
        return CTL_USAGE;
    if (parse(&job, argc, argv) != DKV_OK)
        exit = CTL_USAGE;
    else if (check_name(&job) != DKV_OK || (job.wants_tls && !ensure(&job, "tls", fill_tls)) ||
             (job.wants_token && !ensure(&job, "token", fill_token)) ||
             (job.wants_archive && !ensure(&job, "archive", fill_archive)))
        exit = CTL_FAILED;
    if (exit != CTL_OK)
        pod_log("%s", job.err.text);
    (void)fputs(buf_to_text(&job.advice), stderr);
    buf_fini(&job.advice);
    return exit;
}
