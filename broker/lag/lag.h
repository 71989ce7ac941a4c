/* Watches the groups that this broker coordinates. It surveys one coordinator partition at a time,
 * each about every ten seconds, and keeps the last survey for the metrics, the findings and as the
 * history of the next one. Verdicts outlive their coordinator:
 *
 * 1. After a survey, the coordinator records a checkpoint in the day's history, if it has changed.
 * 2. The controller leader copies it to every node.
 * 3. A survey continues from the latest checkpoint if another coordinator has recorded that.
 *
 * A broker whose copy of the history may be outdated records none.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_LAG_LAG_H
#define FLOTILLA_BROKER_LAG_LAG_H

#include "broker/lag/lag_survey.h"
#include "broker/lag/reader_notes.h"

struct arrivals;
struct history;
struct lag;
struct problems;

struct lag_opts {
    struct env *env;
    struct coordinator *coordinator;
    const struct catalog *catalog;
    const struct cluster *cluster;
    struct leader_channel *channel;
    const struct arrivals *arrivals;
    int64_t default_limit_ms;       /* -1: none */
    struct history *const *history; /* set before the event loop runs */
};

struct lag *lag_new(const struct lag_opts *opts);
void lag_end(struct lag *l);
void lag_free(struct lag *l);

struct reader_notes *lag_reader_notes(struct lag *l);

/* The group is being deleted, so a later one of its name inherits no verdict. */
void lag_forget(struct lag *l, const struct desk *d, struct slice group_id);
/* A tool has just moved the group's offsets, so its commits so far show no reader. */
void lag_note_reset(struct lag *l, struct slice group_id);
/* These two read the last surveys. */
void lag_each(const struct lag *l, void (*each)(void *arg, const struct lag_group *g), void *arg);
/* Returns whether every group has been judged, so that one without a finding has no fault. */
bool lag_add_findings(const struct lag *l, struct problems *ps);
/* Whether the findings of the previous coordinator are either listed here, or have ended. */
bool lag_has_taken_over(const struct lag *l, const struct desk *d);

/* A survey for a client, which the caller starts and frees. It uses the history without changing it. */
struct lag_survey *lag_new_survey(const struct lag *l, const struct request *viewer);
void lag_add_to_survey(const struct lag *l, struct lag_survey *s, struct slice group_id);

#endif
