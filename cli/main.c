#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/args/complete.h"
#include "cli/args/help.h"
#include "cli/client/login.h"
#include "cli/commands/commands.h"
#include "cli/ctl/target.h"
#include "cli/files/stream.h"

static int print_text(FILE *stream, struct buf *text, int exit)
{
    fputs(buf_to_text(text), stream);
    buf_fini(text);
    return exit;
}

static int refuse(const struct args *args)
{
    struct buf text = {0};

    say_error(CTL_USAGE, "%s", args->error);
    if (args->config.error[0] != '\0')
        return CTL_USAGE;
    if (args->command != NULL) {
        buf_add_text(&text, "Usage: ");
        help_usage(&text, args->command);
        buf_addf(&text, "\n\"dkvctl %s --help\" says more.\n", args->command->name);
    } else if (args->family != NULL) {
        help_family(&text, args->family);
    } else {
        buf_add_text(&text, "\"dkvctl --help\" lists the commands and flags.\n");
    }
    return print_text(stderr, &text, CTL_USAGE);
}

static int show_help(const struct args *args)
{
    bool is_wanted = args->has[FLAG_HELP];
    struct buf text = {0};

    if (args->family != NULL)
        help_family(&text, args->family);
    else if (args->command != NULL)
        help_command(&text, args->command);
    else
        help_overview(&text);
    return print_text(is_wanted ? stdout : stderr, &text, is_wanted ? CTL_OK : CTL_USAGE);
}

static int open_client(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    int exit = client_open(&ctl->client, args);

    if (exit != CTL_OK)
        return exit;
    ctl->client.is_patient = args->command->is_patient;
    /* The probes need no token, but the name of the cluster does. */
    if (args->command->run == run_health && !args->has[FLAG_EXPECTED_CLUSTER])
        return CTL_OK;
    exit = client_login(&ctl->client);
    return exit == CTL_OK ? target_check_lock(ctl) : exit;
}

static int dispatch(struct ctl *ctl, const char *const *words, size_t count)
{
    const struct args *args = &ctl->args;
    struct buf text = {0};
    int exit;

    if (count > 0 && strcmp(words[0], "__complete") == 0) {
        complete_words(&text, words + 1, count - 1);
        return print_text(stdout, &text, CTL_OK);
    }
    if (count == 1 && strcmp(words[0], "__manual") == 0) {
        help_manual(&text);
        return print_text(stdout, &text, CTL_OK);
    }
    if (!args_parse(&ctl->args, words, count))
        return refuse(args);
    ctl->output = (enum output)args->number[FLAG_OUTPUT];
    if (args->has[FLAG_VERSION])
        return run_version(ctl);
    if (args->command == NULL || args->has[FLAG_HELP])
        return show_help(args);
    exit = args->command->is_offline ? CTL_OK : open_client(ctl);
    return exit == CTL_OK ? args->command->run(ctl) : exit;
}

/* A socket would get the number of a closed stream, and swallow the output.  The placeholder is
 * opened in the other direction, so each use of the stream still fails. */
static void reserve_closed_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0)
            (void)open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
    }
}

int main(int argc, char **argv)
{
    struct ctl *ctl = xcalloc(1, sizeof(*ctl));
    int exit;

    reserve_closed_streams();
    /* Tables need the widths of characters. */
    (void)setlocale(LC_CTYPE, "C.UTF-8");
    (void)setvbuf(stderr, NULL, _IOLBF, BUFSIZ);
    exit = dispatch(ctl, (const char *const *)argv + 1, argc > 0 ? (size_t)argc - 1 : 0);
    if (fflush(stdout) != 0 || ferror(stdout))
        exit = say_error(exit_of_errno(errno), "cannot write the output: %s", strerror(errno));
    if ((exit == CTL_DENIED || exit == CTL_UNREACHABLE) && ctl->args.config.hint[0] != '\0')
        say("%s", ctl->args.config.hint);
    client_close(&ctl->client);
    args_fini(&ctl->args);
    buf_fini(&ctl->shown_target);
    free(ctl);
    return exit;
}
