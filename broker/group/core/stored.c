#include "broker/group/core/stored.h"

#include "common/base/assert.h"

struct slice stored_group_id(const struct coordinator_key *key)
{
    switch (key->kind) {
    case COORDINATOR_KEY_OFFSET_COMMIT: return key->offset_commit.group_id;
    case COORDINATOR_KEY_GROUP_METADATA: return key->group_metadata.group_id;
    case COORDINATOR_KEY_CONSUMER_GROUP: return key->consumer_group.group_id;
    case COORDINATOR_KEY_CONSUMER_MEMBER: return key->consumer_member.group_id;
    case COORDINATOR_KEY_TARGET_ASSIGNMENT: return key->target_assignment.group_id;
    case COORDINATOR_KEY_TARGET_MEMBER: return key->target_member.group_id;
    case COORDINATOR_KEY_CURRENT_ASSIGNMENT: return key->current_assignment.group_id;
    case COORDINATOR_KEY_SHARE_MEMBER: return key->share_member.group_id;
    case COORDINATOR_KEY_SHARE_GROUP: return key->share_group.group_id;
    case COORDINATOR_KEY_SHARE_ASSIGNMENT: return key->share_assignment.group_id;
    case COORDINATOR_KEY_SHARE_TOPICS: return key->share_topics.group_id;
    case COORDINATOR_KEY_REGULAR_EXPRESSION: return key->regular_expression.group_id;
    case COORDINATOR_KEY_STREAMS_GROUP: return key->streams_group.group_id;
    case COORDINATOR_KEY_STREAMS_MEMBER: return key->streams_member.group_id;
    case COORDINATOR_KEY_STREAMS_TARGET: return key->streams_target.group_id;
    case COORDINATOR_KEY_STREAMS_ASSIGNMENT: return key->streams_assignment.group_id;
    case COORDINATOR_KEY_STREAMS_TOPOLOGY: return key->streams_topology.group_id;
    case COORDINATOR_KEY_STREAMS_TARGET_EPOCH: return key->streams_target_epoch.group_id;
    case COORDINATOR_KEY_MIRROR_MARK: return key->mirror_mark.group_id;
    case COORDINATOR_KEY_GROUP_START: return key->group_start.group_id;
    case COORDINATOR_KEY_TOPIC_START: return key->topic_start.group_id;
    case COORDINATOR_KEY_PARTITION_START: return key->partition_start.group_id;
    }
    UNREACHABLE();
}

static void offset_encode(struct writer *w, const struct offset_commit_value *value)
{
    int16_t version = value->expire_timestamp_ms != -1 ? 1 : 4; /* no other has that field */
    write_int16(w, version);
    offset_commit_value_encode(w, version, value);
}

void stored_value_encode(struct writer *w, const struct stored *s)
{
    if (s->key.kind == COORDINATOR_KEY_OFFSET_COMMIT) {
        offset_encode(w, s->value);
        return;
    }
    int16_t version = s->key.kind == COORDINATOR_KEY_GROUP_METADATA ? 3 : 0;
    write_int16(w, version);
    switch (s->key.kind) {
    case COORDINATOR_KEY_OFFSET_COMMIT: UNREACHABLE();
    case COORDINATOR_KEY_GROUP_METADATA: group_metadata_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_CONSUMER_GROUP: consumer_group_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_CONSUMER_MEMBER:
        consumer_member_value_encode(w, version, s->value);
        return;
    case COORDINATOR_KEY_STREAMS_TARGET_EPOCH:
    case COORDINATOR_KEY_TARGET_ASSIGNMENT:
        target_assignment_value_encode(w, version, s->value);
        return;
    case COORDINATOR_KEY_TARGET_MEMBER: target_member_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_CURRENT_ASSIGNMENT:
        current_assignment_value_encode(w, version, s->value);
        return;
    case COORDINATOR_KEY_SHARE_MEMBER: share_member_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_SHARE_GROUP: share_group_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_SHARE_ASSIGNMENT:
        share_assignment_value_encode(w, version, s->value);
        return;
    case COORDINATOR_KEY_SHARE_TOPICS: share_topics_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_REGULAR_EXPRESSION:
        regular_expression_value_encode(w, version, s->value);
        return;
    case COORDINATOR_KEY_STREAMS_GROUP: streams_group_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_STREAMS_MEMBER: streams_member_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_STREAMS_TARGET: streams_tasks_encode(w, version, s->value); return;
    case COORDINATOR_KEY_STREAMS_ASSIGNMENT:
        streams_assignment_value_encode(w, version, s->value);
        return;
    case COORDINATOR_KEY_STREAMS_TOPOLOGY: streams_topology_encode(w, version, s->value); return;
    case COORDINATOR_KEY_MIRROR_MARK: mirror_mark_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_GROUP_START: group_start_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_TOPIC_START: topic_start_value_encode(w, version, s->value); return;
    case COORDINATOR_KEY_PARTITION_START:
        partition_start_value_encode(w, version, s->value);
        return;
    }
    UNREACHABLE();
}

enum status stored_value_decode(enum coordinator_key_kind kind, struct slice bytes, struct arena *a,
                                union stored_value *out)
{
    struct reader r = reader_of(bytes);
    int16_t version = read_int16(&r);
    bool is_classic =
        kind == COORDINATOR_KEY_OFFSET_COMMIT || kind == COORDINATOR_KEY_GROUP_METADATA;
    if (version < 0 || version > (is_classic ? 4 : 0)) return STATUS_UNSUPPORTED_VERSION;
    switch (kind) {
    case COORDINATOR_KEY_OFFSET_COMMIT:
        offset_commit_value_decode(&r, version, a, &out->offset);
        break;
    case COORDINATOR_KEY_GROUP_METADATA:
        group_metadata_value_decode(&r, version, a, &out->classic);
        break;
    case COORDINATOR_KEY_CONSUMER_GROUP:
        consumer_group_value_decode(&r, version, a, &out->modern);
        break;
    case COORDINATOR_KEY_CONSUMER_MEMBER:
        consumer_member_value_decode(&r, version, a, &out->said);
        break;
    case COORDINATOR_KEY_STREAMS_TARGET_EPOCH:
    case COORDINATOR_KEY_TARGET_ASSIGNMENT:
        target_assignment_value_decode(&r, version, a, &out->target_epoch);
        break;
    case COORDINATOR_KEY_TARGET_MEMBER:
        target_member_value_decode(&r, version, a, &out->target);
        break;
    case COORDINATOR_KEY_CURRENT_ASSIGNMENT:
        current_assignment_value_decode(&r, version, a, &out->assigned);
        break;
    case COORDINATOR_KEY_SHARE_MEMBER:
        share_member_value_decode(&r, version, a, &out->share_member);
        break;
    case COORDINATOR_KEY_SHARE_GROUP:
        share_group_value_decode(&r, version, a, &out->share_group);
        break;
    case COORDINATOR_KEY_SHARE_ASSIGNMENT:
        share_assignment_value_decode(&r, version, a, &out->share_assignment);
        break;
    case COORDINATOR_KEY_SHARE_TOPICS:
        share_topics_value_decode(&r, version, a, &out->share_topics);
        break;
    case COORDINATOR_KEY_REGULAR_EXPRESSION:
        regular_expression_value_decode(&r, version, a, &out->pattern);
        break;
    case COORDINATOR_KEY_STREAMS_GROUP:
        streams_group_value_decode(&r, version, a, &out->streams_group);
        break;
    case COORDINATOR_KEY_STREAMS_MEMBER:
        streams_member_value_decode(&r, version, a, &out->streams_member);
        break;
    case COORDINATOR_KEY_STREAMS_TARGET:
        streams_tasks_decode(&r, version, a, &out->streams_target);
        break;
    case COORDINATOR_KEY_STREAMS_ASSIGNMENT:
        streams_assignment_value_decode(&r, version, a, &out->streams_assignment);
        break;
    case COORDINATOR_KEY_STREAMS_TOPOLOGY:
        streams_topology_decode(&r, version, a, &out->streams_topology);
        break;
    case COORDINATOR_KEY_MIRROR_MARK: mirror_mark_value_decode(&r, version, a, &out->mark); break;
    case COORDINATOR_KEY_GROUP_START:
        group_start_value_decode(&r, version, a, &out->group_start);
        break;
    case COORDINATOR_KEY_TOPIC_START:
        topic_start_value_decode(&r, version, a, &out->topic_start);
        break;
    case COORDINATOR_KEY_PARTITION_START:
        partition_start_value_decode(&r, version, a, &out->partition_start);
        break;
    }
    return reader_done(&r);
}

void stored_say_unread(struct trace *t, const struct coordinator_key *key, enum status why)
{
    char name[TRACE_ESCAPED_SIZE];
    TRACE_WARN(
        t,
        "ignoring unreadable group record: affected members will rejoin, and committed offsets "
        "are kept consumer_group=%s kind=%d error=\"%s\"",
        trace_escape(stored_group_id(key), name), (int)key->kind, status_text(why));
}
