/* AWS's environment variables and their precedence, for the S3 plugin and for the daemon's
 * configuration.  An environment is a list like environ, or NULL. */
#ifndef COMMON_AWS_H
#define COMMON_AWS_H

#include <stdbool.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define AWS_ENVIRON        ((const char *const *)environ)
#define AWS_BLANKS         " \t\r\n"
#define AWS_DEFAULT_REGION "us-east-1"

/* A value from a Kubernetes Secret often ends in a line feed. */
static inline int aws_trimmed_length(const char *text)
{
    size_t len = strlen(text);

    while (len > 0 && strchr(AWS_BLANKS, text[len - 1]) != NULL)
        len--;
    return (int)len;
}

/* Returns "" for a variable that is not set. */
static inline const char *aws_getenv(const char *const *environment, const char *name)
{
    size_t len = strlen(name);

    for (const char *const *v = environment; v != NULL && *v != NULL; v++) {
        if (strncmp(*v, name, len) == 0 && (*v)[len] == '=')
            return *v + len + 1;
    }
    return "";
}

static inline bool aws_is_set(const char *const *environment, const char *name)
{
    return aws_trimmed_length(aws_getenv(environment, name)) > 0;
}

/* These return the name of the variable that applies, or NULL. */

static inline const char *aws_first_set(const char *const *environment, const char *first,
                                        const char *second)
{
    if (aws_is_set(environment, first))
        return first;
    return aws_is_set(environment, second) ? second : NULL;
}

static inline const char *aws_region_variable(const char *const *environment)
{
    return aws_first_set(environment, "AWS_REGION", "AWS_DEFAULT_REGION");
}

static inline const char *aws_endpoint_variable(const char *const *environment,
                                                const char *of_service)
{
    if (strcasecmp(aws_getenv(environment, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true") == 0)
        return NULL;
    return aws_first_set(environment, of_service, "AWS_ENDPOINT_URL");
}

#endif
