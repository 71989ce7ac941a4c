#include <stdio.h>
#include <stdlib.h>

#include "broker/metadata/topic_traffic.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/metadata/images.h"

enum { TOPICS = TOPIC_TRAFFIC_SERIES_MAX + 2 };

struct fixture {
    struct arena arena;
    struct cluster *cluster;
    struct topic_traffic *traffic;
};

static struct uuid id_of(uint32_t number)
{
    return (struct uuid){ { (uint8_t)number, (uint8_t)(number >> 8), 0x77 } };
}

/* Makes the cluster consist of the topics t<first> to t<TOPICS - 1>. */
static void set_topics(struct fixture *f, uint32_t first)
{
    struct err err;
    struct cluster_image image = images_full(&f->arena, 10 + first);
    assert_true(cluster_image_topic_array_init(&image.topics, &f->arena, TOPICS - first));
    for (uint32_t i = first; i < TOPICS; i++) {
        struct cluster_image one = images_delta(1);
        const char *name = arena_printf(&f->arena, "t%u", i);
        image.topics.at[i - first] = *images_add_topic(&one, &f->arena, name, 1, 1000 + i, 1);
        image.topics.at[i - first].topic_id = id_of(i);
    }
    assert_int_equal(cluster_apply(f->cluster, &image, &err), STATUS_OK);
}

static int setup(void **state)
{
    static struct fixture f;
    struct topic_config defaults = topic_config_default();
    arena_init(&f.arena, MIB(64));
    f.cluster = cluster_new(&defaults);
    f.traffic = topic_traffic_new(f.cluster);
    set_topics(&f, 0);
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    topic_traffic_free(f->traffic);
    cluster_free(f->cluster);
    arena_close(&f->arena);
    return 0;
}

static void fetch(struct fixture *f, uint32_t topic, uint64_t size_bytes)
{
    topic_traffic_add(f->traffic, SLICE_NULL, id_of(topic), 0,
                      (struct traffic){ .fetched_bytes = size_bytes });
}

TEST(traffic_by_name_and_by_id_adds_up)
{
    struct fixture *f = *state;
    struct traffic batch = { .produced_bytes = 100, .produced_records = 3 };
    topic_traffic_add(f->traffic, slice_of_text("t7"), (struct uuid){ { 0 } }, 0, batch);
    topic_traffic_add(f->traffic, slice_of_text("absent"), (struct uuid){ { 0 } }, 0, batch);
    topic_traffic_add(f->traffic, SLICE_NULL, id_of(7), 0, batch);
    fetch(f, 8, 0);
    assert_int_equal(topic_traffic_of(f->traffic, id_of(7))->produced_bytes, 200);
    assert_int_equal(topic_traffic_of(f->traffic, id_of(7))->produced_records, 6);
    assert_null(topic_traffic_of(f->traffic, id_of(8)));
}

TEST(topics_beyond_the_cap_share_counters_until_a_series_is_freed)
{
    struct fixture *f = *state;
    const uint32_t beyond = TOPIC_TRAFFIC_SERIES_MAX;
    for (uint32_t i = 0; i <= beyond; i++) fetch(f, i, 5);
    assert_true(topic_traffic_has_series(f->traffic, id_of(beyond - 1)));
    assert_false(topic_traffic_has_series(f->traffic, id_of(beyond)));
    assert_int_equal(topic_traffic_of(f->traffic, id_of(beyond))->fetched_bytes, 5);
    assert_int_equal(topic_traffic_of_others(f->traffic)->fetched_bytes, 5);
    set_topics(f, 1);
    topic_traffic_prune(f->traffic);
    assert_null(topic_traffic_of(f->traffic, id_of(0)));
    assert_false(topic_traffic_has_series(f->traffic, id_of(beyond)));
    assert_true(topic_traffic_has_series(f->traffic, id_of(beyond + 1)));
}

TEST_FIXTURE(setup, teardown)
