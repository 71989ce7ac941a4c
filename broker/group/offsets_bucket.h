/* The groups' offsets in the bucket: each coordinator partition uploads them now and then
 * (offsets_upload.c), and loads them during a restore (offsets_load.c).
 *
 * Both are owned by struct coordinator, exist only if a bucket is configured, and are used only on the
 * event loop. Each handles one coordinator partition at a time. */
#ifndef FLOTILLA_BROKER_GROUP_OFFSETS_BUCKET_H
#define FLOTILLA_BROKER_GROUP_OFFSETS_BUCKET_H

#include "broker/group/coordinator.h"

enum { OFFSETS_BACKUP_MAGIC = 0x464c4f42 /* "FLOB" */, OFFSETS_BACKUP_FORMAT = 1 };

struct offsets_uploader;
struct offsets_uploader *offsets_uploader_new(struct coordinator *c);
/* Cancels what runs. Accepts NULL, like the two functions for the loader below. */
void offsets_uploader_free(struct offsets_uploader *u);

struct offsets_loader;
struct offsets_loader *offsets_loader_new(struct coordinator *c);
/* Cancels what can be canceled. Writes still end with the partitions. */
void offsets_loader_end(struct offsets_loader *l);
void offsets_loader_free(struct offsets_loader *l);

#endif
