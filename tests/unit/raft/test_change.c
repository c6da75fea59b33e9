/* Members that change: what the next configuration is, and what a leader and its followers do with it. */
#include "tests/unit/raft/lone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/raft/vectors.h"

/* --- configurations, by vectors --- */

static void add_ids(char *to, const struct raft_members *m, const char *name, uint8_t mask,
                    uint8_t flags)
{
    const char *gap = name;

    for (uint32_t i = 0; i < m->count; i++) {
        if ((m->member[i].flags & mask) != flags)
            continue;
        sprintf(to + strlen(to), "%s%d", gap, (int)m->member[i].id);
        gap = " ";
    }
    if (gap != name)
        strcat(to, ")");
}

static void describe(const struct raft_members *m, char *to)
{
    *to = '\0';
    add_ids(to, m, "voters=(", RAFT_MEMBER_VOTER, RAFT_MEMBER_VOTER);
    add_ids(to, m, "&&(", RAFT_MEMBER_OUTGOING, RAFT_MEMBER_OUTGOING);
    add_ids(to, m, " learners=(", 0xff, RAFT_MEMBER_LEARNER);
    add_ids(to, m, " learners_next=(", 0xff, RAFT_MEMBER_LEARNER | RAFT_MEMBER_OUTGOING);
}

/* False: refused. */
static bool follow_vector(struct raft_members *m, const char *command,
                          const struct raft_change *changes, uint32_t count)
{
    static struct raft_members next;
    bool is_joint = raft_members_is_joint(m);

    if (strncmp(command, "leave", 5) == 0) {
        if (!is_joint)
            return false;
        raft_members_leave(m, &next);
    } else if (is_joint || (*command == 'e' && m->count == 0)) {
        return false;
    } else if (*command == 'e') {
        if (raft_members_enter(m, changes, count, &next) != DKV_OK)
            return false;
    } else if (raft_members_change(m, changes, count, &next) != DKV_OK ||
               raft_members_is_joint(&next)) { /* etcd leaves that choice to its caller */
        return false;
    }
    assert_int_equal(raft_members_check(&next), DKV_OK);
    *m = next;
    return true;
}

static void add_changes(char *line, struct raft_change *changes, uint32_t *count)
{
    static const char letters[] = "vlru";

    for (char *word = strtok(line, " \n"); word != NULL; word = strtok(NULL, " \n")) {
        raft_id id = strtoul(word + 1, NULL, 10);

        if (id != 0) /* etcd ignores it, we refuse it */
            changes[(*count)++] =
                (struct raft_change){.id = id, .to = (uint32_t)(strchr(letters, *word) - letters)};
    }
}

static uint32_t check_vectors(FILE *f)
{
    static struct raft_members m;
    struct raft_change changes[32];
    char command[256], line[256], got[256];
    uint32_t done = 0, count = 0;

    m.count = 0;
    while (fgets(command, sizeof(command), f) != NULL) {
        bool is_taken;

        if (*command == '#' || *command == '\n')
            continue;
        for (count = 0; fgets(line, sizeof(line), f) != NULL && strcmp(line, "----\n") != 0;)
            add_changes(line, changes, &count);
        is_taken = follow_vector(&m, command, changes, count);
        assert_non_null(fgets(line, sizeof(line), f));
        describe(&m, got);
        line[strcspn(line, "\n")] = '\0';
        if (strstr(line, " autoleave") != NULL)
            *strstr(line, " autoleave") = '\0'; /* here it always ends by itself */
        if (strncmp(line, "voters=", 7) == 0)
            assert_string_equal(got, line);
        assert_int_equal(is_taken, strncmp(line, "voters=", 7) == 0);
        while (fgets(line, sizeof(line), f) != NULL && *line != '\n')
            continue;
        done++;
    }
    return done;
}

static void test_r_m6_changes_give_what_the_shared_vectors_say(void **state)
{
    static const char *const names[] = {"joint_autoleave",
                                        "joint_idempotency",
                                        "joint_learners_next",
                                        "joint_safety",
                                        "simple_idempotency",
                                        "simple_promote_demote",
                                        "simple_safety",
                                        "update",
                                        "zero"};
    uint32_t done = 0;

    (void)state;
    for (uint32_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        FILE *f = vectors_open("raft-confchange", names[i]);

        done += check_vectors(f);
        fclose(f);
    }
    assert_int_equal(done, 58);
}

static void test_r_m7_what_cannot_be_is_refused(void **state)
{
    struct raft_change change = {.id = 1, .to = RAFT_CHANGE_GONE};
    static struct raft_members m, next;
    static const uint8_t info[RAFT_MEMBER_INFO_MAX];

    (void)state;
    m.count = 0;
    raft_members_set(&m, 1, RAFT_MEMBER_VOTER, "one", 3);
    assert_int_equal(raft_members_change(&m, &change, 1, &next), DKV_EINVAL);
    change = (struct raft_change){.to = RAFT_CHANGE_VOTER};
    assert_int_equal(raft_members_change(&m, &change, 1, &next), DKV_EINVAL);
    change = (struct raft_change){.id = 2, .info = "", .info_len = RAFT_MEMBER_INFO_MAX + 1};
    assert_int_equal(raft_members_change(&m, &change, 1, &next), DKV_EINVAL);
    for (raft_id id = 2; id <= MEMBERS_MAX; id++)
        raft_members_set(&m, id, RAFT_MEMBER_LEARNER, NULL, 0);
    change = (struct raft_change){.id = MEMBERS_MAX + 1, .to = RAFT_CHANGE_LEARNER};
    assert_int_equal(raft_members_change(&m, &change, 1, &next), DKV_ETOOBIG);
    change = (struct raft_change){
        .id = 1, .to = RAFT_CHANGE_INFO, .info = info, .info_len = sizeof(info)};
    for (; raft_members_size(&m) + sizeof(info) <= RAFT_MEMBERS_BYTES_MAX; change.id++, m = next)
        assert_int_equal(raft_members_change(&m, &change, 1, &next), DKV_OK);
    assert_int_equal(raft_members_change(&m, &change, 1, &next), DKV_ETOOBIG);
}

/* --- a leader --- */

static const struct raft_change voter_4 = {.id = 4, .to = RAFT_CHANGE_VOTER};
static const struct raft_change gone_1 = {.id = 1, .to = RAFT_CHANGE_GONE};
static const struct raft_change gone_3 = {.id = 3, .to = RAFT_CHANGE_GONE};

/* The index of the entry, or the refusal. */
static int64_t change(struct lone *l, const struct raft_change *changes, uint32_t count)
{
    raft_index index = 0;
    struct raft_event event = {.type = RAFT_CHANGE,
                               .change = {.changes = changes, .count = count, .index_out = &index}};

    lone_do(l, event);
    return l->rc == DKV_OK ? (int64_t)index : l->rc;
}

static void ack_all(struct lone *l, raft_id first, raft_id last)
{
    lone_persist(l);
    for (raft_id id = first; id <= last; id++)
        lone_ack(l, id, l->s.last);
}

static void test_r_m1_a_new_leader_waits_for_an_entry_of_its_own(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    assert_int_equal(change(l, &voter_4, 1), RAFT_ENOTLEADER);
    lone_leader(l);
    assert_int_equal(change(l, &voter_4, 1), RAFT_EBUSY);
    lone_persist(l);
    lone_ack(l, 2, 1);
    assert_int_equal(change(l, &voter_4, 1), 2);
    assert_int_equal(l->out.members->count, 4);
}

/* What was applied says nothing: the log is what members are taken from. */
static void test_r_m18_a_change_needs_the_whole_log_and_not_its_state(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_append(l, 2, 1, 0, 0, 0, TERMS(1, 1));
    lone_persist(l);
    lone_leader(l);
    lone_persist(l);
    assert_int_equal(change(l, &voter_4, 1), RAFT_EBUSY);
    lone_ack(l, 2, 3);
    assert_int_equal(l->s.commit, 3);
    assert_int_equal(l->s.applied, 0);
    assert_int_equal(change(l, &voter_4, 1), 4);
}

static void test_r_m2_there_is_one_change_at_a_time(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    assert_int_equal(change(l, &voter_4, 1), 2);
    assert_int_equal(change(l, &gone_3, 1), RAFT_EBUSY);
    ack_all(l, 2, 3);
    assert_int_equal(change(l, &gone_3, 1), 3);
    lone_ack(l, 2, 3);
    lone_do(l, (struct raft_event){.type = RAFT_TRANSFER, .transfer.target = 2});
    assert_int_equal(change(l, &gone_3, 1), RAFT_EBUSY);
}

static void test_r_m16_what_is_so_already_changes_nothing(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    assert_int_equal(change(l, &voter_4, 1), 2);
    ack_all(l, 2, 4);
    assert_int_equal(change(l, &voter_4, 1), 2);
    assert_int_equal(l->s.last, 2);
    assert_int_equal(l->out.append_count, 0);
}

static void test_r_m4_r_m5_two_voters_change_by_way_of_both_majorities(void **state)
{
    const struct raft_change both[] = {voter_4, gone_3, {.id = 2, .to = RAFT_CHANGE_LEARNER}};
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    assert_int_equal(change(l, both, 3), 2);
    assert_true(raft_members_is_joint(l->out.members));
    lone_persist(l);
    lone_ack(l, 4, 2); /* 1 and 4 are the new ones */
    assert_int_equal(l->s.commit, 1);
    lone_ack(l, 2, 2);
    assert_int_equal(l->s.commit, 2);
    assert_int_equal(l->s.last, 3); /* the end of it, which nobody asked for */
    assert_false(raft_members_is_joint(l->out.members));
    assert_int_equal(l->out.members->count, 3);
    assert_int_equal(raft_members_find(l->out.members, 2)->flags, RAFT_MEMBER_LEARNER);
    assert_int_equal(change(l, &gone_1, 1), RAFT_EBUSY);
    ack_all(l, 4, 4);
    assert_int_equal(l->s.commit, 3);
}

static void test_r_m5_a_new_leader_ends_what_another_began(void **state)
{
    struct lone *l = *state;
    struct raft_members joint;

    lone_new(l, 3);
    joint = l->members;
    raft_members_set(&joint, 3, RAFT_MEMBER_OUTGOING, NULL, 0);
    raft_members_set(&joint, 2, RAFT_MEMBER_VOTER | RAFT_MEMBER_OUTGOING, NULL, 0);
    raft_members_set(&joint, 1, RAFT_MEMBER_VOTER | RAFT_MEMBER_OUTGOING, NULL, 0);
    lone_append_config(l, 1, 0, 0, &joint);
    lone_persist(l);
    lone_heartbeat(l, 2, 1, 1, 1);
    assert_int_equal(l->s.commit, 1);
    lone_leader(l);
    assert_int_equal(l->s.last, 2); /* not before its own entry is committed */
    ack_all(l, 2, 2);
    assert_int_equal(l->s.last, 3);
    assert_int_equal(l->out.members->count, 2);
}

static void test_r_m8_r_m9_a_leader_that_leaves_leads_until_another_can(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    assert_int_equal(change(l, &gone_1, 1), 2);
    lone_persist(l);
    lone_ack(l, 2, 2);
    assert_int_equal(l->s.commit, 1); /* it does not count itself */
    assert_int_equal(lone_propose(l, 1, 1), DKV_OK);
    lone_persist(l);
    lone_ack(l, 3, 2);
    assert_int_equal(l->s.commit, 2);
    assert_int_equal(l->out.role, RAFT_LEADER);
    assert_null(lone_sent(l, RAFT_MSG_TIMEOUT_NOW, 0));
    lone_ack(l, 2, 3);
    lone_ack(l, 3, 3);
    assert_non_null(lone_sent(l, RAFT_MSG_TIMEOUT_NOW, 2));
    /* It was not heard: there is another try. */
    lone_lead_for(l, 2 * T_US);
    assert_int_equal(l->out.role, RAFT_LEADER);
    assert_non_null(lone_sent(l, RAFT_MSG_TIMEOUT_NOW, 0));
}

static void test_r_m13_fewer_members_may_be_enough_for_what_waits(void **state)
{
    const struct raft_change gone_4 = {.id = 4, .to = RAFT_CHANGE_GONE};
    struct lone *l = *state;

    lone_new(l, 4);
    lone_leader_settled(l);
    lone_propose(l, 1, 1);
    lone_persist(l);
    lone_ack(l, 2, 2);
    assert_int_equal(l->s.commit, 1); /* 2 of 4 */
    assert_int_equal(change(l, &gone_4, 1), 3);
    assert_int_equal(l->s.commit, 2); /* 2 of 3 */
}

static void test_r_m14_a_new_member_gets_time_to_answer(void **state)
{
    const struct raft_change two[] = {voter_4, {.id = 5, .to = RAFT_CHANGE_VOTER}};
    struct lone *l = *state;

    lone_new(l, 2);
    lone_leader_settled(l);
    l->now_us += T_US / 2;
    lone_ack(l, 2, 1);
    assert_int_equal(change(l, two, 2), 2);
    lone_wait(l, 2 * raft_timeout_us(l->r) - T_US / 4);
    assert_int_equal(l->out.role, RAFT_LEADER);
    lone_wait(l, T_US / 2);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
}

static void test_r_m15_one_of_two_cannot_remove_the_other(void **state)
{
    const struct raft_change gone_2 = {.id = 2, .to = RAFT_CHANGE_GONE};
    struct lone *l = *state;

    /* The other is dead, and this one cannot even lead. */
    lone_new(l, 2);
    lone_precandidate(l);
    assert_int_equal(change(l, &gone_2, 1), RAFT_ENOTLEADER);
}

static void test_r_m17_an_address_changes_and_the_member_stays(void **state)
{
    const struct raft_change moved = {
        .id = 3, .to = RAFT_CHANGE_INFO, .info = "there", .info_len = 5};
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    assert_int_equal(change(l, &moved, 1), 2);
    assert_int_equal(l->s.peers[1].match, 1); /* its progress too */
    assert_memory_equal(raft_members_find(l->out.members, 3)->info, "there", 5);
    assert_int_equal(raft_members_find(l->out.members, 3)->flags, RAFT_MEMBER_VOTER);
}

static void test_who_leaves_while_it_gets_a_snapshot_gets_no_more_of_it(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_propose(l, 2, 10);
    lone_persist(l);
    lone_ack(l, 2, 3);
    lone_apply_all(l);
    lone_do(l, (struct raft_event){.type = RAFT_COMPACTED,
                                   .compacted = {.index = 3, .term = l->out.term}});
    lone_do(l, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = 3});
    assert_int_equal(l->out.want_snapshot_count, 1);
    assert_int_equal(change(l, &gone_3, 1), 4);
    assert_int_equal(l->out.snapshot_abort_count, 1);
    assert_int_equal(l->out.snapshot_abort[0], 3);
}

/* An operator has decided that; nobody else is asked. */
static void test_members_that_are_forced_are_in_force_at_once(void **state)
{
    struct lone *l = *state;
    struct raft_members alone = {.count = 0}, two;
    struct raft_run run = {.first = 1, .term = 3};

    assert_int_equal(raft_members_set(&alone, 1, RAFT_MEMBER_VOTER, NULL, 0), DKV_OK);
    two = alone;
    assert_int_equal(raft_members_set(&two, 2, RAFT_MEMBER_VOTER, NULL, 0), DKV_OK);
    for (int is_forced = 0; is_forced < 2; is_forced++) {
        lone_prepare(l, 3);
        l->start.hard = (struct raft_hard_state){.term = 4, .vote = 2};
        l->start.runs = &run;
        l->start.runs_count = 1;
        l->start.last_index = 5;
        l->start.forced_members = is_forced ? &alone : NULL;
        lone_start(l);
        assert_int_equal(l->rc, DKV_OK);
        assert_int_equal(l->out.members->count, is_forced ? 1 : 3);
        lone_persist(l);
        lone_timeout(l);
        lone_persist(l);
        lone_persist(l);
        assert_int_equal(l->out.role, is_forced ? RAFT_LEADER : RAFT_PRECANDIDATE);
        assert_int_equal(l->s.commit, is_forced ? 7 : 0);
    }
    assert_int_equal(raft_term_at(l->r, 6), 5); /* the entry with the members */
    lone_prepare(l, 3);
    l->start.forced_members = &two;
    lone_start(l);
    assert_int_equal(l->rc, DKV_EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_r_m6_changes_give_what_the_shared_vectors_say),
        cmocka_unit_test(test_r_m7_what_cannot_be_is_refused),
        LONE(test_r_m1_a_new_leader_waits_for_an_entry_of_its_own),
        LONE(test_r_m18_a_change_needs_the_whole_log_and_not_its_state),
        LONE(test_r_m2_there_is_one_change_at_a_time),
        LONE(test_r_m16_what_is_so_already_changes_nothing),
        LONE(test_r_m4_r_m5_two_voters_change_by_way_of_both_majorities),
        LONE(test_r_m5_a_new_leader_ends_what_another_began),
        LONE(test_r_m8_r_m9_a_leader_that_leaves_leads_until_another_can),
        LONE(test_r_m13_fewer_members_may_be_enough_for_what_waits),
        LONE(test_r_m14_a_new_member_gets_time_to_answer),
        LONE(test_r_m15_one_of_two_cannot_remove_the_other),
        LONE(test_r_m17_an_address_changes_and_the_member_stays),
        LONE(test_members_that_are_forced_are_in_force_at_once),
        LONE(test_who_leaves_while_it_gets_a_snapshot_gets_no_more_of_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
