/* Preloaded into a daemon, it simulates the platform that the words in SHIM name. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <openssl/evp.h>

#define REAL(function) (__extension__(__typeof__(&(function))) dlsym(RTLD_NEXT, #function))

static bool has(const char *word)
{
    const char *words = getenv("SHIM");

    return words != NULL && strstr(words, word) != NULL;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */

long sysconf(int name)
{
    if (name == _SC_PAGESIZE && has("pages-"))
        return has("pages-16k") ? 16384 : 65536;
    return REAL(sysconf)(name);
}

/* OpenZFS only makes the file longer, in zpl_fallocate_common(). */
int fallocate(int fd, int mode, off_t offset, off_t len)
{
    struct stat file;

    if (has("no-fallocate")) {
        errno = EOPNOTSUPP;
        return -1;
    }
    if (!has("sparse"))
        return REAL(fallocate)(fd, mode, offset, len);
    if (mode == 0 && fstat(fd, &file) == 0 && file.st_size < offset + len)
        return ftruncate(fd, offset + len);
    return 0;
}

/* Like musl's, it has no fallback. */
int posix_fallocate(int fd, off_t offset, off_t len)
{
    return fallocate(fd, 0, offset, len) == 0 ? 0 : errno;
}

int fstatfs(int fd, struct statfs *fs_out)
{
    int result = REAL(fstatfs)(fd, fs_out);

    if (has("zfs"))
        fs_out->f_type = 0x2fc12fc1;
    return result;
}

int statfs(const char *path, struct statfs *fs_out)
{
    const char *type = getenv("SHIM_FS_TYPE");
    int result = REAL(statfs)(path, fs_out);

    if (type != NULL)
        fs_out->f_type = strtol(type, NULL, 16);
    return result;
}

/* While the file SHIM_NEARLY_FULL exists, 4 MiB are free. */
static int resize_disk(int result, struct statvfs *disk)
{
    const char *path = getenv("SHIM_NEARLY_FULL");

    if (result == 0 && path != NULL && access(path, F_OK) == 0)
        disk->f_bavail = (4u << 20) / disk->f_frsize;
    if (has("no-size"))
        disk->f_blocks = disk->f_bfree = disk->f_bavail = 0;
    return result;
}

int statvfs(const char *path, struct statvfs *disk_out)
{
    return resize_disk(REAL(statvfs)(path, disk_out), disk_out);
}

int fstatvfs(int fd, struct statvfs *disk_out)
{
    return resize_disk(REAL(fstatvfs)(fd, disk_out), disk_out);
}

EVP_KEYMGMT *EVP_KEYMGMT_fetch(OSSL_LIB_CTX *context, const char *name, const char *properties)
{
    if (has("no-groups") || (has("fips") && name[0] == 'X'))
        return NULL;
    return REAL(EVP_KEYMGMT_fetch)(context, name, properties);
}

int EVP_Digest(const void *data, size_t len, unsigned char *digest_out, unsigned *len_out,
               const EVP_MD *type, ENGINE *engine)
{
    if (has("fips") && type == REAL(EVP_md5)())
        return 0;
    return REAL(EVP_Digest)(data, len, digest_out, len_out, type, engine);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
