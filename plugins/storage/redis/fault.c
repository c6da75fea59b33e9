#include "fault.h"

#include <string.h>

#include "common/error.h"

#define REPLICA_ADVICE                                                                             \
    "it is a replica; waiting for a failover. Else set \"server\" to the primary, or run "         \
    "REPLICAOF NO ONE"
#define CLUSTER_ADVICE "cluster mode is not supported: start Redis with \"cluster-enabled no\""
#define DENIED_ADVICE  "allow the command in the ACL of \"user\" and in rename-command"

struct rule {
    const char *match;
    enum fault_kind kind;
    const char *advice;
};

/* By the error code, which is the first word of a reply. */
static const struct rule codes[] = {
    {"LOADING", FAULT_TRANSIENT, "it is loading its data"},
    {"BUSY", FAULT_TRANSIENT, "another client runs a long script, which SCRIPT KILL ends"},
    {"MISCONF", FAULT_READ_ONLY, "it cannot write to its disk, and refuses writes until it can"},
    {"NOREPLICAS", FAULT_READ_ONLY, "it has fewer replicas than min-replicas-to-write"},
    {"TRYAGAIN", FAULT_TRANSIENT, "it asks for a retry"},
    {"READONLY", FAULT_REPLICA, REPLICA_ADVICE},
    {"MASTERDOWN", FAULT_REPLICA, REPLICA_ADVICE},
    {"REDIRECT", FAULT_REPLICA, REPLICA_ADVICE},
    {"UNBLOCKED", FAULT_REPLICA, REPLICA_ADVICE},
    {"OOM", FAULT_NO_MEMORY, "it has reached maxmemory"},
    {"WRONGTYPE", FAULT_WRONG_TYPE, "another client has overwritten a key of this node"},
    {"NOAUTH", FAULT_ACCESS_DENIED, "it requires authentication: set \"password\""},
    {"WRONGPASS", FAULT_ACCESS_DENIED, "it refuses \"user\" or \"password\""},
    {"NOPERM", FAULT_COMMAND_DENIED, "the ACL of \"user\" must allow the command and \"prefix\""},
    {"DENIED", FAULT_ACCESS_DENIED,
     "it is in protected mode: set requirepass and \"password\", or \"protected-mode no\""},
    {"MOVED", FAULT_CONFIG, CLUSTER_ADVICE},
    {"ASK", FAULT_CONFIG, CLUSTER_ADVICE},
    {"CLUSTERDOWN", FAULT_CONFIG, CLUSTER_ADVICE},
    {"CROSSSLOT", FAULT_CONFIG, CLUSTER_ADVICE},
    {NULL, FAULT_NONE, NULL},
};

/* By a phrase, for errors with the generic code ERR. */
static const struct rule phrases[] = {
    {"max number of clients", FAULT_TRANSIENT, "it has reached maxclients"},
    {"without any password configured", FAULT_ACCESS_DENIED,
     "it has no password: unset \"password\", or set \"user\""},
    {"no password is set", FAULT_ACCESS_DENIED, "it has no password: unset \"password\""},
    {"invalid password", FAULT_ACCESS_DENIED, "it refuses \"password\""},
    {"DB index", FAULT_CONFIG, "set \"database\" to a number below its setting \"databases\""},
    {"in cluster mode", FAULT_CONFIG, CLUSTER_ADVICE},
    {"unknown command", FAULT_COMMAND_DENIED, DENIED_ADVICE},
    {"command called from", FAULT_COMMAND_DENIED, DENIED_ADVICE},
    {"user executing the script", FAULT_COMMAND_DENIED, DENIED_ADVICE},
    {"ACL failure", FAULT_COMMAND_DENIED, DENIED_ADVICE},
    {NULL, FAULT_NONE, NULL},
};

struct fault fault_make(enum fault_kind kind, const char *fmt, ...)
{
    struct fault fault = {.kind = kind};
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(fault.text, sizeof(fault.text), fmt, args);
    va_end(args);
    return fault;
}

static const struct rule *find_code(const char *text)
{
    size_t len = strcspn(text, " ");

    for (const struct rule *rule = codes; rule->match != NULL; rule++)
        if (strlen(rule->match) == len && memcmp(text, rule->match, len) == 0)
            return rule;
    return NULL;
}

static const struct rule *find_rule(const char *text)
{
    const struct rule *rule = find_code(text);

    /* Redis 6 wraps an error in a script: "ERR Error running script (...): ...: -READONLY ...". */
    for (const char *at = strstr(text, ": "); rule == NULL && at != NULL; at = strstr(at + 1, ": "))
        rule = find_code(at + strspn(at, ": -"));
    for (const struct rule *phrase = phrases; rule == NULL && phrase->match != NULL; phrase++)
        if (strstr(text, phrase->match) != NULL)
            rule = phrase;
    return rule;
}

struct fault fault_of_reply(const char *reply)
{
    const struct rule *rule;
    char text[256], *arguments;

    (void)snprintf(text, sizeof(text), "%s", reply);
    /* The error for an unknown command repeats its arguments: a password, keys or values. */
    arguments = strstr(text, ", with args");
    if (arguments != NULL)
        *arguments = '\0';
    rule = find_rule(text);
    if (rule == NULL)
        return fault_make(FAULT_TRANSIENT, "%.190s", text);
    /* The advice replaces long explanations, but only the reply says which command was denied. */
    if (rule->kind != FAULT_COMMAND_DENIED)
        text[strcspn(text, " ")] = '\0';
    return fault_make(rule->kind, "%s (%.100s)", rule->advice, text);
}

bool fault_is_permanent(const struct fault *fault)
{
    return fault->kind == FAULT_COMMAND_DENIED || fault->kind == FAULT_ACCESS_DENIED ||
           fault->kind == FAULT_CONFIG;
}

int fault_status(const struct fault *fault)
{
    switch (fault->kind) {
    case FAULT_NONE:
        return DKV_OK;
    case FAULT_COMMAND_DENIED:
    case FAULT_ACCESS_DENIED:
        return DKV_EPERM;
    case FAULT_WRONG_TYPE:
    case FAULT_CONFIG:
        return DKV_EINVAL;
    default:
        return DKV_EUNAVAIL;
    }
}

int fault_report(const struct fault *fault, struct dkv_error *err)
{
    return error_set(err, fault_status(fault), "%s", fault->text);
}
