#include "cli/etcd/file/hash.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "cli/exit.h"
#include "cli/term/term.h"

enum { PIECE_BYTES = 128 << 10 };

static bool read_piece(struct hash_check *check, uint64_t offset, size_t len, uint8_t *to)
{
    ssize_t got = pread(check->bolt->fd, to, len, (off_t)offset);

    if (got != (ssize_t)len)
        check->error = got < 0 ? errno : EIO;
    return check->error == 0;
}

static void *run(void *context)
{
    struct hash_check *check = context;
    uint64_t end = check->bolt->size - HASH_CHECK_BYTES;
    uint8_t *piece = xmalloc(PIECE_BYTES), hash[EVP_MAX_MD_SIZE];
    EVP_MD_CTX *sha256 = EVP_MD_CTX_new();
    bool is_good = sha256 != NULL && EVP_DigestInit_ex(sha256, EVP_sha256(), NULL) == 1;

    dkv_assert(is_good); /* It fails only where xmalloc would. */
    for (uint64_t offset = 0; offset < end && is_good; offset += PIECE_BYTES) {
        size_t len = min_u64(end - offset, PIECE_BYTES);

        is_good =
            read_piece(check, offset, len, piece) && EVP_DigestUpdate(sha256, piece, len) == 1;
    }
    check->matches = is_good && read_piece(check, end, HASH_CHECK_BYTES, piece) &&
                     EVP_DigestFinal_ex(sha256, hash, NULL) == 1 &&
                     memcmp(hash, piece, HASH_CHECK_BYTES) == 0;
    EVP_MD_CTX_free(sha256);
    free(piece);
    return NULL;
}

void hash_check_start(struct hash_check *check, const struct bolt *bolt)
{
    dkv_assert(bolt->size >= HASH_CHECK_BYTES);
    *check = (struct hash_check){.bolt = bolt};
    check->has_thread = pthread_create(&check->thread, NULL, run, check) == 0;
}

int hash_check_finish(struct hash_check *check)
{
    const char *name = check->bolt->name;

    if (check->has_thread)
        (void)pthread_join(check->thread, NULL);
    else
        (void)run(check);
    if (check->error != 0)
        return say_error(CTL_FAILED, "cannot read %s: %s", name, strerror(check->error));
    if (!check->matches)
        return say_error(
            CTL_FAILED, "%s is corrupted: its SHA-256 does not match; save or copy it again", name);
    return CTL_OK;
}
