#include "listing.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/archive.h"

#define ROOT "/ListBucketResult"

struct page {
    const struct listing *listing;
    bool is_last, is_truncated, is_encoded;
    bool is_stopped, has_bad_entry;
    char token[XML_TEXT_SIZE];
    char key[XML_TEXT_SIZE];
    uint64_t size;
};

static void read_summary(void *ctx, const char *path, const char *text)
{
    struct page *p = ctx;

    if (strcmp(path, ROOT "/IsTruncated") == 0) {
        p->is_last = strcmp(text, "false") == 0;
        p->is_truncated = strcmp(text, "true") == 0;
    } else if (strcmp(path, ROOT "/EncodingType") == 0) {
        p->is_encoded = strcmp(text, "url") == 0;
    } else if (strcmp(path, ROOT "/NextContinuationToken") == 0) {
        snprintf(p->token, sizeof(p->token), "%s", text);
    }
}

/* %00 stays as it is, because it would end a foreign name at what may look like one of ours. */
static void decode_in_place(char *text)
{
    char *to = text;

    for (const char *c = text; *c != '\0'; c++) {
        if (c[0] == '%' && isxdigit((unsigned char)c[1]) && isxdigit((unsigned char)c[2]) &&
            strncmp(c, "%00", 3) != 0) {
            const char digits[] = {c[1], c[2], '\0'};

            *to++ = (char)strtol(digits, NULL, 16);
            c += 2;
        } else {
            *to++ = *c;
        }
    }
    *to = '\0';
}

static void report_entry(struct page *p)
{
    const struct listing *l = p->listing;
    size_t prefix_len = strlen(l->prefix);

    if (p->is_encoded)
        decode_in_place(p->key);
    if (p->key[0] == '\0' || strncmp(p->key, l->prefix, prefix_len) != 0)
        p->has_bad_entry = true;
    else if (!p->is_stopped && archive_is_object_name(p->key + prefix_len))
        p->is_stopped = !l->each(l->ctx, p->key + prefix_len, p->size);
    p->key[0] = '\0';
    p->size = 0;
}

static void read_entries(void *ctx, const char *path, const char *text)
{
    struct page *p = ctx;

    if (strcmp(path, ROOT "/Contents/Key") == 0)
        snprintf(p->key, sizeof(p->key), "%s", text);
    else if (strcmp(path, ROOT "/Contents/Size") == 0)
        p->size = strtoull(text, NULL, 10);
    else if (strcmp(path, ROOT "/Contents") == 0)
        report_entry(p);
}

int listing_read_page(struct listing *listing, struct dkv_slice body, struct dkv_error *err)
{
    struct page p = {.listing = listing};

    /* The entries need a second pass, because the encoding may be named after them. */
    if (!xml_read(body, read_summary, &p) || (!p.is_last && !p.is_truncated))
        return error_set(err, DKV_EIO,
                         "address: the answer is no complete S3 listing; check archive.endpoint");
    if (p.is_truncated && (p.token[0] == '\0' || strcmp(p.token, listing->token) == 0))
        return error_set(err, DKV_EIO, "server: a truncated listing has no new continuation token");
    if (!xml_read(body, read_entries, &p) || p.has_bad_entry)
        return error_set(err, DKV_EIO, "server: a listing has an entry outside of the prefix");
    snprintf(listing->token, sizeof(listing->token), "%s",
             p.is_last || p.is_stopped ? "" : p.token);
    return DKV_OK;
}
