/* What the parts of `flotilla mirror return` share. The standby is the cluster that was switched to,
 * and the primary is the one that its mirror had copied.
 *
 * A function that returns an int returns an enum cli_exit, and has printed the reason unless that is
 * CLI_DONE. */
#ifndef FLOTILLA_CLI_MIRROR_RETURN_IMPL_H
#define FLOTILLA_CLI_MIRROR_RETURN_IMPL_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/log_fork.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/mirror/remote.h"
#include "controller/cli/commands/mirror/topic_fence.h"
#include "proto/record.h"

/* How far earlier runs have come. */
enum return_stage {
    RETURN_NOT_BEGUN,
    RETURN_COPYING,
    RETURN_PROMOTING, /* the primary may become writable at any moment */
    RETURN_SWITCHED,  /* the primary is writable */
    RETURN_FOLLOWING, /* and the standby's mirror copies it */
};

enum return_side { ON_STANDBY, ON_PRIMARY };

struct running_redrive {
    const char *topic; /* of the dead letters */
    const char *name;  /* by which flotilla queue redrive finds it */
    enum return_side side;
    struct running_redrive *next;
};

struct mirror_return {
    struct cli *cli; /* of the command; it opens no connection itself */
    struct arena arena;
    const char *name;         /* of the standby's mirror */
    const char *reverse_name; /* of the primary's temporary mirror */
    const char *primary;      /* a profile or its controllers; NULL: the brokers of `forward` */
    const char *tails_directory;
    struct describe_mirrors_mirror forward; /* the standby's mirror, with its partitions */
    struct describe_mirrors_mirror reverse; /* likewise, once the primary is writable */
    struct slice standby_id;
    struct topic_fence
        fence; /* of the cluster that is left; without topics below feature level 8 */
    struct string_array paused_topics; /* staging topics of the standby that this run has paused */
    struct kafka_source *source;       /* how the primary reaches the standby */
    struct remote *standby;            /* reached that way, while the primary copies it */
    struct alter_mirror_request creation;
    enum return_stage stage;
    bool has_reverse_mirror, expects_tails;
    struct findings plan;
    struct topic_settings *staging; /* of the staging topics that the standby's mirror had copied */
    size_t staging_n;
    bool *is_replaced; /* for each topic of `forward`; may be NULL */
    struct running_redrive *redrives;
    json_t *saved_tails, *saved_repeats;
};

/* ---- return_session.c ---- */

typedef int (*return_step)(struct mirror_return *r, struct cli *cli);

/* Runs the step with connections to that cluster, and closes them. A process has only one TLS
 * identity at a time, so sessions do not nest. */
int return_session(struct mirror_return *r, enum return_side side, return_step step);

/* ---- return_plan.c ---- */

/* Whether the reverse mirror renames the primary's topic, if the standby has another of that name. */
bool return_renames(const struct mirror_return *r, const struct remote *primary,
                    struct slice topic);
/* These two change nothing. Together they fill in `r`. */
int return_inspect_standby(struct mirror_return *r, struct cli *cli);
int return_inspect_primary(struct mirror_return *r, struct cli *cli);
/* NULL if the mirror has no topic of that name. */
const struct describe_mirrors_topic *return_topic_in(const struct describe_mirrors_mirror *m,
                                                     struct slice name);
/* The first offset of the source's partition that the mirror had not copied at its switch. */
int64_t return_switch_offset(const struct describe_mirrors_mirror *m, struct slice topic,
                             int32_t partition);
/* Sets the offsets of the topics, which are ordered by name, to those below which the standby has copied the
 * primary's logs. They are lower than the switch offsets if the primary has lost records that were copied.
 * A topic with an unavailable partition gets none, and its element of `why` names that. It also sets
 * `is_sparse`, and refreshes both remotes. The arrays are in r->arena.
 *
 * log_fork_find lowers such offsets to where the records of both clusters really part. */
int return_find_tail_starts(struct mirror_return *r, struct remote *primary, struct remote *standby,
                            struct log_pair *topics, size_t n, struct err *why);

/* ---- return_clients.c ---- */

enum finding_kind return_blocker_unless_forced(const struct mirror_return *r);
/* Both add to the plan. */
void return_plan_groups(struct mirror_return *r, struct remote *primary, struct remote *standby,
                        const struct string_array *recopied_topics);
void return_plan_access(struct mirror_return *r, struct remote *primary, struct remote *standby);

/* ---- return_deliveries.c ---- */

/* Fills in r->staging, and may add blockers to the plan. */
void return_read_staging_topics(struct mirror_return *r, struct remote *standby);
/* For each partition of the staging topics that write to `target`, the offset below which the standby had
 * their messages. The array is in r->arena, and empty for any other topic. */
struct int64_array return_staged_ends(struct mirror_return *r, const char *target);
/* Whether a broker has written the record for such a message. */
bool return_is_repeated(const struct int64_array *staged_ends, const struct record *record);
/* Sets each element of `out` to the standby's subscriptions of that queue, or of that staging topic's queue.
 * They are in r->arena, and empty for any other topic. It needs r->standby. */
struct return_topics;
int return_read_subscriptions(struct mirror_return *r, struct cli *cli,
                              const struct return_topics *topics, struct slice *out);
/* Whether one of those subscriptions has forwarded the record, from a topic that the mirror has copied. */
bool return_is_forwarded(const struct mirror_return *r, struct slice subscriptions,
                         int64_t producer_id, const struct record *record);

/* ---- return_queues.c ---- */

bool return_has_queue_retention(const struct topic_settings *settings);
/* Fills in r->is_replaced. */
int return_find_queues(struct mirror_return *r, struct remote *primary, struct remote *standby);
bool return_replaces(const struct mirror_return *r, struct slice topic);
/* Whether this topic of the reverse mirror is such a topic, and is still the primary's original. */
bool return_awaits_replacement(const struct mirror_return *r,
                               const struct describe_mirrors_topic *t);

/* ---- return_redrives.c ---- */

/* Adds to r->redrives those that the cluster of the current session lists. */
int return_find_redrives(struct mirror_return *r, enum return_side side, struct remote *cluster);
void return_plan_redrives(struct mirror_return *r);

/* ---- return_usage.c ---- */

/* Adds a blocker for each application that still uses the primary. It can take a minute. */
int return_plan_usage(struct mirror_return *r, struct remote *primary);
enum writers { WRITERS_CLIENTS, WRITERS_ALL };
struct found_writer {
    struct slice topic; /* empty if none has been written to */
    bool
        is_client; /* otherwise a broker has written it, or its records were gone too soon to tell */
};
/* Watches the topics for that long. */
int return_find_writer(struct remote *cluster, const struct string_array *topics,
                       enum writers writers, uint64_t watch_ms, struct found_writer *out);

/* ---- return_standby.c ---- */

/* Whether one of a group's offsets (group_offsets.h) is in a topic that the mirror selects. */
bool return_concerns_offsets(const struct mirror_return *r, json_t *offsets);

enum new_groups { NEW_GROUPS_IGNORED, NEW_GROUPS_KEPT }; /* those that have no offsets yet */

/* Leaves only the selected groups that have members, and offsets in a selected topic. A group whose
 * offsets cannot be read stays. */
void return_keep_active_groups(const struct mirror_return *r, struct remote *cluster,
                               enum new_groups new_groups, struct listed_groups *groups);
/* Waits until no selected group has members. */
int return_await_consumers(struct mirror_return *r, struct cli *cli);
/* Fills in r->fence. */
void return_plan_fence(struct mirror_return *r, const struct remote *standby);
/* These three are the functions of topic_fence.h as steps. A fence without topics only pauses the staging
 * topics, and lifting it resumes those that this run has paused. */
int return_check_fence(struct mirror_return *r, struct cli *cli);
int return_raise_fence(struct mirror_return *r, struct cli *cli);
int return_lift_fence(struct mirror_return *r, struct cli *cli);

/* ---- return_tails.c ---- */

int return_prepare_directory(struct mirror_return *r, struct cli *cli);
/* The same checks, but it leaves no new directory behind. */
int return_try_directory(struct mirror_return *r, struct cli *cli);
enum { RETURN_TOPICS_AT_ONCE = 100 }; /* each has two open files */

struct return_topics {
    const struct describe_mirrors_topic *at[RETURN_TOPICS_AT_ONCE]; /* ordered by name */
    size_t n;
};

/* Durably saves the records of the topics that only the primary has. Every partition must have reported
 * its begin offset. A topic with an unavailable partition leaves the list, and `why` names that. It needs
 * r->standby. */
int return_save_tails(struct mirror_return *r, struct cli *cli, struct return_topics *topics,
                      struct err *why);

#endif
