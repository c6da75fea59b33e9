#include "history/value.h"

#include "history/private.h"

int history_value_decompress(struct history *history, struct kv_decompressor *d, uint64_t revision,
                             struct kv_record *record)
{
    int status = kv_record_decompress(d, record);

    if (status != DKV_ECORRUPT)
        return status;
    /* The window must keep what is not visible yet.  The next read repeats a report that is lost. */
    if (revision <= history_visible(history))
        atomic_store(&history->corrupted, revision);
    return HISTORY_EFETCHING;
}
