/* The daemon's entry point: arguments and exit codes; nothing else. */
#include <stdio.h>
#include <stdlib.h>

#include <event2/event.h>

#include "base/block_cache.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "base/thread.h"
#include "archive/store/bucket.h"
#include "conf/cmdline.h"
#include "datadir/datadir.h"
#include "setup/setup.h"
#include "tools/archive_read.h"
#include "tools/check_recovery.h"
#include "os/core_dumps.h"
#include "os/first_token.h"
#include "os/free_memory.h"
#include "os/jwt_file.h"
#include "tools/commands.h"
#include "node/dev_etcd.h"
#include "node/node.h"
#include "node/peers/plain_peers.h"
#include "node/plugins.h"
#include "node/start_wait.h"
#include "os/notify.h"

extern char **environ;

/* It is read once, because a reload could resize only some of the buffers. */
static uint64_t memory_limit;

/* 0, or EXIT_CODE_CONFIG after all that is wrong has been said. */
static int load_for(const struct cmdline *cmdline, bool is_reload, struct conf **conf_out)
{
    bool tries_ports = cmdline->action == CMDLINE_RUN || cmdline->action == CMDLINE_CHECK_CONFIG;
    struct conf_input input;

    cmdline_conf_input(cmdline, (const char *const *)environ, &input);
    input.find_name = datadir_find_name;
    input.find_history = plain_peers_find_history;
    if (tries_ports || cmdline->action == CMDLINE_DUMP_CONFIG)
        input.find_peer_host = is_reload ? plain_peers_recall_host : plain_peers_find_host;
    input.can_serve_dev_etcd = tries_ports ? dev_etcd_claim : dev_etcd_is_possible;
    input.memory_limit_bytes = memory_limit;
    *conf_out = conf_load(&input);
    return conf_failed(*conf_out) ? EXIT_CODE_CONFIG : EXIT_CODE_OK;
}

static int load(const struct cmdline *cmdline, struct conf **conf_out)
{
    return load_for(cmdline, false, conf_out);
}

/* With the plugins that are named, their options, and the files.  The caller reports the errors. */
static int load_whole(const struct cmdline *cmdline, struct conf **conf_out)
{
    struct access_hash hash;
    struct dkv_error err = {0};
    int status, code = load(cmdline, conf_out);

    conf_check_plugins(*conf_out, plugins_kind);
    status = plugins_check(*conf_out, &err);
    if (bucket_check_conf(*conf_out, cmdline->action == CMDLINE_RUN) == DKV_EPERM)
        status = DKV_EPERM;
    (void)first_token_read(*conf_out, &hash);
    jwt_file_check(*conf_out);
    if (code == EXIT_CODE_OK && cmdline->action == CMDLINE_CHECK_CONFIG)
        check_config_places(*conf_out, stdout); /* a start finds out by itself */
    if (status == DKV_EPERM)
        return EXIT_CODE_PERMISSION;
    return conf_failed(*conf_out) ? EXIT_CODE_CONFIG : EXIT_CODE_OK;
}

static void tune_malloc(const struct conf *conf)
{
    const struct settings_memory *memory = &conf_settings(conf)->memory;

    mem_keep_freed(memory->mmap_threshold_bytes, memory->arenas);
}

static int check_config(const struct cmdline *cmdline)
{
    struct conf *conf;
    int code = load_whole(cmdline, &conf);

    conf_report(conf, stderr);
    conf_free(&conf);
    return code == EXIT_CODE_OK ? EXIT_CODE_OK : EXIT_CODE_CONFIG;
}

static int dump_config(const struct cmdline *cmdline)
{
    struct conf *conf;
    int code = load(cmdline, &conf);

    conf_report(conf, stderr);
    if (code == EXIT_CODE_OK) {
        /* Only the plugins know their defaults.  Their errors are for --check-config. */
        (void)plugins_check(conf, &(struct dkv_error){0});
        conf_dump(conf, cmdline->dump_format, plugins_is_secret, conf, stdout);
    }
    conf_free(&conf);
    return code;
}

static int health(const struct cmdline *cmdline)
{
    struct dkv_error err = {0};
    struct conf *conf;
    int code = load(cmdline, &conf);

    conf_report(conf, stderr);
    if (code == EXIT_CODE_OK && health_probe(conf, &err) != DKV_OK) {
        fprintf(stderr, "dkvd: not ready: %s\n", err.text);
        code = EXIT_CODE_UNAVAILABLE;
    }
    conf_free(&conf);
    return code;
}

static int plugin_help(const struct cmdline *cmdline)
{
    struct dkv_error err = {0};
    int status = cmdline->argument == NULL ? plugins_print_list(stdout, &err)
                                           : plugins_print_help(cmdline->argument, stdout, &err);

    if (status == DKV_OK)
        return EXIT_CODE_OK;
    fprintf(stderr, "dkvd: %s\n", err.text);
    return EXIT_CODE_CONFIG;
}

static int make_token(const struct cmdline *cmdline)
{
    struct dkv_error err = {0};

    if (first_token_make(cmdline->argument, &err) == DKV_OK)
        return EXIT_CODE_OK;
    fprintf(stderr, "dkvd: %s\n", err.text);
    return EXIT_CODE_IO;
}

static int run_archive_tool(const struct cmdline *cmdline, struct conf *conf)
{
    struct archive_id id, *timeline = cmdline->timeline != NULL ? &id : NULL;

    if (!conf_settings(conf)->archive.is_on) {
        fputs("dkvd: archive.url is not set\n", stderr);
        return EXIT_CODE_CONFIG;
    }
    if (timeline != NULL && !archive_id_parse(cmdline->timeline, timeline)) {
        fputs("dkvd: --timeline takes 32 hexadecimal digits\n", stderr);
        return EXIT_CODE_USAGE;
    }
    if (cmdline->action == CMDLINE_ARCHIVE_CHECK)
        return archive_check_main(conf, cmdline->is_full);
    if (cmdline->action == CMDLINE_ARCHIVE_LIST)
        return archive_list_main(conf, timeline);
    if (cmdline->action == CMDLINE_ARCHIVE_PRUNE)
        return archive_prune_main(conf, timeline, cmdline->is_confirmed);
    return archive_extract_main(conf, cmdline->argument, cmdline->revision, cmdline->time, timeline,
                                cmdline->overwrites);
}

/* The tools also run where the node's certificates and data are gone, so only the archive is checked. */
static int archive_tool(const struct cmdline *cmdline)
{
    struct conf *conf;
    int code = load(cmdline, &conf);

    tune_malloc(conf);
    thread_raise_default_stack();
    if (bucket_check_conf(conf, false) != DKV_OK)
        code = EXIT_CODE_CONFIG;
    conf_report(conf, stderr);
    if (code == EXIT_CODE_OK)
        code = run_archive_tool(cmdline, conf);
    conf_free(&conf);
    return code;
}

static struct conf *load_again(void *ctx)
{
    struct conf *conf;

    (void)load_for(ctx, true, &conf);
    conf_check_plugins(conf, NULL);
    return conf;
}

static int run(struct cmdline *cmdline)
{
    struct node_source source = {.load = load_again, .ctx = cmdline};
    struct start_wait wait = {0};
    struct conf *conf;
    int code = load_whole(cmdline, &conf);

    tune_malloc(conf);
    while (start_must_wait(&wait, conf)) {
        bool goes_on = start_wait_pause(&wait, conf);

        conf_free(&conf);
        if (!goes_on) {
            notify_extend_end();
            return EXIT_CODE_OK;
        }
        code = load_whole(cmdline, &conf);
    }
    start_wait_end(conf);
    conf_report(conf, stderr);
    if (code == EXIT_CODE_OK)
        code = node_run(conf, &source);
    notify_extend_end();
    conf_free(&conf);
    return code;
}

static int act(struct cmdline *cmdline)
{
    switch (cmdline->action) {
    case CMDLINE_HELP:
        cmdline_print_help(stdout);
        return EXIT_CODE_OK;
    case CMDLINE_VERSION:
        puts("dkvd " PACKAGE_VERSION);
        return EXIT_CODE_OK;
    case CMDLINE_PRINT_SAMPLE:
        conf_print_sample(stdout);
        return EXIT_CODE_OK;
    case CMDLINE_HEALTH:
        return health(cmdline);
    case CMDLINE_CHECK_CONFIG:
        return check_config(cmdline);
    case CMDLINE_DUMP_CONFIG:
        return dump_config(cmdline);
    case CMDLINE_CHECK_RECOVERY:
        return check_recovery(cmdline->argument, stdout);
    case CMDLINE_RECOVER_ALONE:
        return recover_alone(cmdline->argument, stdin, stdout);
    case CMDLINE_PLUGIN_HELP:
        return plugin_help(cmdline);
    case CMDLINE_SETUP:
        return setup_main(cmdline);
    case CMDLINE_MAKE_TOKEN:
        return make_token(cmdline);
    case CMDLINE_ARCHIVE_CHECK:
    case CMDLINE_ARCHIVE_LIST:
    case CMDLINE_ARCHIVE_PRUNE:
    case CMDLINE_ARCHIVE_EXTRACT:
        return archive_tool(cmdline);
    case CMDLINE_RUN:
        break;
    }
    return run(cmdline);
}

/* What was asked for on standard output must get there. */
static int flush(int code)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return code;
    fputs("dkvd: cannot write to standard output\n", stderr);
    return EXIT_CODE_IO;
}

int main(int argc, char **argv)
{
    struct cmdline cmdline;
    int code;

    core_dumps_allow(false); /* until the configuration says so */
    memory_limit = memory_limit_bytes("");
    /* Where its buffers find no memory, parts of answers would be missing. */
    event_set_mem_functions(block_cache_alloc, xrealloc, block_cache_free);
    code = cmdline_parse(argc, argv, &cmdline, stderr);
    if (code != EXIT_CODE_OK)
        return code;
    code = flush(act(&cmdline));
    cmdline_fini(&cmdline);
    return code;
}
