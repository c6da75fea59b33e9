/* Everything that a plugin may see, in one object, for check_abi.sh. */
#include "dkv/archive.h"
#include "dkv/storage.h"
#include "dkv/transport.h"

/* The numbers that the headers define without a type. */
enum dkv_abi_numbers {
    ABI_MAGIC = DKV_PLUGIN_MAGIC,
    ABI_MAJOR = DKV_ABI_MAJOR,
    ABI_WRAPS = DKV_PLUGIN_WRAPS,
    ABI_REQUIRED = DKV_OPTION_REQUIRED,
    ABI_SECRET = DKV_OPTION_SECRET,
    ABI_FOLDER = DKV_OPTION_FOLDER,
    ABI_OK = DKV_OK,
    ABI_PENDING = DKV_PENDING,
    ABI_DURABLE = DKV_CAP_DURABLE,
    ABI_SCAN = DKV_CAP_SCAN,
    ABI_ORDERED = DKV_CAP_ORDERED,
    ABI_SNAPSHOT = DKV_CAP_SNAPSHOT,
    ABI_ASYNC = DKV_CAP_ASYNC,
    ABI_SUMMARY = DKV_CAP_SUMMARY,
    ABI_ANEW = DKV_OPEN_ANEW,
    ABI_ENCRYPTED = DKV_CAP_ENCRYPTED,
    ABI_PEER_NAME = DKV_CAP_PEER_NAME,
    ABI_VERIFIED = DKV_PEER_VERIFIED
};

/* Requests and arguments that the tables name are reached from here. */
DKV_EXPORT int dkv_abi(const struct dkv_plugin *plugin, enum dkv_abi_numbers numbers,
                       enum dkv_status_code status, enum dkv_plugin_kind kind,
                       enum dkv_option_type type, enum dkv_log_level level,
                       enum dkv_mutation_kind mutation, enum dkv_role role);

int dkv_abi(const struct dkv_plugin *plugin, enum dkv_abi_numbers numbers,
            enum dkv_status_code status, enum dkv_plugin_kind kind, enum dkv_option_type type,
            enum dkv_log_level level, enum dkv_mutation_kind mutation, enum dkv_role role)
{
    return plugin != NULL && (int)numbers + (int)status + (int)kind + (int)type + (int)level +
                                     (int)mutation + (int)role !=
                                 0;
}
