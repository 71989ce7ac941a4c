/* One measurement of the lag of some groups:
 *
 * 1. lag_survey_add observes each group.
 * 2. lag_survey_start sends one call to the leader of each partition that any of them reads.
 * 3. When all calls have ended, lag_verdict judges each group, and the callback runs.
 *
 * A partition whose leader does not reply in time has an unknown lag. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_LAG_LAG_SURVEY_H
#define FLOTILLA_BROKER_LAG_LAG_SURVEY_H

#include "broker/coordinator/leader_channel.h"
#include "broker/lag/lag_observe.h"

struct lag_survey;

struct lag_survey_opts {
    struct env *env;
    const struct cluster *cluster;
    struct leader_channel *channel;
    const struct request *viewer; /* whose ACLs and memory limit apply; may be NULL */
    int64_t default_limit_ms;
};

struct lag_survey *lag_survey_new(const struct lag_survey_opts *opts);
/* Cancels it if it is running. */
void lag_survey_free(struct lag_survey *s);

/* `previous` may be NULL. A group that does not fit into the survey's memory is left out. */
void lag_survey_add(struct lag_survey *s, const struct desk *d, struct slice group_id,
                    const struct lag_survey *previous);
/* Fills a new survey from a checkpoint. It can then serve only as a `previous` one. */
void lag_survey_load(struct lag_survey *s, struct slice checkpoint);
/* Returns true if it is complete at once, without a callback. */
bool lag_survey_start(struct lag_survey *s, void (*cb)(void *arg), void *arg);

/* `s` may be NULL, or running. */
void lag_survey_remove(struct lag_survey *s, struct slice group_id);
/* Likewise. A group that the survey lacks is added without topics. */
void lag_survey_note_reset(struct lag_survey *s, struct slice group_id);
/* Whether every group has fitted, and every leader has replied. */
bool lag_survey_is_complete(const struct lag_survey *s);
/* The results. `s` may be NULL. NULL begins and ends an iteration. */
const struct lag_group *lag_survey_find(const struct lag_survey *s, struct slice group_id);
const struct lag_group *lag_survey_next(const struct lag_survey *s, const struct lag_group *after);
const struct lag_group *lag_survey_next_with_finding(const struct lag_survey *s,
                                                     const struct lag_group *after);

#endif
