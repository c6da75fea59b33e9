#include "cli/pod/endpoints.h"

#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/args/endpoint.h"
#include "cli/pod/api.h"
#include "setup/pem.h"

static bool certificate_lacks(const char *host)
{
    struct buf text = {0};
    pem_certificates *chain;
    bool is_lacking;

    (void)files_read(pod_variable("DKV_TRANSPORT_TLS_CERT"), &text, NULL);
    chain = pem_read_certificates(buf_to_text(&text));
    is_lacking = sk_X509_num(chain) > 0;
    for (int i = 0; i < sk_X509_num(chain) && is_lacking; i++)
        is_lacking = X509_check_host(sk_X509_value(chain, i), host, 0, 0, NULL) != 1;
    pem_free_certificates(chain);
    buf_fini(&text);
    return is_lacking;
}

/* Only the long name resolves in other namespaces, but the certificates of 0.4 do not have it. */
void endpoints_choose_names(struct pod *pod)
{
    struct path host = path_format("%s.%s-peers.%s.svc", pod->name, pod->set, api_namespace());

    pod->has_short_name = certificate_lacks(host.text);
    if (pod->has_short_name)
        pod_log("the certificate lacks the name %s, so the node advertises one that resolves only "
                "in this namespace",
                host.text);
}

struct path endpoints_host(const struct pod *pod, int ordinal)
{
    struct path host = path_format("%s-%d.%s-peers", pod->set, ordinal, pod->set);

    return pod->has_short_name ? host : path_format("%s.%s.svc", host.text, api_namespace());
}

struct path endpoints_url(const char *host)
{
    bool is_plain = strcmp(pod_variable("DKV_HTTP_TRANSPORT"), "tcp") == 0;

    return path_format("%s://%s:8500", is_plain ? "http" : "https", host);
}

void endpoints_publish(const struct pod *pod, int count)
{
    const char *path = pod_variable("DKVCTL_CONFIG");
    struct buf text = {0}, old = {0};
    struct dkv_error err = {0};
    struct file_set files = {.err = &err};
    struct stat found;

    /* /dev/null is the usual way to have no file, and the rename would replace the device. */
    if (stat(path, &found) == 0 && !S_ISREG(found.st_mode))
        return;
    buf_addf(&text, "endpoints = %s", endpoints_url("localhost").text);
    for (int i = 0; i < count && i < ENDPOINTS_MAX - 1; i++) {
        if (i != pod->ordinal)
            buf_addf(&text, ",%s", endpoints_url(endpoints_host(pod, i).text).text);
    }
    buf_add_u8(&text, '\n');
    (void)files_read(path, &old, NULL);
    if (path[0] != '\0' && strcmp(buf_to_text(&old), buf_to_text(&text)) != 0)
        file_set_stage(&files, path, buf_to_text(&text), 0600);
    if (file_set_commit(&files) != DKV_OK)
        pod_log("%s", err.text);
    buf_fini(&text);
    buf_fini(&old);
}
