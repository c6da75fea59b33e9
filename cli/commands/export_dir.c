#include "cli/commands/export_dir.h"

#include <inttypes.h>
#include <unistd.h>

#include "cli/commands/child.h"
#include "cli/export/directory.h"
#include "cli/export/export.h"

static int check_usage(const struct ctl *ctl)
{
    int exit = ctl_check_exclusive(ctl, FLAG_EXPORT_DIR, FLAG_EXPORT_FORMAT);

    if (exit == CTL_OK)
        exit = ctl_check_exclusive(ctl, FLAG_EXPORT_DIR, FLAG_TYPED);
    /* Otherwise prod/shop would also give the keys of prod/shop2/, and an unset variable all keys. */
    if (exit == CTL_OK && !key_is_folder(ctl_operand(ctl, 0)))
        return say_error(CTL_USAGE, "--dir needs a prefix that ends with a slash");
    return exit;
}

static struct key_cursor keys_of(struct ctl *ctl)
{
    struct key_cursor keys =
        key_cursor_of_prefix(ctl, ctl_operand(ctl, 0), ctl->args.number[FLAG_REVISION]);

    keys.is_stale = ctl->args.has[FLAG_STALE];
    return keys;
}

/* Without a check, its `argv[0]` is NULL. */
static struct child check_of(const struct ctl *ctl)
{
    return (struct child){
        .argv = ctl->args.operands + 1, .environment = environ, .input = STDIN_FILENO};
}

/* The exit code 0 promises that the files pass the check, even if they were there before. */
static int check_present(const struct ctl *ctl, const struct export_summary *summary)
{
    struct child check = check_of(ctl);
    int exit;

    (void)export_check_counts(ctl_operand(ctl, 0), summary->count, summary->leased);
    say("Nothing differs in %" PRIu64 " key%s.", summary->count, human_plural(summary->count));
    if (check.argv[0] == NULL)
        return CTL_OK;
    child_hold_signals(&check);
    exit = child_run(&check);
    child_release_signals(&check);
    if (exit != CTL_OK)
        say_error(exit, "%s has failed with exit code %d", check.argv[0], exit);
    return exit;
}

static int judge(struct swap *swap, const struct child *check)
{
    int exit = check->argv[0] != NULL ? child_run(check) : CTL_OK;

    if (exit == CTL_OK)
        return swap_confirm(swap);
    if (swap_take_back(swap) == CTL_OK)
        say_error(exit, "%s has failed with exit code %d, so %s is as it was before",
                  check->argv[0], exit, swap->path);
    return exit;
}

static void summarize(const struct swap *swap, const struct export_summary *summary)
{
    say("Exported %" PRIu64 " key%s at revision %" PRIu64 " to %s.", summary->count,
        human_plural(summary->count), summary->revision, swap->path);
}

/* A signal takes effect only after the old files have come back or are removed. */
static int install(const struct ctl *ctl, struct swap *swap, const struct export_summary *summary)
{
    struct child check = check_of(ctl);
    int exit;

    child_hold_signals(&check);
    exit = swap_install(swap);
    if (exit == CTL_OK)
        exit = judge(swap, &check);
    swap_close(swap);
    child_release_signals(&check);
    if (exit == CTL_OK)
        summarize(swap, summary);
    return exit;
}

/* The keys are read again under the lock, so that the last of two exports has the newer ones. */
static int replace(struct ctl *ctl, struct swap *swap)
{
    struct export_summary summary;
    int exit = swap_begin(swap);

    if (exit == CTL_OK)
        exit = export_directory_write(keys_of(ctl), swap, &summary);
    return exit == CTL_OK ? install(ctl, swap, &summary) : exit;
}

int export_dir_run(struct ctl *ctl)
{
    struct export_summary summary;
    struct swap swap;
    bool is_equal = false;
    int exit = check_usage(ctl);

    client_keep_cluster(&ctl->client);
    if (exit == CTL_OK)
        exit = ctl_resolve_time(ctl);
    if (exit != CTL_OK)
        return exit;
    exit = swap_open(&swap, ctl->args.text[FLAG_EXPORT_DIR], ctl->args.number[FLAG_TIMEOUT]);
    if (exit == CTL_OK)
        exit = export_directory_compare(keys_of(ctl), &swap, &summary, &is_equal);
    if (exit == CTL_OK && !is_equal)
        exit = replace(ctl, &swap);
    swap_close(&swap);
    return exit == CTL_OK && is_equal ? check_present(ctl, &summary) : exit;
}
