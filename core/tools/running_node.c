#include "tools/running_node.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/exit_codes.h"
#include "conf/cmdline.h"
#include "datadir/datadir.h"

enum { WORDS_MAX = 256, WORDS_BYTES_MAX = 16384 };

struct words {
    char text[WORDS_BYTES_MAX];
    char *items[WORDS_MAX + 1];
    int count;
};

/* False if the command line cannot be read whole. */
static bool read_words(pid_t pid, struct words *words)
{
    char path[32];
    size_t len, at = 0;
    FILE *file;

    (void)snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
    file = fopen(path, "re");
    if (file == NULL)
        return false;
    len = fread(words->text, 1, sizeof(words->text) - 1, file);
    (void)fclose(file);
    for (; at < len && words->count < WORDS_MAX; at += strlen(words->text + at) + 1)
        words->items[words->count++] = words->text + at;
    return len > 0 && at == len && len < sizeof(words->text) - 1;
}

/* A dkvd hides its environment and its working directory, so ours stand in for them. That guess
 * must not count against a node that is known to run. */
static bool names_another_node(const struct cmdline *cmdline, const struct settings *settings)
{
    bool is_relative = cmdline->config != NULL && cmdline->config[0] != '/';
    struct conf_input input;
    struct conf *conf;
    bool is_another;

    if (is_relative && datadir_is_locked(settings->node.data_dir))
        return false;
    cmdline_conf_input(cmdline, (const char *const *)environ, &input);
    conf = conf_load(&input);
    is_another = !conf_failed(conf) && conf_origin(conf, "node.name")->layer >= CONF_FILE &&
                 strcmp(conf_settings(conf)->node.name, settings->node.name) != 0;
    conf_free(&conf);
    return is_another;
}

static bool may_be_node(pid_t pid, const void *settings)
{
    struct words words = {0};
    struct cmdline cmdline;
    FILE *discard = fopen("/dev/null", "we");
    bool may_be = true;

    if (discard == NULL)
        return true;
    if (read_words(pid, &words) &&
        cmdline_parse(words.count, words.items, &cmdline, discard) == EXIT_CODE_OK) {
        may_be = cmdline.action == CMDLINE_RUN && !cmdline.dev &&
                 !names_another_node(&cmdline, settings);
        cmdline_fini(&cmdline);
    }
    (void)fclose(discard);
    return may_be;
}

static enum port_owner_match match_host(const char *host, uint16_t port,
                                        const struct settings *settings)
{
    enum port_owner_match match = PORT_OWNER_NONE;
    struct address address = {.port = port};
    struct addrinfo *list = NULL;

    (void)snprintf(address.host, sizeof(address.host), "%s", host);
    if (address_resolve(&address, false, &list, &(struct dkv_error){0}) != DKV_OK)
        return match;
    for (const struct addrinfo *one = list; one != NULL; one = one->ai_next)
        match = port_owner_worse(match, port_owner_match(one->ai_addr, may_be_node, settings));
    freeaddrinfo(list);
    return match;
}

enum port_owner_match running_node_holds(const struct settings *settings,
                                         const struct conf_address *at)
{
    if (at->host[0] != '\0')
        return match_host(at->host, at->port, settings);
    return port_owner_worse(match_host("0.0.0.0", at->port, settings),
                            match_host("::", at->port, settings));
}
