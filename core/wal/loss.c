/* What a start does about a loss that recovery has found.
 *
 * The vote file comes first: from then on every start knows that something is missing, whatever it finds of the
 * log.  Segments behind damage are renamed and not removed, because they may be the last copy of something. */
#include <stdio.h>
#include <stdlib.h>

#include "base/site.h"
#include "wal/internal.h"

void wal__note_loss(struct raft_hard_state *hard, raft_term term, raft_index index)
{
    if (term < hard->lost_term || (term == hard->lost_term && index <= hard->lost_index))
        return;
    hard->lost_term = term;
    hard->lost_index = index;
}

/* The newest first, so that a crash leaves no gap. */
static int set_aside(struct fs *fs, uint64_t first_seq)
{
    wal__names names;
    int status = wal__list_segments(fs, first_seq, &names);

    site_pass("loss.noted");
    for (size_t i = names.count; i > 0 && status == DKV_OK; i--) {
        char from[WAL__PATH_MAX], to[WAL__PATH_MAX];

        wal__segment_path(from, &names.at[i - 1]);
        names.at[i - 1].is_cut = true;
        wal__segment_path(to, &names.at[i - 1]);
        status = fs->ops->rename(fs, from, to);
        site_pass("loss.segment_set_aside");
        if (status == DKV_OK)
            status = fs->ops->sync_dir(fs, WAL__DIR);
    }
    free(names.at);
    return status;
}

int wal_undo_cut(struct fs *fs, raft_index cut_index)
{
    wal__names names;
    int status = wal__list_with_cut_files(fs, 0, cut_index, &names);

    for (size_t i = 0; i < names.count && status == DKV_OK; i++) {
        char from[WAL__PATH_MAX], to[WAL__PATH_MAX];

        if (!names.at[i].is_cut)
            continue;
        wal__segment_path(from, &names.at[i]);
        names.at[i].is_cut = false;
        wal__segment_path(to, &names.at[i]);
        status = fs->ops->rename(fs, from, to);
    }
    free(names.at);
    return status == DKV_OK ? fs->ops->sync_dir(fs, WAL__DIR) : status;
}

/* Both copies of the vote are written in any case, so that both are good after a start. */
int wal__write_loss(struct wal *w, const struct wal_recovery *recovery)
{
    struct fs *fs = w->config.env->fs;
    int status;

    w->vote.newest_seq = w->next_seq - 1;
    status = recovery->has_lost_vote
                 ? wal__vote_create(fs, &w->config.identity, &w->vote)
                 : wal__vote_write(&w->vote, &w->config.identity, &w->vote.hard);
    w->keeps_cut_files = w->vote.hard.cut_index != 0;
    if (status == DKV_OK && recovery->cut[0] != '\0')
        status = set_aside(fs, w->next_seq);
    if (status == DKV_OK && w->base_is_lost)
        status = wal__base_create(fs, &w->config.identity);
    return status;
}

/* --- when it is over --- */

struct remains {
    raft_index index;
    bool with_cut_files;
    struct buf paths; /* WAL__PATH_MAX bytes each */
};

static int note_remains(void *ctx, const char *name)
{
    struct remains *remains = ctx;
    char ending[8], path[WAL__PATH_MAX] = "";
    unsigned long long first, second;

    if (sscanf(name, "%16llx-%16llx.%7s", &first, &second, ending) != 3)
        return 0;
    if ((strcmp(ending, "entry") == 0 && first <= remains->index) ||
        (strcmp(ending, "cut") == 0 && remains->with_cut_files)) {
        snprintf(path, sizeof(path), WAL__DIR "/%.40s", name);
        buf_add(&remains->paths, path, sizeof(path));
    }
    return 0;
}

void wal__remove_remains(struct fs *fs, raft_index index, bool with_cut_files)
{
    struct remains remains = {.index = index, .with_cut_files = with_cut_files};

    (void)fs->ops->list(fs, WAL__DIR, note_remains, &remains);
    for (size_t at = 0; at < remains.paths.len; at += WAL__PATH_MAX)
        (void)fs->ops->remove(fs, (const char *)remains.paths.data + at);
    buf_fini(&remains.paths);
}
