#include "kv/check.h"

#include "base/error.h"
#include "base/list.h"

static int add_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_check *check = container_of(read, struct kv_check, read.read);
    struct kv_record record;

    if (check->each != NULL && key.len > 0)
        check->each(check, key, value);
    if (key.len == 0 || !kv_space_is_replicated(*(const uint8_t *)key.data))
        return 0;
    check->status = kv_record_decode(value, &record);
    if (check->status == DKV_OK)
        check->status = kv_state_add(&check->sum, key, value);
    return check->status != DKV_OK;
}

void kv_check_begin(struct kv_check *check, struct dkv_snapshot *view,
                    const struct kv_state *expected)
{
    *check = (struct kv_check){
        .view = view, .expected = *expected, .read = {.read = {.emit = add_record}}};
}

static int compare(const struct kv_check *check, struct dkv_error *err)
{
    const struct kv_state *expected = &check->expected;

    if (check->sum.keys != expected->keys)
        return dkv_error_set(
            err, DKV_ECORRUPT, "the storage has %llu keys, and should have %llu at index %llu",
            (unsigned long long)check->sum.keys, (unsigned long long)expected->keys,
            (unsigned long long)expected->index);
    if (!kv_digest_equal(check->sum.digest, expected->digest))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "a key or a value is not what was written: the digest of index %llu "
                             "does not fit",
                             (unsigned long long)expected->index);
    if (!kv_state_has_counts(expected, &check->sum))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "the storage does not have the leases and receipts of index %llu",
                             (unsigned long long)expected->index);
    return DKV_OK;
}

int kv_check_step(struct kv_check *check, size_t bytes_max, struct dkv_error *err)
{
    int status;

    check->read.bytes_max = bytes_max;
    status = check->view->store->ops->snapshot_read(check->view, &check->read);
    if (status == DKV_PENDING)
        status = DKV_ENOTSUP;
    if (status == DKV_OK)
        status = check->status;
    if (status != DKV_OK)
        return dkv_error_set(err, status, "read the storage: %s", status_text(status));
    return check->read.end ? compare(check, err) : DKV_PENDING;
}
