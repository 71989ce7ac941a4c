/* Acquiring and acknowledging the records of one share group, at the leader of one partition.
 *
 * A struct share_delivery is owned by its partition and used only on the event loop. It ends with the
 * leadership and when the group is reset, so callers find it again in every callback. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_DELIVERY_H
#define FLOTILLA_BROKER_SHARE_SHARE_DELIVERY_H

#include "broker/share/share_session.h"
#include "broker/share/share_writer.h"
#include "proto/gen/share_fetch.h"
#include "proto/kafka_error.h"

struct share_delivery;

/* NULL unless this replica leads and the group has state in the partition. */
struct share_delivery *share_delivery_find(const struct partition *p, struct slice group_id);
/* Whether the group's next records are on their way from the bucket. */
bool share_delivery_is_downloading(const struct share_delivery *d);

/* Whether a member that has shown no pace gets a whole response, as in Kafka. That holds for one lock
 * duration after the group has come to the partition, unless it has started before a backlog that Kafka
 * would have skipped. */
bool share_delivery_is_new(const struct share_delivery *d);
/* An upper bound of the records that can be delivered now. */
int64_t share_delivery_work(const struct share_delivery *d);
/* The records that members hold. */
int64_t share_delivery_locks(const struct share_delivery *d);

/* ---- acquiring ---- */

/* See share_suspicion.h. */
enum share_trust share_delivery_trust(struct share_delivery *d,
                                      const struct share_session *session);

/* What is left for one response. Every share_acquire lowers it. */
struct share_budget {
    int64_t records, bytes; /* the first batch of a response may exceed `bytes` */
    int64_t excess_records; /* by which `records` may be exceeded to end at a batch */
    int64_t expected_ms;    /* how long the member took for its last response */
    bool may_read_disk, may_download;
    bool has_records; /* the response is not empty */
    bool is_closed;   /* it may get no further record */
};

static inline bool share_budget_is_used(const struct share_budget *budget)
{
    return budget->records <= 0 || (budget->has_records && budget->bytes <= 0);
}

/* The records that a member got from one partition. All zeros is empty. */
struct share_acquired {
    struct piece *batches; /* ascending, with one reference each */
    size_t batches_n;
    struct share_fetch_acquired *ranges; /* ascending */
    size_t ranges_n;
    bool is_repeated; /* an earlier response with these records may have reached their holder */
    bool is_written;  /* the response must wait with share_delivery_await */
    /* private */
    size_t batches_capacity, ranges_capacity;
};

void share_acquired_close(struct share_acquired *a);
int64_t share_acquired_records(const struct share_acquired *a);

/* Locks records for the holder, lowest offsets first, and adds them to the empty *out. The result
 * says why it found no more. OK: the budget is used, or a watch tells when to try again. NOT_READY:
 * the same, and the log is being read. BUSY: try again soon. Otherwise the log cannot be read. */
enum status share_acquire(struct share_delivery *d, uint64_t holder_id, struct share_budget *budget,
                          struct share_acquired *out);

/* The most records in a response while a planned change of leader nears its deadline. */
int64_t share_handover_records_max(const struct share_delivery *d);

/* Gives the locks that share_acquire has just granted this duration, at this leader only. */
void share_extend_locks(struct share_delivery *d, const struct share_acquired *acquired,
                        int64_t duration_ms);

/* Waits for what was just written. The commit also confirms the leadership. */
void share_delivery_await(struct share_delivery *d, struct share_commit *commit);

/* Runs once when records may be available that earlier watches have not taken, or when the delivery
 * ends. The callback must only defer its work with env_defer. Remove it with partition_unwatch. */
void share_delivery_watch(struct share_delivery *d, struct partition_watch *w);

/* ---- acknowledging ---- */

/* Kafka's numbers. */
enum share_ack_type {
    SHARE_ACK_GAP,
    SHARE_ACK_ACCEPT,
    SHARE_ACK_RELEASE,
    SHARE_ACK_REJECT,
    SHARE_ACK_RENEW,
    SHARE_ACK_TYPES
};

struct share_ack {
    int64_t first_offset, last_offset;
    struct int8_array types; /* one for all offsets, or one for each */
};

struct share_acks {
    const struct share_ack *at;
    size_t n;
    bool is_from_cli; /* see proto/share_member.h */
};

/* NULL if they are well formed, otherwise what is wrong. */
const char *share_acks_fault(struct share_acks acks, bool may_renew);

/* How many records the well-formed acknowledgements give this type. */
int64_t share_acks_count(struct share_acks acks, enum share_ack_type type);

struct share_ack_result {
    enum kafka_error error;
    const char *message; /* NULL without an error */
    bool is_committing;  /* the commit's callback follows */
};

/* Takes all of the well-formed acknowledgements or none. Under default locks, a refused request still
 * finishes the accepted records whose lock has expired, unless another member has got them since. */
struct share_ack_result share_acknowledge(struct share_delivery *d, uint64_t holder_id,
                                          struct share_acks acks, struct share_commit *commit);

#endif
