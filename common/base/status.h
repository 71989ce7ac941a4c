/* status -- the one list of outcomes. Foreign codes (errno, libuv, libraft, SQLite) are translated
 * where they enter, Kafka codes are made where they leave (proto/kafka_error_map).
 * A switch over enum status has no default, so that a new row is a compiler warning. */
#ifndef FLOTILLA_BASE_STATUS_H
#define FLOTILLA_BASE_STATUS_H

#define STATUS_LIST(X)                                                                             \
    X(OK, "ok")                                                                                    \
    X(MALFORMED, "the bytes do not decode")                                                        \
    X(UNSUPPORTED_VERSION, "this version is not spoken here")                                      \
    X(TOO_BIG, "larger than the limit")                                                            \
    X(CORRUPT, "checksum or structure does not hold")                                              \
    X(INVALID, "the value is not allowed")                                                         \
    X(NOT_FOUND, "there is no such thing")                                                         \
    X(EXISTS, "it exists already")                                                                 \
    X(DENIED, "the caller may not do this")                                                        \
    X(NOT_LEADER, "not the leader")                                                                \
    X(NOT_READY, "leader, but its first entry is not committed yet")                               \
    X(LEADERSHIP_LOST, "leadership was lost after the append, the outcome is unknown")             \
    X(TIMED_OUT, "the deadline passed")                                                            \
    X(BUSY, "a limit is reached, or another such operation runs")                                  \
    X(CLOSED, "closed")                                                                            \
    X(CANCELED, "given up by the caller")                                                          \
    X(UNREACHABLE, "the peer cannot be reached")                                                   \
    X(REFUSED, "the peer refused the connection")                                                  \
    X(DISK_FULL, "no space left on the device")                                                    \
    X(IO, "the device reported an error")                                                          \
    X(FAULTY, "the replica's files are damaged")                                                   \
    X(OUT_OF_RANGE, "outside what the log holds")                                                  \
    X(FENCED, "older than what was obeyed before")                                                 \
    X(CONFLICT, "contradicts what is known")                                                       \
    X(DELETED, "deleted, only its erasing is left")                                                \
    X(NO_MEMORY, "over the memory budget")                                                         \
    X(OUT_OF_ORDER, "the producer's sequence has a gap")                                           \
    X(PRODUCER_FENCED, "a newer epoch of this producer is known")                                  \
    X(BAD_TIMESTAMP, "the record's time is too far from now")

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
