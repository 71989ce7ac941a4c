/* image_file -- the newest image of the cluster on disk, so that a broker starts, replicates and
 * serves while no controller answers. One file, <data>/image: magic, format, length, CRC32C over all
 * of it, the image as on the wire; written beside, synced, renamed, folder synced. Only its
 * owner may read it, because it holds the SCRAM keys. A change of users or ACLs goes to image_log.h.
 *
 * life    image_file_new -> image_file_load (blocking, at start) -> image_file_changed ...
 *         -> image_file_close (writes what is not written yet) -> on_closed -> image_file_free
 * owner   struct agent; loop thread; writes in jobs, one at a time */
#ifndef FLOTILLA_BROKER_METADATA_IMAGE_FILE_H
#define FLOTILLA_BROKER_METADATA_IMAGE_FILE_H

#include "broker/metadata/cluster.h"
#include "common/base/err.h"

struct image_file;

struct image_file *image_file_new(struct env *env, const char *data_folder,
                                  struct cluster *cluster);
void image_file_free(struct image_file *f);
/* Blocking: into the cluster's view. NOT_FOUND: there is none. CORRUPT, UNSUPPORTED_VERSION,
 * CONFLICT (of another cluster): err names the file. */
enum status image_file_load(struct image_file *f, struct err *err);
/* The view changed: it is on disk within `delay_ms` and the time of a write. */
void image_file_changed(struct image_file *f, uint64_t delay_ms);
/* The view has taken this image. The write starts as soon as no other is running if the access tables
 * changed, and otherwise within `delay_ms`. */
void image_file_applied(struct image_file *f, const struct cluster_image *applied,
                        uint64_t delay_ms);
/* The version of the access tables that a restart would load. */
uint64_t image_file_access_version(const struct image_file *f);
/* Calls back whenever that version has changed. */
void image_file_watch_access(struct image_file *f, void (*on_access_written)(void *owner),
                             void *owner);
/* Version that is on disk; 0 = none. */
uint64_t image_file_version(const struct image_file *f);
void image_file_close(struct image_file *f, void (*on_closed)(void *arg), void *arg);

#endif
