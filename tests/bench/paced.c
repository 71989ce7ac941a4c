/* links: rdkafka */
/* bench_paced writes records at a fixed rate and measures their latency.
 *
 * 1. Each producer, on its own thread, writes one record to every partition, so that connections
 *    and producer ids exist. It then writes on schedule, whether or not the cluster keeps up.
 * 2. With --follow, a consumer starts at the log end and waits for a record of every partition.
 *    With --groups, the only member of each of that many new consumer groups does so.
 * 3. The program prints "counting", and measures until SIGTERM arrives or --seconds have passed.
 * 4. It waits for the records that were written during step 3, so that a stall at the end counts
 *    too, and prints one line of JSON.
 *
 * With --deliver-to, the records are delayed messages, and the end-to-end latency is their lateness.
 * Any error exits with 2. */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>

#include "tests/bench/client.h"

enum { LATENCIES_MAX = 1 << 24, WARM_UP_MS = 300, TIMEOUT_MS = 120000, POLL_MS = 5 };
enum { DELAY_MIN_MS = 1000, DELAY_MAX_MS = 2000 };

/* The start of each value. */
struct stamp {
    uint64_t written_us; /* when it was handed to librdkafka */
    uint64_t due_us;
};

/* Any thread may add. `count` can exceed LATENCIES_MAX; later values are not kept. */
struct latencies {
    uint32_t *values_us;
    _Atomic uint64_t count;
};

struct paced {
    const char *bootstrap, *certs, *follow_at, *topic_name, *deliver_to;
    int64_t partitions, producers, rate, bytes, seconds, linger_ms, groups;
    bool unbatched, keyed, follow;

    _Atomic uint64_t from_us, until_us; /* The measured window. UINT64_MAX until known. */
    _Atomic uint64_t producers_ready, partitions_seen;
    _Atomic uint64_t acks; /* Arrived within the window, whenever their records were written. */
    struct latencies acknowledged, received; /* Of the records written within the window. */
};

struct consumer {
    struct paced *paced;
    bool *seen; /* by partition */
};

struct producer {
    struct paced *paced;
    uint64_t number;
    unsigned seed;
    rd_kafka_t *client;
    rd_kafka_topic_t *topic;
    char *value;
    pthread_t thread;
};

static bool in_window(const struct paced *paced, uint64_t time_us)
{
    return time_us >= paced->from_us && time_us < paced->until_us;
}

static void latencies_add(struct latencies *latencies, const struct paced *paced,
                          const rd_kafka_message_t *message)
{
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        die("%s-%" PRId32 ": %s", paced->topic_name, message->partition,
            rd_kafka_err2str(message->err));
    struct stamp stamp;
    if (message->len < sizeof stamp) return;
    memcpy(&stamp, message->payload, sizeof stamp);
    uint64_t now = now_us();
    /* Another program's record has arbitrary bytes in place of the stamp. */
    if (!in_window(paced, stamp.written_us) || stamp.written_us > now) return;
    uint64_t at = latencies->count++;
    if (at < LATENCIES_MAX && now > stamp.due_us)
        latencies->values_us[at] = (uint32_t)(now - stamp.due_us);
}

static void latencies_print(struct latencies *latencies, const char *prefix)
{
    uint64_t count = latencies->count;
    print_percentiles(prefix, latencies->values_us, count < LATENCIES_MAX ? count : LATENCIES_MAX);
}

static void wait_for(const _Atomic uint64_t *counter, uint64_t wanted, const char *what)
{
    uint64_t deadline_us = now_us() + (uint64_t)TIMEOUT_MS * 1000;
    while (*counter < wanted) {
        if (now_us() > deadline_us) die("timed out waiting for %s", what);
        sleep_ms(POLL_MS);
    }
}

/* ---- producers ---- */

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *arg)
{
    struct paced *paced = arg;
    latencies_add(&paced->acknowledged, paced, message);
    if (in_window(paced, now_us())) paced->acks++;
}

/* Returns the header that delays a message at random, and moves its due time accordingly. */
static rd_kafka_headers_t *delay(struct producer *producer, struct stamp *stamp)
{
    struct timespec wall;
    clock_gettime(CLOCK_REALTIME, &wall);
    uint64_t wall_us = (uint64_t)wall.tv_sec * 1000000 + (uint64_t)wall.tv_nsec / 1000;
    uint64_t due_ms = wall_us / 1000 + DELAY_MIN_MS +
                      (uint64_t)rand_r(&producer->seed) % (DELAY_MAX_MS - DELAY_MIN_MS);
    stamp->due_us += due_ms * 1000 - wall_us;
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, due_ms);
    rd_kafka_headers_t *headers = rd_kafka_headers_new(1);
    rd_kafka_header_add(headers, "flotilla-deliver-at", -1, text, -1);
    return headers;
}

/* `key` may be NULL. Time spent waiting for space in the client's queue counts as latency. */
static void producer_send(struct producer *producer, int32_t partition, const uint64_t *key)
{
    uint64_t now = now_us();
    struct stamp stamp = { now, now };
    rd_kafka_headers_t *headers = producer->paced->deliver_to ? delay(producer, &stamp) : NULL;
    memcpy(producer->value, &stamp, sizeof stamp);
    for (;;) {
        rd_kafka_resp_err_t error =
            rd_kafka_producev(producer->client, RD_KAFKA_V_RKT(producer->topic),
                              RD_KAFKA_V_PARTITION(partition),
                              RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_HEADERS(headers),
                              RD_KAFKA_V_VALUE(producer->value, (size_t)producer->paced->bytes),
                              RD_KAFKA_V_KEY(key, key ? sizeof *key : 0), RD_KAFKA_V_END);
        if (error == RD_KAFKA_RESP_ERR_NO_ERROR) return;
        if (error != RD_KAFKA_RESP_ERR__QUEUE_FULL) die("produce: %s", rd_kafka_err2str(error));
        rd_kafka_poll(producer->client, 1);
    }
}

static void producer_flush(struct producer *producer)
{
    if (rd_kafka_flush(producer->client, TIMEOUT_MS) != RD_KAFKA_RESP_ERR_NO_ERROR)
        die("timed out waiting for acknowledgements");
}

/* The producers take turns: record n of the whole load is due n / rate seconds after the start. */
static void *producer_run(void *arg)
{
    struct producer *producer = arg;
    struct paced *paced = producer->paced;
    for (int32_t p = 0; p < paced->partitions; p++) producer_send(producer, p, NULL);
    producer_flush(producer);
    paced->producers_ready++;
    wait_for(&paced->producers_ready, (uint64_t)paced->producers, "the other producers");
    uint64_t start_us = now_us(), n = producer->number;
    /* The load must last until the last measured message is due. */
    uint64_t overtime_us = paced->deliver_to ? DELAY_MAX_MS * 1000 : 0;
    for (uint64_t now = start_us; now - overtime_us < paced->until_us; now = now_us()) {
        uint64_t due_us = start_us + n * 1000000 / (uint64_t)paced->rate;
        if (due_us > now) {
            rd_kafka_poll(producer->client, (int)((due_us - now + 999) / 1000));
            continue;
        }
        uint64_t key = n * 0x9e3779b97f4a7c15U;
        if (paced->keyed)
            producer_send(producer, RD_KAFKA_PARTITION_UA, &key);
        else
            producer_send(producer, (int32_t)(n % (uint64_t)paced->partitions), NULL);
        n += (uint64_t)paced->producers;
    }
    producer_flush(producer);
    return NULL;
}

static void producer_start(struct producer *producer, int64_t in_flight)
{
    struct paced *paced = producer->paced;
    rd_kafka_conf_t *conf = conf_new_with_certs(paced->bootstrap, paced->certs);
    conf_set_producer(conf, paced->linger_ms, in_flight);
    if (paced->unbatched) conf_set_unbatched(conf);
    conf_set(conf, "topic.metadata.refresh.interval.ms", "300000"); /* librdkafka's default */
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_conf_set_opaque(conf, paced);
    producer->client = client_new(RD_KAFKA_PRODUCER, conf);
    producer->topic = topic_open(producer->client, paced->topic_name);
    producer->value = allocate_zeroed((size_t)paced->bytes, 1);
    if (pthread_create(&producer->thread, NULL, producer_run, producer) != 0)
        die("cannot start a producer thread");
}

/* ---- consumers: each runs until the process exits ---- */

static uint64_t consumer_count(const struct paced *paced)
{
    return (uint64_t)paced->groups + paced->follow;
}

static void on_record(rd_kafka_message_t *message, void *arg)
{
    struct consumer *consumer = arg;
    latencies_add(&consumer->paced->received, consumer->paced, message);
    if (consumer->seen[message->partition]) return;
    consumer->seen[message->partition] = true;
    consumer->paced->partitions_seen++;
}

static void *follower_run(void *arg)
{
    struct paced *paced = ((struct consumer *)arg)->paced;
    rd_kafka_conf_t *conf =
        conf_new_with_certs(paced->follow_at ? paced->follow_at : paced->bootstrap, paced->certs);
    conf_set_consumer(conf);
    rd_kafka_t *client = client_new(RD_KAFKA_CONSUMER, conf);
    const char *topic_name = paced->deliver_to ? paced->deliver_to : paced->topic_name;
    rd_kafka_queue_t *queue = consumer_start(client, topic_open(client, topic_name),
                                             paced->partitions, RD_KAFKA_OFFSET_END);
    while (rd_kafka_consume_callback_queue(queue, 1000, on_record, arg) >= 0) continue;
    die("consume: %s", rd_kafka_err2str(rd_kafka_last_error()));
}

/* The group is new, so that it does not wait for the session of an earlier run's member. */
static void *member_run(void *arg)
{
    struct paced *paced = ((struct consumer *)arg)->paced;
    char group[64];
    snprintf(group, sizeof group, "bench-%" PRIu64 "-%p", now_us(), arg);
    rd_kafka_conf_t *conf = conf_new_with_certs(paced->bootstrap, paced->certs);
    conf_set_consumer(conf);
    conf_set(conf, "group.id", group);
    conf_set(conf, "auto.commit.interval.ms", "1000");
    rd_kafka_t *client = client_new(RD_KAFKA_CONSUMER, conf);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, paced->topic_name, RD_KAFKA_PARTITION_UA);
    rd_kafka_resp_err_t error = rd_kafka_subscribe(client, topics);
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR) die("subscribe: %s", rd_kafka_err2str(error));
    for (;;) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client, 1000);
        if (message == NULL) continue;
        on_record(message, arg);
        rd_kafka_message_destroy(message);
    }
}

static void consumer_start_thread(struct paced *paced, void *(*run)(void *arg))
{
    struct consumer *consumer = allocate_zeroed(1, sizeof *consumer);
    consumer->paced = paced;
    consumer->seen = allocate_zeroed((size_t)paced->partitions, sizeof *consumer->seen);
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, consumer) != 0) die("cannot start a consumer thread");
}

/* ---- the measurement ---- */

static void measure(struct paced *paced, struct producer *producers)
{
    wait_for(&paced->producers_ready, (uint64_t)paced->producers, "the producers to connect");
    wait_for(&paced->partitions_seen, consumer_count(paced) * (uint64_t)paced->partitions,
             "the consumers to start");
    sleep_ms(WARM_UP_MS);

    double cpu_before_s = cpu_seconds();
    paced->from_us = now_us();
    printf("counting\n");
    while (!end_is_asked && now_us() - paced->from_us < (uint64_t)paced->seconds * 1000000)
        sleep_ms(POLL_MS);
    paced->until_us = now_us();
    double cpu_s = cpu_seconds() - cpu_before_s;

    for (int64_t i = 0; i < paced->producers; i++) pthread_join(producers[i].thread, NULL);
    wait_for(&paced->received.count, consumer_count(paced) * paced->acknowledged.count,
             "the consumers to catch up");
    double seconds = (double)(paced->until_us - paced->from_us) / 1e6;
    printf("{\"records\": %" PRIu64 ", \"seconds\": %.3f, \"records_per_s\": %.0f, \"cpu_s\": %.2f",
           paced->acks, seconds, (double)paced->acks / seconds, cpu_s);
    latencies_print(&paced->acknowledged, "");
    latencies_print(&paced->received, "end_to_end_");
    printf("}\n");
}

int main(int argc, char **argv)
{
    struct paced paced = { .partitions = 12,
                           .producers = 1,
                           .rate = 2000,
                           .bytes = 1024,
                           .seconds = 10,
                           .linger_ms = 5,
                           .from_us = UINT64_MAX,
                           .until_us = UINT64_MAX };
    const struct option_spec specs[] = {
        { "bootstrap", .text = &paced.bootstrap, .meaning = "host:port,..." },
        { "topic", .text = &paced.topic_name, .meaning = "an existing topic" },
        { "partitions", .number = &paced.partitions, .meaning = "of the topic" },
        { "producers", .number = &paced.producers, .meaning = "clients that share the rate" },
        { "rate", .number = &paced.rate, .meaning = "records per second, of all producers" },
        { "bytes", .number = &paced.bytes, .meaning = "size of a value, at least 16" },
        { "seconds", .number = &paced.seconds, .meaning = "longest time to measure" },
        { "linger-ms", .number = &paced.linger_ms, .meaning = "the producers' linger.ms" },
        { "certs", .text = &paced.certs, .meaning = "use TLS, with the files in this directory" },
        { "unbatched", .flag = &paced.unbatched, .meaning = "one record per request" },
        { "keyed", .flag = &paced.keyed, .meaning = "partition by random keys, not in turn" },
        { "follow", .flag = &paced.follow, .meaning = "measure end-to-end latency too" },
        { "groups", .number = &paced.groups, .meaning = "consumer groups that follow" },
        { "follow-at", .text = &paced.follow_at, .meaning = "the consumer's cluster, if another" },
        { "deliver-to", .text = &paced.deliver_to, .meaning = "the staging topic's target" },
    };
    options_read(argc, argv, specs, sizeof specs / sizeof *specs);
    if (paced.bootstrap == NULL || paced.topic_name == NULL || paced.partitions < 1 ||
        paced.producers < 1 || paced.rate < 1 || paced.groups < 0 ||
        paced.bytes < (int64_t)sizeof(struct stamp))
        options_help(argv[0], specs, sizeof specs / sizeof *specs);
    setvbuf(stdout, NULL, _IOLBF, 0);
    end_on_signals();

    paced.acknowledged.values_us = allocate_zeroed(LATENCIES_MAX, sizeof(uint32_t));
    paced.received.values_us = allocate_zeroed(LATENCIES_MAX, sizeof(uint32_t));
    struct producer *producers = allocate_zeroed((size_t)paced.producers, sizeof *producers);
    int64_t in_flight =
        in_flight_limit(conf_new_with_certs(paced.bootstrap, paced.certs), paced.topic_name);
    if (paced.follow) consumer_start_thread(&paced, follower_run);
    for (int64_t i = 0; i < paced.groups; i++) consumer_start_thread(&paced, member_run);
    for (int64_t i = 0; i < paced.producers; i++) {
        producers[i] = (struct producer){ .paced = &paced, .number = (uint64_t)i };
        producer_start(&producers[i], in_flight);
    }
    measure(&paced, producers);
    /* Closing the clients would take seconds, and the result is already printed. */
    _Exit(0);
}
