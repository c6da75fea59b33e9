/* What a bucket answers. The first byte selects the meaning of the rest:
 *
 *   a page of a listing      It yields only valid names.
 *   u8 status | body         An error is never a success, and its text is printable.
 *   u8 encrypts | u8 offset | u8 flipped bits | u8 bytes to cut | content
 *                            The envelope of the content opens exactly if it is unchanged.
 *   u16 version | u16 cipher | u32 length | zstd frame
 *                            With valid checksums, it fails or has the length that it claims.
 *   an answer of STS, or of a container endpoint
 *                            Its credentials are complete and cannot break a header. */
#include "archive/s3/diagnose.h"
#include "archive/s3/listing.h"
#include "archive/s3/session.h"
#include "base/assert.h"
#include "base/status.h"
#include "base/codec.h"
#include "base/xxh3.h"
#include "archive/store/envelope.h"
#include "common/archive.h"
#include "input.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define NAME "timeline/log/object"

enum { FIELDS_BYTES = 8, LENGTH_OFFSET = 8, SALT_AND_KEY_CHECK_BYTES = 40 };

static bool check_name(void *ctx, const char *name, uint64_t size)
{
    (void)ctx;
    dkv_assert(archive_is_object_name(name));
    return size != 1;
}

static void try_listing(struct dkv_slice input)
{
    struct listing listing = {.prefix = "p/", .each = check_name, .token = "t"};
    struct dkv_error err = {0};

    if (listing_read_page(&listing, input, &err) == DKV_OK)
        dkv_assert(strcmp(listing.token, "t") != 0);
    else
        dkv_assert(err.status == DKV_EIO);
}

static void check_printable(const char *text)
{
    for (const char *c = text; *c != '\0'; c++)
        dkv_assert(*c >= ' ' && *c <= '~');
}

static void try_error(struct dkv_slice input)
{
    static const struct provider provider = {.kind = PROVIDER_STS, .scheme = "http"};
    static const struct location location = {.scheme = "http", .region = "us-east-1"};
    struct http_response response = {.status = 300 + input_byte(&input)};
    struct dkv_error err = {0};
    struct buf body = {0};
    bool is_transient;
    int status;

    buf_add(&body, input.data, input.len);
    response.body = (char *)body.data;
    response.len = body.len;
    status = diagnose_response(&response, &location, &is_transient, &err);
    dkv_assert(status != DKV_OK && (status != DKV_ENOENT || response.status == 404));
    check_printable(err.text);
    (void)diagnose_may_be_in_region(&response, location.region);
    status = diagnose_provider(&response, &provider, &is_transient, &err);
    dkv_assert(status == DKV_EPERM || status == DKV_EUNAVAIL);
    check_printable(err.text);
    buf_fini(&body);
}

static void try_damage(struct dkv_slice input)
{
    const struct envelope_keys keys = {.encrypts = input_byte(&input) % 2 == 1, .count = 1};
    uint8_t offset = input_byte(&input), flipped = input_byte(&input), cut = input_byte(&input);
    struct buf sealed = {0}, opened = {0};
    struct dkv_error err = {0};
    int status = envelope_seal(&keys, NAME, input, &sealed, &err);

    dkv_assert(status == DKV_OK);
    sealed.data[offset % sealed.len] ^= flipped;
    sealed.len -= cut < sealed.len ? cut : sealed.len;
    status = envelope_open(&keys, NAME, &sealed, &opened, &err);
    dkv_assert(status == (flipped == 0 && cut == 0 ? DKV_OK : DKV_ECORRUPT));
    dkv_assert(opened.len == (status == DKV_OK ? input.len : 0));
    dkv_assert(opened.len == 0 || memcmp(opened.data, input.data, input.len) == 0);
    buf_fini(&sealed);
    buf_fini(&opened);
}

static void try_frame(struct dkv_slice input)
{
    static const struct envelope_keys keys = {.count = 1};
    static const uint8_t zeros[SALT_AND_KEY_CHECK_BYTES];
    struct buf sealed = {0}, opened = {0};
    struct dkv_error err = {0};
    XXH128_canonical_t tag;
    uint64_t checksum;

    buf_add(&sealed, "DKVE", strlen("DKVE"));
    for (int i = 0; i < FIELDS_BYTES; i++)
        buf_add_u8(&sealed, input_byte(&input));
    buf_add_u32(&sealed, (uint32_t)input.len);
    buf_add(&sealed, zeros, sizeof(zeros));
    buf_add_u64(&sealed, XXH3_64bits(NAME, strlen(NAME)));
    checksum = XXH3_64bits(sealed.data, sealed.len);
    buf_add_u64(&sealed, checksum);
    buf_add(&sealed, input.data, input.len);
    XXH128_canonicalFromHash(&tag, XXH3_128bits_withSeed(input.data, input.len, checksum));
    buf_add(&sealed, tag.digest, sizeof(tag.digest));
    if (envelope_open(&keys, NAME, &sealed, &opened, &err) == DKV_OK)
        dkv_assert(opened.len == get_u32(sealed.data + LENGTH_OFFSET));
    else
        dkv_assert(opened.len == 0 && (err.status == DKV_ECORRUPT || err.status == DKV_ENOTSUP ||
                                       err.status == ARCHIVE_EKEY));
    buf_fini(&sealed);
    buf_fini(&opened);
}

static void check_credentials(const struct credentials *c)
{
    dkv_assert(c->key_id[0] != '\0' && c->secret[0] != '\0');
    dkv_assert(strpbrk(c->key_id, "\r\n") == NULL && strpbrk(c->token, "\r\n") == NULL);
}

static void try_sts(struct dkv_slice input)
{
    struct session session;

    if (session_parse_xml(input, &session))
        check_credentials(&session.credentials);
}

static void try_container(struct dkv_slice input)
{
    struct session session;

    if (session_parse_json(input, &session))
        check_credentials(&session.credentials);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const tries[])(struct dkv_slice) = {try_listing, try_error, try_damage,
                                                      try_frame,   try_sts,   try_container};
    struct dkv_slice input = {data, size};
    size_t kind = input_byte(&input) % (sizeof(tries) / sizeof(tries[0]));

    tries[kind](input);
    return 0;
}
