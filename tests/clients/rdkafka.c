/* links: rdkafka */
/* rdkafka -- librdkafka in C as a client of the matrix; docs/development/testing.md says what the lines mean.
 *
 * One process is either a member of a consumer group, or who writes and administers. While it is a
 * member it reads until the next command comes; what it has read is committed at each pause. */
#include <poll.h>
#include <unistd.h>

#include "tests/lib/c/kafka_client.h"

enum { WORDS_MAX = 6, PATIENCE_MS = 30000, PAUSE_MS = 50, COMMIT_AFTER = 100 };

struct client {
    const char *bootstrap;
    rd_kafka_t *writer; /* also for what an admin does */
    char codec[16];     /* of the writer */
    size_t unanswered;  /* records under way */
    rd_kafka_resp_err_t refused;
    rd_kafka_t *member;
    size_t uncommitted; /* records read since the last commit */
};

static const char no_error[] = "";

static const char *text_of(rd_kafka_resp_err_t e)
{
    return e == RD_KAFKA_RESP_ERR_NO_ERROR ? no_error : rd_kafka_err2str(e);
}

/* With the properties and the token that tests/clients/security asks for. */
static rd_kafka_t *secured_client_new(rd_kafka_type_t type, rd_kafka_conf_t *take_conf)
{
    const char *properties = getenv("SECURITY_RDKAFKA"), *mechanism = getenv("SECURITY_MECHANISM");
    char *copy = strdup(properties != NULL ? properties : ""), *rest = copy, why[256];
    for (char *value; (value = strsep(&rest, "\n")) != NULL && value[0] != '\0';) {
        const char *key = strsep(&value, "=");
        conf_set(take_conf, key, value);
    }
    free(copy);
    rd_kafka_t *client = client_new(type, take_conf);
    if (mechanism != NULL && strcmp(mechanism, "OAUTHBEARER") == 0 &&
        rd_kafka_oauthbearer_set_token(client, getenv("SECURITY_SECRET"),
                                       (time(NULL) + 3600) * 1000, getenv("SECURITY_USER"), NULL, 0,
                                       why, sizeof why) != RD_KAFKA_RESP_ERR_NO_ERROR)
        die("%s", why);
    return client;
}

/* ---- writing ---- */

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *m, void *arg)
{
    struct client *c = arg;
    c->unanswered--;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR) c->refused = m->err;
}

/* The codec belongs to a producer: another codec is another one. */
static rd_kafka_t *writer_with(struct client *c, const char *codec)
{
    if (c->writer != NULL && (codec == NULL || strcmp(c->codec, codec) == 0)) return c->writer;
    if (c->writer != NULL) rd_kafka_destroy(c->writer);
    snprintf(c->codec, sizeof c->codec, "%s", codec == NULL ? "none" : codec);
    rd_kafka_conf_t *conf = conf_new(c->bootstrap);
    conf_set(conf, "enable.idempotence", "true");
    conf_set(conf, "compression.codec", c->codec);
    conf_set(conf, "linger.ms", "5");
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_conf_set_opaque(conf, c);
    return c->writer = secured_client_new(RD_KAFKA_PRODUCER, conf);
}

static const char *produce(struct client *c, char **words)
{
    rd_kafka_t *writer = writer_with(c, words[1]);
    long first = strtol(words[2], NULL, 10), count = strtol(words[3], NULL, 10);
    c->refused = RD_KAFKA_RESP_ERR_NO_ERROR;
    for (long n = first; n < first + count; n++) {
        char key[32], value[32];
        snprintf(key, sizeof key, "k%ld", n % 24);
        snprintf(value, sizeof value, "v%ld", n);
        rd_kafka_resp_err_t e =
            rd_kafka_producev(writer, RD_KAFKA_V_TOPIC(words[0]),
                              RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                              RD_KAFKA_V_KEY(key, strlen(key)),
                              RD_KAFKA_V_VALUE(value, strlen(value)),
                              RD_KAFKA_V_HEADER("first", words[2], -1), RD_KAFKA_V_END);
        if (e != RD_KAFKA_RESP_ERR_NO_ERROR) return text_of(e);
        c->unanswered++;
    }
    while (c->unanswered > 0) rd_kafka_poll(writer, 100);
    return text_of(c->refused);
}

/* ---- a member of a consumer group ---- */

static const char *consume(struct client *c, char **words)
{
    rd_kafka_conf_t *conf = conf_new(c->bootstrap);
    conf_set(conf, "group.id", words[0]);
    conf_set(conf, "auto.offset.reset", "earliest");
    conf_set(conf, "enable.auto.commit", "false");
    conf_set(conf, "session.timeout.ms", "6000");
    conf_set(conf, "heartbeat.interval.ms", "500");
    c->member = secured_client_new(RD_KAFKA_CONSUMER, conf);
    rd_kafka_poll_set_consumer(c->member);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, words[1], RD_KAFKA_PARTITION_UA);
    rd_kafka_resp_err_t e = rd_kafka_subscribe(c->member, topics);
    rd_kafka_topic_partition_list_destroy(topics);
    return text_of(e);
}

static void commit(struct client *c)
{
    rd_kafka_topic_partition_list_t *places;
    c->uncommitted = 0;
    if (rd_kafka_assignment(c->member, &places) != RD_KAFKA_RESP_ERR_NO_ERROR) return;
    rd_kafka_position(c->member, places);
    for (int i = places->cnt; i-- > 0;)
        if (places->elems[i].offset < 0) rd_kafka_topic_partition_list_del_by_idx(places, i);
    /* Refused while the consumer group rebalances: then its next reader gets these records, too. */
    if (places->cnt > 0 && rd_kafka_commit(c->member, places, 0) == RD_KAFKA_RESP_ERR_NO_ERROR)
        for (int i = 0; i < places->cnt; i++)
            printf("committed %d %lld\n", (int)places->elems[i].partition,
                   (long long)places->elems[i].offset);
    rd_kafka_topic_partition_list_destroy(places);
}

static void tell(rd_kafka_message_t *m)
{
    rd_kafka_headers_t *headers;
    const void *header = "-";
    size_t header_n = 1;
    if (rd_kafka_message_headers(m, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR)
        rd_kafka_header_get_last(headers, "first", &header, &header_n);
    printf("got %d %lld %lld %.*s %.*s %.*s\n", (int)m->partition, (long long)m->offset,
           (long long)rd_kafka_message_timestamp(m, NULL), (int)m->key_len, (const char *)m->key,
           (int)m->len, (const char *)m->payload, (int)header_n, (const char *)header);
}

static void read_some(struct client *c)
{
    rd_kafka_message_t *m = rd_kafka_consumer_poll(c->member, PAUSE_MS);
    if (m != NULL && m->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        tell(m);
        c->uncommitted++;
    }
    if (m != NULL) rd_kafka_message_destroy(m);
    if ((m == NULL && c->uncommitted > 0) || c->uncommitted >= COMMIT_AFTER) commit(c);
}

static const char *leave(struct client *c, char **words)
{
    commit(c);
    rd_kafka_resp_err_t e = rd_kafka_consumer_close(c->member);
    rd_kafka_destroy(c->member);
    c->member = NULL;
    return text_of(e);
}

static const char *seek(struct client *c, char **words)
{
    const char *why = no_error;
    rd_kafka_t *reader = secured_client_new(RD_KAFKA_CONSUMER, conf_new(c->bootstrap));
    rd_kafka_topic_partition_list_t *place = rd_kafka_topic_partition_list_new(1);
    int32_t partition = (int32_t)strtol(words[1], NULL, 10);
    rd_kafka_topic_partition_list_add(place, words[0], partition)->offset =
        strtoll(words[2], NULL, 10);
    rd_kafka_resp_err_t e = rd_kafka_offsets_for_times(reader, place, PATIENCE_MS);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(reader, words[0], NULL);
    if (e == RD_KAFKA_RESP_ERR_NO_ERROR &&
        rd_kafka_consume_start(topic, partition, place->elems[0].offset) == 0) {
        rd_kafka_message_t *m = rd_kafka_consume(topic, partition, PATIENCE_MS);
        if (m == NULL || m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
            why = "nothing to read there";
        else
            printf("ok %lld\n", (long long)m->offset);
        if (m != NULL) rd_kafka_message_destroy(m);
        rd_kafka_consume_stop(topic, partition);
    } else {
        why = text_of(e);
    }
    rd_kafka_topic_destroy(topic);
    rd_kafka_topic_partition_list_destroy(place);
    rd_kafka_destroy(reader);
    return why == no_error ? NULL : why;
}

/* ---- what an admin does ---- */

static const char *create(struct client *c, char **words)
{
    char why[256];
    rd_kafka_t *admin = writer_with(c, NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    rd_kafka_NewTopic_t *topic =
        rd_kafka_NewTopic_new(words[0], (int)strtol(words[1], NULL, 10),
                              (int)strtol(words[2], NULL, 10), why, sizeof why);
    if (topic == NULL) die("%s", why);
    rd_kafka_CreateTopics(admin, &topic, 1, NULL, queue);
    rd_kafka_event_t *done = rd_kafka_queue_poll(queue, PATIENCE_MS);
    rd_kafka_resp_err_t e =
        done == NULL ? RD_KAFKA_RESP_ERR__TIMED_OUT : rd_kafka_event_error(done);
    size_t n = 0;
    if (e == RD_KAFKA_RESP_ERR_NO_ERROR)
        e = rd_kafka_topic_result_error(
            rd_kafka_CreateTopics_result_topics(rd_kafka_event_CreateTopics_result(done), &n)[0]);
    if (done != NULL) rd_kafka_event_destroy(done);
    rd_kafka_NewTopic_destroy(topic);
    rd_kafka_queue_destroy(queue);
    return text_of(e);
}

static const char *delete_records(struct client *c, char **words)
{
    rd_kafka_t *admin = writer_with(c, NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    rd_kafka_topic_partition_list_t *before = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(before, words[0], (int32_t)strtol(words[1], NULL, 10))
        ->offset = strtoll(words[2], NULL, 10);
    rd_kafka_DeleteRecords_t *wish = rd_kafka_DeleteRecords_new(before);
    rd_kafka_DeleteRecords(admin, &wish, 1, NULL, queue);
    rd_kafka_event_t *done = rd_kafka_queue_poll(queue, PATIENCE_MS);
    rd_kafka_resp_err_t e =
        done == NULL ? RD_KAFKA_RESP_ERR__TIMED_OUT : rd_kafka_event_error(done);
    if (e == RD_KAFKA_RESP_ERR_NO_ERROR) {
        const rd_kafka_topic_partition_t *row =
            rd_kafka_DeleteRecords_result_offsets(rd_kafka_event_DeleteRecords_result(done))->elems;
        e = row->err;
        if (e == RD_KAFKA_RESP_ERR_NO_ERROR) printf("ok %lld\n", (long long)row->offset);
    }
    if (done != NULL) rd_kafka_event_destroy(done);
    rd_kafka_DeleteRecords_destroy(wish);
    rd_kafka_topic_partition_list_destroy(before);
    rd_kafka_queue_destroy(queue);
    return e == RD_KAFKA_RESP_ERR_NO_ERROR ? NULL : text_of(e);
}

static const char *describe(struct client *c, char **words)
{
    rd_kafka_t *admin = writer_with(c, NULL);
    const struct rd_kafka_metadata *cluster;
    const struct rd_kafka_group_list *groups;
    rd_kafka_topic_t *topic = rd_kafka_topic_new(admin, words[0], NULL);
    rd_kafka_resp_err_t e = rd_kafka_metadata(admin, 0, topic, &cluster, PATIENCE_MS);
    rd_kafka_topic_destroy(topic);
    if (e != RD_KAFKA_RESP_ERR_NO_ERROR) return text_of(e);
    e = rd_kafka_list_groups(admin, words[1], &groups, PATIENCE_MS);
    if (e == RD_KAFKA_RESP_ERR_NO_ERROR) {
        printf("ok brokers=%d partitions=%d replicas=%d", cluster->broker_cnt,
               cluster->topics[0].partition_cnt, cluster->topics[0].partitions[0].replica_cnt);
        for (int i = 0; i < groups->group_cnt; i++)
            printf(" state=%s members=%d", groups->groups[i].state, groups->groups[i].member_cnt);
        printf("\n");
        rd_kafka_group_list_destroy(groups);
    }
    rd_kafka_metadata_destroy(cluster);
    return e == RD_KAFKA_RESP_ERR_NO_ERROR ? NULL : text_of(e);
}

/* ---- commands ---- */

static const struct {
    const char *name;
    int words;
    const char *(*act)(struct client *c, char **words); /* NULL: has answered, "" is ok */
} commands[] = {
    { "create", 3, create },     { "produce", 4, produce }, { "consume", 2, consume },
    { "leave", 0, leave },       { "seek", 3, seek },       { "delete", 3, delete_records },
    { "describe", 2, describe },
};

static void obey(struct client *c, char *line)
{
    char *words[WORDS_MAX] = { 0 }, *rest = NULL;
    int n = 0;
    for (char *w = strtok_r(line, " \n", &rest); w != NULL && n < WORDS_MAX;
         w = strtok_r(NULL, " \n", &rest))
        words[n++] = w;
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (n == 0 || strcmp(words[0], commands[i].name) != 0 || commands[i].words != n - 1)
            continue;
        const char *why = commands[i].act(c, words + 1);
        if (why != NULL) printf(*why == '\0' ? "ok\n" : "error %s\n", why);
        return;
    }
    printf("no\n");
}

int main(int argc, char **argv)
{
    if (argc != 2) die("usage: %s HOST:PORT,...", argv[0]);
    struct client c = { .bootstrap = argv[1] };
    struct pollfd commands_in = { .fd = STDIN_FILENO, .events = POLLIN };
    char line[512];
    setvbuf(stdout, NULL, _IOLBF, 0);
    for (;;) {
        if (c.member != NULL && poll(&commands_in, 1, 0) == 0)
            read_some(&c);
        else if (fgets(line, sizeof line, stdin) != NULL)
            obey(&c, line);
        else
            break;
    }
    if (c.member != NULL) leave(&c, NULL);
    if (c.writer != NULL) rd_kafka_destroy(c.writer);
    return 0;
}
