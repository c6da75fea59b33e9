#include "archive_copies.h"

static struct replicas *other;

void swap_clusters(void)
{
    struct replicas *kept = all;

    all = other;
    other = kept;
    key_prefix = key_prefix[0] == 'k' ? "copy" : "key";
}

static void end_copy(void)
{
    if (other != NULL)
        replicas_free(other);
    other = NULL;
}

bool start_copy(enum copy_kind kind, void (*meanwhile)(void))
{
    uint32_t count = kind == CLONE || kind == HOT_COPY ? NODES : kind == RECOVERED_ALONE;
    struct host_copy copies[NODES];
    bool serves;

    end_copy();
    for (uint32_t n = 0; n < count; n++)
        replicas_save(all, n, &copies[n]);
    if (meanwhile != NULL)
        meanwhile();
    settings.may_be_copy = kind == HOT_COPY;
    if (count > 0)
        other = copy_nodes(copies, count);
    settings.may_be_copy = false;
    swap_clusters();
    if (count == 0) {
        settings.restore = ARCHIVE_RESTORE_IF_PRESENT;
        new_nodes();
        settings.restore = ARCHIVE_RESTORE_NO;
    }
    (void)replicas_leader(all);
    replicas_run(all, SECOND_US);
    serves = replicas_view(all, replicas_leader(all)).content == VIEW_CONTENT_THERE;
    swap_clusters();
    return serves;
}

int write_in_copy(unsigned count)
{
    struct request_flush request;
    int status;

    swap_clusters();
    (void)write_keys(count);
    status = flush(replicas_leader(all), &request);
    swap_clusters();
    return status;
}

static unsigned count_keys(const struct fake_store *content, const char *prefix)
{
    unsigned count = 0;

    for (size_t i = 0; i < content->count; i++) {
        const struct fake_pair *pair = &content->pairs[i];

        count += pair->key_len > strlen(prefix) && pair->key[0] == KV_SPACE_USER &&
                 memcmp(pair->key + 1, prefix, strlen(prefix)) == 0;
    }
    return count;
}

bool recovers(unsigned keys)
{
    struct archive_extraction x = {.goal = ARCHIVE_LATEST};
    struct fake_store *content = NULL;
    bool is_right = bucket_mem_extract(&bucket, &x, &content) == DKV_OK &&
                    count_keys(content, "key") >= keys && count_keys(content, "copy") == 0;

    if (content != NULL)
        fake_store_free(content);
    return is_right;
}

void assert_answers(enum archive_answer answer)
{
    replicas_run(all, 2 * SECOND_US);
    for (uint32_t n = 0; n < NODES; n++) {
        if (all->nodes[n].replica != NULL)
            assert_int_equal(replicas_view(all, n).archive.answer, answer);
    }
}

/* The steps are short enough for the leader to stay. */
void let_pass(uint64_t us)
{
    for (uint64_t end_us = all->now_us + us; all->now_us < end_us;) {
        replicas_set_clock(all, all->now_us + T_US / 2);
        replicas_settle(all);
    }
}

int copies_teardown(void **state)
{
    end_copy();
    return archive_teardown(state);
}
