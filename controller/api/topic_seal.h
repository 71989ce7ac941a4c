/* The last step before a tiered topic is deleted. It makes the bucket's copy final:
 *
 * 1. The leaders reject writes and stop their deliveries, and upload what they still have.
 * 2. When they have, or after four seconds, count the offsets that the bucket lacks. Those can lie behind
 *    an open transaction.
 *
 * A seal is not replicated, so that it ends by itself if the deletion does not follow. The count is
 * therefore exact unless a new leader accepts records between it and the deletion. Feature level 8.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_SEAL_H
#define FLOTILLA_CONTROLLER_API_TOPIC_SEAL_H

#include "controller/api/admin.h"
#include "controller/state/query.h"

/* `unuploaded_offsets` is -1 if a partition's leader has not answered. */
typedef void topic_seal_cb(void *arg, int64_t unuploaded_offsets);

/* on_done runs exactly once, and from inside if the topic is not uploaded. */
void topic_seal_start(struct admin_call *c, const struct topic_row *topic, topic_seal_cb *on_done,
                      void *arg);

#endif
