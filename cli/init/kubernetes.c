#include "cli/init/kubernetes.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/text.h"
#include "setup/bundle.h"

#define DIGITS      "0123456789"
#define LABEL_CHARS "abcdefghijklmnopqrstuvwxyz-" DIGITS

/* A StatefulSet's name and a hash of 11 characters must fit into a label. */
enum { LABEL_LEN_MAX = 63, RELEASE_LEN_MAX = 52, DOMAIN_LEN_MAX = 63, ORDINAL_DIGITS_MAX = 9 };

struct kubernetes_release kubernetes_release_of(const json_t *topology)
{
    return (struct kubernetes_release){field_text(topology, "cluster"),
                                       field_text(topology, "namespace"),
                                       field_text(topology, "domain")};
}

static bool is_dns_name(const char *text, const char *characters, size_t len_max)
{
    size_t len = strlen(text);

    return len > 0 && len <= len_max && strspn(text, characters) == len &&
           strchr("-.", text[0]) == NULL && strchr("-.", text[len - 1]) == NULL &&
           strstr(text, "..") == NULL;
}

int kubernetes_check(const struct kubernetes_release *release, struct dkv_error *err)
{
    if (!is_dns_name(release->name, LABEL_CHARS, RELEASE_LEN_MAX) ||
        strchr(DIGITS, release->name[0]) != NULL)
        return dkv_error_set(err, DKV_EINVAL,
                             "\"%.100s\" cannot name a release: use up to %d lowercase letters, "
                             "digits and dashes, and begin with a letter",
                             release->name, RELEASE_LEN_MAX);
    if ((release->namespace_name[0] != '\0' || release->domain[0] != '\0') &&
        !is_dns_name(release->namespace_name, LABEL_CHARS, LABEL_LEN_MAX))
        return dkv_error_set(err, DKV_EINVAL,
                             "\"%.100s\" cannot name a namespace: use up to %d lowercase letters, "
                             "digits and dashes",
                             release->namespace_name, LABEL_LEN_MAX);
    if (release->domain[0] != '\0' &&
        !is_dns_name(release->domain, LABEL_CHARS ".", DOMAIN_LEN_MAX))
        return dkv_error_set(
            err, DKV_EINVAL,
            "\"%.100s\" is not a cluster domain of up to %d characters, such as " KUBERNETES_DOMAIN,
            release->domain, DOMAIN_LEN_MAX);
    return DKV_OK;
}

int kubernetes_ordinal(const char *set, const char *pod)
{
    size_t len = strlen(set);

    if (strncmp(pod, set, len) != 0 || pod[len] != '-' ||
        !is_dns_name(pod + len + 1, DIGITS, ORDINAL_DIGITS_MAX))
        return -1;
    return (int)strtol(pod + len + 1, NULL, 10);
}

void kubernetes_add_hosts(struct buf *to, const struct kubernetes_release *release, const char *pod)
{
    const char *name = release->name, *space = release->namespace_name, *domain = release->domain;

    buf_addf(to, ",%s", name);
    if (domain[0] == '\0')
        return;
    buf_addf(to, ",%s.%s,%s.%s.svc,%s.%s.svc.%s", name, space, name, space, name, space, domain);
    buf_addf(to, ",%s.%s-peers.%s.svc,%s.%s-peers.%s.svc.%s", pod, name, space, pod, name, space,
             domain);
}

struct path kubernetes_namespace_flag(const json_t *topology)
{
    const char *space = field_text(topology, "namespace");

    return path_format("%s%s", space[0] != '\0' ? " -n " : "", space);
}

json_t *kubernetes_parse_items(struct dkv_slice bytes)
{
    char *text = bundle_normalize(bytes);
    json_t *list = json_loads(text != NULL ? text : "", 0, NULL);
    json_t *items = json_incref(json_object_get(list, "items"));

    json_decref(list);
    free(text);
    return items;
}

char *kubernetes_decode(struct dkv_slice base64)
{
    struct buf bytes = {0};
    char *text = NULL;

    if (base64.len > 0 && text_decode_base64(&bytes, base64.data, base64.len))
        text = bundle_normalize(slice_of_buf(&bytes));
    buf_fini(&bytes);
    return text;
}
