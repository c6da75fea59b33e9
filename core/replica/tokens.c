/* What a replica does so that a token which was taken back changes nothing any more.  It knows no tokens, only the
 * revisions of their table. */
#include "replica/internal.h"

#include "base/mutant.h"

void replica_set_tokens_revision(struct replica *replica, uint64_t revision)
{
    if (revision == replica->tokens_revision)
        return;
    replica->tokens_revision = revision;
    replica->info_sent_to = 0; /* the leader hears it again */
    replica->needs_turn = true;
}

uint64_t replica_newest_tokens_revision(const struct replica *replica)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < replica->peers_count; i++) {
        if (replica->peers[i].tokens_revision > newest)
            newest = replica->peers[i].tokens_revision;
    }
    return newest;
}

/* Followers hear only the leader, and the leader may be unable to apply too. */
uint64_t replica__tokens_revision_to_tell(const struct replica *r)
{
    uint64_t newest =
        r->role == RAFT_LEADER && !MUTANT(420) ? replica_newest_tokens_revision(r) : 0;

    return newest > r->tokens_revision ? newest : r->tokens_revision;
}

void replica_set_tokens_floor(struct replica *replica, uint64_t revision)
{
    replica->needs_turn = replica->needs_turn || revision != replica->tokens_floor;
    replica->tokens_floor = revision;
}

int replica__judge_by_tokens(const struct replica *r, const struct request *request)
{
    if (request->tokens_revision == 0 || request->tokens_revision >= r->tokens_floor)
        return DKV_OK;
    return r->tokens_floor == REPLICA_TOKENS_UNSURE && !MUTANT(421) ? DKV_PENDING
                                                                    : REQUEST_EOUTDATED;
}

/* All wait for one, so that they keep their order. */
bool replica__writes_pass_tokens(struct replica *r)
{
    struct list *at = r->writes_new.next;

    while (r->tokens_floor != 0 && at != &r->writes_new) {
        struct request_write *write = container_of(at, struct request_write, head.link);
        int status = replica__judge_by_tokens(r, &write->head);

        at = at->next;
        if (status == DKV_PENDING)
            return false;
        if (status != DKV_OK && !MUTANT(422))
            replica__fail_write(r, write, status);
    }
    return true;
}
