#include "base/mem.h"

#include <errno.h>
#include <malloc.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/minmax.h"

enum { MAPPED_BYTES = 32 << 20 /* the most that glibc takes */, KEPT_BYTES = 64 << 20 };

static _Noreturn void out_of_memory(size_t size)
{
    fprintf(stderr, "%s: out of memory (%zu bytes wanted)\n", program_invocation_short_name, size);
    abort();
}

void *xmalloc(size_t size)
{
    void *p = malloc(size == 0 ? 1 : size);

    if (p == NULL)
        out_of_memory(size);
    return p;
}

void *xcalloc(size_t count, size_t size)
{
    void *p = calloc(count == 0 ? 1 : count, size == 0 ? 1 : size);

    if (p == NULL)
        out_of_memory(size);
    return p;
}

void *xrealloc(void *old, size_t size)
{
    void *p = realloc(old, size == 0 ? 1 : size);

    if (p == NULL)
        out_of_memory(size);
    return p;
}

void *xreallocarray(void *old, size_t count, size_t size)
{
    size_t bytes;

    if (__builtin_mul_overflow(count, size, &bytes))
        out_of_memory(SIZE_MAX);
    return xrealloc(old, bytes);
}

char *xstrdup(const char *text)
{
    return xstrndup(text, strlen(text));
}

char *xstrndup(const char *text, size_t len)
{
    char *copy = xmalloc(len + 1);

    memcpy(copy, text, len);
    copy[len] = '\0';
    return copy;
}

void *mem_try(size_t size)
{
    return malloc(size == 0 ? 1 : size);
}

void mem_advise_huge(void *p, size_t size)
{
    enum { HUGE_BYTES = 2 << 20 };
    size_t head = -(uintptr_t)p % HUGE_BYTES;

    if (size >= head + HUGE_BYTES)
        (void)madvise((char *)p + head, (size - head) / HUGE_BYTES * HUGE_BYTES, MADV_HUGEPAGE);
}

void mem_free_secret(void *p, size_t size)
{
    if (p != NULL)
        explicit_bzero(p, size);
    free(p);
}

void mem_keep_freed(size_t block_bytes_max, size_t arenas_max)
{
#ifdef __GLIBC__
    enum { KEPT_BLOCKS = 8 };
    size_t block_bytes =
        block_bytes_max == 0 ? MAPPED_BYTES : min_u64(block_bytes_max, MAPPED_BYTES);

    (void)mallopt(M_MMAP_THRESHOLD, (int)block_bytes);
    (void)mallopt(M_TRIM_THRESHOLD, (int)min_u64(KEPT_BLOCKS * block_bytes, KEPT_BYTES));
    if (arenas_max != 0 && getenv("MALLOC_ARENA_MAX") == NULL)
        (void)mallopt(M_ARENA_MAX, (int)arenas_max);
#else
    (void)block_bytes_max, (void)arenas_max;
#endif
}
