#include "base/exit_codes.h"

#include "base/error.h"

int exit_code_of(int status)
{
    switch (status) {
    case DKV_OK:
        return EXIT_CODE_OK;
    case DKV_ENOENT: /* something that the configuration names: a plugin, a file, a host */
    case DKV_EINVAL:
    case DKV_ETOOBIG: /* the cluster's limits are above the storage's */
        return EXIT_CODE_CONFIG;
    case DKV_ENOTSUP: /* data of a newer version */
    case STATUS_EFOREIGN:
        return EXIT_CODE_DATA;
    case DKV_ECORRUPT:
    case ARCHIVE_EKEY:
        return EXIT_CODE_DAMAGE;
    case DKV_EUNAVAIL:
        return EXIT_CODE_UNAVAILABLE;
    case DKV_ENOMEM:
        return EXIT_CODE_LIMIT;
    case DKV_EPERM:
        return EXIT_CODE_PERMISSION;
    default:
        return EXIT_CODE_IO;
    }
}
