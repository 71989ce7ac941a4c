/* What a restore would bring back of a partition that this broker leads. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_TIERING_TIERING_BACKUP_H
#define FLOTILLA_BROKER_TIERING_TIERING_BACKUP_H

#include "broker/tiering/tiering_service.h"
#include "proto/gen/backup_health.h"

/* Also has the records below `urgent_end_offset` uploaded at once. */
struct upload_progress tiering_upload_progress(const struct tiering_service *s, struct partition *p,
                                               uint64_t urgent_end_offset);

/* Whether the bucket lacks records below `offset` that it is going to get. Has them uploaded at once. */
bool tiering_hurry_before_trim(struct partition *p, uint64_t offset);
/* A client has trimmed the partition, and a restore should not bring those records back. */
void tiering_note_trim(struct partition *p);
/* The monotonic time of the latest such trim on this broker; 0 if there was none. */
int64_t tiering_trimmed_ms(const struct tiering_service *s);
/* Whether the log start offset of some partition waits for tiering_open_log_starts. */
bool tiering_holds_log_starts(const struct tiering_service *s);
/* The bucket has all records that the cluster had before this monotonic time. */
void tiering_open_log_starts(struct tiering_service *s, int64_t uploaded_until_ms);

/* A job can keep its position in a compacted topic, so such records are uploaded only after those that the
 * other topics had at the time. */
enum compacted_wait { COMPACTED_NOT_WAITING, COMPACTED_WAITING, COMPACTED_OVERDUE };
/* The most urgent wait among the partitions that this broker leads. */
enum compacted_wait tiering_compacted_wait(const struct tiering_service *s);
/* The first notes the present ends of all those partitions, and the second lets them upload up to there. */
void tiering_note_compacted_ends(struct tiering_service *s);
void tiering_open_compacted_ends(struct tiering_service *s);
/* For a topic that is about to be deleted, whose records cannot wait for those of other topics. */
void tiering_skip_compacted_wait(struct partition *p);
/* For the same: the leader rejects writes for ten seconds, so that its last upload is complete. */
void tiering_seal(struct partition *p);

/* Works on the job. Returns false unless this replica serves as the leader of a tiered partition. The
 * texts are valid in this iteration of the event loop. */
bool tiering_backup_report(struct partition *p, const struct backup_job *job,
                           struct backup_progress *out);

#endif
