#include "readahead.h"

#include <assert.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "page.h"

enum {
    LARGE_FILE_BYTES = 512 << 20,
    SMALL_FILE_BYTES = 64 << 20,
    CALL_BYTES = 128 << 10, /* Linux may read no more for one call. */
    GAP_PAGES = 2           /* A leaf between two values is not worth a second request. */
};

enum {
    CHECK_US = 100,   /* A read of the disk takes about so long, or longer. */
    COLD_CALLS = 1024 /* So many needless calls cost about as much as one wait for the disk. */
};

static _Thread_local struct {
    uint64_t check_us;
    long disk_reads;
    unsigned cold_calls; /* that are left until the thread is warm */
} thread;

/* Not all file systems count their blocks, and an announced page causes no major fault. */
bool readahead_is_cold(void)
{
    uint64_t now_us = commit_times_now_us();
    struct rusage usage;

    if (now_us >= thread.check_us) {
        if (getrusage(RUSAGE_THREAD, &usage) != 0)
            return true;
        if (usage.ru_inblock + usage.ru_majflt != thread.disk_reads)
            thread.cold_calls = COLD_CALLS;
        thread.disk_reads = usage.ru_inblock + usage.ru_majflt;
        thread.check_us = now_us + CHECK_US;
    }
    return thread.cold_calls > 0;
}

static void turn_off_from(struct env *env, uint64_t file_bytes)
{
    if (!readahead_is_manual(env) && atomic_load(&env->file_bytes) >= file_bytes &&
        madvise((void *)(uintptr_t)env->base, env->map_bytes, MADV_RANDOM) == 0)
        atomic_store(&env->is_large, true);
}

void readahead_update(struct env *env)
{
    turn_off_from(env, LARGE_FILE_BYTES);
}

void readahead_fit(struct env *env, uint64_t overlay_max)
{
    turn_off_from(env, SMALL_FILE_BYTES + 4 * overlay_max);
}

void readahead_extent(const struct env *env, struct extent extent)
{
    uint64_t offset = extent.first * env->page_size;
    uint64_t bytes = (uint64_t)extent.count * env->page_size;
    mdb_filehandle_t fd;

    if (bytes == 0 || mdb_env_get_fd(env->mdb, &fd) != 0)
        return;
    if (thread.cold_calls > 0)
        thread.cold_calls--;
    for (uint64_t at = 0; at < bytes; at += CALL_BYTES)
        (void)posix_fadvise(fd, (off_t)(offset + at),
                            (off_t)(bytes - at < CALL_BYTES ? bytes - at : CALL_BYTES),
                            POSIX_FADV_WILLNEED);
}

/* A long write to pages that are not cached creates a large folio. When later commits replace single
 * pages of it, the kernel walks all its blocks, and counts them all as dirty. Reading ahead creates
 * small folios instead, but only up to the end of the file. */
void readahead_new_pages(const struct env *env, uint64_t leaf_bytes)
{
    uint64_t from = atomic_load(&env->file_bytes), reused = atomic_load(&env->free_bytes), to;
    mdb_filehandle_t fd;
    struct stat file;

    if (leaf_bytes < reused + CALL_BYTES || mdb_env_get_fd(env->mdb, &fd) != 0 ||
        fstat(fd, &file) != 0)
        return;
    to = MIN(from + leaf_bytes - reused, (uint64_t)file.st_blocks * 512);
    to -= to % env->page_size;
    if (to <= from || (to > (uint64_t)file.st_size && ftruncate(fd, (off_t)to) != 0))
        return;
    readahead_extent(
        env, (struct extent){from / env->page_size, (uint32_t)((to - from) / env->page_size)});
}

static bool extent_of(const struct page *page, uint32_t index, struct extent *extent_out)
{
    struct node node;
    uint32_t bytes;

    if (!page_node(page, index, &node) || (page->is_leaf && node.flags != NODE_OVERFLOW))
        return false;
    bytes = node.data_size < READAHEAD_HEAD_BYTES ? node.data_size : READAHEAD_HEAD_BYTES;
    if (page->is_leaf)
        *extent_out =
            (struct extent){load_u64(node.data), (bytes + PAGE_HEADER - 1) / page->size + 1};
    else
        *extent_out = (struct extent){node_child(&node), 1};
    return true;
}

void readahead_nodes(const struct env *env, const struct page *page, uint32_t from, uint32_t to)
{
    struct extent run = {0}, next;

    assert(from <= to);
    for (uint32_t i = from; i < to && i < page->count; i++) {
        if (!extent_of(page, i, &next))
            continue;
        if (run.count > 0 && next.first - (run.first + run.count) <= GAP_PAGES) {
            run.count = (uint32_t)(next.first - run.first) + next.count;
        } else {
            readahead_extent(env, run);
            run = next;
        }
    }
    readahead_extent(env, run);
}
