#include "controller/cli/format/failure.h"

#include <stddef.h>

#include "common/base/assert.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"

struct row {
    int16_t code;
    bool is_passing;
    struct {
        enum cli_exit exit;
        const char *text;
    } failure;
};

static const struct row kafka_rows[] = {
    { KAFKA_OFFSET_OUT_OF_RANGE,
      false,
      { CLI_FAILED, "the offset is outside the partition's log (OFFSET_OUT_OF_RANGE)" } },
    { KAFKA_CORRUPT_MESSAGE,
      false,
      { CLI_FAILED, "the record batch is corrupt (CORRUPT_MESSAGE)" } },
    { KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
      true,
      { CLI_NOT_FOUND, "no such topic or partition (UNKNOWN_TOPIC_OR_PARTITION)" } },
    { KAFKA_LEADER_NOT_AVAILABLE,
      true,
      { CLI_FAILED,
        "the partition has no leader; see flotilla cluster status (LEADER_NOT_AVAILABLE)" } },
    { KAFKA_NOT_LEADER_OR_FOLLOWER,
      true,
      { CLI_FAILED, "the broker does not lead the partition (NOT_LEADER_OR_FOLLOWER)" } },
    { KAFKA_REQUEST_TIMED_OUT,
      true,
      { CLI_TIMED_OUT, "the request timed out and may still take effect (REQUEST_TIMED_OUT)" } },
    { KAFKA_MESSAGE_TOO_LARGE,
      false,
      { CLI_FAILED,
        "the record is larger than the topic's max.message.bytes (MESSAGE_TOO_LARGE)" } },
    { KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
      true,
      { CLI_TIMED_OUT, "the coordinator is still loading (COORDINATOR_LOAD_IN_PROGRESS)" } },
    { KAFKA_COORDINATOR_NOT_AVAILABLE,
      true,
      { CLI_TIMED_OUT, "no coordinator is available; see flotilla cluster status "
                       "(COORDINATOR_NOT_AVAILABLE)" } },
    { KAFKA_NOT_COORDINATOR,
      true,
      { CLI_TIMED_OUT, "the coordinator has moved to another broker (NOT_COORDINATOR)" } },
    { KAFKA_INVALID_TOPIC,
      false,
      { CLI_FAILED, "invalid topic name; use 1 to 249 letters, digits, dots, underscores and "
                    "hyphens (INVALID_TOPIC_EXCEPTION)" } },
    { KAFKA_NOT_ENOUGH_REPLICAS,
      true,
      { CLI_FAILED, "the partition takes no writes at the moment; see flotilla cluster status "
                    "(NOT_ENOUGH_REPLICAS)" } },
    { KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
      true,
      { CLI_TIMED_OUT, "the leader appended the records, but a majority of replicas did not "
                       "confirm them in time (NOT_ENOUGH_REPLICAS_AFTER_APPEND)" } },
    { KAFKA_INVALID_REQUIRED_ACKS,
      false,
      { CLI_FAILED, "acks must be -1, 0 or 1 (INVALID_REQUIRED_ACKS)" } },
    { KAFKA_INVALID_GROUP_ID,
      false,
      { CLI_FAILED, "invalid consumer group name (INVALID_GROUP_ID)" } },
    { KAFKA_UNKNOWN_MEMBER_ID,
      false,
      { CLI_FAILED, "cannot change offsets while the group has members; stop its consumers first "
                    "(UNKNOWN_MEMBER_ID)" } },
    { KAFKA_INVALID_COMMIT_OFFSET_SIZE,
      false,
      { CLI_FAILED, "too many offsets in one commit (INVALID_COMMIT_OFFSET_SIZE)" } },
    { KAFKA_TOPIC_AUTHORIZATION_FAILED,
      false,
      { CLI_FAILED,
        "not authorized for this operation on the topic: an ACL denies it, or none allows it "
        "(TOPIC_AUTHORIZATION_FAILED)" } },
    { KAFKA_GROUP_AUTHORIZATION_FAILED,
      false,
      { CLI_FAILED,
        "not authorized for this operation on the group: an ACL denies it, or none allows it "
        "(GROUP_AUTHORIZATION_FAILED)" } },
    { KAFKA_CLUSTER_AUTHORIZATION_FAILED,
      false,
      { CLI_FAILED, "the request is not allowed for this user, address or listener "
                    "(CLUSTER_AUTHORIZATION_FAILED)" } },
    { KAFKA_INVALID_TIMESTAMP,
      false,
      { CLI_FAILED,
        "the record timestamps are too far from the broker's clock (INVALID_TIMESTAMP)" } },
    { KAFKA_UNSUPPORTED_VERSION,
      false,
      { CLI_FAILED, "the server does not support this request version (UNSUPPORTED_VERSION)" } },
    { KAFKA_TOPIC_ALREADY_EXISTS,
      false,
      { CLI_EXISTS, "the topic already exists (TOPIC_ALREADY_EXISTS)" } },
    { KAFKA_INVALID_PARTITIONS,
      false,
      { CLI_FAILED, "invalid number of partitions (INVALID_PARTITIONS)" } },
    { KAFKA_INVALID_REPLICATION_FACTOR,
      false,
      { CLI_FAILED, "invalid replication factor (INVALID_REPLICATION_FACTOR)" } },
    { KAFKA_INVALID_REPLICA_ASSIGNMENT,
      false,
      { CLI_FAILED, "invalid replica assignment (INVALID_REPLICA_ASSIGNMENT)" } },
    { KAFKA_INVALID_CONFIG, false, { CLI_FAILED, "invalid configuration (INVALID_CONFIG)" } },
    { KAFKA_NOT_CONTROLLER,
      false,
      { CLI_TIMED_OUT, "the controllers have no leader; see flotilla controller discover "
                       "(NOT_CONTROLLER)" } },
    { KAFKA_INVALID_REQUEST, false, { CLI_FAILED, "the request is invalid (INVALID_REQUEST)" } },
    { KAFKA_OUT_OF_ORDER_SEQUENCE,
      false,
      { CLI_FAILED,
        "earlier records of this producer are missing (OUT_OF_ORDER_SEQUENCE_NUMBER)" } },
    { KAFKA_INVALID_PRODUCER_EPOCH,
      false,
      { CLI_FAILED,
        "a newer producer with the same id has fenced this one (INVALID_PRODUCER_EPOCH)" } },
    { KAFKA_INVALID_TXN_STATE,
      false,
      { CLI_FAILED, "the transaction is no longer open (INVALID_TXN_STATE)" } },
    { KAFKA_INVALID_TRANSACTION_TIMEOUT,
      false,
      { CLI_FAILED,
        "the timeout exceeds transaction.max.timeout.ms (INVALID_TRANSACTION_TIMEOUT)" } },
    { KAFKA_CONCURRENT_TRANSACTIONS,
      true,
      { CLI_TIMED_OUT,
        "markers are still being written; see flotilla cluster status (CONCURRENT_TRANSACTIONS)" } },
    { KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
      false,
      { CLI_FAILED,
        "not authorized for this operation on the transactional id: an ACL denies it, or none allows it "
        "(TRANSACTIONAL_ID_AUTHORIZATION_FAILED)" } },
    { KAFKA_TRANSACTIONAL_ID_NOT_FOUND,
      false,
      { CLI_NOT_FOUND, "no such transactional id (TRANSACTIONAL_ID_NOT_FOUND)" } },
    { KAFKA_STORAGE_ERROR,
      true,
      { CLI_FAILED,
        "a broker's free disk space is below low_disk, or its disk has failed; see flotilla "
        "broker list (KAFKA_STORAGE_ERROR)" } },
    { KAFKA_REASSIGNMENT_IN_PROGRESS,
      false,
      { CLI_FAILED, "a reassignment is already in progress (REASSIGNMENT_IN_PROGRESS)" } },
    { KAFKA_NON_EMPTY_GROUP,
      false,
      { CLI_FAILED, "the group has members; stop them first (NON_EMPTY_GROUP)" } },
    { KAFKA_GROUP_ID_NOT_FOUND,
      false,
      { CLI_NOT_FOUND, "no such consumer group (GROUP_ID_NOT_FOUND)" } },
    { KAFKA_FENCED_LEADER_EPOCH,
      true,
      { CLI_FAILED, "the partition has a newer leader (FENCED_LEADER_EPOCH)" } },
    { KAFKA_UNKNOWN_LEADER_EPOCH,
      true,
      { CLI_FAILED, "the broker does not know the partition's new leader yet "
                    "(UNKNOWN_LEADER_EPOCH)" } },
    { KAFKA_UNSUPPORTED_COMPRESSION,
      false,
      { CLI_FAILED, "the compression type is not supported (UNSUPPORTED_COMPRESSION_TYPE)" } },
    { KAFKA_GROUP_SUBSCRIBED_TO_TOPIC,
      false,
      { CLI_FAILED, "members of the group subscribe to this topic; stop them first "
                    "(GROUP_SUBSCRIBED_TO_TOPIC)" } },
    { KAFKA_INVALID_RECORD,
      false,
      { CLI_FAILED, "the broker rejected a record as invalid (INVALID_RECORD)" } },
    { KAFKA_THROTTLING_QUOTA_EXCEEDED,
      true,
      { CLI_FAILED, "a quota is exceeded; retry later (THROTTLING_QUOTA_EXCEEDED)" } },
    { KAFKA_UNKNOWN_TOPIC_ID,
      true,
      { CLI_NOT_FOUND, "no such topic; it may have been deleted (UNKNOWN_TOPIC_ID)" } },
    { KAFKA_BROKER_ID_NOT_REGISTERED,
      false,
      { CLI_NOT_FOUND, "no such broker (BROKER_ID_NOT_REGISTERED)" } },
};

static const struct row *kafka_row(int16_t code)
{
    for (size_t i = 0; i < sizeof kafka_rows / sizeof kafka_rows[0]; i++)
        if (kafka_rows[i].code == code) return &kafka_rows[i];
    return NULL;
}

struct failure failure_of_kafka(int16_t code)
{
    const struct row *row = kafka_row(code);
    ASSERT(code != KAFKA_NONE);
    if (row == NULL)
        return (struct failure){
            CLI_FAILED,
            .text = "the server returned an error code that this version of flotilla does not know"
        };
    return (struct failure){ row->failure.exit, row->failure.text,
                             .is_denial = code == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                                          code == KAFKA_GROUP_AUTHORIZATION_FAILED ||
                                          code == KAFKA_CLUSTER_AUTHORIZATION_FAILED };
}

bool failure_is_passing(int16_t kafka_code)
{
    const struct row *row = kafka_row(kafka_code);
    return row != NULL && row->is_passing;
}

static enum cli_exit exit_of(enum status status)
{
    switch (status) {
    case STATUS_OK: return CLI_DONE;
    case STATUS_NOT_FOUND:
    case STATUS_DELETED: return CLI_NOT_FOUND;
    case STATUS_EXISTS: return CLI_EXISTS;
    case STATUS_TIMED_OUT:
    case STATUS_NOT_LEADER:
    case STATUS_NOT_READY:
    case STATUS_LEADERSHIP_LOST:
    case STATUS_UNREACHABLE:
    case STATUS_UNAVAILABLE:
    case STATUS_REFUSED:
    case STATUS_CLOSED:
    case STATUS_CANCELED: return CLI_TIMED_OUT;
    case STATUS_MALFORMED:
    case STATUS_UNSUPPORTED_VERSION:
    case STATUS_TOO_BIG:
    case STATUS_CORRUPT:
    case STATUS_INVALID:
    case STATUS_DENIED:
    case STATUS_BUSY:
    case STATUS_DISK_FULL:
    case STATUS_QUEUE_FULL:
    case STATUS_IO:
    case STATUS_FAULTY:
    case STATUS_OUT_OF_RANGE:
    case STATUS_FENCED:
    case STATUS_CONFLICT:
    case STATUS_NO_MEMORY:
    case STATUS_OUT_OF_ORDER:
    case STATUS_PRODUCER_FENCED:
    case STATUS_BAD_TIMESTAMP:
    case STATUS_COUNT: break;
    }
    return CLI_FAILED;
}

struct failure failure_of_status(enum status status)
{
    return (struct failure){ exit_of(status), status_text(status), status == STATUS_DENIED };
}

struct failure failure_of_code(int16_t code)
{
    return failure_of_status(status_of_code(code));
}
