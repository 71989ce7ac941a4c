/* ConsumerGroupHeartbeat, ConsumerGroupDescribe over the wire, and consumer groups whose members change from
 * one protocol to the other while they work. What is decided is tested in unit/broker/group. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/members_fixture.h"

#include "broker/broker.h"
#include "broker/group/coordinator.h"
#include "proto/gen/consumer_assignment.h"
#include "proto/gen/consumer_group_describe.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/consumer_value.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"

/* Version 1, the topic "t", nothing of its own; the assignment comes with its client. */
static const uint8_t subscription[] = "\0\1\0\0\0\1\0\1t\xff\xff\xff\xff\0\0\0\0";
static const uint8_t assigns_all[] =
    "\0\1\0\0\0\1\0\1t\0\0\0\4\0\0\0\0\0\0\0\1\0\0\0\2\0\0\0\3\xff\xff\xff\xff";

enum { NAMES = 10000 };

struct modern {
    struct kafka *k;
    const char *id, *instance, *pattern;
    int32_t epoch;
    int uses; /* partitions; it lets go of what it is told to at once */
    int32_t partitions[64];
    struct uuid topic_id;
    uint32_t names, name_bytes; /* of topics that do not exist: so many, so long */
    struct question x;          /* under way */
};

/* "0042", with as many digits as the member's names have. */
static struct string_array names_of(const struct modern *m, struct arena *a)
{
    struct slice *names = arena_array(a, m->names + 1, sizeof *names);
    names[0] = slice_of_text("t");
    for (uint32_t i = 1; i <= m->names; i++) {
        char *name = arena_alloc(a, m->name_bytes + 1);
        snprintf(name, m->name_bytes + 1, "%0*u", (int)m->name_bytes, i);
        names[i] = slice_of_text(name);
    }
    return (struct string_array){ names, m->names + 1, false };
}

static void beat_send(struct scene *s, struct modern *m, int32_t epoch)
{
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_topic_partitions uses = {
        m->topic_id, { m->partitions, (uint32_t)m->uses, false }
    };
    question_begin(&m->x, m->k, (size_t)s->coordinator - 1, API_CONSUMER_GROUP_HEARTBEAT, 1);
    consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text("g");
    q.member_id = slice_of_text(m->id);
    q.instance_id = slice_of_text(m->instance);
    q.member_epoch = epoch;
    q.subscribed_topic_regex = slice_of_text(m->pattern);
    q.topic_partitions.is_null = false;
    if (epoch == 0) {
        q.rebalance_timeout_ms = 60000;
        q.subscribed_topic_names = names_of(m, &m->x.arena);
    } else if (m->uses > 0) {
        q.topic_partitions.at = &uses;
        q.topic_partitions.n = 1;
    }
    consumer_group_heartbeat_request_encode(&m->x.w, 1, &q);
    question_send(&m->x, 20000);
}

static int beat_wait(struct modern *m)
{
    struct consumer_group_heartbeat_response a;
    question_wait(&m->x);
    assert_int_equal(m->x.result, STATUS_OK);
    consumer_group_heartbeat_response_decode(&m->x.body, 1, &m->x.arena, &a);
    if (a.error_code == 0) m->epoch = a.member_epoch;
    if (a.assignment != NULL) {
        m->uses = 0;
        if (a.assignment->topic_partitions.n > 0) {
            const struct int32_array *p = &a.assignment->topic_partitions.at[0].partitions;
            m->topic_id = a.assignment->topic_partitions.at[0].topic_id;
            for (; m->uses < (int)p->n; m->uses++) m->partitions[m->uses] = p->at[m->uses];
        }
    }
    int error = a.error_code;
    question_end(&m->x);
    return error;
}

static int beat(struct scene *s, struct modern *m, int32_t epoch)
{
    beat_send(s, m, epoch);
    return beat_wait(m);
}

static void modern_begin(struct scene *s, struct modern *m, const char *id)
{
    *m = (struct modern){ .k = kafka_new(s->f, id, (int[]){ 1, 2, 3, 0 }), .id = id };
}

/* "Stable/uniform/2/member_joined member=a": its state, its assignor, its members, and why it rebalanced
 * last, which nobody stores; "69": there is none of this protocol. */
static void assert_described(struct scene *s, struct kafka *k, const char *as)
{
    struct question x;
    struct consumer_group_describe_request q;
    struct consumer_group_describe_response a;
    struct slice id = slice_of_text("g");
    char seen[160], state[32], assignor[32], why[64];
    question_begin(&x, k, (size_t)s->coordinator - 1, API_CONSUMER_GROUP_DESCRIBE, 1);
    consumer_group_describe_request_init(&q);
    q.group_ids = (struct string_array){ &id, 1, false };
    consumer_group_describe_request_encode(&x.w, 1, &q);
    question_ask(&x);
    consumer_group_describe_response_decode(&x.body, 1, &x.arena, &a);
    const struct consumer_group_describe_group *g = &a.groups.at[0];
    slice_to_text(g->state, state, sizeof state);
    slice_to_text(g->assignor, assignor, sizeof assignor);
    slice_to_text(g->last_rebalance, why, sizeof why);
    if (g->error_code != 0)
        snprintf(seen, sizeof seen, "%d", g->error_code);
    else
        snprintf(seen, sizeof seen, "%s/%s/%u/%s", state, assignor, g->members.n, why);
    question_end(&x);
    assert_string_equal(seen, as);
}

TEST(a_consumer_has_its_partitions_with_the_first_answer_and_keeps_them)
{
    struct scene *s = *state;
    struct modern a;
    modern_begin(s, &a, "a");
    assert_int_equal(kafka_create_topic(a.k, "t", 4, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_int_equal(beat(s, &a, 5), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    assert_int_equal(a.uses, 4);
    assert_described(s, a.k, "Stable/uniform/1/member_joined member=a");
    flotilla_kill(s->f, BROKER(s->coordinator), SIM_KILL);
    find_coordinator(s);
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_NONE);
    assert_described(s, a.k, "Stable/uniform/1/");
    assert_int_equal(beat(s, &a, -1), KAFKA_NONE);
    assert_described(s, a.k, "Empty/uniform/0/");
    kafka_free(a.k);
}

/* A classic one comes while the last modern one leaves. Java's consumer knows REBALANCE_IN_PROGRESS as no answer to
 * a heartbeat of the new protocol: it could never subscribe again. */
TEST(who_leaves_as_a_classic_member_comes_hears_nothing_that_ends_it)
{
    struct scene *s = *state;
    struct modern a;
    struct consumer *b = member_new(s, "b");
    modern_begin(s, &a, "a");
    b->subscription = slice_of(subscription, sizeof subscription - 1);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    join_send(s, b, 9); /* gets its id */
    assert_int_equal(join_wait(b), KAFKA_MEMBER_ID_REQUIRED);
    beat_send(s, &a, -1);
    join_send(s, b, 9);
    int error = beat_wait(&a);
    assert_true(error == KAFKA_NONE || error == KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_not_equal(join_wait(b), -1);
    member_free(b);
    kafka_free(a.k);
}

/* A laptop that was closed for a minute. Java's consumer takes "no such consumer group" for the end; as a member
 * that is unknown it comes again. */
TEST(who_slept_is_unknown_also_where_nobody_has_committed)
{
    struct scene *s = *state;
    struct modern a;
    modern_begin(s, &a, "a");
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    flotilla_run(s->f, 90000);
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    assert_int_equal(beat(s, &a, -1), KAFKA_NONE);
    flotilla_run(s->f, 700000);
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_GROUP_ID_NOT_FOUND);
    kafka_free(a.k);
}

TEST(a_coordinator_that_hears_nobody_describes_no_consumer_group)
{
    struct scene *s = *state;
    struct modern a;
    modern_begin(s, &a, "a");
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    assert_described(s, a.k, "Stable/uniform/1/member_joined member=a");
    cut_off_coordinator(s);
    assert_described(s, a.k, "16"); /* NOT_COORDINATOR */
    sim_heal_all(flotilla_sim(s->f));
    kafka_free(a.k);
}

static uint32_t partitions_of(const struct consumer *m)
{
    struct consumer_assignment x;
    struct arena a;
    struct reader rd = reader_of(slice_of(m->assigned, m->assigned_n));
    arena_init(&a, MIB(1));
    consumer_assignment_decode(&rd, 0, &a, &x);
    assert_int_equal(reader_done(&rd), STATUS_OK);
    uint32_t n = x.topics.n > 0 ? x.topics.at[0].partitions.n : 0;
    arena_close(&a);
    return n;
}

static void come_again(struct scene *s, struct consumer *m)
{
    assert_int_equal(heartbeat(s, m, 4), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
}

/* Of partition 0 of "t". */
static int commit_as(struct scene *s, struct kafka *k, const char *id, int32_t epoch,
                     int64_t offset)
{
    struct question x;
    struct offset_commit_request q;
    struct offset_commit_response a;
    struct offset_commit_topic topic;
    struct offset_commit_partition part;
    question_begin(&x, k, (size_t)s->coordinator - 1, API_OFFSET_COMMIT, 9);
    offset_commit_request_init(&q);
    offset_commit_topic_init(&topic);
    offset_commit_partition_init(&part);
    q.group_id = slice_of_text("g");
    q.member_id = slice_of_text(id);
    q.generation_id_or_member_epoch = epoch;
    q.topics = (struct offset_commit_topic_array){ .at = &topic, .n = 1 };
    topic.name = slice_of_text("t");
    topic.partitions = (struct offset_commit_partition_array){ .at = &part, .n = 1 };
    part.committed_offset = offset;
    part.committed_metadata = slice_of_text("");
    offset_commit_request_encode(&x.w, 9, &q);
    question_ask(&x);
    offset_commit_response_decode(&x.body, 9, &x.arena, &a);
    int error = a.topics.at[0].partitions.at[0].error_code;
    question_end(&x);
    return error;
}

static int commit(struct scene *s, const struct consumer *m, int64_t offset)
{
    return commit_as(s, m->k, m->id, m->generation, offset);
}

/* Asked for by a member, or by a tool (NULL, -1). Offset of the same partition; -1: none, or an error. */
static int fetch_as(struct scene *s, struct kafka *k, const char *id, int32_t epoch,
                    int64_t *offset)
{
    struct question x;
    struct offset_fetch_request q;
    struct offset_fetch_response a;
    struct offset_fetch_topic t;
    struct offset_fetch_group g;
    int32_t partition = 0;
    question_begin(&x, k, (size_t)s->coordinator - 1, API_OFFSET_FETCH, 9);
    offset_fetch_request_init(&q);
    offset_fetch_topic_init(&t);
    offset_fetch_group_init(&g);
    t.name = slice_of_text("t");
    t.partition_indexes = (struct int32_array){ .at = &partition, .n = 1 };
    g.group_id = slice_of_text("g");
    g.member_id = slice_of_text(id);
    g.member_epoch = epoch;
    g.topics = (struct offset_fetch_topic_array){ .at = &t, .n = 1 };
    q.groups = (struct offset_fetch_group_array){ .at = &g, .n = 1 };
    offset_fetch_request_encode(&x.w, 9, &q);
    question_ask(&x);
    offset_fetch_response_decode(&x.body, 9, &x.arena, &a);
    int error = a.groups.at[0].error_code;
    *offset = error != 0 ? -1 : a.groups.at[0].topics.at[0].partitions.at[0].committed_offset;
    question_end(&x);
    return error;
}

static int64_t committed(struct scene *s, struct kafka *k)
{
    int64_t offset;
    assert_int_equal(fetch_as(s, k, NULL, -1, &offset), KAFKA_NONE);
    return offset;
}

TEST(who_is_no_member_hears_so_when_it_asks_for_offsets)
{
    struct scene *s = *state;
    struct modern a;
    int64_t offset;
    modern_begin(s, &a, "a");
    assert_int_equal(kafka_create_topic(a.k, "t", 4, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    assert_int_equal(commit_as(s, a.k, "a", a.epoch, 7), KAFKA_NONE);
    assert_int_equal(fetch_as(s, a.k, "a", a.epoch, &offset), KAFKA_NONE);
    assert_int_equal(offset, 7);
    assert_int_equal(fetch_as(s, a.k, "a", a.epoch + 1, &offset), KAFKA_STALE_MEMBER_EPOCH);
    assert_int_equal(fetch_as(s, a.k, "b", 1, &offset), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(fetch_as(s, a.k, "", -1, &offset), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(beat(s, &a, -1), KAFKA_NONE); /* nobody is left */
    assert_int_equal(fetch_as(s, a.k, "a", a.epoch, &offset), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(committed(s, a.k), 7);
    kafka_free(a.k);
}

TEST(clients_change_to_the_new_protocol_and_back_one_by_one)
{
    struct scene *s = *state;
    struct consumer *old = member_new(s, "old");
    struct modern a;
    modern_begin(s, &a, "a");
    assert_int_equal(kafka_create_topic(a.k, "t", 4, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    old->subscription = slice_of(subscription, sizeof subscription - 1);
    old->assigns = slice_of(assigns_all, sizeof assigns_all - 1);
    assert_int_equal(join(s, old, 9), KAFKA_NONE);
    assert_int_equal(sync(s, old, 5), KAFKA_NONE);
    assert_int_equal(partitions_of(old), 4);
    assert_described(s, a.k, "69");

    assert_int_equal(beat(s, &a, 0), KAFKA_NONE); /* the first with the new protocol */
    assert_int_equal(a.uses, 0);
    assert_described(s, a.k, "Reconciling/uniform/2/member_joined member=a");
    come_again(s, old);
    assert_int_equal(partitions_of(old), 2);
    assert_int_equal(heartbeat(s, old, 4), KAFKA_NONE);
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_NONE);
    assert_int_equal(a.uses, 2);
    assert_described(s, a.k, "Stable/uniform/2/member_joined member=a");

    flotilla_kill(s->f, BROKER(s->coordinator),
                  SIM_KILL); /* and all of it outlives a coordinator */
    find_coordinator(s);
    assert_int_equal(heartbeat(s, old, 4), KAFKA_NONE);
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_NONE);

    assert_int_equal(beat(s, &a, -1),
                     KAFKA_NONE); /* back again: the last one of the new ones goes */
    assert_int_equal(commit(s, old, 7), KAFKA_NONE); /* what it has read is not lost */
    assert_int_equal(heartbeat(s, old, 4), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(s, old, 9), KAFKA_NONE);
    assert_int_equal(old->seen_n, 1); /* it leads, as ever */
    assert_int_equal(sync(s, old, 5), KAFKA_NONE);
    assert_int_equal(partitions_of(old), 4);
    assert_described(s, a.k, "69");
    member_free(old);
    kafka_free(a.k);
}

/* A rolling upgrade: a process stops, and is back with the new protocol before the others have come again. */
TEST(who_left_before_the_first_modern_one_came_keeps_nothing)
{
    struct scene *s = *state;
    struct consumer *stays = member_new(s, "stays"), *leaves = member_new(s, "leaves");
    struct modern a;
    modern_begin(s, &a, "a");
    assert_int_equal(kafka_create_topic(a.k, "t", 4, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    stays->subscription = leaves->subscription = slice_of(subscription, sizeof subscription - 1);
    leaves->assigns = slice_of(assigns_all, sizeof assigns_all - 1);
    assert_int_equal(join(s, leaves, 9), KAFKA_NONE);
    assert_int_equal(sync(s, leaves, 5), KAFKA_NONE);
    join_send(s, stays, 9);
    assert_int_equal(join_wait(stays), KAFKA_MEMBER_ID_REQUIRED);
    join_send(s, stays, 9);
    flotilla_run(s->f, 100);
    assert_int_equal(join(s, leaves, 9), KAFKA_NONE);
    assert_int_equal(join_wait(stays), KAFKA_NONE);
    assert_int_equal(leaves->seen_n, 2);
    sync_send(s, stays, 5);
    assert_int_equal(sync(s, leaves, 5), KAFKA_NONE);
    assert_int_equal(sync_wait(stays), KAFKA_NONE);

    assert_int_equal(leave(s, leaves, 4), KAFKA_NONE);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    come_again(s, stays);
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_NONE);
    assert_int_equal(a.uses + (int)partitions_of(stays), 4); /* long before the session has ended */
    member_free(stays);
    member_free(leaves);
    kafka_free(a.k);
}

/* Each time its process stops without a word, or says that it will be back, and the next one speaks the other
 * protocol. Expired offsets are looked for meanwhile, and a coordinator is lost. */
TEST(a_static_member_changes_its_protocol_and_keeps_its_partitions)
{
    struct scene *s = *state;
    struct consumer *old = member_new(s, "old");
    struct modern a, b;
    modern_begin(s, &a, "a");
    modern_begin(s, &b, "b");
    a.instance = b.instance = old->instance = "i";
    old->subscription = slice_of(subscription, sizeof subscription - 1);
    assert_int_equal(kafka_create_topic(a.k, "t", 4, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    assert_int_equal(a.uses, 4);
    assert_int_equal(beat(s, &a, -2), KAFKA_NONE);

    assert_int_equal(join(s, old, 9), KAFKA_NONE);
    assert_int_equal(sync(s, old, 5), KAFKA_NONE);
    assert_int_equal(partitions_of(old), 4);
    for (int i = 0; i < 6; i++) {
        flotilla_run(s->f, 5000);
        assert_int_equal(heartbeat(s, old, 4), KAFKA_NONE);
    }
    flotilla_kill(s->f, BROKER(s->coordinator), SIM_KILL);
    find_coordinator(s);
    assert_int_equal(heartbeat(s, old, 4), KAFKA_NONE);

    assert_int_equal(beat(s, &b, 0), KAFKA_NONE);
    assert_int_equal(b.uses, 4);
    assert_int_equal(heartbeat(s, old, 4), KAFKA_UNKNOWN_MEMBER_ID);
    assert_described(s, a.k, "Stable/uniform/1/");
    member_free(old);
    kafka_free(a.k);
    kafka_free(b.k);
}

/* What it stored was still on its way when somebody came who speaks the old protocol, and arrived after all: a
 * new coordinator would take the consumer group for one of the new protocol, with a member that is gone. */
TEST(who_was_there_for_a_moment_does_not_come_back)
{
    struct scene *s = *state;
    struct consumer *old = member_new(s, "old");
    struct modern a, b;
    modern_begin(s, &a, "a");
    modern_begin(s, &b, "b");
    for (int i = 1; i <= BROKERS; i++)
        if (i != s->coordinator)
            sim_link_delay(flotilla_process(s->f, BROKER(s->coordinator)),
                           flotilla_process(s->f, BROKER(i)), SIM_BOTH_WAYS,
                           (struct sim_range){ 100000, 100000 });
    beat_send(s, &a, 0);
    flotilla_run(s->f, 20);
    b.id = a.id; /* on a connection of its own: answers come in order */
    beat_send(s, &b, -1);
    flotilla_run(s->f, 20);
    assert_int_equal(join(s, old, 3), KAFKA_NONE);
    assert_int_equal(sync(s, old, 3), KAFKA_NONE);
    flotilla_run(s->f, 1000);
    assert_int_not_equal(beat_wait(&a), KAFKA_NONE);
    (void)beat_wait(&b);
    flotilla_kill(s->f, BROKER(s->coordinator), SIM_KILL);
    find_coordinator(s);
    assert_int_equal(heartbeat(s, old, 3), KAFKA_NONE);
    member_free(old);
    kafka_free(a.k);
    kafka_free(b.k);
}

TEST(offsets_are_kept_for_their_time_after_the_last_member_has_left)
{
    enum {
        DAY_MS = 86400000,
        LOOKED_MS = 25000
    }; /* each broker looks at one desk in ten seconds */
    struct scene *s = *state;
    struct modern a;
    modern_begin(s, &a, "a");
    assert_int_equal(kafka_create_topic(a.k, "t", 4, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    assert_int_equal(commit_as(s, a.k, a.id, a.epoch, 7), KAFKA_NONE);
    sim_wall_jump(flotilla_sim(s->f), 8 * (int64_t)DAY_MS); /* nothing new in all this time */
    flotilla_run(s->f, LOOKED_MS);
    assert_int_equal(beat(s, &a, -1), KAFKA_NONE);
    flotilla_run(s->f, LOOKED_MS);
    sim_wall_jump(flotilla_sim(s->f), 6 * (int64_t)DAY_MS);
    flotilla_run(s->f, LOOKED_MS);
    assert_int_equal(committed(s, a.k), 7);
    sim_wall_jump(flotilla_sim(s->f), DAY_MS);
    flotilla_run(s->f, LOOKED_MS);
    assert_int_equal(committed(s, a.k), -1);
    assert_described(s, a.k, "69");
    kafka_free(a.k);
}

static void make_batches_small(struct scene *s, struct kafka *k, const char *bytes)
{
    struct question x;
    struct incremental_alter_configs_request q;
    struct incremental_alter_configs_response a;
    struct incremental_alter_configs_config size = { .name = slice_of_text("max.message.bytes"),
                                                     .value = slice_of_text(bytes) };
    struct incremental_alter_configs_resource topic = {
        .type = 2, .name = slice_of_text(CONSUMER_OFFSETS_TOPIC), .configs = { &size, 1, false }
    };
    question_begin(&x, k, (size_t)s->coordinator - 1, API_INCREMENTAL_ALTER_CONFIGS, 1);
    incremental_alter_configs_request_init(&q);
    q.resources = (struct incremental_alter_configs_resource_array){ &topic, 1, false };
    incremental_alter_configs_request_encode(&x.w, 1, &q);
    question_ask(&x);
    incremental_alter_configs_response_decode(&x.body, 1, &x.arena, &a);
    assert_int_equal(a.responses.at[0].error_code, 0);
    question_end(&x);
    flotilla_run(s->f, 1000);
}

/* All come while the first is being stored: the rest is one store, of more than a batch can hold. */
TEST(members_that_are_too_much_together_leave_the_others_in_peace)
{
    enum { CROWD = 4 };
    static const char *const ids[CROWD] = { "one", "two", "three", "four" };
    struct scene *s = *state;
    struct modern a, many[CROWD], last;
    int refused = 0;
    modern_begin(s, &a, "a");
    modern_begin(s, &last, "last");
    make_batches_small(s, a.k, "500000");
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    for (int n = 1; n <= BROKERS; n++) /* so that the first store lasts */
        if (n != s->coordinator) sim_process_stall(flotilla_process(s->f, BROKER(n)), 100);
    for (int i = 0; i < CROWD; i++) {
        modern_begin(s, &many[i], ids[i]);
        many[i].names = 980;
        many[i].name_bytes = 245;
        beat_send(s, &many[i], 0);
    }
    for (int i = 0; i < CROWD; i++) {
        refused += beat_wait(&many[i]) != KAFKA_NONE;
        kafka_free(many[i].k);
    }
    assert_in_range(refused, 1, CROWD);
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_NONE);
    assert_int_equal(beat(s, &last, 0), KAFKA_NONE);
    kafka_free(a.k);
    kafka_free(last.k);
}

/* The same consumer group, so often that its members do not fit into one request's memory. */
TEST(an_answer_that_would_be_too_large_ends_the_connection_alone)
{
    enum { TIMES = 1000 };
    struct scene *s = *state;
    struct modern a;
    struct question x;
    struct consumer_group_describe_request q;
    struct slice *ids = calloc(TIMES, sizeof *ids);
    modern_begin(s, &a, "a");
    a.names = NAMES;
    a.name_bytes = 5;
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    for (int i = 0; i < TIMES; i++) ids[i] = slice_of_text("g");
    question_begin(&x, a.k, (size_t)s->coordinator - 1, API_CONSUMER_GROUP_DESCRIBE, 1);
    consumer_group_describe_request_init(&q);
    q.group_ids = (struct string_array){ ids, TIMES, false };
    consumer_group_describe_request_encode(&x.w, 1, &q);
    free(ids);
    question_send(&x, 20000);
    question_wait(&x);
    assert_int_not_equal(x.result, STATUS_OK);
    question_end(&x);
    assert_true(flotilla_is_alive(s->f, BROKER(s->coordinator)));
    kafka_free(a.k);
}

static const char perl_pattern[] = "(?!_)t";

static void on_pattern_stored(struct coordinator_write *w, enum kafka_error result)
{
    assert_int_equal(result, KAFKA_NONE);
    free(w);
}

/* Stores member "a" as version 0.1.0, which accepted the pattern, would have. */
static void store_perl_pattern(void *arg)
{
    struct scene *s = arg;
    struct slice group = slice_of_text("g");
    struct coordinator_write *w = calloc(1, sizeof *w);
    struct consumer_member_value value;
    struct desk *desk = NULL;
    consumer_member_value_init(&value);
    value.subscribed_topic_regex = slice_of_text(perl_pattern);
    struct stored record = {
        .key = { .kind = COORDINATOR_KEY_CONSUMER_MEMBER,
                 .consumer_member = { group, slice_of_text("a") } },
        .value = &value,
    };
    coordinator_desk(flotilla_broker(s->f, s->coordinator)->coordinator, group, &desk);
    w->cb = on_pattern_stored;
    coordinator_write_start(desk, w, &record, 1);
}

TEST(stored_perl_pattern_is_accepted_only_from_its_member)
{
    struct scene *s = *state;
    struct modern a, b;
    modern_begin(s, &a, "a");
    modern_begin(s, &b, "b");
    assert_int_equal(kafka_create_topic(a.k, "t", 4, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    assert_true(
        sim_process_call(flotilla_process(s->f, BROKER(s->coordinator)), store_perl_pattern, s));
    flotilla_run(s->f, 500);
    flotilla_kill(s->f, BROKER(s->coordinator), SIM_KILL);
    find_coordinator(s);
    a.pattern = b.pattern = perl_pattern;
    assert_int_equal(beat(s, &a, a.epoch), KAFKA_NONE);
    assert_int_equal(a.uses, 4);
    assert_int_equal(beat(s, &b, 0), KAFKA_INVALID_REGULAR_EXPRESSION);
    kafka_free(a.k);
    kafka_free(b.k);
}

TEST(a_pattern_matches_an_internal_topic)
{
    struct scene *s = *state;
    struct modern a;
    modern_begin(s, &a, "a");
    a.pattern = "__consumer_off.*";
    assert_int_equal(beat(s, &a, 0), KAFKA_NONE);
    for (int i = 0; i < 20 && a.uses == 0; i++) {
        flotilla_run(s->f, 500);
        assert_int_equal(beat(s, &a, a.epoch), KAFKA_NONE);
    }
    assert_true(a.uses > 0);
    kafka_free(a.k);
}

TEST_FIXTURE(setup, teardown)
