/* AWS's variables fill the keys of an S3 archive that nothing else has set.  The plugin does not do
 * this, because the data directory records which endpoint its uploads went to. */
#include "common/aws.h"
#include "conf/internal.h"

static const char *text_of(const struct conf *conf, const char *key)
{
    const struct conf_entry *value = conf__value(conf, "archive", key);

    return value->count != 0 ? value->items[0].text : "";
}

static bool is_s3(const char *url)
{
    return strncmp(url, "s3://", strlen("s3://")) == 0;
}

static bool fill(struct conf *conf, const char *key, const char *variable)
{
    const struct conf_origin origin = {.layer = CONF_ENVIRONMENT, .name = variable};
    const struct conf_scope scope = {.kind = "archive"};
    const char *value = variable != NULL ? aws_getenv(conf->input->environment, variable) : "";
    size_t len = (size_t)aws_trimmed_length(value);

    if (len == 0 || text_of(conf, key)[0] != '\0')
        return false;
    *conf__value(conf, "archive", key) = (struct conf_entry){0};
    conf__put_text(conf, &scope, key, conf__strndup(conf, value, len), &origin);
    return true;
}

void conf__read_aws_environment(struct conf *conf)
{
    const char *const *environment = conf->input->environment;

    if (!is_s3(text_of(conf, "url")) && !is_s3(text_of(conf, "restore_from")))
        return;
    (void)fill(conf, "region", aws_region_variable(environment));
    if (fill(conf, "endpoint", aws_endpoint_variable(environment, "AWS_ENDPOINT_URL_S3")))
        (void)fill(conf, "ca_file", "AWS_CA_BUNDLE");
}
