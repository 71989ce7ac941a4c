/* Runs on the leading controller and keeps every mirror in step with its source. Like the reconciler,
 * it remembers nothing that another leader would need.
 *
 * Owned by struct controller and used only on the event loop. Its life is mirroring_new, any number of
 * mirroring_lead and mirroring_follow, mirroring_close, the callback of that, and mirroring_free. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_MIRRORING_H
#define FLOTILLA_CONTROLLER_MIRROR_MIRRORING_H

#include "common/base/metrics.h"
#include "controller/state/metadata_group.h"
#include "proto/gen/alter_mirror.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/describe_mirrors.h"

struct mirroring;
struct source_transport;
struct schema_registry;
struct sessions;

/* A new topic, or more partitions of an existing one. */
struct topic_placement {
    struct uuid topic_id;
    int32_t partitions_before, partitions;
    int32_t replication_wish; /* 0 is replaced by the default, or by what the topic has */
    /* Results. */
    bool is_placed;
    bool
        is_early; /* brokers have yet to report to a new leader, so a later round places it better */
    struct command_placement_array places;
    struct err err;
};

struct mirroring_opts {
    struct env *env;
    struct node *node;
    struct metadata_group *metadata;
    struct schema_registry *registry;
    const struct sessions *sessions;
    /* Checks and places them as CreateTopics and CreatePartitions would. */
    void (*place)(void *owner, struct arena *a, struct topic_placement *topics, size_t n);
    /* Partitions were created, and their preferred replicas should lead. */
    void (*on_created)(void *owner, const struct apply_result *applied);
    /* mirroring_has_reports may have become true. */
    void (*on_reported)(void *owner);
    void *owner;
};

struct mirroring *mirroring_new(const struct mirroring_opts *opts);
/* The default is HTTP through libcurl. */
void mirroring_set_transport(struct mirroring *m, const struct source_transport *transport);
void mirroring_lead(struct mirroring *m);
void mirroring_follow(struct mirroring *m);
/* The metadata has changed. */
void mirroring_poke(struct mirroring *m);
void mirroring_close(struct mirroring *m, void (*on_closed)(void *arg), void *arg);
void mirroring_free(struct mirroring *m);

/* Asks the brokers for new reports. The ticket tells when each has responded or failed. */
uint64_t mirroring_request_reports(struct mirroring *m, bool wants_groups);
bool mirroring_has_reports(const struct mirroring *m, uint64_t ticket);

/* These two copy nothing that they need not, so encode the result before returning to the loop.
 * They return false if the arena is full. */
bool mirroring_describe(struct mirroring *m, const struct describe_mirrors_request *q,
                        struct arena *a, struct describe_mirrors_mirror_array *out);
bool mirroring_findings(struct mirroring *m, struct arena *a,
                        struct cluster_status_mirror_finding_array *out);

/* Emits the age of what a failover would bring back, with the labels `mirror` and `part`. */
void mirroring_read_ages(struct mirroring *m, struct metrics_reading *into);

/* Turns `mirror resume` with a repair into a command, from the latest reports. `names` gets the topics
 * that it changes. Any result but OK comes with its cause. */
enum status mirroring_plan_repair(struct mirroring *m, const struct alter_mirror_request *q,
                                  struct arena *a, struct metadata_command *command,
                                  struct string_array *names, struct err *err);

/* The same for `mirror resume --adopt-user`; see user_plan_adoption. `names` gets the users. */
enum status mirroring_plan_adoption(struct mirroring *m, const struct alter_mirror_request *q,
                                    struct arena *a, struct metadata_command *command,
                                    struct string_array *names, struct err *err);
/* Compares the mirror's users again without the usual pause. */
void mirroring_hurry_users(struct mirroring *m, struct slice name);

/* Call it just before a failover is proposed, so that the topics whose deletion is still being
 * confirmed do not become writable. */
void mirroring_rename_missing(struct mirroring *m, struct slice name);

/* False, with the topics in `err`, if by the latest reports this promotion needs allows_expiry. */
bool mirroring_check_expiry(struct mirroring *m, const struct alter_mirror_request *q,
                            struct err *err);
/* False, with the reason in `err`, if the promotion names a topic whose staging topic is not copied. */
bool mirroring_check_staging(struct mirroring *m, const struct alter_mirror_request *q,
                             struct err *err);

#endif
