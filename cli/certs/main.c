/* dkv-make-certs: the command line of the CA, for those who write dkv.conf themselves. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "cli/certs/ca.h"
#include "cli/certs/names.h"

enum { RENEW_WITHIN_DAYS = 30, CA_LIFETIMES = 10 };

/* clang-format off */
static const char usage[] =
    "usage: dkv-make-certs [options] DIR NAME[=HOST[,HOST...]]...\n"
    "\n"
    "Makes, in DIR, a CA (ca.pem, ca.key, and the empty revocation list crl.pem) unless there is one, and for\n"
    "each node NAME a certificate (NAME.pem) with its key (NAME.key). HOST is a DNS name or an address under\n"
    "which clients reach the node; localhost, 127.0.0.1, ::1 and NAME are always among them.\n"
    "\n"
    "  --client NAME    also a certificate for a client of the REST API; may be repeated\n"
    "  --revoke NAME    puts all certificates of NAME on the revocation list DIR/crl.pem; may be repeated.\n"
    "                   Named again behind DIR, the node gets a new one.\n"
    "  --cluster NAME   the cluster.name of the nodes (default: of its old certificate, or of the CA, or dkv)\n"
    "  --days N         how long new certificates are valid (default: as long as the CA). A new CA is\n"
    "                   valid ten times as long, or by default for ten years.\n"
    "  --rsa            RSA with 3072 bits instead of ECDSA P-256\n"
    "  --if-needed      only for those whose certificate is missing, revoked or for another cluster, lacks\n"
    "                   one of the hosts, or expires within 30 days\n"
    "\n"
    "A NAME that has a certificate gets a new one: a client stays a client, and a node keeps its hosts if\n"
    "none is named. The CA stays as it is.\n"
    "Keep ca.key away from the nodes: with it, everybody can make the certificate of a node.\n";
/* clang-format on */

enum task_kind { TASK_REVOKE, TASK_NODE, TASK_CLIENT };

struct task {
    enum task_kind kind;
    const char *name, *hosts;
};

struct options {
    const char *directory, *cluster;
    int days; /* 0: as long as the CA */
    bool is_rsa, if_needed, wants_help, revokes;
    struct task *tasks;
    size_t count;
};

static int take_days(struct options *o, const char *value, struct dkv_error *err)
{
    char *end;
    long days = strtol(value, &end, 10);

    if (value[0] < '1' || *end != '\0' || days > CA_DAYS_MAX)
        return dkv_error_set(err, DKV_EINVAL, "--days %s: a whole number is needed, from 1 to %d",
                             value, CA_DAYS_MAX);
    o->days = (int)days;
    return DKV_OK;
}

static int take_option(struct options *o, const char *option, const char *value,
                       struct dkv_error *err)
{
    bool is_days = strcmp(option, "--days") == 0;

    if (strcmp(option, "--cluster") == 0) {
        o->cluster = value;
    } else if (strcmp(option, "--client") == 0) {
        o->tasks[o->count++] = (struct task){TASK_CLIENT, value, NULL};
    } else if (strcmp(option, "--revoke") == 0) {
        o->tasks[o->count++] = (struct task){TASK_REVOKE, value, NULL};
        o->revokes = true;
    } else if (!is_days) {
        return dkv_error_set(err, DKV_EINVAL, "unknown option %s; see --help", option);
    }
    if (value == NULL)
        return dkv_error_set(err, DKV_EINVAL, "%s needs a value", option);
    return is_days ? take_days(o, value, err) : names_check(value, err);
}

static int take_node(struct options *o, char *operand, struct dkv_error *err)
{
    int status = names_check_node(operand, err);
    const char *name = strsep(&operand, "=");

    o->tasks[o->count++] = (struct task){TASK_NODE, name, operand};
    return status;
}

static int parse(int argc, char **argv, struct options *o, struct dkv_error *err)
{
    int status = DKV_OK;

    for (int i = 1; i < argc && status == DKV_OK && !o->wants_help; i++) {
        char *word = argv[i];

        if (strcmp(word, "-h") == 0 || strcmp(word, "--help") == 0)
            o->wants_help = true;
        else if (strcmp(word, "--rsa") == 0)
            o->is_rsa = true;
        else if (strcmp(word, "--if-needed") == 0)
            o->if_needed = true;
        else if (word[0] == '-')
            status = take_option(o, word, argv[++i], err);
        else if (o->directory[0] == '\0')
            o->directory = word;
        else
            status = take_node(o, word, err);
    }
    return status;
}

static int check_options(const struct options *o, struct dkv_error *err)
{
    for (const struct task *a = o->tasks; a < o->tasks + o->count; a++) {
        for (const struct task *b = o->tasks; b < o->tasks + o->count; b++) {
            if (a->kind == TASK_NODE && b->kind == TASK_CLIENT && strcmp(a->name, b->name) == 0)
                return dkv_error_set(err, DKV_EINVAL, "%s is named as a node and a client",
                                     a->name);
        }
    }
    if (strchr(o->directory, '=') != NULL)
        return dkv_error_set(err, DKV_EINVAL,
                             "\"%s\" stands where the directory DIR has to be; see --help",
                             o->directory);
    return DKV_OK;
}

/* A bare name renews a client as a client. */
static int resolve(const struct ca *ca, struct task *task, struct dkv_error *err)
{
    const char *directory = ca->directory.text;
    struct ca_holder holder;
    int status = DKV_OK;

    ca_find(ca, task->name, &holder);
    if (task->kind == TASK_REVOKE && !ca_has_signed(ca, task->name))
        status = dkv_error_set(err, DKV_ENOENT, "%s has made no certificate for %s", directory,
                               task->name);
    else if (task->kind == TASK_CLIENT ? holder.is_node : holder.is_client && task->hosts != NULL)
        status = dkv_error_set(err, DKV_EINVAL, "%s/%s.pem is of a %s; take another name",
                               directory, task->name, holder.is_node ? "node" : "client");
    else if (task->kind == TASK_NODE && holder.is_client)
        task->kind = TASK_CLIENT;
    ca_holder_fini(&holder);
    return status;
}

static int revoke_all(struct ca *ca, const struct options *o, struct dkv_error *err)
{
    for (size_t i = 0; i < o->count; i++) {
        if (o->tasks[i].kind == TASK_REVOKE && ca_revoke(ca, o->tasks[i].name, err) != DKV_OK)
            return err->status;
    }
    printf("%s/crl.pem: the revocation list, with", o->directory);
    for (size_t i = 0; i < o->count; i++) {
        if (o->tasks[i].kind == TASK_REVOKE)
            printf(" %s", o->tasks[i].name);
    }
    puts("");
    return DKV_OK;
}

static void describe(const struct ca *ca, const struct ca_order *order)
{
    int days = order->days != 0 ? order->days : RENEW_WITHIN_DAYS;
    bool is_cut = !x509_lasts(ca->roots[0].certificate, days);
    const char *separator = ", at ";
    struct ca_holder holder;

    ca_find(ca, order->name, &holder);
    if (is_cut)
        fprintf(stderr,
                "make-certs: %s/ca.pem expires before %d days have passed, and %s.pem with it; "
                "docs/certificates.md says how to change to a new CA\n",
                ca->directory.text, days, order->name);
    printf("%s/%s.pem: %s %s of cluster %s, ", ca->directory.text, order->name,
           holder.is_node ? "node" : "client", order->name, holder.cluster);
    if (is_cut || order->days == 0)
        printf("until %s", x509_last_day(holder.pair.certificate).text);
    else
        printf("for %d days", order->days);
    for (char *rest = holder.hosts; holder.is_node && rest != NULL; separator = ", ")
        printf("%s%s", separator, strsep(&rest, ","));
    puts("");
    ca_holder_fini(&holder);
}

static int issue(struct ca *ca, const struct options *o, const struct task *task,
                 struct dkv_error *err)
{
    struct ca_order order = {.name = task->name,
                             .role = task->kind == TASK_NODE ? X509_ROLE_NODE : X509_ROLE_CLIENT,
                             .hosts = task->hosts,
                             .cluster = o->cluster,
                             .days = o->days,
                             .is_rsa = o->is_rsa};
    struct ca_holder holder;
    int status = DKV_OK;

    ca_find(ca, task->name, &holder);
    if (order.cluster == NULL)
        order.cluster = holder.cluster[0] != '\0' ? holder.cluster : ca->cluster;
    if (!o->if_needed || !ca_is_current(ca, &order, RENEW_WITHIN_DAYS)) {
        status = ca_issue(ca, &order, err);
        if (status == DKV_OK)
            describe(ca, &order);
    }
    ca_holder_fini(&holder);
    return status;
}

static int run(struct options *o, struct dkv_error *err)
{
    struct ca_order order = {.cluster = o->cluster != NULL ? o->cluster : "dkv",
                             .days = o->days != 0 ? o->days * CA_LIFETIMES : CA_DEFAULT_DAYS,
                             .is_rsa = o->is_rsa};
    struct ca ca;
    int status = ca_open(&ca, o->directory, o->revokes ? NULL : &order, err);

    if (status == DKV_OK && ca.is_new)
        printf("%s/ca.pem: a new CA\n", o->directory);
    for (size_t i = 0; i < o->count && status == DKV_OK; i++)
        status = resolve(&ca, &o->tasks[i], err);
    /* This comes first, so that --revoke n1 DIR n1 replaces a lost certificate. */
    if (status == DKV_OK && o->revokes)
        status = revoke_all(&ca, o, err);
    for (enum task_kind kind = TASK_NODE; kind <= TASK_CLIENT; kind++) {
        for (size_t i = 0; i < o->count && status == DKV_OK; i++) {
            if (o->tasks[i].kind == kind)
                status = issue(&ca, o, &o->tasks[i], err);
        }
    }
    ca_close(&ca);
    return status;
}

int main(int argc, char **argv)
{
    struct options o = {.directory = "", .tasks = xcalloc((size_t)argc + 1, sizeof(struct task))};
    struct dkv_error err = {0};
    int code = EXIT_SUCCESS, status = parse(argc, argv, &o, &err);

    if (o.wants_help) {
        fputs(usage, stdout);
    } else if (status == DKV_OK && (o.directory[0] == '\0' || o.count == 0)) {
        fprintf(stderr, "%s%s", usage,
                o.directory[0] == '\0' ? "make-certs: the directory DIR is missing\n" : "");
        code = EXIT_CODE_USAGE;
    } else if (status != DKV_OK || check_options(&o, &err) != DKV_OK || run(&o, &err) != DKV_OK) {
        fprintf(stderr, "make-certs: %s\n", err.text);
        code = EXIT_FAILURE;
    }
    free(o.tasks);
    return code;
}
