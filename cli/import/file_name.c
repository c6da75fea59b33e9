#include "cli/import/file_name.h"

#include <string.h>
#include <strings.h>

static enum file_kind kind_of_suffix(const char *suffix, size_t len)
{
    static const struct {
        const char *suffix;
        enum file_kind kind;
    } kinds[] = {{"env", FILE_ENV},          {"properties", FILE_PROPERTIES},
                 {"csv", FILE_TABLE},        {"tsv", FILE_TABLE},
                 {"json", FILE_JSON},        {"jsonc", FILE_JSON},
                 {"jsonl", FILE_JSON},       {"ndjson", FILE_JSON},
                 {"conf", FILE_CONF},        {"toml", FILE_STRUCTURED},
                 {"yaml", FILE_STRUCTURED},  {"yml", FILE_STRUCTURED},
                 {"ini", FILE_STRUCTURED},   {"hcl", FILE_STRUCTURED},
                 {"tfvars", FILE_STRUCTURED}};

    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strlen(kinds[i].suffix) == len && strncasecmp(suffix, kinds[i].suffix, len) == 0)
            return kinds[i].kind;
    }
    return FILE_UNKNOWN;
}

enum file_kind import_kind_of_name(const char *path)
{
    enum file_kind last = FILE_UNKNOWN;
    const char *slash;

    if (path == NULL)
        return FILE_UNKNOWN;
    slash = strrchr(path, '/');
    for (const char *dot = strchr(slash != NULL ? slash : path, '.'); dot != NULL;
         dot = strchr(dot + 1, '.')) {
        enum file_kind kind = kind_of_suffix(dot + 1, strcspn(dot + 1, "."));

        last = kind != FILE_UNKNOWN ? kind : last;
    }
    return last;
}
