/* Any bytes as the lines of revocations and clients.  What a node takes, it passes on unchanged. */
#include <stdlib.h>

#include "base/assert.h"
#include "trust/trust.h"

enum { NOW_S = 1800000000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_sentence(void *ctx, const char *sentence)
{
    (void)ctx;
    dkv_assert(strpbrk(sentence, "\n\t\033") == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct trust *first = trust_new(), *second = trust_new();
    struct buf sent = {0}, again = {0};
    struct trust_rows list = {0};

    (void)trust_import(first, (struct dkv_slice){data, size}, NOW_S);
    trust_import_record(first, (struct dkv_slice){data, size});
    dkv_assert(trust_get_status(first).is_recorded);
    (void)trust_export(first, (struct trust_position){0}, &sent);
    dkv_assert(trust_import(second, (struct dkv_slice){sent.data, sent.len}, NOW_S) == 0);
    (void)trust_export(second, (struct trust_position){0}, &again);
    dkv_assert(sent.len == again.len &&
               (sent.len == 0 || memcmp(sent.data, again.data, sent.len) == 0));
    trust_rows_add(&list, TRUST_CA, &(struct dkv_certificate){.not_after = INT64_MAX}, 0);
    trust_set_own(first, list);
    list = trust_report(first, NOW_S);
    trust_rows_warn(&list, "n1", check_sentence, NULL);
    free(list.rows);
    buf_fini(&sent);
    buf_fini(&again);
    trust_free(&first);
    trust_free(&second);
    return 0;
}
