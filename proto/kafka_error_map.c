#include "proto/kafka_error_map.h"

#include "common/base/assert.h"

enum kafka_error kafka_error_of(enum status s, bool appended)
{
    switch (s) {
    case STATUS_OK: return KAFKA_NONE;
    case STATUS_NOT_LEADER:
    case STATUS_NOT_READY:
    case STATUS_CLOSED:
    case STATUS_CANCELED:
        /* "nothing was appended": only where that is true */
        return appended ? KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND : KAFKA_NOT_LEADER_OR_FOLLOWER;
    case STATUS_LEADERSHIP_LOST: return KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
    case STATUS_TIMED_OUT:
    case STATUS_BUSY:
    case STATUS_UNREACHABLE:
    case STATUS_UNAVAILABLE:
    case STATUS_REFUSED: return KAFKA_REQUEST_TIMED_OUT;
    case STATUS_MALFORMED:
    case STATUS_INVALID: return KAFKA_INVALID_REQUEST;
    case STATUS_UNSUPPORTED_VERSION: return KAFKA_UNSUPPORTED_VERSION;
    case STATUS_TOO_BIG: return KAFKA_MESSAGE_TOO_LARGE;
    case STATUS_CORRUPT: return KAFKA_CORRUPT_MESSAGE;
    case STATUS_NOT_FOUND:
    case STATUS_DELETED: return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case STATUS_EXISTS: return KAFKA_TOPIC_ALREADY_EXISTS;
    case STATUS_DENIED: return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    case STATUS_DISK_FULL:
    case STATUS_QUEUE_FULL:
    case STATUS_IO:
    case STATUS_FAULTY: return KAFKA_STORAGE_ERROR;
    case STATUS_OUT_OF_RANGE: return KAFKA_OFFSET_OUT_OF_RANGE;
    case STATUS_FENCED: return KAFKA_FENCED_LEADER_EPOCH;
    case STATUS_NO_MEMORY: return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    case STATUS_OUT_OF_ORDER: return KAFKA_OUT_OF_ORDER_SEQUENCE;
    case STATUS_PRODUCER_FENCED: return KAFKA_INVALID_PRODUCER_EPOCH;
    case STATUS_BAD_TIMESTAMP: return KAFKA_INVALID_TIMESTAMP;
    case STATUS_CONFLICT:
    case STATUS_COUNT: return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    UNREACHABLE();
}

enum kafka_error kafka_error_of_fault(enum batch_fault fault)
{
    switch (fault) {
    case BATCH_FINE: return KAFKA_NONE;
    case BATCH_SHORT:
    case BATCH_BAD_CRC: return KAFKA_CORRUPT_MESSAGE;
    case BATCH_TOO_BIG: return KAFKA_MESSAGE_TOO_LARGE;
    case BATCH_BAD_CODEC: return KAFKA_UNSUPPORTED_COMPRESSION;
    case BATCH_NOT_ONE:
    case BATCH_OLD_MAGIC:
    case BATCH_BAD_COUNT:
    case BATCH_BAD_PRODUCER:
    case BATCH_IS_CONTROL: return KAFKA_INVALID_RECORD;
    }
    UNREACHABLE();
}
