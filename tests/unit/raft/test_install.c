/* Snapshots, compaction, start, and the configuration through all of them. */
#include "raft/core.h"
#include "tests/unit/raft/lone.h"

#include <string.h>

static void with_entries(struct lone *l, uint32_t count) /* of term 1, durable, leader 2 */
{
    lone_new(l, 3);
    for (raft_index i = 0; i < count; i++)
        lone_append(l, 2, 1, i, i == 0 ? 0 : 1, 0, TERMS(1));
    lone_persist(l);
}

static void installed(struct lone *l, raft_index index)
{
    lone_do(l, (struct raft_event){.type = RAFT_SNAPSHOT_INSTALLED, .index = index});
}

static const struct raft_message *reply(const struct lone *l)
{
    return lone_sent(l, RAFT_MSG_APPEND_REPLY, 2);
}

static void test_r_s1_an_install_drops_a_log_that_lacks_or_contradicts_it(void **state)
{
    struct lone *l = *state;

    with_entries(l, 3);
    lone_snapshot(l, 2, 2, 10, 2); /* lacks it */
    assert_non_null(l->out.install);
    assert_int_equal(l->out.install->index, 10);
    assert_int_equal(l->s.last, 10);
    with_entries(l, 8);
    lone_snapshot(l, 2, 2, 5, 2); /* contradicts it: the suffix goes too */
    assert_non_null(l->out.install);
    assert_int_equal(l->s.last, 5);
    with_entries(l, 8);
    lone_snapshot(l, 2, 2, 5, 1); /* the log has it: no install, the suffix stays */
    assert_int_equal(l->rc, RAFT_ESTALE);
    assert_null(l->out.install);
    assert_int_equal(l->s.last, 8);
    assert_int_equal(l->out.commit, 5);
}

static void test_r_s1_a_snapshot_whose_terms_make_no_sense_is_refused(void **state)
{
    struct lone *l = *state;

    with_entries(l, 3);
    lone_heartbeat(l, 2, 1, 3, 0);
    lone_snapshot(l, 2, 2, 10, 0); /* of no term */
    assert_int_equal(l->rc, DKV_EINVAL);
    lone_snapshot(l, 2, 2, 10, 3); /* later than its sender's */
    assert_int_equal(l->rc, DKV_EINVAL);
    assert_null(l->out.install);
    lone_new(l, 3);
    lone_append(l, 2, 4, 0, 0, 1, TERMS(4));
    lone_snapshot(l, 2, 4, 2, 3); /* earlier than what is committed before it */
    assert_int_equal(l->rc, DKV_EINVAL);
    assert_int_equal(l->s.last, 1);
}

static void test_r_s2_a_snapshot_not_above_commit_is_ignored_but_acked(void **state)
{
    struct lone *l = *state;

    with_entries(l, 5);
    lone_heartbeat(l, 2, 1, 4, 0);
    lone_snapshot(l, 2, 1, 3, 1);
    assert_int_equal(l->rc, RAFT_ESTALE);
    assert_null(l->out.install);
    assert_true(reply(l) != NULL && reply(l)->index >= 4);
}

static void test_r_s4_a_snapshot_is_acked_only_when_installed(void **state)
{
    struct lone *l = *state;

    with_entries(l, 3);
    lone_snapshot(l, 2, 1, 10, 1);
    lone_persist(l);
    assert_null(reply(l));
    installed(l, 10);
    assert_int_equal(reply(l)->index, 10);
    assert_int_equal(l->s.applied, 10);
    assert_int_equal(l->s.durable, 10);
}

static void test_r_s9_appends_during_an_install_wait_for_it(void **state)
{
    struct lone *l = *state;

    with_entries(l, 3);
    lone_snapshot(l, 2, 1, 10, 1);
    lone_append(l, 2, 1, 10, 1, 12, TERMS(1, 1));
    assert_int_equal(l->s.last, 12);
    assert_int_equal(l->out.append_count, 0);
    assert_int_equal(l->out.apply_last, 0);
    installed(l, 10);
    assert_int_equal(l->out.append_first, 11);
    assert_int_equal(l->out.append_count, 2);
    assert_int_equal(l->out.apply_first, 11);
    assert_int_equal(l->out.apply_last, 12);
    lone_persist(l);
    assert_int_equal(reply(l)->index, 12);
}

static void test_r_s5_compaction_never_goes_back(void **state)
{
    struct lone *l = *state;
    struct raft_event event = {.type = RAFT_COMPACTED};

    with_entries(l, 5);
    lone_snapshot(l, 2, 2, 10, 2);
    installed(l, 10);
    event.compacted.index = 4; /* of the own snapshot that was slower */
    event.compacted.term = 1;
    lone_do(l, event);
    assert_int_equal(l->rc, DKV_OK);
    assert_int_equal(l->s.compacted, 10);
    event.compacted.index = 11; /* not applied */
    lone_do(l, event);
    assert_int_equal(l->rc, DKV_EINVAL);
}

static void test_r_s8_chunks_of_an_older_term_are_refused(void **state)
{
    struct lone *l = *state;
    struct raft_event event = {.type = RAFT_SNAPSHOT_CHUNK};

    with_entries(l, 1);
    lone_heartbeat(l, 3, 5, 0, 0);
    event.snapshot.from = 2;
    event.snapshot.term = 1;
    lone_do(l, event);
    assert_int_equal(l->rc, RAFT_ESTALE);
    assert_int_equal(reply(l)->term, 5);
}

static void test_r_s19_a_snapshot_of_an_earlier_leader_is_installed(void **state)
{
    struct lone *l = *state;

    with_entries(l, 1);
    lone_heartbeat(l, 3, 5, 0, 0);
    lone_persist(l);
    lone_snapshot(l, 2, 1, 10, 1);
    assert_non_null(l->out.install);
    installed(l, 10);
    assert_int_equal(l->s.leader, 3);
    assert_int_equal(lone_sent(l, RAFT_MSG_APPEND_REPLY, 3)->index, 10);
}

static void test_r_s19_a_sender_that_has_stepped_down_is_no_leader(void **state)
{
    struct lone *l = *state;

    with_entries(l, 1);
    assert_int_equal(l->s.leader, 2);
    lone_do(l, (struct raft_event){.type = RAFT_SNAPSHOT_CHUNK,
                                   .snapshot = {.from = 2, .term = 1, .has_stepped_down = true}});
    assert_int_equal(l->rc, RAFT_ESTALE);
    assert_int_equal(l->s.leader, 0);
}

static void test_r_s10_a_second_snapshot_waits_for_the_first(void **state)
{
    struct lone *l = *state;

    with_entries(l, 1);
    lone_snapshot(l, 2, 1, 10, 1);
    lone_snapshot(l, 2, 1, 20, 1);
    assert_int_equal(l->rc, RAFT_EBUSY);
    installed(l, 10);
    lone_snapshot(l, 2, 1, 20, 1);
    assert_int_equal(l->rc, DKV_OK);
    assert_int_equal(l->out.install->index, 20);
}

static void test_r_s15_chunks_keep_the_election_timer_alive(void **state)
{
    struct lone *l = *state;
    struct raft_event event = {.type = RAFT_SNAPSHOT_CHUNK};

    with_entries(l, 1);
    event.snapshot.from = 2;
    event.snapshot.term = 1;
    for (int i = 0; i < 10; i++) {
        lone_wait(l, T_US - 1);
        lone_do(l, event);
        assert_int_equal(l->out.role, RAFT_FOLLOWER);
        assert_non_null(lone_sent(l, RAFT_MSG_HEARTBEAT_REPLY, 2));
    }
}

/* It stores and acknowledges entries, and applies none before a snapshot has brought the state back. */
static void test_without_state_entries_are_acknowledged_and_not_applied(void **state)
{
    static const struct raft_run runs[] = {{6, 1}};
    struct lone *l = *state;

    lone_prepare(l, 3);
    l->start.hard = (struct raft_hard_state){.term = 1};
    l->start.snapshot_index = l->start.log_prev_index = l->start.applied_index = 5;
    l->start.snapshot_term = l->start.log_prev_term = 1;
    l->start.runs = runs;
    l->start.runs_count = 1;
    l->start.last_index = 10;
    l->start.lacks_state = true;
    lone_start(l);
    lone_append(l, 2, 1, 10, 1, 10, TERMS(1, 1));
    lone_persist(l);
    assert_int_equal(reply(l)->index, 12);
    assert_int_equal(l->out.commit, 10);
    assert_int_equal(l->out.apply_last, 0);
    lone_do(l, (struct raft_event){.type = RAFT_RESTORED, .index = 4}); /* 5 would be missing */
    assert_int_equal(l->rc, DKV_EINVAL);
    lone_do(l, (struct raft_event){.type = RAFT_RESTORED, .index = 11}); /* not committed */
    assert_int_equal(l->rc, DKV_EINVAL);
    lone_snapshot(l, 2, 1, 11, 1); /* which says that it is */
    assert_int_equal(l->rc, RAFT_ESTALE);
    assert_null(l->out.install);
    lone_do(l, (struct raft_event){.type = RAFT_RESTORED, .index = 11});
    assert_int_equal(l->rc, DKV_OK);
    assert_int_equal(l->s.applied, 11);
    lone_heartbeat(l, 2, 1, 12, 1);
    assert_int_equal(l->out.apply_last, 12);
}

/* To verify a file takes minutes; the leader may be gone by then. */
static void test_r_e16_a_complete_snapshot_is_no_word_from_the_leader(void **state)
{
    struct lone *l = *state;

    with_entries(l, 1);
    lone_timeout(l);
    assert_int_equal(l->out.role, RAFT_PRECANDIDATE);
    lone_snapshot(l, 2, 1, 10, 1);
    assert_non_null(l->out.install);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
    assert_int_equal(l->out.leader, 0);
    lone_receive(l, (struct raft_message){
                        .type = RAFT_MSG_VOTE, .from = 3, .term = 5, .index = 10, .log_term = 1});
    lone_persist(l);
    assert_int_equal(lone_sent(l, RAFT_MSG_VOTE_REPLY, 3)->flags, 0);
}

static void test_r_e16_who_installs_does_not_campaign_but_votes(void **state)
{
    struct lone *l = *state;

    with_entries(l, 1);
    lone_snapshot(l, 2, 1, 10, 1);
    lone_wait(l, 3 * T_US);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
    lone_receive(l, (struct raft_message){
                        .type = RAFT_MSG_VOTE, .from = 3, .term = 5, .index = 10, .log_term = 1});
    assert_true(l->out.hard_changed);
    assert_int_equal(l->out.append_count, 0);
    lone_persist(l);
    assert_non_null(lone_sent(l, RAFT_MSG_VOTE_REPLY, 3));
}

/* A leader whose log begins after 5, with a peer that has nothing. */
static void leader_with_compacted_log(struct lone *l)
{
    struct raft_event event = {.type = RAFT_COMPACTED, .compacted = {5, 1}};

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_propose(l, 5, 10);
    lone_persist(l);
    lone_ack(l, 2, 6);
    lone_apply_all(l);
    lone_do(l, event);
    assert_int_equal(l->rc, DKV_OK);
    lone_do(l, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = 3});
    assert_int_equal(l->s.peers[1].match, 1);
    lone_poll(l);
}

static void sent(struct lone *l, uint32_t type, raft_index index, bool ok)
{
    struct raft_event event = {.type = type};

    event.sent.peer = 3;
    event.sent.index = index;
    event.sent.ok = ok;
    lone_do(l, event);
}

static void test_r_s3_r_s11_r_s13_a_peer_behind_the_log_gets_a_snapshot(void **state)
{
    struct lone *l = *state;

    leader_with_compacted_log(l);
    assert_int_equal(l->s.peers[1].state, RAFT_PEER_SNAPSHOT);
    lone_timeout(l);
    sent(l, RAFT_SNAPSHOT_STARTED, 6, false);
    assert_int_equal(raft_retain_from(l->r), 7);
    sent(l, RAFT_SNAPSHOT_SENT, 6, false); /* failed: probed, later asked for again */
    assert_int_equal(l->out.want_snapshot_count, 0);
    lone_wait(l, T_US / 2);
    lone_ack(l, 2, 6);
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_HEARTBEAT_REPLY, .from = 3, .term = 1});
    assert_int_equal(l->out.want_snapshot_count, 0);
    lone_wait(l, T_US / 2);
    assert_int_equal(l->out.want_snapshot_count, 1);
    assert_int_equal(l->out.want_snapshot[0], 3);
    sent(l, RAFT_SNAPSHOT_SENT, 6, true); /* done: continued behind it */
    assert_int_equal(lone_sent(l, RAFT_MSG_APPEND, 3)->index, 6);
    leader_with_compacted_log(l);
    lone_ack(l, 3, 5); /* caught up by itself */
    assert_int_equal(l->out.snapshot_abort_count, 1);
    assert_int_equal(lone_sent(l, RAFT_MSG_APPEND, 3)->index, 5);
}

/* It has more than it knew to be committed when it first answered. */
static void test_who_has_the_beginning_of_the_log_needs_no_snapshot(void **state)
{
    struct lone *l = *state;

    lone_prepare(l, 3);
    l->start.snapshot_index = l->start.log_prev_index = l->start.applied_index = 10;
    l->start.last_index = 10;
    l->start.snapshot_term = l->start.log_prev_term = l->start.hard.term = 1;
    lone_start(l);
    lone_leader(l);
    lone_persist(l);
    lone_ack(l, 3, 7);
    assert_int_equal(l->s.peers[1].state, RAFT_PEER_PROBE);
    assert_int_equal(lone_sent(l, RAFT_MSG_APPEND, 3)->index, 10);
    lone_ack(l, 3, 11);
    assert_int_equal(l->s.peers[1].state, RAFT_PEER_REPLICATE);
    lone_ack(l, 2, 7);
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_APPEND_REPLY,
                                          .flags = RAFT_REJECT,
                                          .from = 2,
                                          .term = l->s.hard.term,
                                          .index = 10,
                                          .hint_index = 7,
                                          .log_term = 1});
    assert_int_equal(l->s.peers[0].state, RAFT_PEER_SNAPSHOT);
}

static void test_r_s12_sending_a_snapshot_stops_nothing_else(void **state)
{
    struct lone *l = *state;

    leader_with_compacted_log(l);
    lone_propose(l, 1, 10);
    assert_non_null(lone_sent(l, RAFT_MSG_APPEND, 2));
    lone_timeout(l);
    assert_non_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 3));
}

static void test_r_s16_start_with_snapshot_and_log_in_any_relation(void **state)
{
    struct lone *l = *state;
    static const struct raft_run runs[] = {{4, 1}};
    static const struct {
        raft_index snapshot, prev, last;
        int rc;
        raft_index compacted, end;
    } cases[] = {
        {0, 0, 0, DKV_OK, 0, 0},       /* nothing */
        {8, 3, 6, DKV_OK, 8, 8},       /* snapshot ahead of the log */
        {6, 3, 6, DKV_OK, 3, 6},       /* equal */
        {5, 3, 9, DKV_OK, 3, 9},       /* behind the log's end */
        {3, 3, 9, DKV_OK, 3, 9},       /* just before it */
        {8, 8, 8, DKV_OK, 8, 8},       /* only a snapshot */
        {2, 3, 9, DKV_ECORRUPT, 0, 0}, /* a gap */
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        lone_prepare(l, 3);
        l->start.hard.term = 1;
        l->start.snapshot_index = cases[i].snapshot;
        l->start.snapshot_term = cases[i].snapshot == 0 ? 0 : 1;
        l->start.applied_index = cases[i].snapshot;
        l->start.log_prev_index = cases[i].prev;
        l->start.log_prev_term = cases[i].prev == 0 ? 0 : 1;
        l->start.last_index = cases[i].last;
        l->start.runs = runs;
        l->start.runs_count = cases[i].last > cases[i].prev;
        lone_start(l);
        assert_int_equal(l->rc, cases[i].rc);
        if (l->rc == DKV_OK) {
            assert_int_equal(l->s.compacted, cases[i].compacted);
            assert_int_equal(l->s.last, cases[i].end);
            assert_int_equal(l->s.commit, cases[i].snapshot);
            lone_append(l, 2, 1, cases[i].end, cases[i].end == 0 ? 0 : 1, 0, TERMS(1));
            assert_int_equal(l->out.append_first, cases[i].end + 1);
        }
    }
}

static void test_start_reads_unapplied_entries_back_from_the_log(void **state)
{
    static const struct raft_run runs[] = {{1, 1}};
    struct raft_event event = {.type = RAFT_FETCHED};
    struct raft_entry e[2];
    struct lone *l = *state;

    lone_prepare(l, 3);
    l->start.hard.term = 1;
    l->start.last_index = 2;
    l->start.runs = runs;
    l->start.runs_count = 1;
    lone_start(l);
    lone_append(l, 2, 1, 2, 1, 2, NO_TERMS);
    assert_int_equal(l->out.want_fetch_count, 1);
    assert_int_equal(l->out.want_fetch[0].peer, 1);
    for (raft_index i = 0; i < 2; i++)
        e[i] = (struct raft_entry){i + 1, 1, RAFT_ENTRY_DATA, 3, l->payload->bytes, l->payload};
    event.fetched.peer = 1;
    event.fetched.first = 1;
    event.fetched.entries = e;
    event.fetched.count = 2;
    lone_do(l, event);
    assert_int_equal(l->out.apply_first, 1);
    assert_int_equal(l->out.apply_last, 2);
    assert_int_equal(raft_entry_at(l->r, 2)->index, 2);
    lone_apply(l);
    assert_null(raft_entry_at(l->r, 2));
}

static struct raft_members members_of(raft_id a, raft_id b)
{
    struct raft_members m = {.count = 0};

    raft_members_set(&m, a, RAFT_MEMBER_VOTER, "a", 1);
    raft_members_set(&m, b, RAFT_MEMBER_VOTER, "b", 1);
    return m;
}

static void test_r_m3_a_configuration_holds_from_append_and_is_rolled_back(void **state)
{
    static struct raft_members m;
    struct lone *l = *state;

    m = members_of(2, 4);
    with_entries(l, 2);
    lone_append_config(l, 1, 2, 1, &m);
    assert_true(l->out.members_changed);
    assert_int_equal(l->out.members_index, 3);
    assert_true(raft_members_equal(l->out.members, &m));
    assert_false(l->s.is_voter);
    assert_true(raft_members_equal(raft_members_at(l->r, 2), &l->members));
    lone_append(l, 3, 2, 2, 1, 0, TERMS(2)); /* replaced */
    assert_true(l->out.members_changed);
    assert_int_equal(l->out.members_index, 0);
    assert_true(raft_members_equal(l->out.members, &l->members));
    assert_true(l->s.is_voter);
}

static void test_r_m11_a_voter_of_the_committed_configuration_may_still_campaign(void **state)
{
    static struct raft_members m;
    struct lone *l = *state;

    m = members_of(2, 4);
    with_entries(l, 2);
    lone_append_config(l, 1, 2, 1, &m);
    lone_persist(l);
    lone_wait(l, 3 * T_US);
    assert_int_equal(l->out.role, RAFT_PRECANDIDATE);
    lone_heartbeat(l, 2, 1, 3, 0); /* committed: it is out */
    lone_wait(l, 3 * T_US);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
}

static void test_old_configurations_stay_encoded_until_they_are_needed(void **state)
{
    static struct raft_members m;
    struct lone *l = *state;
    unsigned decoded = 0;

    with_entries(l, 2);
    for (raft_index index = 3; index < 20; index++) {
        m = members_of(1, index);
        lone_append_config(l, 1, index - 1, 1, &m);
    }
    for (uint32_t i = 0; i < l->r->confs_count; i++)
        decoded += l->r->confs[i].members != NULL;
    assert_int_equal(decoded, 3);
    assert_non_null(raft_members_find(raft_members_at(l->r, 5), 5));
    lone_append(l, 3, 2, 10, 1, 0, TERMS(2));
    assert_int_equal(l->out.members_index, 10);
    assert_non_null(raft_members_find(l->out.members, 10));
}

static void test_r_s6_a_snapshot_has_the_configuration_of_its_index(void **state)
{
    static struct raft_members m;
    struct lone *l = *state;
    struct raft_event event = {.type = RAFT_COMPACTED, .compacted = {2, 1}};

    m = members_of(1, 4);
    with_entries(l, 2);
    lone_append_config(l, 1, 2, 1, &m);
    lone_append(l, 2, 1, 3, 1, 2, TERMS(1));
    lone_persist(l);
    lone_apply_all(l);
    assert_true(raft_members_equal(raft_members_at(l->r, 2), &l->members));
    assert_true(raft_members_equal(raft_members_at(l->r, 3), &m));
    lone_do(l, event);
    assert_int_equal(l->rc, DKV_OK);
    assert_true(raft_members_equal(raft_members_at(l->r, 2), &l->members));
    assert_true(raft_members_equal(l->out.members, &m));
}

static void test_r_s7_r_s14_an_install_brings_its_configuration(void **state)
{
    static struct raft_members m;
    struct lone *l = *state;

    with_entries(l, 2);
    m = l->members;
    lone_member(l, 1, RAFT_MEMBER_LEARNER);
    lone_snapshot(l, 2, 1, 10, 1);
    assert_true(raft_members_equal(l->out.members, &l->members));
    assert_false(l->s.is_voter);
    installed(l, 10);
    lone_append_config(l, 1, 10, 1, &m);
    assert_true(l->s.is_voter);
    lone_append(l, 3, 2, 10, 1, 0, TERMS(2)); /* rolled back to the snapshot's */
    assert_true(raft_members_equal(l->out.members, &l->members));
    assert_int_equal(l->out.members_index, 10);
}

static void test_r_m19_configurations_above_the_snapshot_are_found_at_start(void **state)
{
    static const struct raft_run runs[] = {{1, 1}};
    static struct raft_members m;
    struct raft_entry e = {.index = 2, .term = 1, .type = RAFT_ENTRY_CONFIG};
    uint8_t bytes[256];
    struct lone *l = *state;

    m = members_of(1, 2);
    raft_members_set(&m, 3, RAFT_MEMBER_OUTGOING, NULL, 0);
    e.len = (uint32_t)raft_members_encode(&m, bytes);
    e.data = bytes;
    lone_prepare(l, 3);
    l->start.hard.term = 1;
    l->start.last_index = 3;
    l->start.runs = runs;
    l->start.runs_count = 1;
    l->start.configs = &e;
    l->start.configs_count = 1;
    lone_start(l);
    assert_int_equal(l->rc, DKV_OK);
    assert_true(raft_members_is_joint(l->out.members));
    assert_int_equal(l->out.members_index, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LONE(test_r_s1_an_install_drops_a_log_that_lacks_or_contradicts_it),
        LONE(test_r_s1_a_snapshot_whose_terms_make_no_sense_is_refused),
        LONE(test_r_s2_a_snapshot_not_above_commit_is_ignored_but_acked),
        LONE(test_r_s4_a_snapshot_is_acked_only_when_installed),
        LONE(test_r_s9_appends_during_an_install_wait_for_it),
        LONE(test_r_s5_compaction_never_goes_back),
        LONE(test_r_s8_chunks_of_an_older_term_are_refused),
        LONE(test_r_s19_a_snapshot_of_an_earlier_leader_is_installed),
        LONE(test_r_s19_a_sender_that_has_stepped_down_is_no_leader),
        LONE(test_r_s10_a_second_snapshot_waits_for_the_first),
        LONE(test_r_s15_chunks_keep_the_election_timer_alive),
        LONE(test_without_state_entries_are_acknowledged_and_not_applied),
        LONE(test_r_e16_a_complete_snapshot_is_no_word_from_the_leader),
        LONE(test_r_e16_who_installs_does_not_campaign_but_votes),
        LONE(test_r_s3_r_s11_r_s13_a_peer_behind_the_log_gets_a_snapshot),
        LONE(test_who_has_the_beginning_of_the_log_needs_no_snapshot),
        LONE(test_r_s12_sending_a_snapshot_stops_nothing_else),
        LONE(test_r_s16_start_with_snapshot_and_log_in_any_relation),
        LONE(test_start_reads_unapplied_entries_back_from_the_log),
        LONE(test_r_m3_a_configuration_holds_from_append_and_is_rolled_back),
        LONE(test_r_m11_a_voter_of_the_committed_configuration_may_still_campaign),
        LONE(test_old_configurations_stay_encoded_until_they_are_needed),
        LONE(test_r_s6_a_snapshot_has_the_configuration_of_its_index),
        LONE(test_r_s7_r_s14_an_install_brings_its_configuration),
        LONE(test_r_m19_configurations_above_the_snapshot_are_found_at_start),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
