#include "replica/backup/folder.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"

#define DIGITS "0123456789"

enum { TIME_TEXT = sizeof("20270131T235959Z"), REVISION_DIGITS_MAX = 19 };

/* --- times in names --- */

static uint64_t number_at(const char *text, size_t digits)
{
    uint64_t number = 0;

    for (size_t i = 0; i < digits; i++)
        number = number * 10 + (uint64_t)(text[i] - '0');
    return number;
}

static uint64_t parse_time(const char *text)
{
    struct tm tm = {.tm_year = (int)number_at(text, 4) - 1900,
                    .tm_mon = (int)number_at(text + 4, 2) - 1,
                    .tm_mday = (int)number_at(text + 6, 2),
                    .tm_hour = (int)number_at(text + 9, 2),
                    .tm_min = (int)number_at(text + 11, 2),
                    .tm_sec = (int)number_at(text + 13, 2)};
    time_t time_s = timegm(&tm);

    return time_s > 0 ? (uint64_t)time_s : 0;
}

/* --- the backup directory --- */

void folder__set_prefix(struct backup_folder *folder, const char *cluster, const char *node)
{
    (void)snprintf(folder->prefix, sizeof(folder->prefix), "%.64s-%.64s-", cluster, node);
    for (char *at = folder->prefix; *at != '\0'; at++) {
        if (*at == '/' || (uint8_t)*at <= ' ' || (uint8_t)*at > '~')
            *at = '_';
    }
}

void folder__name(const struct backup_folder *folder, const struct kv_backup_info *info,
                  bool is_replaced_content, char name_out[BACKUP_NAME_MAX])
{
    time_t time_s = (time_t)info->time_s;
    struct tm tm;
    char time[64] = "";

    if (gmtime_r(&time_s, &tm) != NULL)
        (void)strftime(time, sizeof(time), "%Y%m%dT%H%M%SZ", &tm);
    (void)snprintf(name_out, BACKUP_NAME_MAX, "%s%.16s-%s-r%llu%s.backup", folder->prefix, time,
                   folder->owner, (unsigned long long)info->revision,
                   is_replaced_content ? ".replaced" : "");
}

bool folder__parse_name(const struct backup_folder *folder, const char *name,
                        struct backup_entry *entry_out)
{
    size_t prefix_len = strlen(folder->prefix);
    const char *at;

    if (strlen(name) >= BACKUP_NAME_MAX || strncmp(name, folder->prefix, prefix_len) != 0)
        return false;
    at = name + prefix_len;
    if (strspn(at, DIGITS) != 8 || at[8] != 'T' || strspn(at + 9, DIGITS) != 6 ||
        strncmp(at + 15, "Z-", 2) != 0)
        return false;
    *entry_out = (struct backup_entry){.time_s = parse_time(at), .has_other_identity = true};
    (void)snprintf(entry_out->name, sizeof(entry_out->name), "%s", name);
    at += TIME_TEXT;
    if (strcspn(at, "-") == BACKUP_OWNER_LEN && at[BACKUP_OWNER_LEN] == '-') {
        entry_out->has_other_identity = strncmp(at, folder->owner, BACKUP_OWNER_LEN) != 0;
        at += BACKUP_OWNER_LEN + 1;
    }
    if (*at++ != 'r' || strspn(at, DIGITS) > REVISION_DIGITS_MAX)
        return false;
    entry_out->revision = number_at(at, strspn(at, DIGITS));
    at += strspn(at, DIGITS);
    entry_out->is_replaced = strcmp(at, ".replaced.backup") == 0;
    return entry_out->is_replaced || strcmp(at, ".backup") == 0;
}

static bool is_scheduled(const struct backup_folder *folder, const char *name)
{
    struct backup_entry entry;

    return folder__parse_name(folder, name, &entry) && !entry.is_replaced &&
           !entry.has_other_identity;
}

struct survey {
    const struct backup_folder *folder;
    const char *except;
    uint32_t count;
    char oldest[BACKUP_NAME_MAX], newest[BACKUP_NAME_MAX];
};

static int note_name(void *ctx, const char *name)
{
    struct survey *s = ctx;

    if (!is_scheduled(s->folder, name) || strcmp(name, s->except) == 0)
        return 0;
    if (s->count++ == 0 || strcmp(name, s->oldest) < 0)
        (void)snprintf(s->oldest, sizeof(s->oldest), "%s", name);
    if (strcmp(name, s->newest) > 0)
        (void)snprintf(s->newest, sizeof(s->newest), "%s", name);
    return 0;
}

bool folder__find_newest(const struct backup_folder *folder, char name_out[BACKUP_NAME_MAX],
                         uint64_t *time_s_out)
{
    struct survey s = {.folder = folder, .except = ""};

    if (folder->fs->ops->list(folder->fs, folder->dir, note_name, &s) != DKV_OK || s.count == 0)
        return false;
    memcpy(name_out, s.newest, BACKUP_NAME_MAX);
    *time_s_out = parse_time(s.newest + strlen(folder->prefix));
    return true;
}

struct latest {
    const struct backup_folder *folder;
    struct backup_entry *entry;
};

static int note_latest(void *ctx, const char *name)
{
    const struct latest *l = ctx;
    struct backup_entry entry;

    if (folder__parse_name(l->folder, name, &entry) && !entry.is_replaced &&
        (entry.time_s > l->entry->time_s ||
         (entry.time_s == l->entry->time_s && entry.revision > l->entry->revision)))
        *l->entry = entry;
    return 0;
}

bool folder__find_latest_of_any(const struct backup_folder *folder, struct backup_entry *entry_out)
{
    struct latest l = {.folder = folder, .entry = entry_out};

    *entry_out = (struct backup_entry){0};
    (void)folder->fs->ops->list(folder->fs, folder->dir, note_latest, &l);
    return entry_out->name[0] != '\0';
}

int folder__prune(const struct backup_folder *folder, const char *newest, uint32_t keep)
{
    struct fs *fs = folder->fs;

    dkv_assert(keep > 0);
    for (;;) {
        struct survey s = {.folder = folder, .except = newest};
        char path[2 * BACKUP_NAME_MAX];
        int status = fs->ops->list(fs, folder->dir, note_name, &s);

        if (status != DKV_OK || s.count < keep)
            return status;
        (void)snprintf(path, sizeof(path), "%s/%s", folder->dir, s.oldest);
        status = fs->ops->remove(fs, path);
        if (status != DKV_OK)
            return status;
    }
}

/* --- the files of a restore --- */

void folder__staged_path(uint64_t id, char path_out[STAGE_PATH_MAX])
{
    (void)snprintf(path_out, STAGE_PATH_MAX, STAGE_DIR "/%016llx.staged", (unsigned long long)id);
}

void folder__applied_path(uint64_t index, char path_out[STAGE_PATH_MAX])
{
    (void)snprintf(path_out, STAGE_PATH_MAX, STAGE_DIR "/%016llx.applied",
                   (unsigned long long)index);
}
