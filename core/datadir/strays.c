#include "datadir/strays.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

static void copy_printable(char *to, size_t size, const char *name)
{
    (void)snprintf(to, size, "%s", name);
    text_make_utf8(to);
    for (; *to != '\0'; to++) {
        if ((unsigned char)*to < ' ' || *to == 0x7f)
            *to = '?';
    }
}

void datadir_strays_add(struct datadir_strays *strays, const char *name)
{
    char more[32] = "";

    if (strays->count == 0 || strcmp(name, strays->first) < 0)
        copy_printable(strays->first, sizeof(strays->first), name);
    if (strays->count > 0)
        (void)snprintf(more, sizeof(more), " and %zu more", strays->count);
    strays->count++;
    (void)snprintf(strays->text, sizeof(strays->text), "%s\"%s\"%s",
                   strays->first[0] == '.' ? "the hidden file " : "", strays->first, more);
}
