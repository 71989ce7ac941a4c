/* Uploads a backup of the metadata from the leading controller when it has changed, at most once in
 * remote.upload_every, and at once after a change by an operator or an application. Nothing is uploaded
 * during a restore, or by a cluster that has had no topic, so that the backup of a lost cluster cannot be
 * replaced by an empty one.
 *
 * Owned by struct cluster_restore and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_METADATA_UPLOADER_H
#define FLOTILLA_CONTROLLER_RESTORE_METADATA_UPLOADER_H

#include "common/config/config.h"
#include "common/node/node.h"
#include "controller/state/metadata_group.h"
#include "proto/gen/backup_health.h"

struct metadata_uploader;

struct metadata_uploader *metadata_uploader_new(struct env *env, struct node *node,
                                                struct metadata_group *metadata,
                                                const struct config_controller *config);
/* Call it about once a second while this controller leads and no restore runs. */
void metadata_uploader_step(struct metadata_uploader *u);
/* This controller no longer leads. */
void metadata_uploader_stop(struct metadata_uploader *u);
void metadata_uploader_free(struct metadata_uploader *u);
/* Why the last backup failed; "" if it did not. */
const char *metadata_uploader_error(const struct metadata_uploader *u);
/* The version of the metadata that this leader knows to be in the bucket, or 0. */
uint64_t metadata_uploader_version(const struct metadata_uploader *u);

/* Starts work on a job unless it is known. Returns the version of the metadata at the start of the newest
 * job. Call it only while metadata_uploader_step may be called, like the next. */
uint64_t metadata_uploader_note_job(struct metadata_uploader *u, const struct backup_job *job);
/* Sets `metadata`, `key_id`, `metadata_backups` and `history_warning`. The job also waits for
 * `needed_version`. The texts are valid in this iteration of the event loop. */
void metadata_uploader_report(struct metadata_uploader *u, const struct backup_job *job,
                              uint64_t needed_version, struct backup_health *out);

#endif
