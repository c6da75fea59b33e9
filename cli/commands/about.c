/* version and completion. */
#include "cli/args/complete.h"
#include "cli/commands/commands.h"

int run_version(struct ctl *ctl)
{
    if (ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack("{s:s}", "version", PACKAGE_VERSION));
    else
        printf("%s%s\n", ctl->output == OUTPUT_RAW ? "" : "dkvctl ", PACKAGE_VERSION);
    return CTL_OK;
}

int run_completion(struct ctl *ctl)
{
    const char *shell = ctl->args.operands[0], *script = complete_script(shell);

    if (script == NULL)
        return say_error(CTL_USAGE, "\"%s\" is none of bash, zsh and fish", shell);
    fputs(script, stdout);
    return CTL_OK;
}
