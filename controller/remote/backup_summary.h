/* Sums up the nodes' reports to what a restore would bring back. A partition counts only if exactly one
 * leader has reported it, so silence never passes for health. Nothing here has effects. */
#ifndef FLOTILLA_CONTROLLER_REMOTE_BACKUP_SUMMARY_H
#define FLOTILLA_CONTROLLER_REMOTE_BACKUP_SUMMARY_H

#include "proto/gen/remote_report.h"

struct backup_reports {
    struct remote_node_array nodes;
    const struct remote_report_response *responses; /* one for each node */
    enum backup_job_kind job;
    uint64_t job_version;     /* a broker with older metadata may not know all topics of the job */
    uint64_t upload_every_ms; /* of the controller leader */
};

/* The oldest version of the metadata whose backup has all the reported topics as tiered ones. */
uint64_t backup_reports_needed_version(const struct backup_reports *reports);
/* Completes a health that has only the metadata's part. It borrows the reports' texts. The arena must
 * have no limit. */
void backup_summarize(const struct backup_reports *reports, struct arena *arena,
                      struct backup_health *h);

#endif
