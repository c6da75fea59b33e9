#include "setup/setup.h"

#include <pwd.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "setup/internal.h"

#define SERVICE_USER "dkv"

int setup__refuse(int code, const char *format, ...)
{
    va_list arguments;

    (void)fflush(stdout);
    fputs("dkvd: ", stderr);
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputs("\n", stderr);
    return code;
}

int setup__report(const struct setup *s, int status)
{
    return status == DKV_OK ? EXIT_CODE_OK : setup__refuse(exit_code_of(status), "%s", s->err.text);
}

int setup__read_bundle(struct setup *s, const char *path, struct bundle *bundle_out)
{
    struct buf text = {0};
    int code =
        setup__report(s, files_read(strcmp(path, "-") == 0 ? "/dev/stdin" : path, &text, &s->err));

    if (code == EXIT_CODE_OK &&
        bundle_decode((struct dkv_slice){text.data, text.len}, bundle_out, &s->err) != DKV_OK)
        code = setup__refuse(EXIT_CODE_DATA, "%s %s", path, s->err.text);
    buf_fini(&text);
    return code;
}

static int use_system(struct setup *s)
{
    const struct passwd *user = getpwnam(SERVICE_USER);

    if (geteuid() != 0)
        return setup__refuse(EXIT_CODE_PERMISSION,
                             "--setup needs root; with --root DIR it keeps all below DIR instead");
    if (user == NULL)
        return setup__refuse(EXIT_CODE_CONFIG,
                             "there is no user " SERVICE_USER "; \"systemd-sysusers\" creates it");
    s->user = user->pw_uid;
    s->files.group = user->pw_gid;
    s->has_systemd = path_exists("/run/systemd/system");
    s->conf_dir = path_format(DKV_SYSCONF_DIR);
    s->data_dir = path_format(BUNDLE_DATA_DIR);
    return EXIT_CODE_OK;
}

static int use_root(struct setup *s, const char *root)
{
    if (file_set_mkdir(&s->files, root, 0755) != DKV_OK)
        return setup__report(s, s->files.status);
    if (realpath(root, s->root.text) == NULL)
        return setup__report(s, files_fail(&s->err, "find", root));
    if (strpbrk(s->root.text, "\r\n") != NULL)
        return setup__refuse(EXIT_CODE_USAGE, "the path of --root has a line break");
    if (strcmp(s->root.text, "/") == 0)
        s->root.text[0] = '\0';
    s->conf_dir = path_format("%s" BUNDLE_CONF_DIR, s->root.text);
    s->data_dir = path_format("%s" BUNDLE_DATA_DIR, s->root.text);
    return EXIT_CODE_OK;
}

static int check_installed(struct setup *s)
{
    struct path record = path_format("%s/" BUNDLE_RECORD, s->conf_dir.text);
    int code;

    s->is_first = !path_exists(record.text);
    if (s->is_first)
        return EXIT_CODE_OK;
    code = setup__read_bundle(s, record.text, &s->installed);
    if (code != EXIT_CODE_OK)
        return setup__refuse(code, "to do without %s, remove it and add --keep-data", record.text);
    secrets_record(&s->installed);
    return setup__succeed(s, record.text);
}

/* file_set_abort undoes all that this does. */
static int prepare(struct setup *s, int *lock_out)
{
    const char *root = s->cmdline->root;
    int code = setup__read_bundle(s, s->cmdline->argument, &s->bundle);

    if (code == EXIT_CODE_OK)
        code = root != NULL ? use_root(s, root) : use_system(s);
    if (code == EXIT_CODE_OK)
        code = setup__report(s, file_set_mkdir(&s->files, s->conf_dir.text, 0755));
    if (code == EXIT_CODE_OK)
        code = setup__report(s, files_lock(s->conf_dir.text, lock_out, &s->err));
    if (code == EXIT_CODE_OK)
        code = check_installed(s);
    if (code == EXIT_CODE_OK)
        code = setup__check_host(s);
    if (code == EXIT_CODE_OK)
        code = setup__keep_secrets(s);
    if (code != EXIT_CODE_OK)
        return code;
    bundle_localize(&s->bundle, s->conf_dir.text, s->data_dir.text, setup__shares_machine(s));
    code = setup__stage(s);
    return code == EXIT_CODE_OK ? setup__check_data(s) : code;
}

static int start(const struct setup *s)
{
    int code;

    if (!s->has_systemd) {
        if (!s->has_foreign_conf)
            puts("A running node loads new certificates within ten seconds. On SIGHUP it loads "
                 "the rest, or logs what needs a restart.");
        printf("To start the node%s:\n  dkvd --config %s\n",
               s->cmdline->root == NULL ? ", as the user " SERVICE_USER : "",
               path_for_shell(setup__path(s, BUNDLE_CONF).text).text);
        return EXIT_CODE_OK;
    }
    code = setup__systemctl("enable");
    if (code == EXIT_CODE_OK)
        code = setup__systemctl(s->has_foreign_conf ? "restart" : "reload-or-restart");
    if (code == EXIT_CODE_OK)
        puts("The service runs. \"dkvctl status\" shows the cluster, and what is left to do.");
    return code;
}

static int install(struct setup *s)
{
    int code = s->takes_over ? setup__take_over(s) : EXIT_CODE_OK;

    if (code == EXIT_CODE_OK)
        code = setup__commit(s);
    if (code != EXIT_CODE_OK)
        return code;
    setup__record_in_volume(s);
    printf("Installed node %s of cluster %s in %s.\n", s->bundle.node, s->bundle.cluster,
           s->conf_dir.text);
    code = start(s);
    return code == EXIT_CODE_OK ? setup__check_overrides(s) : code;
}

int setup_main(const struct cmdline *cmdline)
{
    struct setup *s = xcalloc(1, sizeof(*s));
    int code, lock = -1;

    (void)signal(SIGXFSZ, SIG_IGN);
    s->cmdline = cmdline;
    s->files.err = &s->err;
    code = prepare(s, &lock);
    if (code == EXIT_CODE_OK)
        code = install(s);
    else
        fputs("Nothing was changed.\n", stderr);
    file_set_abort(&s->files);
    if (lock >= 0)
        close(lock);
    bundle_fini(&s->bundle);
    bundle_fini(&s->installed);
    free(s);
    return code;
}
