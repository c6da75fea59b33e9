/* The reader and the writer of large JSON agree with jansson.  The input is tried as a text, and as
 * the content of a string. */
#include "base/assert.h"
#include "json_oracle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_string(struct dkv_slice content)
{
    struct buf text = {0}, ours = {0};
    size_t stop = json_scan_decode_string(&ours, content, 0);
    json_t *theirs;

    buf_add_u8(&text, '"');
    buf_add(&text, content.data, content.len);
    buf_add_u8(&text, '"');
    dkv_assert(oracle_check_decoding((struct dkv_slice){text.data, text.len}) == NULL);
    /* Whatever follows, the part before the stop is a valid string with those bytes. */
    text.len = 1 + stop;
    buf_add_u8(&text, '"');
    theirs = json_loadb((const char *)text.data, text.len, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    dkv_assert(oracle_is_same_string(theirs, &ours));
    json_decref(theirs);
    buf_fini(&text);
    buf_fini(&ours);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct dkv_slice text = {data, size};

    if (size > JSON_LARGE_REST_BYTES_MAX)
        return 0;
    dkv_assert(oracle_check(text) == NULL);
    check_string(text);
    return 0;
}
