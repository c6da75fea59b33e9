#include "service/warnings.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "access/timestamp.h"
#include "base/human.h"
#include "base/minmax.h"
#include "service/conflict.h"

enum { FULL_PERCENT = 80, BACKUP_OLD_MIN_S = 10, MIB = 1 << 20, WORTHWHILE_SHARE = 4 };

struct remedy {
    char text[128];
};

struct listing {
    const struct warning_facts *facts;
    const struct node_view *view;
    const struct node_stats *stats;
    const char *name; /* of this node */
    const char *kind; /* of the rule that runs */
    struct warning_list list;
};

static void DKV_PRINTF(2, 3) add(struct listing *l, const char *format, ...)
{
    char text[WARNING_TEXT_SIZE];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (l->list.count < WARNINGS_PER_MEMBER_MAX)
        warning_list_add(&l->list, l->name, l->kind, text);
}

/* A limit of 0 is unknown. */
static bool is_almost_full(uint64_t used, uint64_t limit)
{
    return limit > 0 && (double)used * 100 > (double)limit * FULL_PERCENT;
}

static void check_conflict(struct listing *l)
{
    char detail[CONFLICT_TEXT_SIZE];

    if (!l->view->conflict.exists)
        return;
    conflict_explain(l->view, detail);
    add(l, "There are two clusters: %s", detail);
}

static void check_digest(struct listing *l)
{
    if (l->view->digest_check == VIEW_DIGEST_DIFFERS ||
        l->view->digest_check == VIEW_DIGEST_UNDECIDED)
        add(l, "The digest of %s differs from that of another node.", l->name);
}

static void check_slowness(struct listing *l, enum slow_cause cause)
{
    if (l->stats->replica.slow_cause == cause)
        add(l, "%s is slow: %s.", l->name, l->stats->replica.slow_why);
}

static void check_slow_disk(struct listing *l)
{
    check_slowness(l, SLOW_DISK);
}

static void check_slow_cpu(struct listing *l)
{
    check_slowness(l, SLOW_CPU);
}

static void check_slow_network(struct listing *l)
{
    check_slowness(l, SLOW_NETWORK);
}

static void check_slow_storage(struct listing *l)
{
    check_slowness(l, SLOW_STORAGE);
}

/* Deletes leave free pages, so without this an operator would delete keys in vain. */
static struct remedy suggest_defragmentation(const struct listing *l)
{
    const struct storage_size *size = &l->facts->storage;
    uint64_t unused = max_u64(size->total_bytes, size->bytes) - size->bytes;
    struct remedy remedy = {""};

    /* A storage that awaits a snapshot cannot be defragmented, and the restore needs its free pages. */
    if (l->view->is_restoring)
        return remedy;
    if (unused >= MIB && unused > size->total_bytes / WORTHWHILE_SHARE)
        (void)snprintf(remedy.text, sizeof(remedy.text),
                       " `etcdctl defrag` would return %s that its storage does not use.",
                       human_size((double)unused).text);
    return remedy;
}

static void check_disk_space(struct listing *l)
{
    uint64_t size = l->stats->system.disk_bytes;
    uint64_t available = min_u64(l->stats->system.disk_available_bytes, size);

    if (is_almost_full(size - available, size))
        add(l, "The disk of %s is %.0f%% full; %s are left.%s", l->name,
            (double)(size - available) * 100 / (double)size, human_size((double)available).text,
            suggest_defragmentation(l).text);
}

static void check_snapshot_space(struct listing *l)
{
    const struct snapshot_shortage *shortage = &l->stats->snapshot_shortage;

    if (shortage->bytes != 0)
        add(l, "%s lacks %llu MiB of disk space %s.%s", l->name,
            (unsigned long long)(shortage->bytes + MIB - 1) / MIB,
            shortage->is_incoming ? "for the leader's snapshot, and cannot catch up without it"
                                  : "for a snapshot, which a new member would need",
            suggest_defragmentation(l).text);
}

static void check_storage_space(struct listing *l)
{
    const struct storage_size *size = &l->facts->storage;

    if (is_almost_full(size->bytes, size->limit_bytes))
        add(l, "The storage of %s has %s of at most %s.", l->name,
            human_size((double)size->bytes).text, human_size((double)size->limit_bytes).text);
}

static void check_storage_full(struct listing *l)
{
    if (l->view->full[0] != '\0')
        add(l, "%s refuses new values: %s", l->name, l->view->full);
}

static void check_descriptors(struct listing *l)
{
    const struct system_stats *system = &l->stats->system;

    if (is_almost_full(system->open_fds, system->max_fds))
        add(l, "%s uses %llu of its %llu file descriptors.", l->name,
            (unsigned long long)system->open_fds, (unsigned long long)system->max_fds);
}

static void check_pools(struct listing *l)
{
    if (l->stats->full_pools[0] != '\0')
        add(l, "Clients have reached a limit of %s.%s", l->name, l->stats->full_pools);
}

static void check_leases(struct listing *l)
{
    if (is_almost_full(l->view->leases - l->view->inline_leases + l->view->receipts,
                       l->stats->deadlines_max))
        add(l, "Leases and idempotency keys take over 80%% of cluster.max_deadlines, beyond which "
               "new ones are refused. See `dkvctl lease list`.");
}

/* The text names no node, so that clients show those of all members as one. */
static void check_tokens(struct listing *l)
{
    const struct warning_facts *f = l->facts;

    if (is_almost_full(f->tokens_bytes, f->tokens_bytes_max))
        add(l,
            "Tokens, users and roles take %s of at most %s, beyond which new ones are refused. "
            "Delete unused ones, or shorten their rules.",
            human_size((double)f->tokens_bytes).text, human_size((double)f->tokens_bytes_max).text);
}

static void check_unwritable_file(struct listing *l)
{
    if (l->stats->unwritable_file != NULL)
        add(l, "%s cannot write its state file %s: %s", l->name, l->stats->unwritable_file,
            l->stats->unwritable_why);
}

static void check_corrupted_file(struct listing *l)
{
    if (l->stats->has_lost_peers)
        add(l,
            "%s has lost lines of its state file PEERS, and refuses those members until another "
            "describes them. Start the members that are down. If you cannot, and none was wiped "
            "or put back from a copy, delete that file and restart %s. Test its disk.",
            l->name, l->name);
    else if (l->stats->corrupted_file != NULL)
        add(l, "%s found its state file %s corrupted at the start; test its disk.", l->name,
            l->stats->corrupted_file);
}

static void check_history(struct listing *l)
{
    static const char *const advice[] = {
        [HISTORY_SHORT_OF_LIMIT] = "Raise history.disk_size, or lower history.undo.",
        [HISTORY_SHORT_OF_DISK] = "Free space on its disk, or lower history.undo.",
        [HISTORY_SHORT_BY_GAP] = "No member could fill a gap; see history.gap in its log."};
    enum history_shortage shortage = l->facts->history.shortage;

    if (shortage != HISTORY_NO_SHORTAGE)
        add(l, "%s has dropped history that history.undo covers. %s", l->name, advice[shortage]);
}

static void check_purge(struct listing *l)
{
    if (l->view->purge_pending[0] != '\0')
        add(l, "%s has not finished the purge: %s", l->name, l->view->purge_pending);
}

static void check_backup_dir(struct listing *l)
{
    if (l->view->backup.is_dir_missing)
        add(l, "%s cannot save backups: %s", l->name, l->view->backup.error);
}

static void check_backup_result(struct listing *l)
{
    if (l->view->backup.result == VIEW_BACKUP_FAILED && !l->view->backup.is_dir_missing)
        add(l, "The last backup on %s has failed: %s", l->name, l->view->backup.error);
}

/* A backup that hangs never fails, so only its age shows it. */
static void check_backup_age(struct listing *l)
{
    const struct backup_view *backup = &l->view->backup;
    uint64_t age_s = backup->success_s != 0 ? backup->age_s : l->stats->uptime_s;
    struct human interval = human_duration((double)backup->interval_s);

    if (backup->interval_s == 0 || age_s <= max_u64(2 * backup->interval_s, BACKUP_OLD_MIN_S))
        return;
    if (backup->success_s == 0)
        add(l, "%s has no backup yet, although one is due every %s.", l->name, interval.text);
    else
        add(l, "The newest backup on %s is %s old, although one is due every %s.", l->name,
            human_duration((double)age_s).text, interval.text);
}

/* The texts on the archive name no node, so that clients show those of all members as one. */
static void check_archive_error(struct listing *l)
{
    if (l->view->archive.is_on && l->view->archive.error[0] != '\0')
        add(l, "The archive is failing: %s", l->view->archive.error);
}

static void check_archive_lag(struct listing *l)
{
    if (l->view->archive.is_on && archive_is_behind(&l->view->archive))
        add(l,
            "The archive is over a minute late, so the loss of all nodes would lose more writes.");
}

static void check_archive_recovery(struct listing *l)
{
    const char *step = archive_next_step(l->view->archive.answer);

    if (l->view->archive.is_on && step != NULL)
        add(l, "A recovery from the archive would not give this cluster. %s", step);
}

static void check_root_token(struct listing *l)
{
    if (l->stats->is_root_token_revoked)
        add(l, "%s has a retired root token, and refuses it; install its present bundle.", l->name);
}

static void add_sentence(void *listing, const char *sentence)
{
    add(listing, "%s", sentence);
}

static void check_certificates(struct listing *l)
{
    const struct warning_facts *f = l->facts;
    size_t count_before = l->list.count;
    char date[ACCESS_TIME_SIZE];

    trust_rows_warn(&f->certificates, l->name, add_sentence, l);
    if (l->list.count > count_before ||
        !trust_rows_expire_soon(&f->certificates, f->certificate_expires_s, f->now_s))
        return;
    access_time_format(f->certificate_expires_s, date);
    add(l, "The certificate of %s, or its CA, expires at %s; renew it.", l->name, date);
}

/* Alerts select the kinds by name.  Clients put a member with a kind slow_* into the headline. */
static const struct {
    const char *kind;
    void (*check)(struct listing *l);
} RULES[] = {
    {"two_clusters", check_conflict},
    {"digest_differs", check_digest},
    {"slow_disk", check_slow_disk},
    {"slow_cpu", check_slow_cpu},
    {"slow_network", check_slow_network},
    {"slow_storage", check_slow_storage},
    {"disk_almost_full", check_disk_space},
    {WARNING_SNAPSHOT_SPACE, check_snapshot_space},
    {"storage_almost_full", check_storage_space},
    {"storage_full", check_storage_full},
    {"descriptors_low", check_descriptors},
    {"pool_full", check_pools},
    {"leases_low", check_leases},
    {"token_table_almost_full", check_tokens},
    {"state_file_failing", check_unwritable_file},
    {"state_file_corrupted", check_corrupted_file},
    {"history_too_short", check_history},
    {"purge_pending", check_purge},
    {"backup_dir_missing", check_backup_dir},
    {"backup_failing", check_backup_result},
    {"backup_too_old", check_backup_age},
    {"archive_failing", check_archive_error},
    {"archive_behind", check_archive_lag},
    {"archive_unrecoverable", check_archive_recovery},
    {"root_token_retired", check_root_token},
    {"certificate_expiring", check_certificates},
};
enum { RULES_COUNT = sizeof(RULES) / sizeof(RULES[0]) };

struct warning_list service_list_warnings(const struct warning_facts *facts)
{
    struct listing l = {
        .facts = facts, .view = facts->view, .stats = facts->stats, .name = facts->view->name};

    for (size_t i = 0; i < RULES_COUNT; i++) {
        l.kind = RULES[i].kind;
        RULES[i].check(&l);
    }
    return l.list;
}

/* It goes by the text, because that is all that other members send. */
void service_warning_hide_clients(struct warning *warning)
{
    static const char CLIENT_CERTIFICATE[] = TRUST_CLIENT_SUBJECT " \"";

    if (strcmp(warning->kind, "pool_full") == 0)
        (void)snprintf(warning->text, sizeof(warning->text),
                       "Clients have reached a limit of %s. An administrator can see which.",
                       warning->member);
    else if (strncmp(warning->text, CLIENT_CERTIFICATE, sizeof(CLIENT_CERTIFICATE) - 1) == 0)
        (void)snprintf(warning->text, sizeof(warning->text),
                       "The certificate of a client expires soon, or has expired. An administrator "
                       "can see which.");
}

const char *service_warning_kind(size_t index)
{
    return index < RULES_COUNT ? RULES[index].kind : NULL;
}
