/* cluster -- what this broker knows of the cluster: brokers, topics, who leads. From the controllers
 * (images: full, then changes), and from the brokers themselves, who announce what they lead.
 *
 * rule    a version never goes back; of two words about a leader the higher term wins, whoever said
 *         it, and the controllers' word never overrides an announcement of the same term
 * rule    a value of a topic's configuration that this build does not know is left at its default:
 *         the controllers refused what nobody can honour
 * owner   struct broker; loop thread. Pointers into it are valid until the next cluster_apply. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_H

#include "common/base/hash_table.h"
#include "common/base/limits.h"
#include "common/base/uuid.h"
#include "common/config/group.h"
#include "common/config/topic.h"
#include "common/env/env.h"
#include "proto/gen/cluster_image.h"

struct access;
struct cluster;

struct cluster_listener {
    char *name;
    char *host;
    uint16_t port;
};

struct cluster_broker {
    int32_t node_id;
    char *rack;     /* "" = none */
    char *machine;  /* kept only for a restore of the controllers */
    bool is_active; /* takes part: neither held nor removed */
    bool is_silent; /* active, but its session with the controllers has ended */
    bool
        is_stopping; /* it has announced a clean shutdown, and is not known to have started again */
    enum cluster_image_broker_state state;
    struct uuid folder_id;
    uint64_t boot, draw;
    struct cluster_listener *listeners;
    size_t listeners_n;
    /* private */
    bool has_no_followers; /* as the last look found: no walk for each request while it is dead */
    UT_hash_handle hh;
};

struct cluster_controller {
    int32_t node_id;
    uint64_t replica_id; /* in the metadata group */
    char *host;
    uint16_t port;
    enum group_role role;
    struct uuid folder_id;
};

struct cluster_replica {
    uint64_t replica_id;
    int32_t broker;
    bool is_voter, is_leaving, is_lost;
};

/* What followers say, for who cannot hear the leader itself. */
struct cluster_hearsay {
    uint32_t term;
    int32_t leader, witnesses[LIMIT_REPLICATION]; /* brokers */
    uint32_t witnesses_n;
};

/* The members that a partition's leader does not count as in sync. */
struct cluster_out_of_sync {
    bool is_known; /* a leader has announced it since this broker started */
    uint32_t n;
    uint64_t replica_ids[2 * LIMIT_REPLICATION];
};

/* Every broker keeps one for each partition of the cluster, so it is laid out to be small. */
struct cluster_partition {
    uint64_t raft_group;
    int32_t partition;
    int32_t preferred_broker;         /* -1 = none */
    int32_t leader_broker;            /* -1 = unknown */
    uint32_t leader_term;             /* leader epoch; 0 = never heard of one */
    struct cluster_replica *replicas; /* in order of preference */
    uint32_t replicas_n;
    bool is_founded;
    bool is_sync_known;                      /* a leader has announced its ISR since the start */
    struct cluster_out_of_sync *out_of_sync; /* NULL if no member is */
    struct cluster_hearsay hearsay;
    /* private */
    bool is_announced; /* the leader's own word, not the controllers' */
    struct cluster_topic *topic;
    struct cluster_partition *next_in_bucket;
};

struct cluster_topic {
    struct uuid topic_id;
    char *name;
    bool is_internal, is_deleting;
    struct topic_config config; /* in force: what was set over this broker's defaults */
    struct config_entry_text {
        char *name, *value;
    } *configs; /* what was set */
    size_t configs_n;
    const char *staging_target; /* the topic that a staging topic delivers to; otherwise NULL */
    struct cluster_partition *partitions; /* by partition number: partitions[i].partition == i */
    size_t partitions_n;
    /* NULL for an ordinary topic. See cluster_mirrors.h. */
    const struct stored_mirror_topic *mirror;
    struct allowed_schemas *schemas; /* NULL unless Produce validates schemas */
    /* private */
    struct cluster_replica *replicas; /* of all its partitions */
    size_t initial_partitions_n;      /* it was created with so many; 0 if first seen after that */
    /* The Raft groups, or 0, of the partitions after partitions_n. See cluster_announcements.h. */
    uint64_t *missed_groups;
    size_t missed_n;
    UT_hash_handle by_name, by_id;
};

/* A group that has settings, or a prefix (group_id_is_prefix). The group need not exist. */
struct cluster_group {
    struct slice id;
    struct group_config config;        /* in force */
    struct config_entry_text *configs; /* what was set */
    size_t configs_n;
    /* private */
    bool is_prefix;
    UT_hash_handle hh;
};

/* How the metadata relates to the controllers', as far as the broker can tell. */
enum cluster_freshness {
    CLUSTER_CURRENT, /* it follows the controllers, with the usual short delay */
    CLUSTER_BEHIND,  /* it has not caught up since the start, or since the controllers were lost */
    CLUSTER_CUT_OFF, /* no controller responds, and none has reported a newer version */
};

struct cluster *cluster_new(const struct topic_config *defaults);
void cluster_free(struct cluster *c);

/* CONFLICT: another cluster's. FENCED: older than what is known. INVALID: it contradicts itself, or
 * what it builds upon is not known here (err says where); nothing changed. */
enum status cluster_apply(struct cluster *c, const struct cluster_image *image, struct err *err);
/* A broker leads since `term`. True: news. -1: nobody (its leader stepped down), which ends that
 * term for good: no leader of the same term is believed after it. */
bool cluster_announce(struct cluster *c, uint64_t raft_group, uint32_t term, int32_t broker);
/* Stores what the leader of `term` announced, unless a later term is known. */
void cluster_announce_sync(struct cluster *c, uint64_t raft_group, uint32_t term,
                           const struct cluster_out_of_sync *out_of_sync);
/* The broker `witness` follows `leader` in that term; -1: no longer. The highest term is kept. */
void cluster_witness(struct cluster *c, uint64_t raft_group, int32_t witness, uint32_t term,
                     int32_t leader);
/* It follows nobody any longer. */
void cluster_forget_witness(struct cluster *c, int32_t witness);
/* Somebody says that it follows this broker, in any raft group, and that word counts. */
bool cluster_is_followed(struct cluster *c, int32_t leader,
                         bool (*counts)(const void *arg, const struct cluster_hearsay *word),
                         const void *arg);

void cluster_set_freshness(struct cluster *c, enum cluster_freshness freshness);
enum cluster_freshness cluster_freshness(const struct cluster *c);
/* The broker has no metadata, is catching up, or is cut off and has heard of a partition that it
 * does not know. What is missing may then exist, and clients must not be told that it does not. */
bool cluster_is_incomplete(const struct cluster *c);

/* What a topic gets that sets nothing itself. */
const struct topic_config *cluster_topic_defaults(const struct cluster *c);
/* The default that was set for the whole cluster, or NULL. Valid until the next cluster_apply. */
const char *cluster_topic_default_text(const struct cluster *c, const struct topic_option *o);
uint64_t cluster_version(const struct cluster *c); /* 0 = none */
uint32_t cluster_term(const struct cluster *c);    /* of the controller whose word that was */
struct uuid cluster_id(const struct cluster *c);
/* See common/base/feature_level.h. FEATURE_LEVEL_UNKNOWN before the first image. */
int32_t cluster_feature_level(const struct cluster *c);
/* The users, ACLs, quotas and revoked certificates (common/security/access.h). NULL before the first
 * image. Take a reference to keep it beyond the next cluster_apply. */
struct access *cluster_access(const struct cluster *c);

/* The settings in force for a group; never NULL. */
const struct group_config *cluster_group_config(const struct cluster *c, struct slice group_id);
/* The value that is set for the group, or else for its longest prefix that has one, or NULL. *from is
 * where it is set. */
const char *cluster_group_setting(const struct cluster *c, struct slice group_id, const char *name,
                                  const struct cluster_group **from);
/* NULL if nothing is set for the group. */
const struct cluster_group *cluster_group(const struct cluster *c, struct slice group_id);
/* Iterates over the groups that have settings. NULL begins and ends. */
const struct cluster_group *cluster_next_group(const struct cluster *c,
                                               const struct cluster_group *after);

/* As clients see it: a topic that is being deleted has no name any more, only its id. */
const struct cluster_topic *cluster_topic_by_name(const struct cluster *c, struct slice name);
const struct cluster_topic *cluster_topic_by_id(const struct cluster *c, struct uuid id);
/* Active topics in order of name. */
void cluster_each_topic(const struct cluster *c,
                        void (*each)(void *arg, const struct cluster_topic *t), void *arg);
size_t cluster_topics(const struct cluster *c);
/* Also those that are being deleted, in no order. */
void cluster_each_known_topic(const struct cluster *c,
                              void (*each)(void *arg, const struct cluster_topic *t), void *arg);
/* Some partition that the topic was created with has never had a leader. Partitions that were added
 * later do not count, because the older ones must stay usable meanwhile. */
bool cluster_topic_awaits_leaders(const struct cluster_topic *t);
/* NULL: no such partition. */
const struct cluster_partition *cluster_partition(const struct cluster_topic *t, int32_t partition);
const struct cluster_partition *cluster_raft_group(const struct cluster *c, uint64_t raft_group,
                                                   const struct cluster_topic **topic);
/* It was known, or named as deleted, and is gone. Being deleted is not deleted yet. */
bool cluster_is_deleted(const struct cluster *c, struct uuid topic_id);
/* The same for any topic of this name. A restart forgets them. */
bool cluster_has_deleted_name(const struct cluster *c, struct slice name);
/* Also of a topic that has left the metadata. "" if the id is unknown. */
const char *cluster_last_topic_name(const struct cluster *c, struct uuid topic_id);
/* Neither here nor gone: whoever speaks of it has a newer image. */
bool cluster_is_news(const struct cluster *c, struct uuid topic_id);

const struct cluster_broker *cluster_broker(const struct cluster *c, int32_t node_id);
void cluster_each_broker(const struct cluster *c,
                         void (*each)(void *arg, const struct cluster_broker *b), void *arg);
size_t cluster_controllers(const struct cluster *c, const struct cluster_controller **out);
/* The listener of that name, else NULL. */
const struct cluster_listener *cluster_listener(const struct cluster_broker *b, const char *name);

/* Everything again as a full image, for the disk. The arrays are in the arena, texts stay the
 * view's: encode it before the next cluster_apply. NO_MEMORY: the arena is full. */
enum status cluster_image(const struct cluster *c, struct arena *a, struct cluster_image *out);

#endif
