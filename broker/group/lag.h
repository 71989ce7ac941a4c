/* Watches the groups that this broker coordinates. It surveys one coordinator partition at a time,
 * each about every ten seconds, and keeps the last survey for the metrics, the findings and as the
 * history of the next one. Nothing is stored, so a new coordinator begins to watch again.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_GROUP_LAG_H
#define FLOTILLA_BROKER_GROUP_LAG_H

#include "broker/group/lag_survey.h"
#include "broker/group/reader_notes.h"

struct lag;
struct problems;

struct lag_opts {
    struct env *env;
    struct coordinator *coordinator;
    const struct catalog *catalog;
    const struct cluster *cluster;
    struct mesh *mesh;
    struct leader_channel *channel;
};

struct lag *lag_new(const struct lag_opts *opts);
void lag_end(struct lag *l);
/* After the mesh is closed. */
void lag_free(struct lag *l);

struct reader_notes *lag_reader_notes(struct lag *l);

/* These two read the last surveys. */
void lag_each(const struct lag *l, void (*each)(void *arg, const struct lag_group *g), void *arg);
/* Returns whether every group has been judged, so that one without a finding has no fault. */
bool lag_add_findings(const struct lag *l, struct problems *ps);

/* A survey for a client, which the caller starts and frees. It uses the history without changing it. */
struct lag_survey *lag_new_survey(const struct lag *l, const struct request *viewer);
void lag_add_to_survey(const struct lag *l, struct lag_survey *s, struct slice group_id);

#endif
