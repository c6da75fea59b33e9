/* The names that a release of the Helm chart has.  No I/O; the error is DKV_EINVAL. */
#ifndef CLI_INIT_KUBERNETES_H
#define CLI_INIT_KUBERNETES_H

#include "cli/fields.h"
#include "setup/files.h"

#define KUBERNETES_DOMAIN "cluster.local"

/* So many pods get a certificate, which is the chart's maximum of replicas. */
enum { KUBERNETES_PODS = 9 };

struct kubernetes_release {
    const char *name;
    const char *namespace_name; /* empty if unknown */
    const char *domain;         /* empty if the certificates have no names with the namespace */
};

/* It borrows from the topology. */
struct kubernetes_release kubernetes_release_of(const json_t *topology);
int kubernetes_check(const struct kubernetes_release *release, struct dkv_error *err);
/* -1 unless `pod` is a pod of the StatefulSet `set`. */
int kubernetes_ordinal(const char *set, const char *pod);
/* Appends the names of the Service and the qualified ones of the pod, each after a comma. */
void kubernetes_add_hosts(struct buf *to, const struct kubernetes_release *release,
                          const char *pod);
/* " -n NAMESPACE" for kubectl and helm, or nothing. */
struct path kubernetes_namespace_flag(const json_t *topology);

/* Gives the "items" of kubectl's output, or NULL. */
json_t *kubernetes_parse_items(struct dkv_slice bytes);
/* Gives a Secret's value as bundle_normalize does, or NULL if it is empty or malformed. */
char *kubernetes_decode(struct dkv_slice base64);

#endif
