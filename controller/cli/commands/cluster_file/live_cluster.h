/* What a running cluster holds, as declarations, and what else a plan must know about it. It is read
 * with a few large requests, and changes nothing. The cluster may be a plain Kafka.
 *
 * The declarations have these keys:
 *
 *   cluster   settings: those that were set for all brokers, with `authorization` if it was
 *   topic     partitions, replication, deliver-to, check-topic; settings: its other own ones
 *   queue     the options of `queue config` with the values in force; dead-letters, max-attempts and
 *             lag-limit only if they are set; settings: the other own ones of its group
 *   subscription  the options of `queue subscribe` that are set
 *   group     settings: its own ones, as they are stored
 *   schema    compatibility, normalize, mode and alias, if the subject sets them itself
 *   user      mirror, if it is that mirror's copy; only for a plan
 *   quota     the options that choose the clients; settings: the limits, as plain numbers
 *
 * `replication` is what the topic has once the running moves and operations have ended.
 *
 * Owned by a command. Everything in it stays valid until it is closed. */
#ifndef FLOTILLA_CLI_LIVE_CLUSTER_H
#define FLOTILLA_CLI_LIVE_CLUSTER_H

#include "common/security/acl.h"
#include "controller/cli/client/cli.h"
#include "controller/cli/commands/cluster_file/declarations.h"
#include "proto/gen/describe_mirrors.h"

/* Which objects are read. */
struct live_scope {
    /* For a plan: the objects that these name or own, and the topics and queues that their options
     * name. A hidden one is told from an absent one. Mirrors are looked up too. */
    const struct declarations *files;
    const struct declarations
        *previous; /* their topics, queues and schemas are read too; may be NULL */
    /* For an export, if `files` is NULL. Without a pattern, every name is included. */
    struct string_array patterns, excludes;
};

enum live_state {
    LIVE_ABSENT,
    LIVE_PRESENT, /* a group and the cluster are present also without settings */
    LIVE_UNKNOWN, /* it is hidden from the caller, or could not be read */
    LIVE_CONFLICT, /* the name belongs to another kind: a queue or its part, or a topic that is no queue */
};

struct live_object {
    enum live_state state;
    const struct declaration *declaration; /* only with LIVE_PRESENT */
    const char *reason; /* only with the last two states: a clause, as in "it is an SQS queue" */
};

struct live_copied_acl {
    struct acl_binding acl;
    const char *mirror;
};

/* What a planned switch has handed to another cluster (proto/mirror_fence.h). */
struct live_fence {
    const char *owner; /* that cluster's id */
    struct slice topic;
    struct mirror_selection selection; /* the further names; it may have no topics */
};

struct live_fence_array {
    struct live_fence *at;
    size_t n;
};

struct live_cluster {
    /* Internal topics and the parts of queues are not declared. A topic that an operator has made a
     * queue is declared as both. A plan gets all users and quotas. */
    struct declarations set;
    ARRAY_OF(struct acl_binding) acls; /* all of them */
    bool has_authorizer;               /* false: the cluster refuses ACLs */
    /* Why a whole kind could not be listed, or NULL. */
    const char *unlisted[DECLARED_KINDS_N];
    /* Maps each subject in the scope that has a version to the registry's object of its latest one. */
    json_t *latest_schemas;
    const char *cluster_id;
    bool is_flotilla;
    int32_t default_replication;

    /* The rest is read only for a plan. */
    const char *caller; /* as in "User:ci"; NULL if only the server can tell, as for a token */
    /* With a certificate, `caller` has its common name. `tls.principal` may choose this instead. */
    const char *caller_subject;
    bool is_caller_exempt; /* from Denies; looked up only if the files have one */
    const char *restore;   /* what a running restore is doing, or NULL */
    /* Why it is unknown whether a mirror or a restore runs, or NULL. */
    const char *unknown_activity;
    struct describe_mirrors_mirror_array mirrors; /* a NUL follows each name */
    struct live_copied_acl *copied_acls; /* that a mirror would restore if they were deleted here */
    size_t copied_acls_n;
    struct live_fence_array fenced_topics;     /* ordered by topic */
    struct live_fence_array fenced_selections; /* one for each distinct selection */

    /* These map names to the reasons of live_cluster_find. */
    json_t *unknown[DECLARED_KINDS_N], *conflicts[DECLARED_KINDS_N];
    json_t *remarks[DECLARED_KINDS_N]; /* printable lines about what no key expresses */
};

/* An empty cluster. */
void live_cluster_init(struct live_cluster *live);
void live_cluster_close(struct live_cluster *live);
/* Returns an enum cli_exit, and has printed the reason for a failure. A denial is no failure: it
 * makes objects unknown. The command needs the option --listener. */
int live_cluster_read(struct cli *cli, struct live_scope scope, struct live_cluster *live);

/* For a name in the scope, in constant time. Not for ACLs, quotas and subscriptions. */
struct live_object live_cluster_find(const struct live_cluster *live, enum declaration_kind kind,
                                     const char *name);
__attribute__((format(printf, 3, 4))) void
live_cluster_remark(struct live_cluster *live, enum declaration_kind kind, const char *format, ...);
/* The value that a new queue has for this option, or NULL if it has none. */
const char *live_queue_default(const char *option);
/* The option that stands for this setting of a queue's topic, or NULL. */
const char *live_queue_option_of(const char *setting);

/* Whether the mirror still follows its source's objects of this kind. */
bool live_mirror_copies(const struct describe_mirrors_mirror *m, enum declaration_kind kind);
/* The mirror that writes this topic, queue, subject or user, or whose copy a new one would block.
 * Otherwise NULL, as for all other kinds: a mirror tolerates local changes of those. */
const char *live_cluster_mirror_of(const struct live_cluster *live, enum declaration_kind kind,
                                   const char *name);
/* The id of the cluster that has taken over this topic, queue or subject, or NULL. One that has
 * taken over all topics also creates the new users. */
const char *live_cluster_fence_of(const struct live_cluster *live, enum declaration_kind kind,
                                  const char *name);

#endif
