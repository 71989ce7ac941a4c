/* Knows what a restore would bring back. On the controller leader it asks all nodes every few seconds,
 * for the metrics and the cluster's status, which also tells the group coordinators how new the backup
 * of the metadata is. It rests during a restore and in a rehearsal.
 *
 * Owned by struct controller and used only on the event loop. All functions accept NULL. */
#ifndef FLOTILLA_CONTROLLER_API_BACKUP_MONITOR_H
#define FLOTILLA_CONTROLLER_API_BACKUP_MONITOR_H

#include "controller/api/remote_survey.h"

struct backup_monitor;

/* NULL if the controller has no bucket. */
struct backup_monitor *backup_monitor_new(struct controller *c);
void backup_monitor_lead(struct backup_monitor *m);
void backup_monitor_follow(struct backup_monitor *m);
void backup_monitor_free(struct backup_monitor *m);

/* Makes the request of a survey ask for the nodes' progress in the job. False if the monitor rests. */
bool backup_monitor_prepare(struct backup_monitor *m, struct backup_job *job,
                            struct remote_report_request *q);
/* The result of such a survey, in the survey's arena. NULL if the monitor rests or the arena is full. */
struct backup_health *backup_monitor_conclude(struct backup_monitor *m,
                                              const struct backup_job *job,
                                              const struct remote_survey *s);
/* Of the latest periodic survey, with only the topics that have offloaded partitions; NULL if there is
 * none. */
const struct backup_health *backup_monitor_health(const struct backup_monitor *m);

#endif
