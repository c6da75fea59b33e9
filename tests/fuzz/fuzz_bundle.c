/* Any bytes as a bundle, also with the right checksum.  A refusal says why, and what is accepted can
 * be recorded by `dkvd --setup` and read again. */
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "setup/bundle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(const struct bundle *bundle)
{
    char *text = bundle_encode(bundle), *text_again;
    struct dkv_error err = {0};
    struct bundle again;

    dkv_assert(bundle_decode((struct dkv_slice){text, strlen(text)}, &again, &err) == DKV_OK);
    text_again = bundle_encode(&again);
    dkv_assert(strcmp(text, text_again) == 0);
    bundle_fini(&again);
    free(text_again);
    free(text);
}

static void check(const struct buf *bytes)
{
    struct dkv_error err = {0};
    struct bundle bundle;

    if (bundle_decode((struct dkv_slice){bytes->data, bytes->len}, &bundle, &err) == DKV_OK) {
        check_round_trip(&bundle);
        bundle_localize(&bundle, "/a \"b\"/etc", "/data", true);
        check_round_trip(&bundle);
    } else {
        dkv_assert(err.text[0] != '\0');
    }
    bundle_fini(&bundle);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct buf bytes = {0};

    buf_add(&bytes, data, size);
    check(&bytes);
    SHA256(data, size, digest);
    buf_add_text(&bytes, "sha256 ");
    for (size_t i = 0; i < sizeof(digest); i++)
        buf_addf(&bytes, "%02x", digest[i]);
    check(&bytes);
    buf_fini(&bytes);
    return 0;
}
