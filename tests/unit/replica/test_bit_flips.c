/* One bit of a small data directory is another one than was written, each of them in turn: whatever the node
 * had acknowledged is there when it starts, or it says that something is wrong.
 *
 * A node that is alone has all, or refuses to start until an operator lets it go on alone.
 * One of three always starts.  If it has less, it says
 * so, and for each such bit it is run with the others, who must give it back.
 *
 * BIT_FLIPS=all takes each bit where nothing was ever written, too; else it is one of 512. */
/*
 * It repeats one scenario for each crash point or flipped bit, so --ci leaves out the sanitizers.
 */
/* stages: gcc full:asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log.h"
#include "raft/core.h"
#include "replica/snapshot/state.h"
#include "tests/unit/replica/harm.h"

enum { SEGMENT = 64 << 10, FILES_MAX = 16, LINE = 64 };

enum outcome {
    WHOLE,    /* all is there */
    OLDER,    /* all is there, from the older snapshot and the log behind it */
    RECOVERS, /* something may be missing, and the others are told so */
    REFUSED,
    LOST, /* something is missing, and nobody says so */
    OUTCOMES
};

struct flips {
    struct replicas *lab;
    struct replicas *cluster;    /* that the node is one of; NULL: it is alone */
    const struct fs *disk;       /* as it was written */
    struct raft_hard_state hard; /* what has to be there */
    raft_index last;
    raft_term last_term;
    struct kv_state state; /* of the storage, once it has all */
    raft_index snapshot;   /* the newest */
    struct dkv_error err;
};

struct file_names {
    char paths[FILES_MAX][64];
    unsigned count;
    const char *folder;
};

static int note_name(void *ctx, const char *name)
{
    struct file_names *names = ctx;

    if (strstr(name, ".spare") == NULL && strstr(name, ".making") == NULL) {
        assert_true(names->count < FILES_MAX);
        (void)snprintf(names->paths[names->count++], sizeof(names->paths[0]), "%s/%.50s",
                       names->folder, name);
    }
    return 0;
}

static void drop_line(void *ctx, enum log_level level, const char *line)
{
    (void)ctx;
    (void)level;
    (void)line;
}

/* --- one start --- */

static bool has_all(const struct flips *f, const struct raft *raft)
{
    return raft->hard.term == f->hard.term && raft->hard.vote == f->hard.vote &&
           raft->tail.last == f->last && raft_term_at(raft, f->last) == f->last_term;
}

/* A node that is alone has its content when it leads. */
static bool has_content(struct flips *f)
{
    struct node_view view;

    if (f->lab->count > 1)
        return true;
    (void)replicas_leader(f->lab);
    view = replicas_view(f->lab, 0);
    return view.keys == f->state.keys &&
           memcmp(&view.digest, &f->state.digest, sizeof(view.digest)) == 0;
}

static enum outcome start(struct flips *f, struct fs *image, bool looks_at_content)
{
    struct host *node = &f->lab->nodes[0];
    enum outcome outcome = LOST;

    node->fs = image;
    f->err = (struct dkv_error){.text = ""};
    log_capture(drop_line, NULL);
    if (replicas_try_start(f->lab, 0, &f->err) != 0) {
        outcome = REFUSED;
    } else {
        const struct raft *raft = node->replica->raft;
        struct raft_status status;

        raft_status(raft, &status);
        if (replicas_view(f->lab, 0).damaged_entries > 0)
            outcome = f->cluster != NULL ? RECOVERS : has_content(f) ? WHOLE : LOST;
        else if (has_all(f, raft) && (!looks_at_content || has_content(f)))
            outcome = node->replica->snapshots->newest.index < f->snapshot ? OLDER : WHOLE;
        else if (f->lab->count > 1 && status.is_recovering)
            outcome = RECOVERS;
        replicas_kill(f->lab, 0);
    }
    log_capture(NULL, NULL);
    node->fs = NULL;
    return outcome;
}

static struct fs *flipped(const struct flips *f, const char *path, size_t bit)
{
    struct fs *image = fs_mem_crash(f->disk, FS_MEM_KEEP_ALL, 1);

    harm_flip(image, path, bit);
    return image;
}

static void go_on_alone(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)all;
    (void)n;
    config->alone_term = RAFT_NUMBER_MAX;
}

/* Each entry after the snapshot puts a key, and those before the corrupted one must stay. */
static void recover_alone(struct flips *f, struct fs *image)
{
    const char *named = strstr(f->err.text, "corrupted at entry ");

    assert_non_null(named);
    f->lab->nodes[0].fs = image;
    f->lab->adapt = go_on_alone;
    log_capture(drop_line, NULL);
    replicas_start(f->lab, 0);
    (void)replicas_leader(f->lab);
    assert_int_equal(f->state.keys - replicas_view(f->lab, 0).keys,
                     f->last + 1 - strtoull(named + strlen("corrupted at entry "), NULL, 10));
    replicas_kill(f->lab, 0);
    log_capture(NULL, NULL);
    f->lab->adapt = NULL;
    f->lab->nodes[0].fs = NULL;
}

static bool is_back(const struct flips *f)
{
    struct node_view view = replicas_view(f->cluster, 0);

    return !view.is_recovering && view.applied_index >= f->last && view.keys == f->state.keys &&
           memcmp(&view.digest, &f->state.digest, sizeof(view.digest)) == 0;
}

/* The other two begin with the same disks each time, so that they know nothing of earlier repairs. */
static void join(const struct flips *f, const char *path, size_t bit)
{
    struct replicas *all = f->cluster;
    struct fs *disks[3];

    for (uint32_t n = 0; n < 3; n++) {
        disks[n] = all->nodes[n].fs;
        all->nodes[n].fs =
            n == 0 ? flipped(f, path, bit) : fs_mem_crash(disks[n], FS_MEM_KEEP_ALL, 1);
        memset(all->nodes[n].remembers, 0, sizeof(all->nodes[n].remembers));
    }
    log_capture(drop_line, NULL);
    harm_start_all(all);
    for (uint64_t us = 0; !is_back(f); us += T_US) {
        if (us > HARM_SETTLE_US)
            fail_msg("%s, bit %zu: the node does not come back", path, bit);
        replicas_run(all, T_US);
    }
    harm_kill_all(all);
    log_capture(NULL, NULL);
    for (uint32_t n = 0; n < 3; n++)
        host_replace_disk(&all->nodes[n], disks[n]);
}

/* --- all of them --- */

static bool is_blank(const uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (bytes[i] != 0)
            return false;
    }
    return true;
}

static void flip_file(struct flips *f, const char *path, unsigned sums[OUTCOMES])
{
    bool takes_all = getenv("BIT_FLIPS") != NULL;
    unsigned counts[OUTCOMES] = {0}, number = 0;
    size_t len;
    const uint8_t *bytes = fs_mem_bytes((struct fs *)(uintptr_t)f->disk, path, &len);
    char first_refusal[300] = "";

    for (size_t bit = 0; bit < len * 8; bit++) {
        size_t line = bit / 8 / LINE * LINE;
        enum outcome outcome;
        struct fs *image;

        if (!takes_all && is_blank(bytes + line, len - line < LINE ? len - line : LINE))
            bit += LINE * 8 - 1 - (line / LINE) % 8;
        if (bit >= len * 8 || number++ % POINTS_STEP != 0)
            continue;
        image = flipped(f, path, bit);
        outcome = start(f, image, number % 16 == 1 || strstr(path, "snap/") != NULL);
        if (outcome == LOST)
            fail_msg("%s, bit %zu: something is lost, and nobody says so", path, bit);
        if (outcome == REFUSED && counts[REFUSED] == 0)
            (void)snprintf(first_refusal, sizeof(first_refusal), "; bit %zu: %.200s", bit,
                           f->err.text);
        if (outcome == RECOVERS || (outcome == OLDER && f->cluster != NULL && number % 64 == 1))
            join(f, path, bit);
        if (outcome == REFUSED && f->cluster == NULL)
            recover_alone(f, image);
        counts[outcome]++;
        sums[outcome]++;
        image->ops->free(image);
    }
    print_message(
        "# %s, %zu bytes: whole %u, with an older snapshot %u, recovers %u, refused %u%s\n", path,
        len, counts[WHOLE], counts[OLDER], counts[RECOVERS], counts[REFUSED], first_refusal);
}

static void begin(struct flips *f, struct replicas *all)
{
    const struct replica *r = all->nodes[0].replica;

    *f = (struct flips){.hard = r->raft->hard,
                        .last = r->raft->tail.last,
                        .last_term = raft_term_at(r->raft, r->raft->tail.last),
                        .state = r->state,
                        .snapshot = r->snapshots->newest.index};
    replicas_kill(all, 0);
    f->disk = all->nodes[0].fs;
    f->lab = replicas_new_in_memory(all->count);
    replicas_skip_checks(f->lab, CHECK_HISTORY); /* Its disks come from another world. */
    f->lab->segment_size = SEGMENT;
    for (uint32_t i = 0; i < all->count; i++)
        replicas_kill(f->lab, i);
    f->lab->nodes[0].fs->ops->free(f->lab->nodes[0].fs);
    f->lab->nodes[0].has_log = true;
}

static void end(struct flips *f)
{
    f->lab->nodes[0].fs = fs_mem_new();
    replicas_free(f->lab);
}

static void write_some(struct replicas *all)
{
    all->segment_size = SEGMENT;
    replicas_kill(all, 0);
    all->nodes[0].fs->ops->free(all->nodes[0].fs);
    all->nodes[0].fs = fs_mem_new();
    all->nodes[0].has_log = false;
    replicas_start(all, 0);
    for (int i = 0; i < 12; i++) {
        struct client_write w;
        char key[8];

        (void)snprintf(key, sizeof(key), "k%d", i);
        replicas_write(all, replicas_leader(all), &w, key, "a value of some length");
        replicas_run(all, T_US / 4);
        assert_answer(&w, DKV_OK);
    }
}

static void flip_all(struct flips *f, unsigned sums[OUTCOMES])
{
    struct fs *disk = (struct fs *)(uintptr_t)f->disk;
    struct file_names names = {.folder = "wal"};

    (void)disk->ops->list(disk, "wal", note_name, &names);
    names.folder = "snap";
    (void)disk->ops->list(disk, "snap", note_name, &names);
    for (unsigned i = 0; i < names.count; i++)
        flip_file(f, names.paths[i], sums);
}

static void test_alone_a_node_loses_nothing_without_a_word(void **state)
{
    unsigned sums[OUTCOMES] = {0};
    struct flips f;

    write_some(*state);
    begin(&f, *state);
    /* The last file of the log is a copy now, made by a start, with nothing behind it. */
    replicas_start(*state, 0);
    replicas_kill(*state, 0);
    flip_all(&f, sums);
    assert_true(sums[REFUSED] > 10 && sums[WHOLE] > 10 && sums[OLDER] > 10);
    end(&f);
    replicas_start(*state, 0);
}

static void test_one_of_three_is_repaired_without_a_hand(void **state)
{
    struct replicas *all = *state;
    unsigned sums[OUTCOMES] = {0};
    struct client_write w;
    struct flips f;

    write_some(all);
    /* Nothing on the disk says yet that this one was synced: damage looks like a torn end. */
    replicas_write(all, replicas_leader(all), &w, "last", "a value of some length");
    replicas_settle(all);
    assert_answer(&w, DKV_OK);
    begin(&f, all);
    harm_kill_all(all);
    replicas_skip_checks(all, CHECK_HISTORY); /* All disks go back in time for each bit. */
    f.cluster = all;
    flip_all(&f, sums);
    assert_true(sums[RECOVERS] > 10);
    assert_int_equal(sums[REFUSED], 0);
    end(&f);
    replicas_start(all, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ONE_IN_MEMORY(test_alone_a_node_loses_nothing_without_a_word),
        IN_MEMORY(test_one_of_three_is_repaired_without_a_hand),
    };

    (void)log_set_level(NULL, LOG_WARN);
    return cmocka_run_group_tests_name("bit flips", tests, NULL, NULL);
}
