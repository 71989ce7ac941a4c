/* The tags of SQS queues (common/config/queue_tags.h) among the stored settings of topics.
 *
 * A command carries a change of tags instead of its result, so that concurrent changes of different
 * tags all take effect. Its value is one of the signs below, followed by the items. Feature level 6. */
#ifndef FLOTILLA_CONTROLLER_STATE_STORED_TAGS_H
#define FLOTILLA_CONTROLLER_STATE_STORED_TAGS_H

#include "controller/state/store.h"
#include "proto/gen/metadata_commands.h"

enum { STORED_TAGS_APPEND = '+', STORED_TAGS_SUBTRACT = '-' };

struct applying;

/* Returns false if the entry is no change of tags. Otherwise it is applied, or the command is rejected. */
bool stored_tags_apply_change(struct applying *a, struct uuid topic_id,
                              const struct config_entry *c);
/* The size of all long settings (long_setting.h) that are longer than others can be. It reads every setting. */
int64_t stored_tags_long_bytes(struct store *s);

#endif
