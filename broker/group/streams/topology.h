/* The validated topology of a streams group, and the partition counts that follow from it.
 *
 * A task is one partition number of a subtopology. Every function takes time about in proportion to
 * the topology's size, and has no effects. The owner is a streams group, or a join on its way there. */
#ifndef FLOTILLA_BROKER_GROUP_STREAMS_TOPOLOGY_H
#define FLOTILLA_BROKER_GROUP_STREAMS_TOPOLOGY_H

#include "broker/metadata/cluster.h"
#include "common/base/arena.h"
#include "proto/gen/streams_common.h"

enum topology_topic_kind { TOPOLOGY_SOURCE, TOPOLOGY_REPARTITION, TOPOLOGY_CHANGELOG };

/* A subtopology reads, writes or logs to a topic. */
struct topology_edge {
    struct subtopology *subtopology;
    struct topology_topic *topic;
    struct topology_edge *next_reader; /* of the same topic */
};
struct topology_edges {
    struct topology_edge *at;
    uint32_t n;
};

struct topology_topic {
    struct slice name;
    enum topology_topic_kind kind;
    const struct streams_topic_info *info; /* NULL for a source */
    struct topology_edge *readers;
    int32_t partitions;          /* that the topology needs; set by topology_derive */
    int32_t existing_partitions; /* 0: the topic is missing; set by topology_derive */
    /* private */
    bool is_settled;       /* an existing topic has decided its count */
    bool is_unconfigured;  /* it exists without any setting, although the topology declares some */
    bool is_doubtful;      /* its count or its few settings may come from an automatic creation */
    int32_t widest_writer; /* by the inputs that exist */
    uint32_t unordered_writers;
    bool is_reached;
    UT_hash_handle hh;
};

struct subtopology {
    const struct streams_subtopology *declared;
    struct topology_edges inputs; /* the sources, then the repartition sources */
    struct topology_edges sinks, changelogs;
    uint32_t tasks, first_task; /* set by topology_derive, which numbers all tasks from 0 */
    /* private */
    uint32_t unordered_inputs;
    bool is_reached, is_ordered;
};

struct topology {
    struct streams_topology declared;  /* its subtopologies are ordered by id */
    struct subtopology *subtopologies; /* in the same order */
    uint32_t subtopologies_n;
    struct topology_topic *topics;
    uint64_t fingerprint; /* independent of the order of any list */
    /* private */
    struct subtopology **writers_first;
    struct arena arena;
};

/* Copies `declared`. Returns NULL with the reason if it is invalid. `account` may be NULL. */
struct topology *topology_new(const struct streams_topology *declared, struct account *account,
                              struct err *err);
/* The first check of topology_new, for a caller that visits the topics before that. */
bool topology_check_size(const struct streams_topology *declared, struct err *err);
void topology_free(struct topology *t);
/* Returns the index, or -1. */
int32_t topology_find_subtopology(const struct topology *t, struct slice id);
struct topology_topic *topology_find_topic(const struct topology *t, struct slice name);
/* Whether `test` holds for every topic name in a topology that need not be valid. */
bool topology_all_names(const struct streams_topology *declared,
                        bool (*test)(const void *arg, struct slice name), const void *arg);
/* A hash that is the same on every broker. It can be chained through `seed`. */
uint64_t streams_hash(uint64_t seed, struct slice bytes);

/* The statuses of a heartbeat response, as on the wire. */
enum streams_status_code {
    STREAMS_READY = -1, /* never sent */
    STREAMS_MISSING_SOURCE_TOPICS = 1,
    STREAMS_INCORRECTLY_PARTITIONED_TOPICS = 2,
    STREAMS_MISSING_INTERNAL_TOPICS = 3,
    STREAMS_SHUTDOWN_APPLICATION = 4,
    STREAMS_ASSIGNMENT_DELAYED = 5,
    STREAMS_MISSING_CLIENT_TAGS = 6,
};

struct topology_layout {
    enum streams_status_code status; /* READY, or one of the three about topics */
    struct err detail;               /* with READY: empty, or why the state is at risk */
    uint64_t tasks;                  /* at most LIMIT_STREAMS_TASKS if the status is READY */
    uint64_t hash;                   /* of the partition counts; 0 unless the status is READY */
    bool is_too_large;               /* the detail names the limit */
    bool has_changelog;              /* one exists already, so members may have local state */
};
/* Derives the counts of all topics and tasks from the cluster's topics. */
void topology_derive(struct topology *t, const struct cluster *cluster,
                     struct topology_layout *out);

#endif
