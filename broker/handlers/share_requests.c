#include "broker/handlers/share_requests.h"

#include "broker/recovery_point/group_mirror.h"

enum kafka_error share_requests_admit(const struct broker *b, struct desk *d, struct slice group_id)
{
    bool is_consumer_group =
        ledger_group(d->ledger, group_id) != NULL && !share_group_has_id(d, group_id);
    return is_consumer_group ? KAFKA_GROUP_ID_NOT_FOUND
                             : group_mirror_admit(b->group_mirrors, d, group_id, ENTRANCE_JOIN);
}

int16_t share_requests_code(enum kafka_error result)
{
    return (int16_t)(result == KAFKA_MESSAGE_TOO_LARGE ? KAFKA_UNKNOWN_SERVER_ERROR : result);
}

static const struct {
    enum kafka_error result;
    const char *text;
} messages[] = {
    { KAFKA_GROUP_ID_NOT_FOUND, "The group does not exist, or is not a share group." },
    { KAFKA_INVALID_GROUP_ID, "The group id is empty." },
    { KAFKA_NON_EMPTY_GROUP,
      "The share group has members. Stop its consumers first. To delete the state of a queue, remove " TOPIC_QUEUE_GROUP
      " from its topic too. The state of a subscription ends with flotilla queue unsubscribe." },
    { KAFKA_UNKNOWN_MEMBER_ID, "The share group has no such member. Join it with epoch 0." },
    { KAFKA_FENCED_MEMBER_EPOCH, "The member epoch is not the current one. Join with epoch 0." },
    { KAFKA_GROUP_MAX_SIZE_REACHED,
      "A partition of the group's topics has reached its limit of 1,000 share groups, or the group "
      "has reached group.max.size or its coordinator's memory limit for group members. The "
      "coordinator's log names a full partition; delete the share groups that no longer read it." },
    { KAFKA_MESSAGE_TOO_LARGE,
      "The change is too large for the group's partition of __consumer_offsets. Delete unused "
      "groups, or use fewer topics." },
    { KAFKA_REQUEST_TIMED_OUT,
      "The partition's leader has not responded. The change is stored, and takes effect when the "
      "partition is available." },
};

struct slice share_requests_message(enum kafka_error result)
{
    for (size_t i = 0; i < sizeof messages / sizeof *messages; i++)
        if (messages[i].result == result) return slice_of_text(messages[i].text);
    return SLICE_NULL;
}
