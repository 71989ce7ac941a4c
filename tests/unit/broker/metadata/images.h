/* images -- images of a small cluster for tests: built in an arena, changed field by field. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_METADATA_IMAGES_H
#define FLOTILLA_TESTS_UNIT_BROKER_METADATA_IMAGES_H

#include <assert.h>

#include "common/base/feature_level.h"
#include "proto/gen/cluster_image.h"

static inline struct uuid images_uuid(uint8_t n)
{
    struct uuid u = { { n, 0x5a } };
    return u;
}

/* Three active brokers with listeners "control" and "kafka"; one controller; no topics. */
static inline struct cluster_image images_full(struct arena *a, uint64_t version)
{
    static const char *const host[] = { "broker1", "broker2", "broker3" };
    struct cluster_image x;
    cluster_image_init(&x);
    x.cluster_id = images_uuid(0xc1);
    x.version = version;
    x.term = 3;
    x.is_full = x.are_brokers_full = true;
    x.feature_level = FEATURE_LEVEL_PREVIOUS;
    cluster_image_broker_array_init(&x.brokers, a, 3);
    for (int i = 0; i < 3; i++) {
        struct cluster_image_broker *b = &x.brokers.at[i];
        b->node_id = i + 1;
        b->state = CLUSTER_IMAGE_BROKER_STATE_ACTIVE;
        b->rack = slice_of_text("r1");
        b->folder_id = images_uuid((uint8_t)(0xf0 + i));
        b->boot = 4;
        b->draw = 99;
        listener_address_array_init(&b->listeners, a, 2);
        b->listeners.at[0].name = slice_of_text("control");
        b->listeners.at[0].host = slice_of_text(host[i]);
        b->listeners.at[0].port = 9093;
        b->listeners.at[1].name = slice_of_text("kafka");
        b->listeners.at[1].host = slice_of_text(host[i]);
        b->listeners.at[1].port = 9092;
    }
    controller_member_array_init(&x.controllers, a, 1);
    x.controllers.at[0].node_id = 1;
    x.controllers.at[0].replica_id = 1;
    x.controllers.at[0].host = slice_of_text("controller");
    x.controllers.at[0].port = 9092;
    x.controllers.at[0].role = GROUP_ROLE_VOTER;
    x.controllers.at[0].folder_id = (struct uuid){ { 0xee } }; /* fake_controller */
    return x;
}

/* What changed: nothing yet. */
static inline struct cluster_image images_delta(uint64_t version)
{
    struct cluster_image x;
    cluster_image_init(&x);
    x.cluster_id = images_uuid(0xc1);
    x.version = version;
    x.term = 3;
    x.feature_level = FEATURE_LEVEL_PREVIOUS;
    return x;
}

static inline struct cluster_image_topic *images_add_topic(struct cluster_image *x, struct arena *a,
                                                           const char *name, uint8_t id,
                                                           uint64_t raft_group, int partitions)
{
    struct cluster_image_topic_array topics = x->topics;
    cluster_image_topic_array_init(&x->topics, a, topics.n + 1);
    for (uint32_t i = 0; i < topics.n; i++) x->topics.at[i] = topics.at[i];
    struct cluster_image_topic *t = &x->topics.at[topics.n];
    t->topic_id = images_uuid(id);
    t->name = slice_of_text(name);
    t->state = CLUSTER_IMAGE_TOPIC_STATE_ACTIVE;
    cluster_image_partition_array_init(&t->partitions, a, (uint32_t)partitions);
    for (int i = 0; i < partitions; i++) {
        struct cluster_image_partition *p = &t->partitions.at[i];
        p->partition = i;
        p->raft_group = raft_group + (uint64_t)i;
        p->is_founded = true;
        p->preferred_broker_id = 1;
        cluster_image_replica_array_init(&p->replicas, a, 3);
        for (int j = 0; j < 3; j++)
            p->replicas.at[j] = (struct cluster_image_replica){
                .broker_id = j + 1,
                .replica_id = (raft_group + (uint64_t)i) * 10 + (uint64_t)j,
                .role = GROUP_ROLE_VOTER,
            };
    }
    return t;
}

static inline void images_add_deleted(struct cluster_image *x, struct arena *a, const char *name,
                                      uint8_t id)
{
    cluster_image_deleted_topic_array_init(&x->deleted_topics, a, 1);
    x->deleted_topics.at[0].topic_id = images_uuid(id);
    x->deleted_topics.at[0].name = slice_of_text(name);
}

static inline void images_set_config(struct config_entry_array *configs, struct arena *a,
                                     const char *name, const char *value)
{
    config_entry_array_init(configs, a, 1);
    configs->at[0].name = slice_of_text(name);
    configs->at[0].value = slice_of_text(value);
}

#endif
