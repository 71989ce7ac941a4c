#include "controller/recovery/refounding.h"
#include "tests/lib/c/test.h"

/* One of five controllers, of which nobody else answers. */
struct scene {
    struct refounding_peer peers[5];
    struct refounding_facts facts;
    struct refounding_decision said;
};

static void scene_init(struct scene *s, size_t others)
{
    *s = (struct scene){ .facts = { .phase = FOUNDING_STARTED,
                                    .has_metadata = true,
                                    .votes = true,
                                    .peers_n = others } };
    s->facts.peers = s->peers;
    for (size_t i = 0; i < others; i++)
        s->peers[i] =
            (struct refounding_peer){ .node_id = (int32_t)i + 2, .votes = true, .leader_id = -1 };
}

static enum refounding_verdict decide(struct scene *s)
{
    refounding_decide(&s->facts, &s->said);
    return s->said.verdict;
}

TEST(one_of_three_that_hears_nobody_founds_anew)
{
    struct scene s;
    scene_init(&s, 2);
    assert_int_equal(decide(&s), REFOUNDING_GOES);
}

TEST(with_one_that_answers_two_of_three_are_a_majority)
{
    struct scene s;
    scene_init(&s, 2);
    s.peers[1].has_answered = true;
    assert_int_equal(decide(&s), REFOUNDING_HAS_MAJORITY);
    assert_int_equal(s.said.peer, 1);
}

TEST(two_of_five_are_none_and_three_are)
{
    struct scene s;
    scene_init(&s, 4);
    s.peers[0].has_answered = true;
    assert_int_equal(decide(&s), REFOUNDING_GOES);
    s.peers[2].has_answered = true;
    assert_int_equal(decide(&s), REFOUNDING_HAS_MAJORITY);
}

/* As after a recovery from another folder: a minority of what this one knows, and the cluster all the same. */
TEST(nothing_is_founded_beside_a_leader)
{
    struct scene s;
    scene_init(&s, 4);
    s.peers[3].has_answered = true;
    s.peers[3].leader_id = 5;
    assert_int_equal(decide(&s), REFOUNDING_LED);
    assert_int_equal(s.said.peer, 3);
}

TEST(one_that_joined_later_than_this_folder_knows_may_vote)
{
    struct scene s;
    scene_init(&s, 2);
    s.peers[0].votes = s.peers[1].votes = false;
    assert_int_equal(decide(&s), REFOUNDING_ALONE);
    s.peers[1].has_answered = true;
    assert_int_equal(decide(&s), REFOUNDING_HAS_MAJORITY);
}

TEST(who_is_alone_has_nothing_to_recover)
{
    struct scene s;
    scene_init(&s, 0);
    assert_int_equal(decide(&s), REFOUNDING_ALONE);
}

TEST(what_was_begun_goes_on_whoever_answers)
{
    struct scene s;
    scene_init(&s, 2);
    s.facts.phase = FOUNDING_REFOUNDING;
    s.peers[0].has_answered = s.peers[1].has_answered = true;
    assert_int_equal(decide(&s), REFOUNDING_GOES_ON);
}

TEST(a_folder_without_metadata_founds_nothing)
{
    struct scene s;
    scene_init(&s, 2);
    s.facts.has_metadata = false;
    assert_int_equal(decide(&s), REFOUNDING_NO_METADATA);
    for (int phase = FOUNDING_EMPTY; phase < FOUNDING_STARTED; phase++) {
        s.facts.phase = (enum founding_phase)phase;
        assert_int_equal(decide(&s), REFOUNDING_NOT_FOUNDED);
    }
}
