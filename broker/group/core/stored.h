/* stored -- a record of __consumer_offsets: what its key names, and the value that belongs to that kind
 * of key. Written in the versions that Kafka 4.4 writes. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_STORED_H
#define FLOTILLA_BROKER_GROUP_CORE_STORED_H

#include "common/base/trace.h"
#include "proto/gen/consumer_value.h"
#include "proto/gen/coordinator_key.h"
#include "proto/gen/coordinator_value.h"
#include "proto/gen/mirror_mark.h"
#include "proto/gen/share_group_value.h"
#include "proto/gen/start_value.h"
#include "proto/gen/streams_value.h"

struct stored {
    struct coordinator_key key;
    /* The struct that the key's kind says: OFFSET_COMMIT a struct offset_commit_value, and so on
     * (proto/schema/coordinator). NULL: ends what the key names. */
    const void *value;
};

/* The consumer group that it is of. */
struct slice stored_group_id(const struct coordinator_key *key);
/* The version, then the value. Not for NULL. */
void stored_value_encode(struct writer *w, const struct stored *s);

union stored_value {
    struct offset_commit_value offset;
    struct group_metadata_value classic;
    struct consumer_group_value modern;
    struct consumer_member_value said;
    struct target_assignment_value target_epoch;
    struct target_member_value target;
    struct current_assignment_value assigned;
    struct regular_expression_value pattern;
    struct share_member_value share_member;
    struct share_group_value share_group;
    struct share_assignment_value share_assignment;
    struct share_topics_value share_topics;
    struct streams_group_value streams_group;
    struct streams_member_value streams_member;
    struct streams_tasks streams_target;
    struct streams_assignment_value streams_assignment;
    struct streams_topology streams_topology;
    struct mirror_mark_value mark;
    struct group_start_value group_start;
    struct topic_start_value topic_start;
    struct partition_start_value partition_start;
};
/* Back, as the kind of its key says; arrays lie in the arena. UNSUPPORTED_VERSION: of a newer Flotilla.
 * MALFORMED, also for null. */
enum status stored_value_decode(enum coordinator_key_kind kind, struct slice bytes, struct arena *a,
                                union stored_value *out);
void stored_say_unread(struct trace *t, const struct coordinator_key *key, enum status why);

#endif
