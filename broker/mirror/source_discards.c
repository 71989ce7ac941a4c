/* Finds out which finished records the source of a queue has discarded (broker/share/share_discard.h):
 *
 * 1. While the copy holds enough records to gain from that, ask the source's leader every few seconds.
 * 2. Put the offsets behind the barrier, like the source's log start offset.
 * 3. Hand them to the partition, whose next retention check discards them unless a local group needs them.
 *
 * A failed call is only repeated, because Fetch reports what is wrong with the source. Kafka and older
 * releases ignore the question. A new leader starts again. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/partition/partition_import.h"
#include "broker/partition/partition_queue.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"
#include "proto/kafka_error.h"

enum { POLL_MS = 5000, CONSUMER_ID = -1, EARLIEST_TIMESTAMP = -2, TAGS_FROM_VERSION = 6 };
/* Of one broker, so that many queues do not delay the other calls on a connection. */
enum { CALLS_MAX = 8, CROWDED_RETRY_MS = 100 };
/* More than the limit of unfinished records between the discarded ones allows. */
enum { DISCARDS_BYTES_MAX = 1 << 20 };

/* It outlives copier_stop, because a low disk stops the copier right after each Fetch. */
struct discards_call {
    struct mirror_service *service;
    struct copier *copier; /* NULL once it has given up the call */
    uint64_t end_offset;   /* the copy is known to equal the source's log below it */
    struct kafka_call call;
    struct list_offsets_request request;
    struct list_offsets_topic topic;
    struct list_offsets_partition partition;
    char name[LIMIT_TOPIC_NAME + 1];
};

static void hand_over(struct copier *c)
{
    const struct barrier *b = &c->discards.barrier;
    partition_queue_follow_source(c->partition, barrier_metadata(&b->safe),
                                  barrier_metadata(&b->latest));
}

/* The position is the number of discarded offsets. Discarding is final, so a lower one is no rewind. */
static void observe(struct copier *c, struct slice encoded, uint64_t end_offset)
{
    if (encoded.n > DISCARDS_BYTES_MAX) encoded.n = DISCARDS_BYTES_MAX;
    struct offset_set all = offset_set_decode(encoded);
    int64_t count = (int64_t)offset_set_count(&all, 0, end_offset);
    int64_t now_ms = mirror_now_ms(c->service);
    if (count > c->discards.barrier.latest.offset) {
        struct buf *copied = offset_set_encode(&all, end_offset, SIZE_MAX);
        barrier_observe(&c->discards.barrier,
                        (struct barrier_observation){ count, buf_slice(copied), now_ms, now_ms });
        buf_unref(copied);
        hand_over(c);
    }
    offset_set_close(&all);
}

static void on_response(struct kafka_call *call, enum status result, void *response)
{
    struct discards_call *d = CONTAINER_OF(call, struct discards_call, call);
    const struct list_offsets_response *a = response;
    if (d->copier != NULL) d->copier->discards.call = NULL;
    if (d->copier != NULL && result == STATUS_OK && a->topics.n == 1 &&
        a->topics.at->partitions.n == 1 && a->topics.at->partitions.at->error_code == KAFKA_NONE)
        observe(d->copier, a->topics.at->partitions.at->discarded, d->end_offset);
    d->service->discards_calls_n--;
    mirror_service_end_operation(d->service);
    free(d);
}

static void ask(struct copier *c)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    struct discards_call *d = malloc(sizeof *d);
    ASSERT(d != NULL);
    *d = (struct discards_call){ c->service, c, .end_offset = partition_import_end(c->partition) };
    snprintf(d->name, sizeof d->name, "%s", spec->topic);
    d->partition = (struct list_offsets_partition){ .index = spec->id.partition,
                                                    .current_leader_epoch = c->leader_epoch,
                                                    .timestamp = EARLIEST_TIMESTAMP };
    d->topic = (struct list_offsets_topic){ .name = slice_of_text(d->name),
                                            .partitions = { .at = &d->partition, .n = 1 } };
    d->request = (struct list_offsets_request){ .replica_id = CONSUMER_ID,
                                                .topics = { .at = &d->topic, .n = 1 },
                                                .wants_discarded = true };
    d->call = (struct kafka_call){ .api_key = API_LIST_OFFSETS,
                                   .version_min = TAGS_FROM_VERSION,
                                   .version_max = TAGS_FROM_VERSION,
                                   .to = kafka_broker(c->session->node_id),
                                   .request = &d->request,
                                   .cb = on_response };
    c->discards.call = d;
    c->service->discards_calls_n++;
    c->service->operations_n++;
    kafka_call_start(c->link->client, &d->call);
}

static void on_due(struct env_timer *t)
{
    copier_wake(CONTAINER_OF(t, struct copier, discards.timer));
}

void source_discards_poll(struct copier *c)
{
    struct offset_set_range range = { c->log_start_offset, UINT64_MAX };
    const struct offset_set whole_log = { .at = &range, .n = 1 };
    if (!partition_spec(c->partition)->config.has_queue_retention || c->step != COPIER_FETCHING ||
        c->is_comparing || !c->has_response || env_timer_is_running(&c->discards.timer) ||
        !partition_queue_is_worth_discarding(c->partition, &whole_log))
        return;
    bool may_ask = c->discards.call == NULL && c->service->discards_calls_n < CALLS_MAX;
    env_timer_start(copier_env(c), &c->discards.timer, may_ask ? POLL_MS : CROWDED_RETRY_MS,
                    on_due);
    if (may_ask) ask(c);
}

void source_discards_open(struct copier *c, int64_t copied_until_ms)
{
    if (barrier_open(&c->discards.barrier, copied_until_ms)) hand_over(c);
}

void source_discards_close(struct copier *c)
{
    if (c->discards.call != NULL) {
        c->discards.call->copier = NULL;
        kafka_call_cancel(&c->discards.call->call);
    }
    c->discards.call = NULL;
    env_timer_stop(copier_env(c), &c->discards.timer);
    barrier_close(&c->discards.barrier);
}

void source_discards_forget(struct copier *c)
{
    bool has_handed_over = c->discards.barrier.latest.offset > 0;
    source_discards_close(c);
    if (has_handed_over) hand_over(c);
}
