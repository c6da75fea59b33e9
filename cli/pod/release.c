#include "cli/pod/release.h"

#include "access/timestamp.h"
#include "base/error.h"
#include "cli/init/kubernetes.h"
#include "cli/pod/api.h"

/* `kubectl apply` creates all objects of a manifest within this time. */
enum { APPLY_S = 30 };

/* Gives the object, or NULL if it is absent or the search is over. */
static json_t *fetch(struct release_search *s, const char *group, const struct path *resource)
{
    struct api_answer answer;

    if (s->status != DKV_OK || s->found.text[0] != '\0')
        return NULL;
    answer = api_request_with_retries(group, resource->text, NULL);
    if (answer.json == NULL && answer.status != 404)
        s->status = dkv_error_set(s->err, DKV_EUNAVAIL, "cannot tell whether %s exists: %s",
                                  resource->text, answer.error);
    return answer.json;
}

/* 0 if it is unknown. */
static int64_t creation_s(const json_t *object)
{
    const char *text = field_text(json_object_get(object, "metadata"), "creationTimestamp");
    int64_t time_s;

    return access_time_parse(text, &time_s) == NULL ? time_s : 0;
}

/* Other charts may use the same name, but they add the label `instance`. */
static bool has_labels(const struct release_search *s, const json_t *object)
{
    const json_t *labels = json_object_get(json_object_get(object, "metadata"), "labels");

    return field_is(labels, "app.kubernetes.io/name", s->name) &&
           !field_exists(labels, "app.kubernetes.io/instance");
}

/* The Job and `dkvctl init` make it after the CA.  One that a user has prepared has no label. */
static void find_token(struct release_search *s)
{
    struct path resource = path_format("secrets/%s-token", s->name);
    json_t *secret = fetch(s, "api/v1", &resource);

    if (has_labels(s, secret) && field_exists(json_object_get(secret, "data"), "root"))
        s->found = resource;
    json_decref(secret);
}

/* Without Helm, the first Job starts beside its StatefulSet, so only older objects count.  The Job's
 * account tells the time: it stays from the first `kubectl apply`, and Helm makes one for each run. */
static int64_t installation_s(struct release_search *s, const char *own)
{
    struct path resource = path_format("serviceaccounts/%s-secrets", own);
    json_t *account = fetch(s, "api/v1", &resource);
    int64_t time_s = creation_s(account);

    json_decref(account);
    return time_s == 0 ? INT64_MAX : time_s - APPLY_S;
}

/* An object that cannot be judged counts, because a refusal loses nothing. */
static bool counts(const json_t *object, bool is_ours, int64_t before_s)
{
    return object != NULL &&
           (creation_s(object) == 0 || (is_ours && creation_s(object) < before_s));
}

static void find_claim(struct release_search *s, int64_t before_s)
{
    for (int i = 0; i < KUBERNETES_PODS; i++) {
        struct path resource = path_format("persistentvolumeclaims/data-%s-%d", s->name, i);
        json_t *claim = fetch(s, "api/v1", &resource);

        if (counts(claim, has_labels(s, claim), before_s))
            s->found = resource;
        json_decref(claim);
    }
}

static void find_pod(struct release_search *s, const char *volume)
{
    for (int i = 0; i < KUBERNETES_PODS; i++) {
        struct path resource = path_format("pods/%s-%d", s->name, i);
        json_t *pod = fetch(s, "api/v1", &resource);
        const json_t *volumes = json_object_get(json_object_get(pod, "spec"), "volumes");

        if (field_is(json_object_get(pod, "status"), "phase", "Running") &&
            field_find_named(volumes, volume) != NULL)
            s->found = resource;
        json_decref(pod);
    }
}

static void find_workload(struct release_search *s, int64_t before_s)
{
    struct path resource = path_format("statefulsets/%s", s->name);
    json_t *set = fetch(s, "apis/apps/v1", &resource);
    bool is_ours = field_is(json_object_get(set, "spec"), "serviceName",
                            path_format("%s-peers", s->name).text);

    if (counts(set, is_ours, before_s))
        s->found = resource;
    /* A parent chart's StatefulSet of this name has pods and claims of the same names too. */
    if (set == NULL || is_ours) {
        find_claim(s, before_s);
        find_pod(s, "tls");
    }
    json_decref(set);
}

struct release_search release_find(const char *name, const char *own, struct dkv_error *err)
{
    struct release_search s = {.name = name, .err = err};

    find_token(&s);
    find_workload(&s, installation_s(&s, own));
    return s;
}

struct release_search release_find_pod(const char *name, const char *volume, struct dkv_error *err)
{
    struct release_search s = {.name = name, .err = err};

    find_pod(&s, volume);
    return s;
}
