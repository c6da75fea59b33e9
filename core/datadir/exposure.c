#include "datadir/exposure.h"

#include <string.h>

#include "base/assert.h"
#include "datadir/internal.h"

static const char *const LINES[] = {[EXPOSURE_NONE] = "closed\n",
                                    [EXPOSURE_NO_PORT] = "plain none\n",
                                    [EXPOSURE_LOOPBACK] = "plain loopback\n",
                                    [EXPOSURE_ONE_HOST] = "plain host\n",
                                    [EXPOSURE_ALL_ADDRESSES] = "plain all\n"};

int datadir_read_exposure(struct fs *fs, enum exposure *exposure_out)
{
    char text[32];
    int status = datadir__read_text(fs, "TRANSPORT", text, sizeof(text));

    if (status != DKV_OK)
        return status;
    for (size_t i = 0; i < sizeof(LINES) / sizeof(LINES[0]); i++) {
        if (strcmp(text, LINES[i]) == 0) {
            *exposure_out = (enum exposure)i;
            return DKV_OK;
        }
    }
    return DKV_ECORRUPT;
}

int datadir_write_exposure(struct fs *fs, enum exposure exposure)
{
    enum exposure old = EXPOSURE_NONE;
    int status;

    dkv_assert(exposure <= EXPOSURE_ALL_ADDRESSES);
    if (datadir_read_exposure(fs, &old) == DKV_OK && old == exposure)
        return DKV_OK;
    status = datadir__write_text(fs, "TRANSPORT", LINES[exposure]);
    /* On a full disk a stale file must not permit more than this start has used. */
    if (status != DKV_OK && old > exposure)
        (void)fs->ops->remove(fs, "TRANSPORT");
    return status;
}
