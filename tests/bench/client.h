/* What the load generators bench_load and bench_paced share: client settings and percentiles.
 *
 * It is a header because each source file in this directory is a program of its own. */
#ifndef FLOTILLA_TESTS_BENCH_CLIENT_H
#define FLOTILLA_TESTS_BENCH_CLIENT_H

#include "tests/lib/c/kafka_client.h"

enum { CALL_MS = 10000, IN_FLIGHT_MAX = 5, BROKERS_MAX = 100 };

/* Exits if the allocation fails. */
static inline void *allocate_zeroed(size_t count, size_t size)
{
    void *memory = calloc(count, size);
    if (memory == NULL) die("out of memory");
    return memory;
}

static inline void sleep_ms(long ms)
{
    struct timespec pause = { .tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000 };
    nanosleep(&pause, NULL);
}

static inline rd_kafka_topic_t *topic_open(rd_kafka_t *client, const char *name)
{
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    if (topic == NULL) die("%s: %s", name, rd_kafka_err2str(rd_kafka_last_error()));
    return topic;
}

/* The caller destroys the result. A consumer that starts before it knows the leaders waits 500 ms
 * for a retry, so consumers call this first. */
static inline const struct rd_kafka_metadata *metadata_get(rd_kafka_t *client,
                                                           rd_kafka_topic_t *topic)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error = rd_kafka_metadata(client, 0, topic, &metadata, CALL_MS);
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR) die("no metadata: %s", rd_kafka_err2str(error));
    return metadata;
}

/* librdkafka's network threads spin while a partition has five messages in flight and more to send.
 * If a connection allows fewer requests than its broker leads partitions, they wait for the
 * connection instead, which costs nothing. Returns such a limit. */
static inline int64_t in_flight_limit(rd_kafka_conf_t *take_conf, const char *topic_name)
{
    rd_kafka_t *client = client_new(RD_KAFKA_PRODUCER, take_conf);
    rd_kafka_topic_t *topic = topic_open(client, topic_name);
    const struct rd_kafka_metadata *metadata = metadata_get(client, topic);
    int64_t led[BROKERS_MAX] = { 0 }, fewest = IN_FLIGHT_MAX + 1;
    for (int p = 0; p < metadata->topics[0].partition_cnt; p++)
        led[(uint32_t)metadata->topics[0].partitions[p].leader % BROKERS_MAX]++;
    for (size_t i = 0; i < BROKERS_MAX; i++)
        if (led[i] > 0 && led[i] < fewest) fewest = led[i];
    rd_kafka_metadata_destroy(metadata);
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(client);
    return fewest > 1 ? fewest - 1 : 1;
}

static inline void conf_set_producer(rd_kafka_conf_t *conf, int64_t linger_ms, int64_t in_flight)
{
    conf_set(conf, "enable.idempotence", "true");
    conf_set(conf, "acks", "all");
    conf_set(conf, "socket.nagle.disable", "true");
    conf_set(conf, "reconnect.backoff.max.ms", "50"); /* It may start before the cluster does. */
    conf_set(conf, "queue.buffering.max.kbytes", "65536");
    conf_set_number(conf, "linger.ms", linger_ms);
    conf_set_number(conf, "max.in.flight", in_flight);
}

/* Without idempotence, because librdkafka spins while a partition has five batches in flight. */
static inline void conf_set_unbatched(rd_kafka_conf_t *conf)
{
    conf_set(conf, "enable.idempotence", "false");
    conf_set(conf, "max.in.flight", "1000");
    conf_set(conf, "batch.num.messages", "1");
}

/* Uses TLS with the files in the directory `certs`, unless that is NULL. */
static inline rd_kafka_conf_t *conf_new_with_certs(const char *bootstrap, const char *certs)
{
    static const char *const files[][2] = { { "ssl.ca.location", "ca.pem" },
                                            { "ssl.certificate.location", "cert.pem" },
                                            { "ssl.key.location", "key.pem" } };
    rd_kafka_conf_t *conf = conf_new(bootstrap);
    if (certs == NULL) return conf;
    conf_set(conf, "security.protocol", "SSL");
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char path[4096];
        snprintf(path, sizeof path, "%s/%s", certs, files[i][1]);
        conf_set(conf, files[i][0], path);
    }
    return conf;
}

/* librdkafka stops fetching for up to a second when its queue is full, so the queue is large. */
static inline void conf_set_consumer(rd_kafka_conf_t *conf)
{
    conf_set(conf, "socket.nagle.disable", "true");
    conf_set(conf, "queued.min.messages", "10000000");
    conf_set(conf, "queued.max.messages.kbytes", "1048576");
    conf_set(conf, "fetch.wait.max.ms", "100");
}

/* Starts to read partitions 0 to `partitions` - 1 into the queue that it returns. */
static inline rd_kafka_queue_t *consumer_start(rd_kafka_t *client, rd_kafka_topic_t *topic,
                                               int64_t partitions, int64_t offset)
{
    rd_kafka_metadata_destroy(metadata_get(client, topic));
    rd_kafka_queue_t *queue = rd_kafka_queue_new(client);
    for (int32_t p = 0; p < partitions; p++)
        if (rd_kafka_consume_start_queue(topic, p, offset, queue) != 0)
            die("cannot read partition %d: %s", p, rd_kafka_err2str(rd_kafka_last_error()));
    return queue;
}

static inline int compare_latencies(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

/* Sorts the latencies and prints JSON members such as `, "<prefix>p50_ms": 0.5`. */
static inline void print_percentiles(const char *prefix, uint32_t *latencies_us, size_t count)
{
    static const struct {
        const char *name;
        double rank;
    } percentiles[] = { { "p50", 0.5 }, { "p99", 0.99 }, { "p999", 0.999 }, { "max", 1 } };
    if (count == 0) return;
    qsort(latencies_us, count, sizeof *latencies_us, compare_latencies);
    for (size_t i = 0; i < sizeof percentiles / sizeof *percentiles; i++) {
        size_t at = (size_t)(percentiles[i].rank * (double)(count - 1));
        printf(", \"%s%s_ms\": %.3f", prefix, percentiles[i].name, latencies_us[at] / 1e3);
    }
}

#endif
