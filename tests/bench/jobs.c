/* links: rdkafka rabbitmq cloud */
/* bench_jobs sends, receives and deletes messages of one queue, over SQS's protocol, with Kafka's
 * share groups, or over AMQP. All three get the same threads and the same blocking sockets.
 *
 * 1. Each sender sends --batch messages and waits for their confirmation. Senders pause while
 *    BACKLOG_MAX messages are unfinished, so that they cannot outrun the workers.
 * 2. Each worker holds at most --batch messages, and deletes them at once.
 * 3. After a warm-up, the program prints "counting", and counts deletions until SIGTERM arrives or
 *    --seconds have passed. It then prints one line of JSON.
 *
 * With --topic, the senders publish to an SNS topic or a fan-out exchange, and the workers take the
 * queues of --queue in turn. A message then counts once it is deleted from all of them.
 *
 * A message begins with the time of its sending, from which the latency until its receipt follows.
 * Any error exits with 2. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

/* rabbitmq-c 0.12 moved its headers, and warns of the old names. */
#if __has_include(<rabbitmq-c/amqp.h>)
#include <rabbitmq-c/amqp.h>
#include <rabbitmq-c/tcp_socket.h>
#else
#include <amqp.h>
#include <amqp_tcp_socket.h>
#endif

#include "common/base/hex.h"
#include "common/cloud/sigv4.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/gen/share_fetch.h"
#include "proto/header.h"
#include "proto/record.h"
#include "tests/bench/client.h"

#define LOOPBACK "127.0.0.1"

enum { MESSAGE_BYTES = 1024, BATCH_MAX = 10, BACKLOG_MAX = 2000, BUFFER_BYTES = 1 << 20 };
enum { WARM_UP_MS = 1000, LATENCIES_MAX = 1 << 22 };

struct client;

struct protocol {
    const char *name;
    void (*open)(struct client *c);
    void (*send)(struct client *c);
    size_t (*work)(struct client *c); /* returns the number of deleted messages */
};

struct load {
    const struct protocol *protocol;
    const char *queue, *topic, *topic_id, *key_id, *secret;
    int64_t queues_n;
    int64_t senders, workers, batch, pause_ms, seconds, groups;
    _Atomic int64_t sent, deleted;
    atomic_size_t latencies_n;
    atomic_bool is_counting;
    uint32_t *latencies_us;
};

struct client {
    struct load *load;
    int number, port, fd;
    bool is_worker;
    char *queue;
    char message[MESSAGE_BYTES + 1];
    char *in, *out; /* of BUFFER_BYTES */
    size_t out_bytes;
    /* SQS */
    int64_t ids_n; /* for a FIFO queue */
    time_t signed_s;
    char time[sizeof "20130524T000000Z"];
    EVP_MD_CTX *sha256;
    EVP_MAC_CTX *hmac; /* has the signing key */
    /* share groups */
    int32_t session_epoch;
    struct share_fetch_acknowledgement held[BATCH_MAX];
    uint32_t held_n;
    /* AMQP */
    amqp_connection_state_t amqp;
    uint64_t published;
};

static void note_receipt(struct load *load, const void *message)
{
    size_t at = load->is_counting ? load->latencies_n++ : LATENCIES_MAX;
    if (at < LATENCIES_MAX)
        load->latencies_us[at] = (uint32_t)(now_us() - strtoull(message, NULL, 10));
}

/* ---- sockets ---- */

static void socket_open(struct client *c)
{
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons((uint16_t)c->port),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof to) != 0)
        die("cannot connect to port %d", c->port);
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
}

static void socket_write(struct client *c, struct slice head, struct slice body)
{
    struct iovec parts[] = { { (void *)head.at, head.n }, { (void *)body.at, body.n } };
    if (sendmsg(c->fd, &(struct msghdr){ .msg_iov = parts, .msg_iovlen = 2 }, MSG_NOSIGNAL) !=
        (ssize_t)(head.n + body.n))
        die("cannot write to port %d", c->port);
}

/* Reads behind the first `n` bytes of c->in, and returns the new length. */
static size_t socket_read(struct client *c, size_t n)
{
    ssize_t more = read(c->fd, c->in + n, BUFFER_BYTES - 1 - n);
    if (more <= 0) die("cannot read from port %d", c->port);
    c->in[n + (size_t)more] = '\0';
    return n + (size_t)more;
}

/* ---- SQS ---- */

__attribute__((format(printf, 2, 3))) static void sqs_add(struct client *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    c->out_bytes +=
        (size_t)vsnprintf(c->out + c->out_bytes, BUFFER_BYTES - c->out_bytes, format, args);
    va_end(args);
}

static void sqs_begin(struct client *c)
{
    c->out_bytes = 0;
    sqs_add(c, "{\"QueueUrl\":\"%s\",", c->queue);
}

#define REGION "us-east-1"
#define SCOPE "/" REGION "/%s/aws4_request"
#define CONTENT_TYPE "application/x-amz-json-1.0"
#define SIGNED_HEADERS "content-type;host;x-amz-date;x-amz-target;x-amzn-query-mode"
#define SNS_CONTENT_TYPE "application/x-www-form-urlencoded"
#define SNS_SIGNED_HEADERS "content-type;host;x-amz-date"

static bool is_publisher(const struct client *c)
{
    return !c->is_worker && c->load->topic[0] != '\0';
}

static const char *service_of(const struct client *c)
{
    return is_publisher(c) ? "sns" : "sqs";
}

static void sqs_open(struct client *c)
{
    const OSSL_PARAM digest[] = { OSSL_PARAM_utf8_string("digest", (char *)"SHA256", 6),
                                  OSSL_PARAM_END };
    c->sha256 = EVP_MD_CTX_new();
    c->hmac = EVP_MAC_CTX_new(EVP_MAC_fetch(NULL, "HMAC", NULL));
    if (!EVP_DigestInit(c->sha256, EVP_sha256()) || !EVP_MAC_CTX_set_params(c->hmac, digest))
        die("OpenSSL has no SHA-256");
    socket_open(c);
}

/* The broker rejects a wrong signature, so these functions check no results. */
static void sqs_hash(struct client *c, const char *text, char out[SIGV4_HASH_TEXT_SIZE])
{
    uint8_t hash[32];
    EVP_DigestInit_ex(c->sha256, NULL, NULL);
    EVP_DigestUpdate(c->sha256, text, strlen(text));
    EVP_DigestFinal_ex(c->sha256, hash, NULL);
    hex_encode(slice_of(hash, SIGV4_HASH_TEXT_SIZE / 2), out);
}

static void sqs_hmac(struct client *c, const char *text, uint8_t out[32])
{
    EVP_MAC_init(c->hmac, NULL, 0, NULL);
    EVP_MAC_update(c->hmac, (const uint8_t *)text, strlen(text));
    EVP_MAC_final(c->hmac, out, NULL, 32);
}

/* A client keeps its signing key between requests, as Amazon's SDKs for Java and Go do. */
static void sqs_set_time(struct client *c, time_t now_s)
{
    char date[sizeof "20130524"], secret[4 + AWS_KEY_SIZE];
    const char *const steps[] = { date, REGION, service_of(c), "aws4_request" };
    uint8_t key[32];
    if (now_s == c->signed_s) return;
    c->signed_s = now_s;
    strftime(c->time, sizeof c->time, "%Y%m%dT%H%M%SZ", gmtime_r(&now_s, &(struct tm){ 0 }));
    snprintf(date, sizeof date, "%.8s", c->time);
    snprintf(secret, sizeof secret, "AWS4%s", c->load->secret);
    EVP_MAC_init(c->hmac, (const uint8_t *)secret, strlen(secret), NULL);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        sqs_hmac(c, steps[i], key);
        EVP_MAC_init(c->hmac, key, sizeof key, NULL);
    }
}

static void sqs_sign(struct client *c, const char *action, char out[SIGV4_HASH_TEXT_SIZE])
{
    char text[512], hash[SIGV4_HASH_TEXT_SIZE];
    uint8_t signature[32];
    sqs_set_time(c, time(NULL));
    sqs_hash(c, c->out, hash);
    if (is_publisher(c))
        snprintf(text, sizeof text,
                 "POST\n/\n\ncontent-type:" SNS_CONTENT_TYPE "\nhost:" LOOPBACK
                 ":%d\nx-amz-date:%s\n\n" SNS_SIGNED_HEADERS "\n%s",
                 c->port, c->time, hash);
    else
        snprintf(text, sizeof text,
                 "POST\n/\n\ncontent-type:" CONTENT_TYPE "\nhost:" LOOPBACK ":%d\nx-amz-date:%s\n"
                 "x-amz-target:AmazonSQS.%s\nx-amzn-query-mode:true\n\n" SIGNED_HEADERS "\n%s",
                 c->port, c->time, action, hash);
    sqs_hash(c, text, hash);
    snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%s\n%.8s" SCOPE "\n%s", c->time, c->time,
             service_of(c), hash);
    sqs_hmac(c, text, signature);
    hex_encode(slice_of(signature, SIGV4_HASH_TEXT_SIZE / 2), out);
}

/* Returns the response's body. */
static const char *sqs_call(struct client *c, const char *action)
{
    char head[1024], kind[160] = "Content-Type: " SNS_CONTENT_TYPE, signature[SIGV4_HASH_TEXT_SIZE];
    if (!is_publisher(c))
        snprintf(kind, sizeof kind,
                 "X-Amz-Target: AmazonSQS.%s\r\nContent-Type: " CONTENT_TYPE
                 "\r\nx-amzn-query-mode: true",
                 action);
    sqs_sign(c, action, signature);
    snprintf(head, sizeof head,
             "POST / HTTP/1.1\r\nHost: " LOOPBACK ":%d\r\n%s\r\nX-Amz-Date: %s\r\n"
             "Authorization: AWS4-HMAC-SHA256 Credential=%s/%.8s" SCOPE
             ", SignedHeaders=%s, Signature=%s\r\nContent-Length: %zu\r\n\r\n",
             c->port, kind, c->time, c->load->key_id, c->time, service_of(c),
             is_publisher(c) ? SNS_SIGNED_HEADERS : SIGNED_HEADERS, signature, c->out_bytes);
    socket_write(c, slice_of_text(head), slice_of(c->out, c->out_bytes));
    size_t n = socket_read(c, 0);
    while (strstr(c->in, "\r\n\r\n") == NULL) n = socket_read(c, n);
    const char *body = strstr(c->in, "\r\n\r\n") + 4, *length = strstr(c->in, "Content-Length:");
    if (length == NULL) die("%s: %s", action, c->in);
    size_t end = (size_t)(body - c->in) + strtoul(strchr(length, ':') + 1, NULL, 10);
    while (n < end) n = socket_read(c, n);
    if (strncmp(c->in, "HTTP/1.1 200", 12) != 0 || strstr(body, "SenderFault") != NULL)
        die("%s: %s", action, c->in);
    return body;
}

/* Each of the `n` values ends at a quotation mark or a NUL. */
static void sqs_call_for_each(struct client *c, const char *action, const char *field,
                              const char *const *values, size_t n)
{
    bool is_batch = c->load->batch > 1;
    char name[32];
    sqs_begin(c);
    for (size_t i = 0; i < n; i++) {
        if (is_batch) sqs_add(c, "%s{\"Id\":\"%zu\",", i == 0 ? "\"Entries\":[" : ",", i);
        if (!c->is_worker && c->load->groups > 0) {
            int64_t id = c->ids_n++;
            sqs_add(c,
                    "\"MessageGroupId\":\"%" PRId64 "\",\"MessageDeduplicationId\":\"%d-%" PRId64
                    "\",",
                    (id + c->number * c->load->batch) % c->load->groups, c->number, id);
        }
        sqs_add(c, "\"%s\":\"%.*s\"}", field, (int)(strchrnul(values[i], '"') - values[i]),
                values[i]);
    }
    if (is_batch) sqs_add(c, "]}");
    snprintf(name, sizeof name, "%s%s", action, is_batch ? "Batch" : "");
    sqs_call(c, name);
}

/* Neither the ARN nor a message has a character that a form must escape. */
static void sns_publish(struct client *c)
{
#define ENTRY "&PublishBatchRequestEntries.member.%d."
#define ATTRIBUTE ENTRY "MessageAttributes.entry.1."
    c->out_bytes = 0;
    sqs_add(c, "Action=PublishBatch&Version=2010-03-31&TopicArn=%s", c->load->topic);
    for (int i = 1; i <= c->load->batch; i++)
        sqs_add(c,
                ENTRY "Id=%d" ENTRY "Message=%s" ATTRIBUTE "Name=kind" ATTRIBUTE
                      "Value.DataType=String" ATTRIBUTE "Value.StringValue=kind-0",
                i, i, i, c->message, i, i, i);
    sqs_call(c, "PublishBatch");
}

static void sqs_send(struct client *c)
{
    if (is_publisher(c)) {
        sns_publish(c);
        return;
    }
    const char *bodies[BATCH_MAX];
    for (size_t i = 0; i < BATCH_MAX; i++) bodies[i] = c->message;
    sqs_call_for_each(c, "SendMessage", "MessageBody", bodies, (size_t)c->load->batch);
}

static size_t sqs_find(const char *json, const char *prefix, const char *out[BATCH_MAX])
{
    size_t n = 0;
    while (n < BATCH_MAX && (json = strstr(json, prefix)) != NULL)
        out[n++] = json += strlen(prefix);
    return n;
}

static size_t sqs_work(struct client *c)
{
    const char *bodies[BATCH_MAX], *handles[BATCH_MAX];
    sqs_begin(c);
    sqs_add(c, "\"WaitTimeSeconds\":20,\"MaxNumberOfMessages\":%" PRId64 "}", c->load->batch);
    const char *json = sqs_call(c, "ReceiveMessage");
    size_t n = sqs_find(json, "\"Body\":\"", bodies);
    if (sqs_find(json, "\"ReceiptHandle\":\"", handles) != n) die("ReceiveMessage: %s", json);
    for (size_t i = 0; i < n; i++) note_receipt(c->load, bodies[i]);
    if (n > 0) sqs_call_for_each(c, "DeleteMessage", "ReceiptHandle", handles, n);
    return n;
}

/* ---- Produce and ShareFetch, at the partition's leader ---- */

enum { PRODUCE_AT = 9, SHARE_FETCH_AT = 2, ACCEPT = 1, RECORD_LIMIT = 1 };

struct kafka_call {
    struct request_header header;
    struct writer w;
    struct writer_mark mark;
    struct reader r;
    struct arena arena;
};

static struct writer *kafka_begin(struct kafka_call *call, int16_t api_key, int16_t version)
{
    call->header = (struct request_header){ .api_key = api_key, .api_version = version };
    arena_init(&call->arena, SIZE_MAX);
    writer_init(&call->w, NULL);
    call->mark = request_begin(&call->w, &call->header);
    return &call->w;
}

static struct reader *kafka_run(struct client *c, struct kafka_call *call)
{
    frame_end(&call->w, &call->mark);
    struct buf *frame = writer_finish_buf(&call->w);
    socket_write(c, buf_slice(frame), SLICE_NULL);
    buf_unref(frame);
    size_t n = 0;
    while (n < FRAME_LENGTH_BYTES ||
           n < FRAME_LENGTH_BYTES + (size_t)frame_length((uint8_t *)c->in))
        n = socket_read(c, n);
    call->r = reader_of(slice_of(c->in + FRAME_LENGTH_BYTES, n - FRAME_LENGTH_BYTES));
    response_header_decode(&call->r, call->header.api_key, call->header.api_version);
    return &call->r;
}

static void share_send(struct client *c)
{
    struct record records[BATCH_MAX];
    for (int i = 0; i < BATCH_MAX; i++)
        records[i] = (struct record){ .offset = i,
                                      .timestamp_ms = time(NULL) * 1000,
                                      .value = slice_of(c->message, MESSAGE_BYTES) };
    struct buf *batch =
        record_batch_new(NULL, records, (uint32_t)c->load->batch, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition partition = { .records = records_of(&piece) };
    struct produce_topic topic = { .name = slice_of_text(c->load->queue),
                                   .partitions = { .at = &partition, .n = 1 } };
    struct produce_request q = { .acks = -1,
                                 .timeout_ms = CALL_MS,
                                 .topics = { .at = &topic, .n = 1 } };
    struct produce_response a;
    struct kafka_call call;
    produce_request_encode(kafka_begin(&call, API_PRODUCE, PRODUCE_AT), PRODUCE_AT, &q);
    produce_response_decode(kafka_run(c, &call), PRODUCE_AT, &call.arena, &a);
    if (!reader_ok(&call.r) || a.topics.at->partitions.at->error_code != 0) die("Produce failed");
    arena_close(&call.arena);
    buf_unref(batch);
}

static void share_hold(struct client *c, const struct share_fetch_partition_result *result)
{
    static int8_t accept = ACCEPT;
    if (result->error_code != 0 || result->acknowledge_error_code != 0 ||
        result->acquired.n > BATCH_MAX)
        die("ShareFetch failed with %d and %d", result->error_code, result->acknowledge_error_code);
    for (uint32_t i = 0; i < result->acquired.n; i++)
        c->held[c->held_n++] =
            (struct share_fetch_acknowledgement){ .first_offset =
                                                      result->acquired.at[i].first_offset,
                                                  .last_offset = result->acquired.at[i].last_offset,
                                                  .types = { .at = &accept, .n = 1 } };
}

/* Like Kafka's client, it accepts records in the request that acquires the next ones. */
static size_t share_work(struct client *c)
{
    char member[UUID_TEXT_SIZE];
    snprintf(member, sizeof member, "%010d%011dA", getpid() & 0xffffff, c->number & 0xffffff);
    struct share_fetch_partition partition = { .acknowledgements = { .at = c->held,
                                                                     .n = c->held_n } };
    struct share_fetch_topic topic = { .partitions = { .at = &partition, .n = 1 } };
    if (!uuid_from_text(c->load->topic_id, &topic.topic_id)) die("--topic-id is invalid");
    struct share_fetch_request q = { .group_id = slice_of_text(c->load->queue),
                                     .member_id = slice_of_text(member),
                                     .session_epoch = c->session_epoch++,
                                     .max_wait_ms = 500,
                                     .min_bytes = 1,
                                     .max_bytes = BUFFER_BYTES / 2,
                                     .max_records = (int32_t)c->load->batch,
                                     .batch_size = (int32_t)c->load->batch,
                                     .acquire_mode = RECORD_LIMIT,
                                     .topics = { .at = &topic, .n = 1 } };
    struct share_fetch_response a;
    struct kafka_call call;
    share_fetch_request_encode(kafka_begin(&call, API_SHARE_FETCH, SHARE_FETCH_AT), SHARE_FETCH_AT,
                               &q);
    share_fetch_response_decode(kafka_run(c, &call), SHARE_FETCH_AT, &call.arena, &a);
    if (!reader_ok(&call.r) || a.error_code != 0) die("ShareFetch failed with %d", a.error_code);
    int64_t accepted = 0;
    for (uint32_t i = 0; i < c->held_n; i++)
        accepted += c->held[i].last_offset - c->held[i].first_offset + 1;
    c->held_n = 0;
    if (a.topics.n > 0) share_hold(c, a.topics.at->partitions.at);
    arena_close(&call.arena);
    return (size_t)accepted;
}

/* ---- a quorum queue of RabbitMQ ---- */

enum { CHANNEL = 1 };

static void rabbit_check(amqp_rpc_reply_t reply, const char *step)
{
    if (reply.reply_type != AMQP_RESPONSE_NORMAL) die("AMQP: %s failed", step);
}

static void rabbit_open(struct client *c)
{
    amqp_bytes_t queue = amqp_cstring_bytes(c->queue),
                 exchange = amqp_cstring_bytes(c->load->topic);
    amqp_table_entry_t type = { amqp_cstring_bytes("x-queue-type"),
                                { .kind = AMQP_FIELD_KIND_UTF8,
                                  .value.bytes = amqp_cstring_bytes("quorum") } };
    c->amqp = amqp_new_connection();
    if (amqp_socket_open(amqp_tcp_socket_new(c->amqp), LOOPBACK, c->port) != AMQP_STATUS_OK)
        die("cannot connect to port %d", c->port);
    rabbit_check(amqp_login(c->amqp, "/", 0, AMQP_DEFAULT_FRAME_SIZE, 0, AMQP_SASL_METHOD_PLAIN,
                            "guest", "guest"),
                 "the login");
    amqp_channel_open(c->amqp, CHANNEL);
    amqp_queue_declare_t declaration = { .queue = queue, .durable = 1, .arguments = { 1, &type } };
    amqp_simple_rpc_decoded(c->amqp, CHANNEL, AMQP_QUEUE_DECLARE_METHOD,
                            AMQP_QUEUE_DECLARE_OK_METHOD, &declaration);
    rabbit_check(amqp_get_rpc_reply(c->amqp), "declaring the queue");
    if (exchange.len > 0) {
        amqp_exchange_declare(c->amqp, CHANNEL, exchange, amqp_cstring_bytes("fanout"), 0, 1, 0, 0,
                              amqp_empty_table);
        amqp_queue_bind(c->amqp, CHANNEL, queue, exchange, amqp_empty_bytes, amqp_empty_table);
        rabbit_check(amqp_get_rpc_reply(c->amqp), "binding the queue");
    }
    if (c->is_worker) {
        amqp_basic_qos(c->amqp, CHANNEL, 0, (uint16_t)c->load->batch, 0);
        amqp_basic_consume(c->amqp, CHANNEL, queue, amqp_empty_bytes, 0, 0, 0, amqp_empty_table);
    } else {
        amqp_confirm_select(c->amqp, CHANNEL);
    }
    rabbit_check(amqp_get_rpc_reply(c->amqp), "setting up the channel");
}

static void rabbit_cork(struct client *c, int is_corked)
{
    if (c->load->batch > 1)
        setsockopt(amqp_get_sockfd(c->amqp), IPPROTO_TCP, TCP_CORK, &is_corked, sizeof is_corked);
}

/* A batch travels in one segment, as it does in the other protocols. */
static void rabbit_send(struct client *c)
{
    const amqp_basic_properties_t properties = { ._flags = AMQP_BASIC_DELIVERY_MODE_FLAG,
                                                 .delivery_mode = AMQP_DELIVERY_PERSISTENT };
    rabbit_cork(c, true);
    for (int64_t i = 0; i < c->load->batch; i++, c->published++)
        if (amqp_basic_publish(c->amqp, CHANNEL, amqp_cstring_bytes(c->load->topic),
                               amqp_cstring_bytes(c->queue), 0, 0, &properties,
                               amqp_cstring_bytes(c->message)) != AMQP_STATUS_OK)
            die("AMQP: publishing failed");
    rabbit_cork(c, false);
    for (uint64_t confirmed = 0; confirmed < c->published;) {
        amqp_method_t method;
        if (amqp_simple_wait_method(c->amqp, CHANNEL, AMQP_BASIC_ACK_METHOD, &method) !=
            AMQP_STATUS_OK)
            die("AMQP: a message was not confirmed");
        confirmed = ((amqp_basic_ack_t *)method.decoded)->delivery_tag;
    }
    amqp_maybe_release_buffers(c->amqp);
}

/* One acknowledgement covers the messages that have arrived together. AMQP does not confirm it. */
static size_t rabbit_work(struct client *c)
{
    size_t n = 0;
    uint64_t tag;
    do {
        amqp_envelope_t envelope;
        rabbit_check(amqp_consume_message(c->amqp, &envelope, NULL, 0), "consuming");
        note_receipt(c->load, envelope.message.body.bytes);
        tag = envelope.delivery_tag;
        amqp_destroy_envelope(&envelope);
        n++;
    } while (amqp_data_in_buffer(c->amqp) || amqp_frames_enqueued(c->amqp));
    if (amqp_basic_ack(c->amqp, CHANNEL, tag, 1) != 0) die("AMQP: acknowledging failed");
    amqp_maybe_release_buffers(c->amqp);
    return n;
}

/* ---- the load ---- */

static const struct protocol protocols[] = {
    { "sqs", sqs_open, sqs_send, sqs_work },
    { "share", socket_open, share_send, share_work },
    { "amqp", rabbit_open, rabbit_send, rabbit_work },
};

static void send_next(struct client *c)
{
    struct load *load = c->load;
    while (load->sent - load->deleted / load->queues_n >= BACKLOG_MAX) sleep_ms(5);
    if (load->pause_ms > 0) sleep_ms(load->pause_ms);
    int n = snprintf(c->message, MESSAGE_BYTES, "%" PRIu64, now_us());
    memset(c->message + n, 'x', MESSAGE_BYTES - (size_t)n);
    load->protocol->send(c);
    load->sent += load->batch;
}

static void *client_run(void *arg)
{
    for (struct client *c = arg; !end_is_asked;) {
        if (c->is_worker)
            c->load->deleted += (int64_t)c->load->protocol->work(c);
        else
            send_next(c);
    }
    return NULL;
}

/* The clients take the ports in turn. Only the main thread handles signals. */
static void start_clients(struct load *load, const char *ports)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const char *next = ports, *queue = load->queue;
    for (int i = 0; i < load->workers + load->senders; i++) {
        struct client *c = allocate_zeroed(1, sizeof *c);
        char *end;
        pthread_t thread;
        *c = (struct client){ .load = load,
                              .number = i,
                              .port = (int)strtol(next, &end, 10),
                              .is_worker = i < load->workers,
                              .in = allocate_zeroed(1, BUFFER_BYTES),
                              .out = allocate_zeroed(1, BUFFER_BYTES) };
        const char *queue_end = strchrnul(queue, ',');
        c->queue = strndup(queue, (size_t)(queue_end - queue));
        queue = *queue_end == ',' ? queue_end + 1 : load->queue;
        next = *end == ',' ? end + 1 : ports;
        load->protocol->open(c);
        if (pthread_create(&thread, NULL, client_run, c) != 0) die("cannot start a thread");
        sleep_ms(2); /* Polls that began together would share the wake-ups of their timers. */
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

static void measure(struct load *load)
{
    while (load->senders > 0 && load->deleted == 0 && !end_is_asked) sleep_ms(10);
    sleep_ms(WARM_UP_MS);
    int64_t before = load->deleted;
    uint64_t began_us = now_us();
    double cpu_before_s = cpu_seconds();
    load->is_counting = true;
    printf("counting\n");
    while (!end_is_asked && now_us() - began_us < (uint64_t)load->seconds * 1000000) sleep_ms(100);
    load->is_counting = false;
    int64_t deleted = (load->deleted - before) / load->queues_n;
    double seconds = (double)(now_us() - began_us) / 1e6;
    size_t latencies_n = load->latencies_n;
    printf("{\"seconds\": %.3f, \"cpu_s\": %.3f", seconds, cpu_seconds() - cpu_before_s);
    if (load->senders > 0)
        printf(", \"records\": %" PRId64 ", \"records_per_s\": %.1f", deleted,
               (double)deleted / seconds);
    print_percentiles("", load->latencies_us,
                      latencies_n < LATENCIES_MAX ? latencies_n : LATENCIES_MAX);
    printf("}\n");
}

int main(int argc, char **argv)
{
    static struct load load = { .topic = "",
                                .topic_id = "",
                                .key_id = "",
                                .secret = "",
                                .senders = 16,
                                .workers = 16,
                                .batch = 1,
                                .seconds = 10 };
    const char *protocol = "", *ports = NULL, *bootstrap;
    const struct option_spec specs[] = {
        { "protocol", .text = &protocol, .meaning = "sqs, share or amqp" },
        { "ports", .text = &ports, .meaning = "on this machine, separated by commas" },
        { "queue", .text = &load.queue,
          .meaning = "its URL, or its name, which a share group has too" },
        { "topic", .text = &load.topic,
          .meaning = "an SNS topic's ARN, or an exchange; --queue then lists its queues" },
        { "topic-id", .text = &load.topic_id, .meaning = "for a share group" },
        { "key-id", .text = &load.key_id, .meaning = "of the access key that signs SQS requests" },
        { "secret", .text = &load.secret, .meaning = "of that key" },
        { "senders", .number = &load.senders, .meaning = "connections that send" },
        { "workers", .number = &load.workers, .meaning = "connections that receive and delete" },
        { "batch", .number = &load.batch, .meaning = "messages per call, at most 10" },
        { "groups", .number = &load.groups,
          .meaning = "of a FIFO queue; a sender takes them in turn" },
        { "pause-ms", .number = &load.pause_ms, .meaning = "before each sending" },
        { "seconds", .number = &load.seconds, .meaning = "longest time to measure" },
        { "bootstrap", .text = &bootstrap,
          .meaning = "ignored; the suite gives it to every generator" },
    };
    options_read(argc, argv, specs, sizeof specs / sizeof *specs);
    for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++)
        if (strcmp(protocol, protocols[i].name) == 0) load.protocol = &protocols[i];
    if (load.protocol == NULL || ports == NULL || load.queue == NULL || load.workers < 1 ||
        load.batch < 1 || load.batch > BATCH_MAX)
        options_help(argv[0], specs, sizeof specs / sizeof *specs);
    load.queues_n = 1;
    for (const char *at = load.queue; *at != '\0'; at++) load.queues_n += *at == ',';
    setvbuf(stdout, NULL, _IOLBF, 0);
    end_on_signals();
    load.latencies_us = allocate_zeroed(LATENCIES_MAX, sizeof(uint32_t));
    start_clients(&load, ports);
    measure(&load);
    _Exit(0); /* Workers may be blocked in a long poll. */
}
