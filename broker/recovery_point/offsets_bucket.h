/* The groups' offsets in the bucket: each coordinator partition uploads them now and then
 * (offsets_upload.c), and loads them during a restore (offsets_load.c).
 *
 * Both are owned by struct broker, exist only if a bucket is configured, and are used only on the
 * event loop. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_OFFSETS_BUCKET_H
#define FLOTILLA_BROKER_RECOVERY_POINT_OFFSETS_BUCKET_H

#include "broker/group/coordinator.h"
#include "proto/gen/backup_health.h"

struct tiering_service;
struct offsets_uploader;
struct offsets_uploader *offsets_uploader_new(struct coordinator *c,
                                              struct tiering_service *tiering);
/* Cancels what runs. Accepts NULL, like the functions below. */
void offsets_uploader_free(struct offsets_uploader *u);
/* This broker no longer serves the coordinator partition. */
void offsets_uploader_forget(struct offsets_uploader *u, int32_t number);
/* Works on the job. `backup_version` is that of the metadata in the bucket. */
void offsets_uploader_note_job(struct offsets_uploader *u, const struct backup_job *job,
                               uint64_t backup_version);
/* Adds the partitions that this broker serves to `out`, which has room for them. The texts are valid in
 * this iteration of the event loop. */
void offsets_uploader_report(struct offsets_uploader *u, const struct backup_job *job,
                             struct backup_topic *out);

struct offsets_loader;
struct offsets_loader *offsets_loader_new(struct coordinator *c);
/* Call it before the next heartbeat tells of the new metadata. */
void offsets_loader_on_metadata(struct offsets_loader *l);
/* Cancels what can be canceled. Writes still end with the partitions. */
void offsets_loader_end(struct offsets_loader *l);
void offsets_loader_free(struct offsets_loader *l);

#endif
