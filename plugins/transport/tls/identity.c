#include "identity.h"

#include <openssl/x509v3.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static const char scheme[] = "dkv://";
/* It is not UTF-8.  With an empty common_name, a DNS name would stand for a user. */
static const char no_user[] = "\xff";

struct names {
    char cluster[IDENTITY_NAME_SIZE], kind[16], name[IDENTITY_NAME_SIZE]; /* of the dkv:// URI */
    unsigned uris; /* how many of those there are */
    unsigned all_uris;
    bool is_malformed;
    char first_dns[IDENTITY_NAME_SIZE], common[IDENTITY_NAME_SIZE];
    bool has_wildcard;
    bool has_wanted; /* one of the DNS names is the one that was asked for */
};

static bool refuse(struct identity *identity, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

static bool refuse(struct identity *identity, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(identity->why, sizeof(identity->why), fmt, ap);
    va_end(ap);
    return false;
}

/* False for what is longer, empty, or not plain text: a NUL inside could make one name look like another,
 * and names go to the log. */
static bool copy_text(const ASN1_STRING *from, char *into, size_t size)
{
    const unsigned char *text = ASN1_STRING_get0_data(from);
    size_t len = (size_t)ASN1_STRING_length(from);

    if (len == 0 || len >= size)
        return false;
    for (size_t i = 0; i < len; i++)
        if (text[i] < ' ' || text[i] >= 127)
            return false;
    memcpy(into, text, len);
    into[len] = '\0';
    return true;
}

static bool take_part(const char **at, char end, char *into, size_t size)
{
    const char *stop = end == '\0' ? *at + strlen(*at) : strchr(*at, end);
    size_t len = stop == NULL ? 0 : (size_t)(stop - *at);

    if (len == 0 || len >= size || memchr(*at, '/', len) != NULL)
        return false;
    memcpy(into, *at, len);
    into[len] = '\0';
    *at = stop + 1;
    return true;
}

static void read_uri(struct names *names, const ASN1_STRING *value)
{
    size_t len = (size_t)ASN1_STRING_length(value);
    const char *text = (const char *)ASN1_STRING_get0_data(value), *at;
    char uri[2 * IDENTITY_NAME_SIZE + 32];

    if (len < sizeof(scheme) - 1 || strncasecmp(text, scheme, sizeof(scheme) - 1) != 0)
        return;
    names->uris++;
    at = uri + sizeof(scheme) - 1;
    if (!copy_text(value, uri, sizeof(uri)) ||
        !take_part(&at, '/', names->cluster, sizeof(names->cluster)) ||
        !take_part(&at, '/', names->kind, sizeof(names->kind)) ||
        !take_part(&at, '\0', names->name, sizeof(names->name)))
        names->is_malformed = true;
}

static bool is_in_domain(const char *name, const char *label, const char *domain)
{
    size_t len = strlen(label);

    return domain[0] != '\0' && strncmp(name, label, len) == 0 && name[len] == '.' &&
           strcasecmp(name + len + 1, domain) == 0;
}

/* An issuer that is shared signs short names for others too, so with a domain they do not count. */
static bool names_node(const char *name, const char *node, const char *domain)
{
    if (domain[0] == '\0')
        return strcmp(name, node) == 0;
    return is_in_domain(name, node, domain) || is_in_domain(name, "*", domain);
}

static void read_dns(struct names *names, const ASN1_STRING *value, const char *domain,
                     const char *wanted)
{
    char name[IDENTITY_NAME_SIZE];

    if (!copy_text(value, name, sizeof(name)))
        return;
    /* A wildcard names many hosts, so it proves none, unless all of them are nodes. */
    if (strchr(name, '*') != NULL && !is_in_domain(name, "*", domain)) {
        names->has_wildcard = true;
        return;
    }
    if (names->first_dns[0] == '\0')
        memcpy(names->first_dns, name, sizeof(name));
    if (wanted != NULL && wanted[0] != '\0' && names_node(name, wanted, domain))
        names->has_wanted = true;
}

/* As in etcd the last CN counts, in any encoding but UniversalString.  One with a NUL or of more than
 * 255 bytes names nobody, because its beginning may be another name. */
void identity_common_name(const X509_NAME *subject, char name_out[IDENTITY_NAME_SIZE])
{
    const unsigned long types = B_ASN1_UTF8STRING | B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING |
                                B_ASN1_BMPSTRING | B_ASN1_IA5STRING | B_ASN1_NUMERICSTRING;
    const ASN1_STRING *value = NULL;
    unsigned char *text = NULL;
    int len;

    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;)
        value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    if (value == NULL || (ASN1_tag2bit(ASN1_STRING_type(value)) & types) == 0)
        return;
    len = ASN1_STRING_to_UTF8(&text, value);
    /* Some issuers terminate a BMPString. */
    if (len > 0 && ASN1_STRING_type(value) == V_ASN1_BMPSTRING && text[len - 1] == '\0')
        len--;
    if (len > 0 && len < IDENTITY_NAME_SIZE && memchr(text, '\0', (size_t)len) == NULL) {
        memcpy(name_out, text, (size_t)len);
        name_out[len] = '\0';
    }
    OPENSSL_free(text);
}

static void read_names(const X509 *cert, const char *domain, const char *wanted,
                       struct names *names)
{
    GENERAL_NAMES *list = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);

    *names = (struct names){.uris = 0};
    for (int i = 0; i < sk_GENERAL_NAME_num(list); i++) {
        const GENERAL_NAME *one = sk_GENERAL_NAME_value(list, i);

        names->all_uris += one->type == GEN_URI;
        if (one->type == GEN_URI)
            read_uri(names, one->d.uniformResourceIdentifier);
        else if (one->type == GEN_DNS)
            read_dns(names, one->d.dNSName, domain, wanted);
    }
    GENERAL_NAMES_free(list);
    identity_common_name(X509_get_subject_name(cert), names->common);
}

void identity_label(const X509 *cert, char name_out[IDENTITY_NAME_SIZE])
{
    struct names names;
    const char *name;

    read_names(cert, "", NULL, &names);
    /* Clients with different CNs often share a DNS name, such as localhost. */
    name = names.common[0] != '\0' ? names.common : names.first_dns;
    memcpy(name_out, names.name[0] != '\0' ? names.name : name, IDENTITY_NAME_SIZE);
}

static bool is_usable(const struct names *names, const char *cluster, struct identity *identity)
{
    if (names->uris > 1)
        return refuse(identity, "the certificate has %u dkv:// URIs, and must have one",
                      names->uris);
    if (names->uris == 1 && names->all_uris > 1)
        return refuse(identity, "the certificate has %u URIs, and may have one", names->all_uris);
    if (names->is_malformed)
        return refuse(identity, "the dkv:// URI of the certificate is not "
                                "dkv://CLUSTER/node/NAME or dkv://CLUSTER/client/NAME");
    if (names->uris == 1 && strcmp(names->cluster, cluster) != 0)
        return refuse(identity,
                      "the certificate is for %.40s %.40s of cluster \"%.40s\", this is \"%.40s\"",
                      names->kind, names->name, names->cluster, cluster);
    return true;
}

bool identity_of_node(const X509 *cert, const char *cluster, const char *domain, const char *wanted,
                      struct identity *identity_out)
{
    bool is_asked = wanted != NULL && wanted[0] != '\0';
    struct names names;
    const char *name;

    *identity_out = (struct identity){.name = ""};
    read_names(cert, domain, wanted, &names);
    if (!is_usable(&names, cluster, identity_out))
        return false;
    if (names.uris == 1 && strcmp(names.kind, "node") != 0)
        return refuse(
            identity_out,
            "the certificate is for %s %.100s, not for a node; clients connect to http.listen",
            names.kind, names.name);
    if (is_asked && names.uris == 0 && domain[0] != '\0' && !names.has_wanted)
        return refuse(identity_out,
                      "the certificate lacks the DNS name %.64s.%.100s, which node_domain requires",
                      wanted, domain);
    name = names.uris == 1 ? names.name : is_asked && names.has_wanted ? wanted : names.first_dns;
    if (name[0] == '\0')
        return refuse(identity_out,
                      "the certificate names no node (%s does not count): it needs the URI "
                      "dkv://%.40s/node/NAME, or node.name as a DNS name",
                      names.has_wildcard ? "a wildcard" : "a CN or an IP address", cluster);
    if (is_asked && strcmp(name, wanted) != 0)
        return refuse(
            identity_out, "the certificate is for \"%.64s\", not for \"%.64s\"%s", name, wanted,
            names.uris == 1      ? ""
            : names.has_wildcard ? "; a wildcard does not count for a node outside node_domain"
                                 : "; a DNS name must equal node.name, or see node_domain");
    (void)snprintf(identity_out->name, sizeof(identity_out->name), "%s", name);
    return true;
}

bool identity_of_client(const X509 *cert, const char *cluster, struct identity *identity_out)
{
    struct names names;
    bool has_uri;

    *identity_out = (struct identity){.name = ""};
    read_names(cert, "", NULL, &names);
    if (!is_usable(&names, cluster, identity_out))
        return false;
    has_uri = names.uris == 1 && strcmp(names.kind, "client") == 0;
    (void)snprintf(identity_out->name, sizeof(identity_out->name), "%s",
                   has_uri                      ? names.name
                   : names.first_dns[0] != '\0' ? names.first_dns
                                                : names.common);
    (void)snprintf(identity_out->common_name, sizeof(identity_out->common_name), "%s",
                   has_uri                   ? names.name
                   : names.common[0] != '\0' ? names.common
                                             : no_user);
    return true;
}
