/* Finds out when a restore would bring back every record that had been committed to a tiered topic
 * at the barrier's start. It compares offsets, not clocks. Feature level 4.
 *
 * Owned by the offsets uploader and used only on the event loop. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_UPLOAD_BARRIER_H
#define FLOTILLA_BROKER_RECOVERY_POINT_UPLOAD_BARRIER_H

#include "broker/group/coordinator.h"
#include "proto/gen/offsets_backup.h"

struct upload_barrier;

enum awaited_topics { AWAIT_ALL_TOPICS, AWAIT_UNCOMPACTED_TOPICS };

/* `on_polled` runs when the leaders have responded or timed out, and must not free the barrier. */
struct upload_barrier *upload_barrier_start(const struct coordinator_opts *opts,
                                            enum awaited_topics topics,
                                            void (*on_polled)(void *arg), void *arg);
/* Accepts NULL. */
void upload_barrier_free(struct upload_barrier *b);
/* Asks the leaders that were behind again, unless that was done within `pause_ms`. */
void upload_barrier_poll(struct upload_barrier *b, uint64_t pause_ms);
/* The same, and it makes them upload up to their targets without waiting for their interval. */
void upload_barrier_hurry(struct upload_barrier *b, uint64_t pause_ms);
/* `backup_version` is that of the metadata in the bucket. If it returns false, `why` has the cause. */
bool upload_barrier_is_passed(const struct upload_barrier *b, uint64_t backup_version,
                              struct err *why);
/* Of the partitions that have reached their targets. The array belongs to the barrier. */
struct uploaded_end_array upload_barrier_ends(const struct upload_barrier *b);

#endif
