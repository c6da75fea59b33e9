#include "cli/certs/names.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/name.h"
#include "cli/certs/x509.h"

#define HOST_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_*-"

enum { NAME_LEN_MAX = 64, HOST_LEN_MAX = 253 };

int names_check(const char *name, struct dkv_error *err)
{
    if (!name_is_valid((struct dkv_slice){name, strlen(name)}, NAME_LEN_MAX) || name[0] == '.' ||
        name[0] == '-')
        return dkv_error_set(err, DKV_EINVAL, "\"%.100s\" is not a name: %s", name,
                             strlen(name) > NAME_LEN_MAX ? "it is too long"
                                                         : "letters, digits, . _ -");
    if (strcmp(name, "ca") == 0 || strcmp(name, "crl") == 0)
        return dkv_error_set(err, DKV_EINVAL, "\"%s\" is the name of another file in the directory",
                             name);
    return DKV_OK;
}

static int check_host(const char *host, struct dkv_error *err)
{
    const char *colon = strchr(host, ':');

    if (strchr(host, '=') != NULL)
        return dkv_error_set(err, DKV_EINVAL,
                             "put a space between two nodes, and a comma between the hosts of one");
    if (host[strspn(host, HOST_CHARS)] != '\0' || strlen(host) > HOST_LEN_MAX)
        return dkv_error_set(err, DKV_EINVAL,
                             "a host is a DNS name or an address, without brackets or https://");
    if (host[0] == '\0' || x509_is_address(host))
        return DKV_OK;
    if (colon != NULL && strchr(colon + 1, ':') == NULL)
        return dkv_error_set(err, DKV_EINVAL,
                             "leave out the port; a certificate is for all ports of a host");
    if (colon != NULL || host[strspn(host, "0123456789.")] == '\0')
        return dkv_error_set(err, DKV_EINVAL, "%s is no address", host);
    return DKV_OK;
}

int names_check_node(const char *operand, struct dkv_error *err)
{
    char *copy = xstrdup(operand), *rest = copy;
    int status = names_check(strsep(&rest, "="), err);

    while (status == DKV_OK && rest != NULL) {
        if (check_host(strsep(&rest, ","), err) != DKV_OK)
            status = dkv_error_wrap(err, "%.120s", operand);
    }
    free(copy);
    return status;
}
