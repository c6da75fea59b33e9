#include "tests/unit/replica/witness.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log.h"
#include "base/mem.h"
#include "datadir/datadir.h"
#include "fs_mem_states.h"
#include "raft/core.h"
#include "replica/repair/state.h"
#include "same_state.h"

enum { ENTRIES_MAX = 4096, TERMS_MAX = 6, INCARNATION = 77, HALF_STARTS = 4 };

/* Keys that were seen. */
struct set {
    uint64_t *keys; /* 0: free */
    size_t count, cap;
};

/* What the node may have told others, as far as a start has to know it. */
struct promised {
    bool has_identity, has_log;
    struct raft_hard_state hard;
    raft_index durable;
    raft_term terms[ENTRIES_MAX]; /* Only those up to durable are promised. */
    raft_index replaced_by; /* a snapshot that is about to take the place of the log; 0: none */
};

struct witness {
    struct replicas *all, *lab; /* lab: where images are started */
    uint32_t node;
    unsigned most;
    struct promised promised;
    struct raft_hard_state hard_newest; /* written, or about to be */
    raft_term written[ENTRIES_MAX][TERMS_MAX];
    struct kv_state content[ENTRIES_MAX]; /* after each entry; index 0: not known */
    uint64_t marks;                       /* digest of what is promised */
    bool marks_changed;
    struct set images, starts;
    struct witness_counts counts;
    uint64_t changes;
    char complaint[400], first_bad[3000];
};

/* Answers whether it is new. */
static bool set_add(struct set *set, uint64_t key)
{
    struct set old = *set;

    key = key == 0 ? 1 : key;
    if (set->count * 2 >= set->cap) {
        *set = (struct set){.cap = old.cap == 0 ? 1024 : old.cap * 2};
        set->keys = xcalloc(set->cap, sizeof(set->keys[0]));
        for (size_t i = 0; i < old.cap; i++) {
            if (old.keys[i] != 0)
                (void)set_add(set, old.keys[i]);
        }
        free(old.keys);
    }
    for (size_t i = key % set->cap;; i = (i + 1) % set->cap) {
        if (set->keys[i] == key)
            return false;
        if (set->keys[i] == 0) {
            set->keys[i] = key;
            set->count++;
            return true;
        }
    }
}

/* --- what was written and what was promised --- */

static void note_written(struct witness *w, const struct raft *raft)
{
    for (raft_index index = raft->tail.last; index > raft->tail.base; index--) {
        raft_term term = raft_term_at(raft, index);
        int i = 0;

        assert_true(index < ENTRIES_MAX);
        while (i < TERMS_MAX && w->written[index][i] != 0 && w->written[index][i] != term)
            i++;
        assert_true(i < TERMS_MAX);
        w->written[index][i] = term;
    }
}

static void note_content(struct witness *w)
{
    for (uint32_t n = 0; n < w->all->count; n++) {
        const struct replica *r = w->all->nodes[n].replica;

        if (r == NULL)
            continue;
        note_written(w, r->raft);
        if (!r->raft->restoring && r->state.index < ENTRIES_MAX)
            w->content[r->state.index] = r->state;
    }
}

static void note_promised(struct witness *w)
{
    const struct replica *r = w->all->nodes[w->node].replica;
    struct promised *p = &w->promised;
    uint64_t before = w->marks;

    note_content(w);
    if (r != NULL) {
        const struct raft *raft = r->raft;

        w->hard_newest = raft->hard;
        p->hard = raft->hard_durable;
        p->replaced_by = raft->installing ? raft->install.index : 0;
        /* While a snapshot takes the place of the log, the old one is there, or all of the new one. */
        if (!raft->installing) {
            p->durable = raft->durable;
            /* An entry can become durable and be compacted before the disk changes again. */
            for (raft_index i = raft->tail.last; i > 0 && i >= raft->tail.base; i--)
                p->terms[i] = raft_term_at(raft, i);
        }
    }
    w->marks = p->durable * 1000003 + p->hard.term * 1009 + p->hard.vote * 101 +
               p->replaced_by * 7919 + p->has_log * 3u + p->has_identity;
    w->marks_changed = w->marks_changed || w->marks != before;
}

/* --- a start on an image --- */

static int start(struct witness *w, struct replicas *all, bool *is_own_out, struct dkv_error *err)
{
    struct datadir_identity identity = {.node_name = "n1",
                                        .cluster_name = "c",
                                        .members = "n1=127.0.0.1:9000",
                                        .incarnation = all == w->all ? INCARNATION : 1};
    struct host *node = &all->nodes[w->node];
    int status = datadir_identify(node->fs, "of the witness", &identity, err);

    if (status != DKV_OK)
        return status;
    *is_own_out = identity.incarnation == INCARNATION;
    if (all == w->all)
        w->promised.has_identity = true;
    node->has_log = identity.has_log;
    status = replicas_try_start(all, w->node, err);
    if (status != 0 || identity.has_log)
        return status;
    identity.has_log = true;
    return datadir_write_identity(node->fs, &identity);
}

/* What a node knows of itself when it has started. */
struct found {
    struct raft_hard_state hard;
    raft_index base, last;
    raft_term last_term;
    struct kv_state state;
};

static struct found look(const struct replicas *all, uint32_t n)
{
    const struct replica *r = all->nodes[n].replica;
    struct found found;

    memset(&found, 0, sizeof(found)); /* with its padding, for a comparison */
    found.hard = r->raft->hard;
    found.base = r->raft->tail.base;
    found.last = r->raft->tail.last;
    found.last_term = raft_term_at(r->raft, found.last);
    found.state = r->state;
    return found;
}

static const char *fault_of_vote(const struct witness *w, const struct found *f)
{
    const struct raft_hard_state *least = &w->promised.hard, *most = &w->hard_newest;

    if (f->hard.term < least->term ||
        (f->hard.term == least->term && least->vote != 0 && f->hard.vote != least->vote))
        return "the vote is older than what was promised";
    if (f->hard.term > most->term ||
        (f->hard.term == most->term && f->hard.vote != most->vote && f->hard.vote != 0))
        return "nobody had such a vote";
    return NULL;
}

static bool was_written(const struct witness *w, raft_index index, raft_term term)
{
    for (int i = 0; i < TERMS_MAX; i++) {
        if (w->written[index][i] == term)
            return true;
    }
    return false;
}

static const char *fault_of_log(const struct witness *w, const struct found *f,
                                const struct raft *raft)
{
    const struct promised *p = &w->promised;

    for (raft_index i = f->base + 1; i <= f->last; i++) {
        if (!was_written(w, i, raft_term_at(raft, i)))
            return "nobody has written such an entry";
    }
    if (p->replaced_by != 0 && f->base == p->replaced_by)
        return NULL;
    if (f->last < p->durable)
        return "the log ends before what was durable";
    for (raft_index i = f->base + 1; i <= p->durable; i++) {
        if (raft_term_at(raft, i) != p->terms[i])
            return "an entry that was durable is another one";
    }
    return NULL;
}

static const char *fault_of_content(struct witness *w, const struct found *f,
                                    const struct replica *r)
{
    const struct kv_state *known = &w->content[f->state.index];

    if (f->state.index < f->base && r->repair->content.index < f->base)
        return "the content is older than the log";
    if (f->state.index == 0 || known->index == 0)
        return NULL;
    w->counts.contents++;
    if (known->term != f->state.term || known->keys != f->state.keys ||
        memcmp(&known->digest, &f->state.digest, sizeof(known->digest)) != 0)
        return "the content is another one";
    return NULL;
}

static const char *fault_of(struct witness *w, const struct found *f, bool is_own)
{
    const struct replica *r = w->lab->nodes[w->node].replica;
    const char *fault = w->promised.has_identity && !is_own ? "the identity is gone" : NULL;

    if (wal_holes_count(r->wal) > 0)
        fault = "a crash is taken for damage";
    if (fault == NULL)
        fault = fault_of_vote(w, f);
    if (fault == NULL)
        fault = fault_of_log(w, f, r->raft);
    if (fault == NULL)
        fault = fault_of_content(w, f, r);
    return fault != NULL || w->complaint[0] == '\0' ? fault : w->complaint;
}

/* A start that says something is wrong takes a crash for damage. */
static void on_line(void *ctx, enum log_level level, const char *line)
{
    struct witness *w = ctx;

    (void)level;
    (void)snprintf(w->complaint, sizeof(w->complaint), "%s", line);
}

static void note_bad(struct witness *w, const char *when, const char *fault, const char *what)
{
    if (w->counts.bad++ > 0)
        return;
    (void)snprintf(
        w->first_bad, sizeof(w->first_bad),
        "change %llu of the disk, %s start: %s; promised: term %llu, vote %llu, entry %llu; %s",
        (unsigned long long)w->changes, when, fault, (unsigned long long)w->promised.hard.term,
        (unsigned long long)w->promised.hard.vote, (unsigned long long)w->promised.durable, what);
}

/* What storage outside of memory has when the power is back. */
static void set_storage(struct witness *w, struct host *node)
{
    fake_store_free(node->store);
    node->store =
        w->all->is_in_memory ? fake_store_new() : fake_store_copy(w->all->nodes[w->node].synced);
}

/* False if it is bad. */
static bool check_start(struct witness *w, struct fs *image, const char *when, const char *what,
                        struct found *found_out)
{
    struct host *node = &w->lab->nodes[w->node];
    struct dkv_error err = {.text = ""};
    const char *fault;
    bool is_own = true;

    node->fs = image;
    set_storage(w, node);
    w->complaint[0] = '\0';
    log_capture(on_line, w);
    if (start(w, w->lab, &is_own, &err) != DKV_OK) {
        log_capture(NULL, NULL);
        note_bad(w, when, err.text, what);
        return false;
    }
    log_capture(NULL, NULL);
    *found_out = look(w->lab, w->node);
    fault = fault_of(w, found_out, is_own);
    if (fault != NULL)
        note_bad(w, when, fault, what);
    return fault == NULL;
}

/* --- each change of the disk --- */

static void kill_if_up(struct witness *w)
{
    if (w->lab->nodes[w->node].replica != NULL)
        replicas_kill(w->lab, w->node);
}

/* The power goes again while the node starts.  Takes the image. */
static void check_half_a_start(struct witness *w, struct fs *image, const char *what)
{
    enum fs_mem_crash_mode mode = (enum fs_mem_crash_mode)(w->counts.starts % FS_MEM_CRASH_MODES);
    struct host *node = &w->lab->nodes[w->node];
    struct dkv_error err;
    struct found found;
    struct fs *left;
    bool is_own;

    node->fs = image;
    set_storage(w, node);
    fs_mem_power_off_at(image, 1 + w->counts.starts / HALF_STARTS % 40);
    log_capture(on_line, w);
    (void)start(w, w->lab, &is_own, &err);
    left = fs_mem_crash(image, mode, w->counts.starts);
    kill_if_up(w);
    (void)check_start(w, left, "another", what, &found);
    kill_if_up(w);
    image->ops->free(image);
    left->ops->free(left);
}

/* A node that is alone applies all of its log, and so has what its clients know.  Takes the image. */
static void check_life(struct witness *w, struct fs *image, const char *what)
{
    struct node_view view;
    struct found found;

    if (check_start(w, image, "one more", what, &found) && w->content[found.last].index != 0) {
        const struct kv_state *known = &w->content[found.last];

        (void)replicas_leader(w->lab);
        view = replicas_view(w->lab, w->node);
        w->counts.contents++;
        if (view.keys != known->keys ||
            memcmp(&view.digest, &known->digest, sizeof(known->digest)) != 0)
            note_bad(w, "one more", "the entries of the log are others", what);
    }
    kill_if_up(w);
    image->ops->free(image);
}

static bool is_same(const struct found *a, const struct found *b)
{
    return memcmp(&a->hard, &b->hard, sizeof(a->hard)) == 0 && a->base == b->base &&
           a->last == b->last && a->last_term == b->last_term &&
           kv_states_are_equal(&a->state, &b->state);
}

static void check_starts(struct witness *w, struct fs *image, const char *what)
{
    struct found first, second;
    struct fs *left;
    bool is_good;

    if (w->counts.starts % HALF_STARTS == 0)
        check_half_a_start(w, fs_mem_crash(image, FS_MEM_LOSE_ALL, 1), what);
    else if (w->all->count == 1 && w->counts.starts % HALF_STARTS == 1)
        check_life(w, fs_mem_crash(image, FS_MEM_LOSE_ALL, 1), what);
    is_good = check_start(w, image, "first", what, &first);
    left = fs_mem_crash(image, FS_MEM_LOSE_ALL, 1);
    kill_if_up(w);
    if (is_good && check_start(w, left, "second", what, &second) && !is_same(&first, &second))
        note_bad(w, "second", "it does not find what the first one has", what);
    kill_if_up(w);
    left->ops->free(left);
    w->lab->nodes[w->node].fs = NULL;
    w->counts.torn += is_good && first.hard.lost_term != w->promised.hard.lost_term;
}

static void check_state(void *ctx, struct fs *image, const char *what)
{
    struct witness *w = ctx;
    uint64_t digest = fs_mem_digest(image);

    w->counts.images += set_add(&w->images, digest);
    if (!set_add(&w->starts, digest ^ w->marks * 0x9e3779b97f4a7c15u)) {
        w->counts.equal++;
        return;
    }
    w->counts.starts++;
    check_starts(w, image, what);
}

static void on_change(void *ctx, const struct fs *fs, enum fs_mem_op op)
{
    struct witness *w = ctx;

    w->counts.ops[op]++;
    note_promised(w);
    if (w->changes++ % POINTS_STEP != 0)
        return;
    fs_mem_each_state(fs, !w->marks_changed, w->most, check_state, w);
    w->marks_changed = false;
}

/* --- the witness --- */

struct witness *witness_new(struct replicas *all, uint32_t n, unsigned most)
{
    struct witness *w = xcalloc(1, sizeof(*w));

    *w = (struct witness){.all = all, .node = n, .most = most, .marks_changed = true};
    w->lab = all->is_in_memory ? replicas_new_in_memory(all->count) : replicas_new(all->count);
    replicas_skip_checks(w->lab, CHECK_HISTORY); /* Its disks come from another world. */
    w->lab->segment_size = all->segment_size;
    for (uint32_t i = 0; i < all->count; i++)
        replicas_kill(w->lab, i);
    w->lab->nodes[n].fs->ops->free(w->lab->nodes[n].fs);
    fs_mem_watch(all->nodes[n].fs, on_change, w);
    (void)log_set_level(NULL, LOG_ERROR);
    return w;
}

void witness_free(struct witness *w)
{
    fs_mem_watch(w->all->nodes[w->node].fs, NULL, NULL);
    w->lab->nodes[w->node].fs = fs_mem_new();
    replicas_free(w->lab);
    free(w->images.keys);
    free(w->starts.keys);
    free(w);
}

void witness_start_node(struct witness *w)
{
    struct dkv_error err = {.text = ""};
    bool is_own;

    if (start(w, w->all, &is_own, &err) != DKV_OK)
        fail_msg("%s", err.text);
    w->promised.has_log = true;
}

const char *witness_first_bad(const struct witness *w)
{
    return w->first_bad;
}

const struct witness_counts *witness_counts(const struct witness *w)
{
    return &w->counts;
}
