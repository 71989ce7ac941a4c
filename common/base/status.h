/* status -- the one list of outcomes. Foreign codes (errno, libuv, libraft, SQLite) are translated
 * where they enter, Kafka codes are made where they leave (proto/kafka_error_map).
 * A switch over enum status has no default, so that a new row is a compiler warning. */
#ifndef FLOTILLA_BASE_STATUS_H
#define FLOTILLA_BASE_STATUS_H

#define STATUS_LIST(X)                                                                             \
    X(OK, "ok")                                                                                    \
    X(MALFORMED, "the data cannot be decoded")                                                     \
    X(UNSUPPORTED_VERSION, "the version is not supported")                                         \
    X(TOO_BIG, "the size exceeds the limit")                                                       \
    X(CORRUPT, "the data is corrupt")                                                              \
    X(INVALID, "the value is invalid")                                                             \
    X(NOT_FOUND, "not found")                                                                      \
    X(EXISTS, "it already exists")                                                                 \
    X(DENIED, "access is denied")                                                                  \
    X(NOT_LEADER, "not the leader")                                                                \
    X(NOT_READY, "the new leader has not committed its first entry yet")                           \
    X(LEADERSHIP_LOST, "leadership was lost after the append, so the outcome is unknown")          \
    X(TIMED_OUT, "the operation timed out")                                                        \
    X(BUSY, "a limit is reached, or a similar operation is in progress")                           \
    X(CLOSED, "the connection or resource was closed")                                             \
    X(CANCELED, "the operation was canceled")                                                      \
    X(UNREACHABLE, "the peer cannot be reached")                                                   \
    X(REFUSED, "the peer refused the connection")                                                  \
    X(DISK_FULL, "no space left on the device")                                                    \
    X(IO, "an I/O error occurred")                                                                 \
    X(FAULTY, "the replica's files are corrupt")                                                   \
    X(OUT_OF_RANGE, "the position is outside the log")                                             \
    X(FENCED, "fenced by a newer term or process")                                                 \
    X(CONFLICT, "it conflicts with the current state")                                             \
    X(DELETED, "it was deleted and is waiting to be erased")                                       \
    X(NO_MEMORY, "the memory budget is exceeded")                                                  \
    X(OUT_OF_ORDER, "the producer's sequence numbers have a gap")                                  \
    X(PRODUCER_FENCED, "the producer is fenced by a newer epoch")                                  \
    X(BAD_TIMESTAMP, "the record's timestamp is too far from the broker's clock")                  \
    X(QUEUE_FULL, "the queue is full")                                                             \
    X(UNAVAILABLE, "it is unavailable at the moment; try again")

enum status {
#define STATUS_ENUM(name, text) STATUS_##name,
    STATUS_LIST(STATUS_ENUM)
#undef STATUS_ENUM
        STATUS_COUNT
};

/* Static text for people. */
const char *status_text(enum status s);
/* "NOT_LEADER": for metrics labels and traces. */
const char *status_name(enum status s);

#endif
