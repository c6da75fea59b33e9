#include "api/hraftd/errors.h"

#include "api/rest/reply.h"
#include "base/status.h"

enum answer { ANSWER_UNLISTED, ANSWER_EMPTY_500, ANSWER_NATIVE };

static enum answer answer_for(int status)
{
    switch (status) {
    /* hraftd answers every failure with an empty 500. */
    case DKV_ENOENT:
    case DKV_EINVAL:
    case DKV_ENOTSUP:
    case DKV_ENOMEM:
    case DKV_ENOSPC:
    case DKV_ETOOBIG:
    case DKV_EIO:
    case DKV_ECORRUPT:
    case DKV_EUNAVAIL:
    case DKV_EUNCERTAIN:
    case DKV_ECANCELED:
    case DKV_EPERM:
    case DKV_ELOST:
    case REQUEST_EOUTDATED:
    case REQUEST_EFENCED:
    case REQUEST_EDEADLINES:
    case REQUEST_ERESTORING:
    case SERVICE_EAWAY:
    case HISTORY_ECOMPACTED:
    case HISTORY_EREPLACED:
    case HISTORY_EFETCHING:
    case SERVICE_EKEY_EMPTY:
    case SERVICE_EKEY_RESERVED:
    case SERVICE_EKEY_TOO_LONG:
    case SERVICE_EVALUE_TOO_LONG:
    case SERVICE_ETXN_TOO_LARGE:
    case SERVICE_ETOO_MANY_CHANGES:
        return ANSWER_EMPTY_500;
    /* These have no counterpart in hraftd. */
    case SERVICE_EUNAUTHENTICATED:
    case SERVICE_ETOKENS_BEHIND:
    case SERVICE_EFORBIDDEN:
    case SERVICE_ERATE_LIMITED:
    case SERVICE_ESTARTING:
    case SERVICE_EREBUILDING:
    case SERVICE_EGONE:
    case SERVICE_EKEY_REUSED:
    case SERVICE_ELOCK_HELD:
        return ANSWER_NATIVE;
    default:
        return ANSWER_UNLISTED;
    }
}

bool hraftd_knows_status(int status)
{
    return answer_for(status) != ANSWER_UNLISTED;
}

void hraftd_reply_status(struct call *call, int status)
{
    if (answer_for(status) == ANSWER_NATIVE)
        reply_status(call, status);
    else if (!call_retries(call, status))
        reply_empty(call, 500, 0);
}
