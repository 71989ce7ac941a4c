/* The allocations and copies that a batch costs three brokers, when each request has one for many
 * partitions. The counts include the simulator's own. */
#include "broker/context/context.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/fetch_fixture.h"

enum { VALUE_BYTES = 10000, PARTITIONS = 90, REQUESTS = 10 };

struct cost {
    size_t allocations, copies, batches;
};

static struct cost cost;
static size_t copy_bytes; /* what buf_copy allocates for a batch */

/* The sanitizers have their own allocator. Under them, the test checks the use of shared buffers. */
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) && !defined(__clang__)
enum { COUNTS_ALLOCATIONS = 1 };

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);

void *malloc(size_t size)
{
    cost.allocations++;
    cost.copies += size == copy_bytes;
    return __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    cost.allocations++;
    return __libc_calloc(count, size);
}
#else
enum { COUNTS_ALLOCATIONS = 0 };
#endif

static void produce(struct scene *s, struct produce_topic *topic)
{
    struct produce_request q;
    struct produce_response a;
    struct question x = { 0 };
    struct arena arena;
    struct writer w;
    produce_request_init(&q);
    q.acks = -1;
    q.topics = (struct produce_topic_array){ .at = topic, .n = 1 };
    kafka_begin(s->k, &x.request, kafka_at(s->k, 1), API_PRODUCE, &w);
    produce_request_encode(&w, x.request.version, &q);
    struct reader body = wait_for(s, &x, &w);
    arena_init(&arena, MIB(1));
    produce_response_decode(&body, x.request.version, &arena, &a);
    for (uint32_t i = 0; i < topic->partitions.n; i++)
        assert_int_equal(a.topics.at[0].partitions.at[i].error_code, 0);
    cost.batches += topic->partitions.n;
    arena_close(&arena);
    buf_unref(x.body);
}

static struct cost cost_of_wide_requests(struct scene *s)
{
    static const uint8_t value[VALUE_BYTES];
    struct record record = { .timestamp_ms = 5, .value = slice_of(value, sizeof value) };
    struct buf *batch = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition parts[PARTITIONS];
    struct produce_topic topic = { .topic_id = create_wide(s, "wide", PARTITIONS),
                                   .partitions.at = parts };
    flotilla_run(s->f, 2000);
    for (int i = 0; i < PARTITIONS; i++)
        if (flotilla_partition_leader(s->f, "wide", i) == 1)
            parts[topic.partitions.n++] =
                (struct produce_partition){ .index = i, .records = records_of(&piece) };
    copy_bytes = sizeof *batch + batch->size_bytes;
    produce(s, &topic);
    cost = (struct cost){ 0 };
    for (int i = 0; i < REQUESTS; i++) produce(s, &topic);
    buf_unref(batch);
    return cost;
}

TEST(batches_of_a_wide_request_cost_no_copy_and_few_allocations)
{
    struct cost spent = cost_of_wide_requests(*state);
    assert_int_equal(spent.copies, 0);
    /* The simulator's schedule decides how many batches share a write, which gives 18 to 19.4. */
    assert_in_range(spent.allocations, COUNTS_ALLOCATIONS, 20 * spent.batches);
}

/* Appends a batch to partition 0. The other bytes fill the request, and go to no partition. */
static void produce_beside(struct scene *s, size_t value_bytes, size_t rejected_bytes)
{
    static const uint8_t zeros[MIB(1)];
    struct record record = { .timestamp_ms = 5, .value = slice_of(zeros, value_bytes) };
    struct buf *batch = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct piece kept = { batch, buf_slice(batch) },
                 rejected = { .slice = slice_of(zeros, rejected_bytes) };
    struct produce_partition parts[] = { { .index = 0, .records = records_of(&kept) },
                                         { .index = 1, .records = records_of(&rejected) } };
    struct produce_topic topic = { .topic_id = s->full, .partitions = { .at = parts, .n = 2 } };
    struct produce_request q;
    struct question x = { 0 };
    struct writer w;
    produce_request_init(&q);
    q.acks = -1;
    q.topics = (struct produce_topic_array){ .at = &topic, .n = 1 };
    kafka_begin(s->k, &x.request, s->at, API_PRODUCE, &w);
    produce_request_encode(&w, x.request.version, &q);
    wait_for(s, &x, &w);
    buf_unref(x.body);
    buf_unref(batch);
}

TEST(cached_batches_pin_at_most_half_of_the_memory_of_an_idle_broker)
{
    struct scene *s = *state;
    const struct account *memory =
        &flotilla_broker(s->f, flotilla_partition_leader(s->f, "full", 0))->node.account;
    for (int i = 0; i < 20; i++) produce_beside(s, 2100, 900000);
    for (int i = 0; i < 220; i++) produce_beside(s, 33000, 0); /* each fills half of its buffer */
    flotilla_run(s->f, 3000);
    assert_in_range(memory->used_bytes, memory->limit_bytes / 8, memory->limit_bytes / 2 + KIB(64));
}

static int setup(void **state)
{
    *state = scene_new(3);
    return 0;
}

TEST_FIXTURE(setup, teardown)
