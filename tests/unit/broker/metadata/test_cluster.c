#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/metadata/images.h"

struct fixture {
    struct cluster *c;
    struct arena arena;
    struct err err;
};

static int setup(void **state)
{
    static struct fixture f;
    struct topic_config defaults = topic_config_default();
    f = (struct fixture){ .c = cluster_new(&defaults) };
    arena_init(&f.arena, MIB(16));
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    cluster_free(f->c);
    arena_close(&f->arena);
    return 0;
}

static enum status apply(struct fixture *f, const struct cluster_image *x)
{
    return cluster_apply(f->c, x, &f->err);
}

/* Version 10: topics "a" (groups 1001..1003) and "b" (1010). */
static void begin(struct fixture *f)
{
    struct cluster_image x = images_full(&f->arena, 10);
    images_add_topic(&x, &f->arena, "b", 2, 1010, 1);
    images_add_topic(&x, &f->arena, "a", 1, 1001, 3);
    assert_int_equal(apply(f, &x), STATUS_OK);
}

static const struct cluster_topic *topic(struct fixture *f, const char *name)
{
    return cluster_topic_by_name(f->c, slice_of_text(name));
}

static const struct cluster_partition *group(struct fixture *f, uint64_t raft_group)
{
    return cluster_raft_group(f->c, raft_group, NULL);
}

/* The whole view as bytes. */
static struct buf *bytes_of(const struct cluster *c)
{
    struct arena a;
    struct cluster_image x;
    struct writer w;
    arena_init(&a, MIB(16));
    assert_int_equal(cluster_image(c, &a, &x), STATUS_OK);
    writer_init(&w, NULL);
    cluster_image_encode(&w, 0, &x);
    struct buf *b = writer_finish_buf(&w);
    arena_close(&a);
    return b;
}

static void assert_same_view(const struct cluster *a, const struct cluster *b)
{
    struct buf *x = bytes_of(a), *y = bytes_of(b);
    assert_int_equal(x->size_bytes, y->size_bytes);
    assert_memory_equal(x->bytes, y->bytes, x->size_bytes);
    buf_unref(x);
    buf_unref(y);
}

static void add_name(void *arg, const struct cluster_topic *t)
{
    strcat(arg, t->name);
}

TEST(a_full_image_can_be_looked_up_by_name_id_and_raft_group)
{
    struct fixture *f = *state;
    begin(f);

    const struct cluster_topic *a = topic(f, "a"), *same;
    assert_non_null(a);
    assert_ptr_equal(cluster_topic_by_id(f->c, images_uuid(1)), a);
    assert_int_equal(a->partitions_n, 3);
    assert_int_equal(cluster_raft_group(f->c, 1002, &same)->partition, 1);
    assert_ptr_equal(same, a);
    assert_ptr_equal(cluster_partition(a, 1), group(f, 1002));
    assert_null(cluster_partition(a, 3));
    assert_null(cluster_partition(a, -1));
    assert_null(topic(f, "c"));
    assert_int_equal(cluster_partition(a, 0)->replicas[2].broker, 3);
    const struct cluster_broker *b2 = cluster_broker(f->c, 2);
    assert_true(b2->is_active);
    assert_string_equal(cluster_listener(b2, "control")->host, "broker2");
    assert_null(cluster_listener(b2, "external"));
    char names[16] = "";
    cluster_each_topic(f->c, add_name, names);
    assert_string_equal(names, "ab");
    assert_int_equal(cluster_version(f->c), 10);
}

TEST(changes_alter_what_they_name_and_leave_the_rest)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_delta(12);
    struct cluster_image_topic *t = images_add_topic(&x, &f->arena, "a", 1, 1001, 4);
    t->partitions.at[3].raft_group = 1020;
    images_add_topic(&x, &f->arena, "c", 3, 1030, 1);
    assert_int_equal(apply(f, &x), STATUS_OK);

    assert_int_equal(topic(f, "a")->partitions_n, 4);
    assert_non_null(topic(f, "b"));
    assert_non_null(topic(f, "c"));
    assert_int_equal(cluster_topics(f->c), 3);
    assert_non_null(cluster_broker(f->c, 3)); /* brokers were not in it */
    assert_int_equal(group(f, 1020)->partition, 3);
}

TEST(brokers_are_replaced_only_when_the_image_has_all_of_them)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_full(&f->arena, 11), all = x;
    x.is_full = x.are_brokers_full = false;
    x.brokers.n = 1;
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_non_null(cluster_broker(f->c, 3));

    all.is_full = false;
    all.version = 12;
    all.brokers.n = 2;
    all.brokers.at[1].state = CLUSTER_IMAGE_BROKER_STATE_SILENT;
    assert_int_equal(apply(f, &all), STATUS_OK);
    assert_null(cluster_broker(f->c, 3));
    assert_true(cluster_broker(f->c, 2)->is_silent);
    assert_true(cluster_broker(f->c, 2)->is_active);
}

TEST(a_held_broker_is_not_active)
{
    struct fixture *f = *state;
    struct cluster_image x = images_full(&f->arena, 1);
    x.brokers.at[0].state = CLUSTER_IMAGE_BROKER_STATE_HELD;
    x.brokers.at[1].state = CLUSTER_IMAGE_BROKER_STATE_REMOVED;
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_false(cluster_broker(f->c, 1)->is_active);
    assert_false(cluster_broker(f->c, 2)->is_active);
}

TEST(hearsay_lasts_while_somebody_says_it)
{
    struct fixture *f = *state;
    begin(f);
    const struct cluster_partition *p = group(f, 1001);
    cluster_witness(f->c, p->raft_group, 2, 7, 1);
    cluster_witness(f->c, p->raft_group, 3, 7, 1);
    cluster_witness(f->c, p->raft_group, 3, 7, -1);
    cluster_witness(f->c, p->raft_group, 4, 6, 3);
    assert_int_equal(p->hearsay.leader, 1);
    assert_int_equal(p->hearsay.witnesses_n, 1);
    assert_int_equal(p->hearsay.witnesses[0], 2);
    for (int32_t witness = 10; witness < 20; witness++)
        cluster_witness(f->c, p->raft_group, witness, 8, 3);
    assert_int_equal(p->hearsay.witnesses[0], 10);
    assert_int_equal(p->hearsay.witnesses_n, LIMIT_REPLICATION);
}

TEST(an_announced_isr_survives_a_new_image_of_its_topic)
{
    struct fixture *f = *state;
    const struct cluster_out_of_sync one = { .is_known = true, .n = 1, .replica_ids = { 77 } };
    begin(f);
    assert_false(group(f, 1001)->is_sync_known);
    cluster_announce_sync(f->c, 1001, 9, &one);
    begin(f);
    assert_true(group(f, 1001)->is_sync_known);
    assert_int_equal(group(f, 1001)->out_of_sync->replica_ids[0], 77);
    cluster_announce_sync(f->c, 1001, 9, &(struct cluster_out_of_sync){ .is_known = true });
    assert_true(group(f, 1001)->is_sync_known);
    assert_null(group(f, 1001)->out_of_sync);
}

TEST(raft_groups_that_share_a_bucket_are_found_and_removed)
{
    enum { N = 40, STRIDE = 1024 };
    struct cluster_partition all[N];
    struct partition_index x = { 0 };
    for (uint64_t i = 0; i < N; i++) {
        all[i] = (struct cluster_partition){ .raft_group = 1 + i * STRIDE };
        partition_index_add(&x, &all[i]);
    }
    for (size_t i = 0; i < N; i += 3) partition_index_remove(&x, &all[i]);
    for (size_t i = 0; i < N; i++)
        assert_ptr_equal(partition_index_find(&x, all[i].raft_group), i % 3 == 0 ? NULL : &all[i]);
    partition_index_clear(&x);
    assert_null(partition_index_find(&x, all[1].raft_group));
}

TEST(an_older_image_is_refused_and_changes_nothing)
{
    struct fixture *f = *state;
    begin(f);
    struct buf *before = bytes_of(f->c);
    struct cluster_image x = images_full(&f->arena, 9);
    assert_int_equal(apply(f, &x), STATUS_FENCED);
    struct cluster_image delta = images_delta(9);
    images_add_topic(&delta, &f->arena, "late", 9, 1090, 1);
    assert_int_equal(apply(f, &delta), STATUS_FENCED);

    struct buf *after = bytes_of(f->c);
    assert_int_equal(before->size_bytes, after->size_bytes);
    assert_memory_equal(before->bytes, after->bytes, before->size_bytes);
    buf_unref(before);
    buf_unref(after);
}

TEST(an_image_of_another_cluster_is_refused)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_full(&f->arena, 99);
    x.cluster_id = images_uuid(0xc2);
    assert_int_equal(apply(f, &x), STATUS_CONFLICT);
    assert_int_equal(cluster_version(f->c), 10);
    assert_non_null(topic(f, "a"));
}

TEST(changes_to_nothing_are_refused)
{
    struct fixture *f = *state;
    struct cluster_image x = images_delta(5);
    assert_int_equal(apply(f, &x), STATUS_INVALID);
    assert_int_equal(cluster_version(f->c), 0);
}

typedef void (*spoil)(struct cluster_image *x, struct arena *a);

static void no_cluster(struct cluster_image *x, struct arena *a)
{
    x->cluster_id = (struct uuid){ { 0 } };
}
static void no_version(struct cluster_image *x, struct arena *a)
{
    x->version = 0;
}
static void no_topic_id(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].topic_id = (struct uuid){ { 0 } };
}
static void bad_name(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].name = slice_of_text("../x");
}
static void same_id(struct cluster_image *x, struct arena *a)
{
    images_add_topic(x, a, "other", 7, 2000, 1);
    images_add_topic(x, a, "another", 7, 2010, 1);
}
static void same_name(struct cluster_image *x, struct arena *a)
{
    images_add_topic(x, a, "other", 7, 2000, 1);
    images_add_topic(x, a, "other", 8, 2010, 1);
}
static void name_of_a_known_topic(struct cluster_image *x, struct arena *a)
{
    images_add_topic(x, a, "b", 7, 2000, 1);
}
static void group_of_a_known_topic(struct cluster_image *x, struct arena *a)
{
    images_add_topic(x, a, "other", 7, 1010, 1);
}
static void group_twice(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].partitions.at[1].raft_group = x->topics.at[0].partitions.at[0].raft_group;
}
static void groups_swapped(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].partitions.at[0].raft_group = 1002;
    x->topics.at[0].partitions.at[1].raft_group = 1001;
}
static void group_zero(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].partitions.at[1].raft_group = 0;
}
static void partition_missing(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].partitions.at[2].partition = 1;
}
static void partition_beyond(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].partitions.at[2].partition = 3;
}
static void fewer_partitions(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].partitions.n = 2;
}
static void replica_twice(struct cluster_image *x, struct arena *a)
{
    struct cluster_image_replica_array *r = &x->topics.at[0].partitions.at[0].replicas;
    r->at[1].replica_id = r->at[0].replica_id;
}
static void replica_zero(struct cluster_image *x, struct arena *a)
{
    x->topics.at[0].partitions.at[0].replicas.at[1].replica_id = 0;
}
static void broker_twice(struct cluster_image *x, struct arena *a)
{
    struct cluster_image full = images_full(a, 1);
    x->are_brokers_full = true;
    x->brokers = full.brokers;
    x->brokers.at[2].node_id = 1;
}

TEST(an_image_that_contradicts_itself_or_the_view_changes_nothing)
{
    struct fixture *f = *state;
    static const spoil ways[] = {
        no_cluster,
        no_version,
        no_topic_id,
        bad_name,
        same_id,
        same_name,
        group_twice,
        groups_swapped,
        group_zero,
        partition_missing,
        partition_beyond,
        fewer_partitions,
        replica_twice,
        replica_zero,
        name_of_a_known_topic,
        broker_twice,
        group_of_a_known_topic,
    };
    begin(f);
    struct buf *before = bytes_of(f->c);
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        struct cluster_image x = images_delta(11);
        images_add_topic(&x, &f->arena, "a", 1, 1001, 3);
        ways[i](&x, &f->arena);
        f->err = (struct err){ { 0 } };
        assert_int_equal(apply(f, &x), STATUS_INVALID);
        assert_true(f->err.text[0] != '\0');
        struct buf *after = bytes_of(f->c);
        assert_int_equal(before->size_bytes, after->size_bytes);
        assert_memory_equal(before->bytes, after->bytes, before->size_bytes);
        buf_unref(after);
    }
    buf_unref(before);
    struct cluster_image good = images_delta(11);
    images_add_topic(&good, &f->arena, "a", 1, 1001, 3);
    assert_int_equal(apply(f, &good), STATUS_OK);
}

TEST(a_deleted_topics_name_is_free_for_another_id_in_the_same_image)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_delta(11);
    images_add_deleted(&x, &f->arena, "a", 1);
    images_add_topic(&x, &f->arena, "a", 5, 1050, 1);
    assert_int_equal(apply(f, &x), STATUS_OK);

    assert_true(uuid_equal(topic(f, "a")->topic_id, images_uuid(5)));
    assert_null(cluster_topic_by_id(f->c, images_uuid(1)));
    assert_null(group(f, 1001));
    assert_true(cluster_is_deleted(f->c, images_uuid(1)));
    assert_false(cluster_is_deleted(f->c, images_uuid(5)));
}

TEST(a_topic_that_is_being_deleted_is_known_by_id_alone)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_delta(11);
    images_add_topic(&x, &f->arena, "a", 1, 1001, 3)->state = CLUSTER_IMAGE_TOPIC_STATE_DELETING;
    assert_int_equal(apply(f, &x), STATUS_OK);

    assert_null(topic(f, "a"));
    assert_true(cluster_topic_by_id(f->c, images_uuid(1))->is_deleting);
    assert_non_null(group(f, 1001));
    assert_false(cluster_is_deleted(f->c, images_uuid(1)));
    assert_int_equal(cluster_topics(f->c), 1);
}

TEST(what_a_full_image_leaves_out_is_deleted)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_full(&f->arena, 11);
    images_add_topic(&x, &f->arena, "b", 2, 1010, 1);
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_null(topic(f, "a"));
    assert_true(cluster_is_deleted(f->c, images_uuid(1)));
    assert_int_equal(cluster_topics(f->c), 1);
}

/* They went on from a folder that had missed a deletion, and the growth of a topic. */
TEST(the_image_of_recovered_controllers_is_taken_though_it_knows_less)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_full(&f->arena, 11);
    images_add_topic(&x, &f->arena, "a", 1, 1001, 3);
    assert_int_equal(apply(f, &x), STATUS_OK);
    x = images_full(&f->arena, 1000000);
    images_add_topic(&x, &f->arena, "b", 2, 1010, 1);
    images_add_topic(&x, &f->arena, "a", 1, 1001, 2);
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_int_equal(topic(f, "a")->partitions_n, 2);
    assert_false(cluster_is_deleted(f->c, images_uuid(2)));
}

TEST(the_higher_term_wins_whoever_said_it)
{
    struct fixture *f = *state;
    begin(f);
    assert_true(cluster_announce(f->c, 1001, 5, 2));
    assert_int_equal(group(f, 1001)->leader_broker, 2);
    assert_false(cluster_announce(f->c, 1001, 4, 3));
    assert_int_equal(group(f, 1001)->leader_broker, 2);

    /* the controllers are late, then ahead */
    struct cluster_image x = images_delta(11);
    struct cluster_image_topic *t = images_add_topic(&x, &f->arena, "a", 1, 1001, 3);
    t->partitions.at[0].leader_term = 4;
    t->partitions.at[0].leader_broker_id = 3;
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_int_equal(group(f, 1001)->leader_broker, 2);
    assert_int_equal(group(f, 1001)->leader_term, 5);
    x.version = 12;
    t->partitions.at[0].leader_term = 6;
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_int_equal(group(f, 1001)->leader_broker, 3);
    assert_int_equal(group(f, 1001)->leader_term, 6);
}

TEST(in_one_term_the_leaders_own_word_beats_the_controllers)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_delta(11);
    struct cluster_image_topic *t = images_add_topic(&x, &f->arena, "a", 1, 1001, 3);
    t->partitions.at[0].leader_term = 5;
    t->partitions.at[0].leader_broker_id = 3;
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_true(cluster_announce(f->c, 1001, 5, 2));
    x.version = 12;
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_int_equal(group(f, 1001)->leader_broker, 2);
}

TEST(a_late_announcement_does_not_bind_the_controllers)
{
    struct fixture *f = *state;
    begin(f);
    struct cluster_image x = images_delta(11);
    struct cluster_image_topic *t = images_add_topic(&x, &f->arena, "a", 1, 1001, 3);
    t->partitions.at[0].leader_term = 5;
    t->partitions.at[0].leader_broker_id = 3;
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_false(cluster_announce(f->c, 1001, 4, 2));
    x.version = 12;
    t->partitions.at[0].leader_broker_id = -1; /* of the same term, by the same controllers */
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_int_equal(group(f, 1001)->leader_broker, -1);
}

TEST(a_leader_that_stepped_down_does_not_come_back_in_its_term)
{
    struct fixture *f = *state;
    begin(f);
    assert_true(cluster_announce(f->c, 1001, 5, 2));
    assert_true(cluster_announce(f->c, 1001, 5, -1));
    assert_false(cluster_announce(f->c, 1001, 5, 2));
    assert_int_equal(group(f, 1001)->leader_broker, -1);
    assert_true(cluster_announce(f->c, 1001, 6, 2));
    assert_int_equal(group(f, 1001)->leader_broker, 2);
}

TEST(an_announcement_that_overtakes_its_image_is_kept)
{
    struct fixture *f = *state;
    assert_true(cluster_announce(f->c, 1002, 7, 3));
    assert_false(cluster_announce(f->c, 1002, 6, 1));
    begin(f);
    assert_int_equal(group(f, 1002)->leader_broker, 3);
    assert_int_equal(group(f, 1002)->leader_term, 7);
    assert_int_equal(group(f, 1001)->leader_broker, -1);
}

/* Those of raft groups that are gone already never get an image. */
TEST(announcements_that_wait_for_ever_do_not_shut_out_the_newest)
{
    struct fixture *f = *state;
    assert_false(cluster_announce(f->c, 500000, 7, -1));
    for (uint64_t g = 0; g < EARLY_LEADERS_MAX; g++) cluster_announce(f->c, 1000000 + g, 7, 3);
    assert_true(cluster_announce(f->c, 1002, 7, 3));
    begin(f);
    assert_int_equal(group(f, 1002)->leader_broker, 3);
}

TEST(a_leader_survives_an_image_of_its_topic)
{
    struct fixture *f = *state;
    begin(f);
    cluster_announce(f->c, 1001, 5, 2);
    struct cluster_image x = images_full(&f->arena, 20);
    images_add_topic(&x, &f->arena, "a", 1, 1001, 3);
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_int_equal(group(f, 1001)->leader_broker, 2);
}

TEST(configurations_stand_over_the_clusters_which_stand_over_the_brokers)
{
    struct fixture *f = *state;
    struct cluster_image x = images_full(&f->arena, 1);
    struct cluster_image_topic *a = images_add_topic(&x, &f->arena, "a", 1, 1001, 1);
    images_set_config(&a->configs, &f->arena, "retention.ms", "1234");
    images_add_topic(&x, &f->arena, "b", 2, 1002, 1);
    images_set_config(&x.cluster_configs, &f->arena, "log.retention.ms", "77");
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_int_equal(topic(f, "a")->config.retention_ms, 1234);
    assert_int_equal(topic(f, "b")->config.retention_ms, 77);
    assert_int_equal(topic(f, "b")->config.segment_bytes, topic_config_default().segment_bytes);

    /* the cluster's is taken back: topics that changed nothing themselves follow */
    struct cluster_image y = images_full(&f->arena, 2);
    y.is_full = false;
    assert_int_equal(apply(f, &y), STATUS_OK);
    assert_int_equal(topic(f, "a")->config.retention_ms, 1234);
    assert_int_equal(topic(f, "b")->config.retention_ms, topic_config_default().retention_ms);
}

TEST(a_configuration_that_nobody_here_knows_is_kept_and_not_obeyed)
{
    struct fixture *f = *state;
    struct cluster_image x = images_full(&f->arena, 1);
    struct cluster_image_topic *a = images_add_topic(&x, &f->arena, "a", 1, 1001, 1);
    images_set_config(&a->configs, &f->arena, "of.the.future", "yes");
    assert_int_equal(apply(f, &x), STATUS_OK);
    assert_string_equal(topic(f, "a")->configs[0].name, "of.the.future");
}

TEST(the_view_as_an_image_makes_the_same_view)
{
    struct fixture *f = *state;
    struct topic_config defaults = topic_config_default();
    begin(f);
    struct cluster_image x = images_delta(11);
    images_add_deleted(&x, &f->arena, "b", 2);
    struct cluster_image_topic *d = images_add_topic(&x, &f->arena, "d", 4, 1040, 2);
    d->state = CLUSTER_IMAGE_TOPIC_STATE_DELETING;
    images_set_config(&d->configs, &f->arena, "retention.ms", "5");
    d->partitions.at[1].replicas.at[2].role = GROUP_ROLE_STANDBY;
    d->partitions.at[1].replicas.at[2].is_leaving = true;
    d->partitions.at[1].replicas.at[1].is_lost = true;
    assert_int_equal(apply(f, &x), STATUS_OK);
    cluster_announce(f->c, 1003, 9, 1);

    struct buf *b = bytes_of(f->c);
    struct cluster *again = cluster_new(&defaults);
    struct reader r = reader_of(buf_slice(b));
    struct cluster_image y;
    cluster_image_decode(&r, 0, &f->arena, &y);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(cluster_apply(again, &y, &f->err), STATUS_OK);
    assert_same_view(f->c, again);
    assert_true(cluster_is_deleted(again, images_uuid(2)));
    assert_int_equal(cluster_raft_group(again, 1003, NULL)->leader_broker, 1);
    cluster_free(again);
    buf_unref(b);
}

TEST_FIXTURE(setup, teardown)
