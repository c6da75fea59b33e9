#include "replica/backup/folder.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"

#define DIGITS "0123456789"

enum { DAY_S = 24 * 60 * 60, TIME_TEXT = sizeof("20270131T235959Z"), REVISION_DIGITS_MAX = 19 };

/* --- times in names; the C library's calendar is not available to pure code --- */

static unsigned days_of_month(unsigned year, unsigned month)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    dkv_assert(month >= 1 && month <= 12);
    return days[month - 1] + (month == 2 && is_leap ? 1u : 0u);
}

static void next_month(unsigned *year, unsigned *month)
{
    *year += *month / 12;
    *month = *month % 12 + 1;
}

static void format_time(uint64_t time_s, char *to, size_t size)
{
    unsigned year = 1970, month = 1, second = (unsigned)(time_s % DAY_S);
    uint64_t day = time_s / DAY_S;

    for (; day >= days_of_month(year, month); next_month(&year, &month))
        day -= days_of_month(year, month);
    (void)snprintf(to, size, "%04u%02u%02uT%02u%02u%02uZ", year, month, (unsigned)day + 1,
                   second / 3600, second / 60 % 60, second % 60);
}

static uint64_t number_at(const char *text, size_t digits)
{
    uint64_t number = 0;

    for (size_t i = 0; i < digits; i++)
        number = number * 10 + (uint64_t)(text[i] - '0');
    return number;
}

static uint64_t parse_time(const char *text)
{
    uint64_t months = number_at(text, 4) * 12 + number_at(text + 4, 2);
    uint64_t day = number_at(text + 6, 2), days = day > 0 ? day - 1 : 0;

    for (unsigned year = 1970, month = 1; year * 12 + month < months; next_month(&year, &month))
        days += days_of_month(year, month);
    return days * DAY_S + number_at(text + 9, 2) * 3600 + number_at(text + 11, 2) * 60 +
           number_at(text + 13, 2);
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
    char time[64];

    format_time(info->time_s, time, sizeof(time));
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
