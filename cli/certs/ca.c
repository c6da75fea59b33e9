#include "cli/certs/ca.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/mem.h"

/* The columns of ca.index. */
enum { ROW_STATE, ROW_EXPIRES, ROW_REVOKED, ROW_SERIAL, ROW_FILE, ROW_SUBJECT, ROW_COLUMNS };

struct row {
    char line[1024];
    const char *columns[ROW_COLUMNS];
};

static struct path file_of(const struct ca *ca, const char *name, const char *suffix)
{
    return path_format("%s/%s.%s", ca->directory.text, name, suffix);
}

static int crypto_failure(struct dkv_error *err, const char *what)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    return dkv_error_set(err, DKV_EIO, "OpenSSL cannot make %s: %s", what,
                         reason != NULL ? reason : "no reason given");
}

/* --- the index --- */

/* Columns that a line lacks are empty. */
static bool next_row(const struct ca *ca, size_t *offset, struct row *row_out)
{
    char *rest = row_out->line;
    const char *line;
    size_t len;

    if (*offset >= ca->index.len)
        return false;
    line = (const char *)ca->index.data + *offset;
    len = strcspn(line, "\n");
    *offset += len + 1;
    snprintf(row_out->line, sizeof(row_out->line), "%.*s", (int)len, line);
    for (int i = 0; i < ROW_COLUMNS; i++)
        row_out->columns[i] = rest != NULL ? strsep(&rest, "\t\r") : "";
    return true;
}

static bool is_row_of(const struct row *row, const char *name)
{
    const char *subject = row->columns[ROW_SUBJECT];

    return strncmp(subject, "/CN=", 4) == 0 && strcmp(subject + 4, name) == 0;
}

bool ca_has_signed(const struct ca *ca, const char *name)
{
    struct row row;

    for (size_t offset = 0; next_row(ca, &offset, &row);) {
        if (is_row_of(&row, name))
            return true;
    }
    return false;
}

static bool is_revoked(const struct ca *ca, const X509 *certificate)
{
    char *serial = x509_serial(certificate);
    bool is_found = false;
    struct row row;

    for (size_t offset = 0; !is_found && next_row(ca, &offset, &row);)
        is_found = row.columns[ROW_STATE][0] == 'R' && strcmp(row.columns[ROW_SERIAL], serial) == 0;
    free(serial);
    return is_found;
}

static void add_row(struct ca *ca, const X509 *certificate, const char *name)
{
    const ASN1_TIME *end = X509_get0_notAfter(certificate);
    char *serial = x509_serial(certificate);

    if (ca->index.len > 0 && ca->index.data[ca->index.len - 1] != '\n')
        buf_add_u8(&ca->index, '\n');
    buf_addf(&ca->index, "V\t%.*s\t\t%s\tunknown\t/CN=%s\n", ASN1_STRING_length(end),
             (const char *)ASN1_STRING_get0_data(end), serial, name);
    buf_to_text(&ca->index);
    free(serial);
}

/* --- files --- */

/* Takes the text, which is NULL if libcrypto has failed. */
static void stage_pem(struct file_set *files, const char *path, char *text, mode_t mode)
{
    if (text != NULL)
        file_set_stage(files, path, text, mode);
    else if (files->status == DKV_OK)
        files->status = crypto_failure(files->err, path);
    free(text);
}

/* The index comes first, so that no certificate exists which could not be revoked. */
static int commit_pair(struct ca *ca, struct file_set *files, const char *name,
                       const struct x509_pair *pair)
{
    file_set_stage(files, file_of(ca, "ca", "index").text, buf_to_text(&ca->index), 0600);
    stage_pem(files, file_of(ca, name, "key").text, x509_key_pem(pair->key), 0600);
    stage_pem(files, file_of(ca, name, "pem").text, x509_certificate_pem(pair->certificate), 0644);
    return file_set_commit(files);
}

static char *make_list(const struct ca *ca, uint64_t number)
{
    X509_CRL *list = X509_CRL_new();
    bool is_good = list != NULL;
    char *text = NULL;
    struct row row;

    for (size_t offset = 0; is_good && next_row(ca, &offset, &row);) {
        const char *revoked = row.columns[ROW_REVOKED];
        char when[16];

        /* `openssl ca` may have put a reason behind the time. */
        snprintf(when, sizeof(when), "%.*s", (int)strcspn(revoked, ","), revoked);
        if (row.columns[ROW_STATE][0] == 'R')
            is_good = x509_add_revoked(list, row.columns[ROW_SERIAL], when);
    }
    if (is_good && x509_sign_list(list, &ca->pair, number))
        text = x509_list_pem(list);
    X509_CRL_free(list);
    return text;
}

static void stage_number(struct file_set *files, const char *path, uint64_t number)
{
    char text[24];

    snprintf(text, sizeof(text), "%016" PRIX64 "\n", number);
    file_set_stage(files, path, text, 0600);
}

static void stage_list(const struct ca *ca, struct file_set *files)
{
    struct path counter = file_of(ca, "ca", "crlnumber");
    struct buf text = {0};
    uint64_t number = 1;

    if (files_read(counter.text, &text, NULL) == DKV_OK)
        number = strtoull(buf_to_text(&text), NULL, 16);
    buf_fini(&text);
    stage_number(files, counter.text, number + 1);
    stage_pem(files, file_of(ca, "crl", "pem").text, make_list(ca, number), 0644);
}

/* --- opening --- */

static int create(struct ca *ca, const struct ca_order *order, struct dkv_error *err)
{
    char name[CA_NAME_SIZE], line[CA_NAME_SIZE + 1];
    struct x509_request request = {
        .role = X509_ROLE_CA, .common_name = name, .days = order->days, .is_rsa = order->is_rsa};
    struct file_set files = {.err = err};
    uint64_t random;

    if (RAND_bytes((uint8_t *)&random, sizeof(random)) != 1)
        return crypto_failure(err, "random numbers");
    /* Messages name the CA, and a second one for the same cluster is a common mistake. */
    snprintf(name, sizeof(name), "CA of %.40s (%06" PRIx64 ")", order->cluster, random >> 40);
    if (!x509_issue(&request, NULL, &ca->pair))
        return crypto_failure(err, "a CA");
    ca->is_new = true;
    add_row(ca, ca->pair.certificate, name);
    snprintf(ca->cluster, sizeof(ca->cluster), "%s", order->cluster);
    snprintf(line, sizeof(line), "%s\n", ca->cluster);
    file_set_stage(&files, file_of(ca, "ca", "cluster").text, line, 0600);
    /* Serials are random here.  Only `openssl ca` counts on from this file. */
    stage_number(&files, file_of(ca, "ca", "serial").text, random);
    stage_list(ca, &files);
    return commit_pair(ca, &files, "ca", &ca->pair);
}

static int load(struct ca *ca, struct dkv_error *err)
{
    struct path certificate = file_of(ca, "ca", "pem"), key = file_of(ca, "ca", "key");
    struct buf text = {0};

    if (!path_exists(key.text))
        return dkv_error_set(err, DKV_ENOENT,
                             "%s has ca.pem without ca.key, so nothing can be signed; put the key "
                             "back, or take another folder",
                             ca->directory.text);
    if (!path_exists(certificate.text))
        return dkv_error_set(err, DKV_ENOENT, "%s has ca.key without ca.pem; take another folder",
                             ca->directory.text);
    ca->pair = x509_read_pair(certificate.text, key.text);
    if (ca->pair.key == NULL)
        return dkv_error_set(err, DKV_ECORRUPT, "cannot read a private key from %s", key.text);
    if (!x509_pair_matches(&ca->pair))
        return dkv_error_set(err, DKV_EINVAL,
                             "%s does not begin with the certificate of ca.key; keep a file with "
                             "two CAs elsewhere",
                             certificate.text);
    if (files_read(file_of(ca, "ca", "cluster").text, &text, NULL) == DKV_OK)
        (void)sscanf(buf_to_text(&text), "%64[A-Za-z0-9._-]", ca->cluster);
    buf_fini(&text);
    return files_read(file_of(ca, "ca", "index").text, &ca->index, err);
}

int ca_open(struct ca *ca, const char *directory, const struct ca_order *order,
            struct dkv_error *err)
{
    struct file_set files = {.err = err};
    int status;

    *ca = (struct ca){.directory = path_format("%s", directory), .cluster = "dkv", .lock = -1};
    if (order != NULL)
        file_set_mkdir(&files, directory, 0700);
    status = file_set_commit(&files);
    if (status == DKV_OK && path_exists(directory))
        status = files_lock(directory, &ca->lock, err);
    if (status != DKV_OK)
        return status;
    if (path_exists(file_of(ca, "ca", "pem").text))
        return load(ca, err);
    /* A key beside a staged certificate is from a creation that was killed, and has signed nothing. */
    if (path_exists(file_of(ca, "ca", "key").text) &&
        !path_exists(file_of(ca, "ca", "pem" FILES_STAGED).text))
        return load(ca, err);
    if (order == NULL)
        return dkv_error_set(err, DKV_ENOENT, "there is no CA in the folder \"%s\"", directory);
    return create(ca, order, err);
}

void ca_close(struct ca *ca)
{
    x509_pair_fini(&ca->pair);
    buf_fini(&ca->index);
    if (ca->lock >= 0)
        close(ca->lock);
    ca->lock = -1;
}

/* --- certificates --- */

void ca_find(const struct ca *ca, const char *name, struct ca_holder *holder_out)
{
    struct x509_pair pair =
        x509_read_pair(file_of(ca, name, "pem").text, file_of(ca, name, "key").text);
    char *uri = x509_names(pair.certificate, true), role[8] = "";

    *holder_out = (struct ca_holder){.pair = pair, .hosts = x509_names(pair.certificate, false)};
    (void)sscanf(uri, "dkv://%64[A-Za-z0-9._-]/%7[a-z]", holder_out->cluster, role);
    holder_out->is_node = strcmp(role, "node") == 0;
    holder_out->is_client = strcmp(role, "client") == 0;
    free(uri);
}

void ca_holder_fini(struct ca_holder *holder)
{
    x509_pair_fini(&holder->pair);
    free(holder->hosts);
}

static bool has_hosts(X509 *certificate, const char *hosts)
{
    char *copy = xstrdup(hosts != NULL ? hosts : "");
    bool has_all = true;

    for (char *rest = copy; rest != NULL && has_all;) {
        const char *host = strsep(&rest, ",");

        has_all = host[0] == '\0' || x509_has_host(certificate, host);
    }
    free(copy);
    return has_all;
}

bool ca_is_current(const struct ca *ca, const struct ca_order *order, int days)
{
    struct ca_holder holder;
    X509 *certificate;
    bool is_current;

    ca_find(ca, order->name, &holder);
    certificate = holder.pair.certificate;
    is_current = x509_pair_matches(&holder.pair) && X509_verify(certificate, ca->pair.key) == 1 &&
                 (order->role == X509_ROLE_NODE ? holder.is_node : holder.is_client) &&
                 strcmp(holder.cluster, order->cluster) == 0 && x509_lasts(certificate, days) &&
                 x509_lasts(ca->pair.certificate, days) && !is_revoked(ca, certificate) &&
                 has_hosts(certificate, order->hosts);
    ca_holder_fini(&holder);
    return is_current;
}

static const char *choose_hosts(const struct ca *ca, const struct ca_order *order, struct buf *to)
{
    struct ca_holder holder;

    ca_find(ca, order->name, &holder);
    if (order->hosts == NULL && holder.hosts[0] != '\0')
        buf_add_text(to, holder.hosts);
    else
        buf_addf(to, "%s,localhost,127.0.0.1,::1,%s", order->name,
                 order->hosts != NULL ? order->hosts : "");
    ca_holder_fini(&holder);
    return buf_to_text(to);
}

int ca_issue(struct ca *ca, const struct ca_order *order, struct dkv_error *err)
{
    bool is_node = order->role == X509_ROLE_NODE;
    struct file_set files = {.err = err};
    char uri[3 * CA_NAME_SIZE];
    struct buf hosts = {0};
    struct x509_request request = {.role = order->role,
                                   .common_name = order->name,
                                   .uri = uri,
                                   .hosts = is_node ? choose_hosts(ca, order, &hosts) : NULL,
                                   .days = order->days,
                                   .is_rsa = order->is_rsa};
    struct x509_pair pair = {0};
    int status;

    snprintf(uri, sizeof(uri), "dkv://%s/%s/%s", order->cluster, is_node ? "node" : "client",
             order->name);
    if (!x509_lasts(ca->pair.certificate, 0)) {
        status = dkv_error_set(err, DKV_EINVAL,
                               "the CA expired on %s; check the clock, or rotate the CA",
                               x509_last_day(ca->pair.certificate).text);
    } else if (x509_issue(&request, &ca->pair, &pair)) {
        add_row(ca, pair.certificate, order->name);
        status = commit_pair(ca, &files, order->name, &pair);
    } else {
        status = crypto_failure(err, "a certificate");
    }
    x509_pair_fini(&pair);
    buf_fini(&hosts);
    return status;
}

int ca_revoke(struct ca *ca, const char *name, struct dkv_error *err)
{
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    struct buf index = {0};
    struct row row;

    if (now == NULL)
        return crypto_failure(err, "a time");
    for (size_t offset = 0; next_row(ca, &offset, &row);) {
        if (row.columns[ROW_STATE][0] == 'V' && is_row_of(&row, name)) {
            row.columns[ROW_STATE] = "R";
            row.columns[ROW_REVOKED] = (const char *)ASN1_STRING_get0_data(now);
        }
        for (int i = 0; i < ROW_COLUMNS; i++)
            buf_addf(&index, "%s%c", row.columns[i], i == ROW_SUBJECT ? '\n' : '\t');
    }
    ASN1_TIME_free(now);
    buf_fini(&ca->index);
    ca->index = index;
    return ca_renew_list(ca, err);
}

int ca_renew_list(struct ca *ca, struct dkv_error *err)
{
    struct file_set files = {.err = err};

    file_set_stage(&files, file_of(ca, "ca", "index").text, buf_to_text(&ca->index), 0600);
    stage_list(ca, &files);
    return file_set_commit(&files);
}
