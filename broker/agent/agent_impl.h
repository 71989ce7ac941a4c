/* agent_impl -- the inside of struct agent, for the files of this noun alone: agent.c (birth, glue,
 * end), commands.c (start and stop), changes.c (changes of members, transfers, closing). */
#ifndef FLOTILLA_BROKER_AGENT_AGENT_IMPL_H
#define FLOTILLA_BROKER_AGENT_AGENT_IMPL_H

#include "broker/agent/agent.h"
#include "broker/agent/caught_up.h"
#include "broker/agent/fence.h"
#include "broker/agent/leaders.h"
#include "broker/agent/peer_metadata.h"
#include "broker/agent/session.h"
#include "broker/metadata/image_file.h"

struct agent {
    struct agent_opts opts;
    struct env *env;
    struct image_file *image;
    struct fence_post *fence;
    uint32_t cached_term; /* the controllers' term at the start; 0 once it has registered */
    struct producer_ids *ids;
    struct env_timer doubt; /* of our folder: from a restart until the registration */
    struct session *session;
    struct leaders *leaders;
    struct caught_up caught_up;
    struct peer_metadata peer_metadata;
    bool has_joined;   /* the data directory has passed its check */
    bool awaits_level; /* it has joined, but the replicas stay closed; see open_replicas */
    struct env_timer level_again;
    struct err level_error;  /* why the identity file does not record the level yet */
    bool is_access_withheld; /* the service has no access tables, because they may be outdated */
    int32_t *wanted;         /* brokers that the mesh keeps links to for us */
    size_t wanted_n;
    struct list commands; /* struct command: being obeyed */
    struct list changes;  /* struct change */
    bool commands_ended;  /* closing: those that ran are over */
    bool is_closing;
    size_t closing; /* children that have not ended yet */
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* "controller1:9092": the process as it is registered, where that is known; else the address. */
const char *agent_name_caller(const struct agent *a, const struct caller *caller,
                              char out[LIMIT_ADDRESS]);
/* May a command be obeyed at all: this broker's cluster, not older than what was obeyed. */
enum status agent_check_fence(const struct agent *a, const struct fence *place, struct err *err);

/* Gives the service the withheld access tables, if they are no longer in doubt. */
void agent_review_access(struct agent *a);

/* commands.c, changes.c */
void commands_close(struct agent *a); /* those that wait are answered; agent_child_closed follows */
void changes_close(struct agent *a);
/* Makes the next heartbeat examine every replica that a command is changing. */
void changes_note_for_report(struct agent *a);
/* The env has ended: memory alone. */
void commands_free(struct agent *a);
void changes_free(struct agent *a);
/* One of `closing` has ended. */
void agent_child_closed(void *arg);

#endif
