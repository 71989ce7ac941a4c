/* links: inventor cluster_harness cli */
/* runs: 20 */
/* fuzz_cluster -- a controller and its brokers on virtual time, and clients who ask what they like (P13).
 * input   a script: the name of an API, or a deed of the table below. With "three" in it there are three brokers;
 *         after "lie" our own APIs are called in the name of a process of the cluster; "found" lies to controllers
 *         that wait for their founding, in a world of its own
 * world   made anew for every input, with two topics and a coordinator: what fails once fails again
 * holds   nobody ends; what is well formed is answered in its own version, and not hung up on; all stop, leave
 *         nothing behind, and begin again with whatever was stored; unless somebody has lied, all that people
 *         asked for then comes about (I18), and has cost no committed record (P1) */
#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/metadata/cluster.h"
#include "common/base/assert.h"
#include "common/node/node.h"
#include "common/rpc/hello.h"
#include "proto/gen/api.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/genesis.h"
#include "proto/gen/hello.h"
#include "proto/gen/metadata.h"
#include "proto/gen/produce.h"
#include "proto/record.h"
#include "tests/fuzz/codec_check.h"
#include "tests/fuzz/inventor.h"
#include "tests/fuzz/script.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { BROKERS_MAX = 3, FILL_BATCHES = 300, GROUPS_MAX = 1100 };
enum { LIARS_LINK = 4, LINKS }; /* to each node; those before it are clients' */
enum { ANSWER_MS = 40, ORDER_MS = 20000, FOR_EVER_MS = 3600 * 1000 };

/* Answers come in order, so a node is asked on several. */
struct wire {
    struct link *link;
    uint64_t doomed; /* up to this generation its connections had a reason to end */
};

struct world {
    struct flotilla *f;
    struct sim *sim;
    struct sim_process *client;
    struct inventor *v;
    struct wire wires[1 + BROKERS_MAX][LINKS]; /* the controller's first */
    int brokers;
    bool lies, may_lose, may_be_outdated;
    uint64_t high_watermarks[GROUPS_MAX]; /* the highest that was seen, by raft group */
    size_t closing;
};

/* Frees itself. */
struct question {
    struct call call;
    struct world *w;
    struct wire *wire;
    const struct api *api;
    int16_t version;
    uint64_t generation;
};

static int nth_node(int n)
{
    return n == 0 ? CONTROLLER(1) : BROKER(n);
}

/* ---- asking ---- */

_Noreturn static void fail(const struct question *q, const char *what, enum status why)
{
    flotilla_print(q->w->f);
    fprintf(stderr, "broken: %s %s: %s\n", q->api->name, what, status_text(why));
    abort();
}

static void hear(const struct question *q, struct reader *body)
{
    const struct message_type *type = codec_of_api(q->api->key, true);
    struct codec_decoded answer;
    enum status s = codec_decode(type, q->version, body, &answer);
    if (s != STATUS_OK) fail(q, "has an answer that cannot be read", s);
    inventor_print(type, q->version, answer.x);
    inventor_hear(q->w->v, type, answer.x);
    arena_close(&answer.arena);
}

static void on_answer(struct call *c, enum status result, struct reader *body)
{
    struct question *q = CONTAINER_OF(c, struct question, call);
    if (result == STATUS_OK)
        hear(q, body);
    else if (result != STATUS_CANCELED && q->generation > q->wire->doomed && !q->w->may_be_outdated)
        fail(q, "is hung up on", result);
    free(q);
}

/* Of the connection on which a request would leave now. */
static uint64_t generation_of(const struct wire *wire)
{
    return link_generation(wire->link) + (link_state(wire->link) < LINK_HELLO);
}

static bool is_free(void *arg)
{
    return link_requests(((struct wire *)arg)->link) == 0;
}

static struct wire *wire_to(struct world *w, int n)
{
    for (size_t i = 0; i < LIARS_LINK; i++)
        if (is_free(&w->wires[n][i])) return &w->wires[n][i];
    return &w->wires[n][0];
}

static void ask(struct world *w, struct wire *wire, const struct api *api, int16_t version,
                struct slice body)
{
    struct question *q = calloc(1, sizeof *q);
    struct writer out;
    ASSERT(q != NULL);
    *q = (struct question){
        .w = w, .wire = wire, .api = api, .version = version, .generation = generation_of(wire)
    };
    link_redial_now(wire->link);
    call_begin(&q->call, wire->link, api->key, version, &out);
    write_raw(&out, body);
    call_send(&q->call, &out, FOR_EVER_MS, on_answer);
}

static void ask_this(struct world *w, struct wire *wire, int16_t key, int16_t version,
                     const void *x)
{
    struct buf *body = codec_encode(codec_of_api(key, false), version, x);
    ask(w, wire, api_find(key), version, buf_slice(body));
    buf_unref(body);
    ASSERT(sim_run_until(w->sim, is_free, wire, ORDER_MS));
}

/* To who serves the API, after a hello as one who may call it. */
static struct wire *wire_of_liar(struct world *w, int16_t key)
{
    bool is_command = key == API_START_PARTITION_RAFT_GROUP ||
                      key == API_STOP_PARTITION_RAFT_GROUP || key == API_CHANGE_REPLICA ||
                      key == API_START_PARTITION_RAFT_GROUPS ||
                      key == API_STOP_PARTITION_RAFT_GROUPS;
    bool is_among_brokers = key == API_ANNOUNCE_LEADERS || key == API_READ_ENTRIES;
    struct wire *wire = &w->wires[is_command || is_among_brokers][LIARS_LINK];
    const struct node *as = flotilla_node(w->f, nth_node(is_command         ? 0
                                                         : is_among_brokers ? w->brokers
                                                                            : 1));
    if (as == NULL) return wire;
    struct hello_request hello = { .me = hello_facts(&as->identity) };
    wire->doomed = generation_of(wire);
    ask_this(w, wire, API_HELLO, 0, &hello);
    if (!is_command) inventor_hear(w->v, codec_of_api(API_HELLO, false), &hello);
    return wire;
}

/* Kafka's APIs mostly to the broker whom they concern; ours to the controller. */
static int whom_to_ask(struct world *w, const struct api *api)
{
    if (api->key >= API_CONTROLLER_DISCOVER || inventor_dice(w->v, 16) == 0) return 0;
    bool is_of_groups = strstr(api->name, "Group") != NULL || api->key == API_HEARTBEAT ||
                        strstr(api->name, "Offset") == api->name;
    int leader = flotilla_partition_leader(w->f, is_of_groups ? "__consumer_offsets" : "t", 0);
    int any = 1 + (int)inventor_dice(w->v, (uint64_t)w->brokers);
    return inventor_dice(w->v, 4) == 0 || leader == 0 ? any : leader;
}

/* The rest is what processes of the cluster say to each other: a stranger may be hung up on. */
static bool is_for_clients(const struct api *api)
{
    return api->key <= API_GET_TOPIC_METADATA || api->key == API_CLUSTER_STATUS ||
           api->key == API_ADMIN_COMMAND;
}

static bool is_ready_to_lose(const struct admin_command_request *q)
{
    return q->is_forced && q->kind == ADMIN_COMMAND_KIND_PARTITION_RECOVER;
}

/* A handshake that names a node's data directory can prove that node outdated, and the node then
 * restarts and stops serving. Only a liar may name one. */
static void prepare_handshake(struct world *w, struct hello_request *q)
{
    w->may_be_outdated |= w->lies;
    if (!w->lies) memset(&q->me.folder_id, 0x5a, sizeof q->me.folder_id);
}

/* A broker that may lack a new ACL, user or quota closes the connection, so that the client retries. */
static bool lacks_metadata_for(struct world *w, int n, const struct api *api)
{
    bool describes_access = api->key == API_DESCRIBE_ACLS ||
                            api->key == API_DESCRIBE_USER_SCRAM_CREDENTIALS ||
                            api->key == API_DESCRIBE_CLIENT_QUOTAS;
    return n > 0 && describes_access && cluster_is_incomplete(flotilla_broker(w->f, n)->cluster);
}

static void ask_anything(struct world *w, const struct api *api)
{
    const struct message_type *type = codec_of_api(api->key, false);
    uint64_t versions = (uint64_t)(api->version_max - api->version_min) + 1;
    int16_t version = (int16_t)(api->version_min + (int)inventor_dice(w->v, versions));
    int n = whom_to_ask(w, api);
    if (!flotilla_is_alive(w->f, nth_node(n))) return;
    struct wire *wire = w->lies && !is_for_clients(api) ? wire_of_liar(w, api->key) : wire_to(w, n);
    void *x = inventor_make(w->v, type, version, 0);
    if (api->key == API_HELLO) prepare_handshake(w, x);
    struct buf *body = codec_encode(type, version, x);
    bool is_cut_short = inventor_dice(w->v, 40) == 0;
    size_t bytes = is_cut_short ? inventor_dice(w->v, body->size_bytes + 1) : body->size_bytes;
    bool has_no_answer = api->key == API_PRODUCE && ((struct produce_request *)x)->acks == 0;
    bool may_end = is_cut_short || has_no_answer || !is_for_clients(api) ||
                   (n == 0 && api->key < API_CONTROLLER_DISCOVER) || lacks_metadata_for(w, n, api);
    inventor_print(type, version, x);
    if (api->key == API_ADMIN_COMMAND) w->may_lose |= is_ready_to_lose(x);
    if (may_end) wire->doomed = generation_of(wire);
    ask(w, wire, api, version, slice_of(body->bytes, bytes));
    buf_unref(body);
    if (may_end || inventor_dice(w->v, 4) != 0) sim_run_until(w->sim, is_free, wire, ANSWER_MS);
    if (may_end) link_cut(wire->link);
}

/* ---- what else happens ---- */

static int some_node(struct world *w)
{
    return (int)inventor_dice(w->v, (uint64_t)w->brokers + 1);
}

static void doom(struct world *w, int n)
{
    for (size_t i = 0; i < LINKS; i++) w->wires[n][i].doomed = generation_of(&w->wires[n][i]);
}

static void pass_time(struct world *w)
{
    flotilla_run(w->f, UINT64_C(20) << inventor_dice(w->v, 8));
}

/* More entries than raft keeps at hand: then compaction and retention get at those before. */
static void fill(struct world *w)
{
    const char *topic = inventor_dice(w->v, 3) == 0 ? "t" : "keys";
    int leader = flotilla_partition_leader(w->f, topic, 0);
    if (leader == 0) return;
    struct record r = { .timestamp_ms = env_wall_ms(sim_process_env(w->client)),
                        .key = slice_of_text("a") };
    struct buf *batch = record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition p = { .records = records_of(&piece) };
    struct produce_topic t = { .name = slice_of_text(topic), .partitions = { .at = &p, .n = 1 } };
    struct produce_request q = { .acks = -1, .timeout_ms = 1000, .topics = { .at = &t, .n = 1 } };
    struct buf *body = codec_encode(codec_of_api(API_PRODUCE, false), 9, &q);
    struct wire *wire = wire_to(w, leader);
    flotilla_run(w->f, 600); /* a segment ends */
    while (link_requests(wire->link) < FILL_BATCHES)
        ask(w, wire, api_find(API_PRODUCE), 9, buf_slice(body));
    flotilla_run(w->f, 600);
    buf_unref(body);
    buf_unref(batch);
}

static void jump_clock(struct world *w)
{
    int64_t by_ms = INT64_C(1000) << inventor_dice(w->v, 23);
    sim_wall_jump(w->sim, inventor_dice(w->v, 4) == 0 ? -by_ms : by_ms);
}

static void hang_up(struct world *w)
{
    int n = some_node(w);
    for (size_t i = 0; i < LINKS; i++) link_cut(w->wires[n][i].link);
}

static void leave(struct world *w)
{
    int n = some_node(w);
    if (!flotilla_is_alive(w->f, nth_node(n))) return;
    doom(w, n);
    if (inventor_dice(w->v, 2) == 0)
        flotilla_stop(w->f, nth_node(n));
    else
        flotilla_kill(w->f, nth_node(n), SIM_CRASH_LOSES_CACHE);
}

/* And whoever has left is back. */
static void restart(struct world *w)
{
    leave(w);
    flotilla_start_all(w->f);
    flotilla_run(w->f, 200);
}

static void on_closed(void *arg)
{
    ((struct world *)arg)->closing--;
}

/* Mostly what the lowest of three would say; each part may be any other. */
static struct genesis_request *invent_genesis(struct world *w, struct controller_member right[3],
                                              char hosts[3][32])
{
    struct genesis_request *q = inventor_make(w->v, codec_of_api(API_GENESIS, false), 0, 0);
    for (int i = 0; i < 3; i++) {
        const struct node *n = flotilla_node(w->f, CONTROLLER(i + 1));
        right[i] = (struct controller_member){
            .node_id = i + 1,
            .replica_id = (uint64_t)i + 1,
            .host = slice_of_text(flotilla_name(CONTROLLER(i + 1), hosts[i])),
            .port = CONTROLLER_PORT,
            .role = q->members.n > 0 ? q->members.at[0].role : GROUP_ROLE_VOTER
        };
        if (n != NULL) right[i].folder_id = n->identity.folder_id;
    }
    if (inventor_dice(w->v, 6) == 0) {
        struct controller_member *m = &right[inventor_dice(w->v, 3)];
        uint64_t replica_id = m->replica_id;
        *m = right[inventor_dice(w->v, 3)]; /* one of them twice */
        m->replica_id = replica_id;
    }
    if (inventor_dice(w->v, 6) != 0) q->from_node_id = 1;
    if (inventor_dice(w->v, 6) != 0) q->cluster_id = (struct uuid){ { 7 } };
    if (inventor_dice(w->v, 6) != 0)
        q->members = (struct controller_member_array){ .at = right, .n = 3 };
    return q;
}

/* In a world of its own: two controllers wait for the third, and the second is told of a genesis in the name of the
 * first. It starts again with whatever it has stored. */
static void found(struct world *outer)
{
    static const struct link_events events = { 0 };
    struct world w = { .f = flotilla_new(1,
                                         &(struct flotilla_opts){ .controllers = 3, .brokers = 1 }),
                       .v = outer->v };
    struct controller_member members[3];
    char hosts[3][32];
    w.sim = flotilla_sim(w.f);
    for (int i = 1; i <= 2; i++) flotilla_start(w.f, CONTROLLER(i));
    flotilla_run(w.f, 200);
    w.client = sim_process_new_beside(flotilla_process(w.f, CONTROLLER(1)), "liar",
                                      sim_disk_new(w.sim, NULL));
    struct link_opts o = { .env = sim_process_env(w.client),
                           .to.port = CONTROLLER_PORT,
                           .events = &events,
                           .mode = LINK_ON_DEMAND,
                           .silence_ms = FOR_EVER_MS };
    o.name = flotilla_name(CONTROLLER(2), o.to.host);
    struct wire wire = { .link = link_new(&o), .doomed = UINT64_MAX };
    struct hello_request hello = { .me =
                                       hello_facts(&flotilla_node(w.f, CONTROLLER(1))->identity) };
    ask_this(&w, &wire, API_HELLO, 0, &hello);
    for (uint64_t left = 1 + inventor_dice(w.v, 6); left > 0; left--) {
        const struct genesis_request *q = invent_genesis(&w, members, hosts);
        inventor_print(codec_of_api(API_GENESIS, false), 0, q);
        ask_this(&w, &wire, API_GENESIS, 0, q);
    }
    flotilla_run(w.f, 200);
    flotilla_stop(w.f, CONTROLLER(2));
    for (int i = 2; i <= 3; i++) flotilla_start(w.f, CONTROLLER(i));
    flotilla_run(w.f, 1000);
    for (int i = 1; i <= 3; i++)
        if (flotilla_is_alive(w.f, CONTROLLER(i))) flotilla_stop(w.f, CONTROLLER(i));
    w.closing = 1;
    link_close(wire.link, on_closed, &w);
    while (w.closing > 0) ASSERT(sim_step(w.sim));
    flotilla_free(w.f);
}

static void lie(struct world *w)
{
    w->lies = true;
}

static void nothing(struct world *w)
{
}

enum { VERB_THREE };
static const struct {
    const char *name;
    void (*happens)(struct world *w);
} deeds[] = {
    [VERB_THREE] = { "three", nothing },
    { "wait", pass_time },
    { "fill", fill },
    { "clock", jump_clock },
    { "hang-up", hang_up },
    { "leave", leave },
    { "restart", restart },
    { "lie", lie },
    { "found", found },
};
enum { DEEDS = sizeof deeds / sizeof *deeds };

const char *script_verb(size_t i)
{
    return i < DEEDS ? deeds[i].name : i - DEEDS < API_COUNT ? api_table[i - DEEDS].name : NULL;
}

/* ---- one life ---- */

static void wires_open(struct world *w, int n)
{
    static const struct link_events events = { 0 };
    struct link_opts o = { .env = sim_process_env(w->client),
                           .to = { .port = n == 0 ? CONTROLLER_PORT : KAFKA_PORT },
                           .events = &events,
                           .mode = LINK_ON_DEMAND,
                           .silence_ms = FOR_EVER_MS };
    o.name = flotilla_name(nth_node(n), o.to.host);
    for (size_t i = 0; i < LIARS_LINK; i++) w->wires[n][i].link = link_new(&o);
    if (n != 0) o.to.port = BROKER_PORT;
    w->wires[n][LIARS_LINK].link = link_new(&o);
}

/* Topics, a coordinator, and that their ids were heard. */
static void furnish(struct world *w)
{
    struct kafka *k = kafka_new(w->f, "admin", (int[]){ 1, 0 });
    ASSERT(kafka_create_topic(k, "t", 2, -1, ORDER_MS, NULL) == 0);
    ASSERT(kafka_create_compacted(k, "keys", ORDER_MS, NULL) == 0);
    ASSERT(kafka_writer_run(kafka_writer_new(k, "w", "t", 0, (struct sim_range){ 1, 2 }), 4,
                            ORDER_MS));
    kafka_free(k);
    ask_this(w, w->wires[1], API_FIND_COORDINATOR, 0,
             &(struct find_coordinator_request){ .key = slice_of_text("g") });
    ask_this(w, w->wires[1], API_METADATA, 12,
             &(struct metadata_request){ .topics.is_null = true });
}

static void begin(struct world *w, const struct script *s)
{
    struct flotilla_opts o = {
        .controllers = 1,
        .brokers = 1,
        .has_racks = true,
        .controller_sets = { "development=true" }, /* so that CreateAcls is served */
        .broker_sets = { "offsets.topic.num.partitions=1", "group.min.session.timeout.ms=1s",
                         "group.consumer.session.timeout.ms=4s", "erase_grace=1s",
                         "log.retention.check.interval.ms=500ms", "log.cleaner.backoff.ms=300ms" }
    };
    for (size_t i = 0; i < s->n; i++)
        if (s->lines[i].verb == VERB_THREE) o.brokers = BROKERS_MAX;
    *w = (struct world){ .f = flotilla_new(1, &o), .v = inventor_new(), .brokers = o.brokers };
    w->sim = flotilla_sim(w->f);
    w->client = sim_process_new(w->sim, "client", sim_disk_new(w->sim, NULL));
    flotilla_start_all(w->f);
    flotilla_settle(w->f, ORDER_MS);
    for (int n = 0; n <= w->brokers; n++) wires_open(w, n);
    furnish(w);
}

static void scrape(struct world *w)
{
    struct text text = { 0 };
    for (int n = 0; n <= w->brokers; n++)
        if (flotilla_is_alive(w->f, nth_node(n)))
            metrics_render(flotilla_node(w->f, nth_node(n))->metrics, &text);
    text_close(&text);
}

static void stop_all(struct world *w)
{
    for (int n = 0; n <= w->brokers; n++) doom(w, n);
    for (int n = w->brokers; n >= 0; n--)
        if (flotilla_is_alive(w->f, nth_node(n))) flotilla_stop(w->f, nth_node(n));
}

static void each_partition(struct world *w, void (*each)(void *w, struct partition *p))
{
    for (int n = 1; n <= w->brokers; n++)
        if (flotilla_is_alive(w->f, BROKER(n)))
            catalog_each(flotilla_broker(w->f, n)->catalog, each, w);
}

static void note_committed(void *arg, struct partition *p)
{
    uint64_t *seen = ((struct world *)arg)->high_watermarks,
             group = partition_spec(p)->id.raft_group;
    if (group < GROUPS_MAX && partition_high_watermark(p) > seen[group])
        seen[group] = partition_high_watermark(p);
}

static void who_serves_has_what_was_committed(void *arg, struct partition *p)
{
    uint64_t *seen = ((struct world *)arg)->high_watermarks,
             group = partition_spec(p)->id.raft_group;
    struct partition_facts f;
    partition_facts(p, &f);
    if (group < GROUPS_MAX && f.is_serving) ASSERT(f.high_watermark >= seen[group]);
}

static void what_is_wanted_comes_about(struct world *w)
{
    char why[512], state[32];
    struct sysadmin *admin = sysadmin_new(w->f, "desk");
    for (int n = 1; n <= w->brokers; n++) {
        sysadmin_broker_state(admin, n, state);
        if (strcmp(state, "active") != 0) flotilla_stop(w->f, BROKER(n)); /* it was removed */
    }
    flotilla_settle(w->f, ORDER_MS);
    if (!sysadmin_settle(admin, 3 * ORDER_MS) && !sysadmin_sees_all_settled(admin, why)) {
        flotilla_print(w->f);
        fprintf(stderr, "broken: what is wanted does not come about: %s\n", why);
        abort();
    }
    sysadmin_free(admin);
    if (!w->may_lose) each_partition(w, who_serves_has_what_was_committed);
}

static void end(struct world *w)
{
    stop_all(w);
    for (int n = 0; n <= w->brokers; n++)
        for (size_t i = 0; i < LINKS; i++) {
            w->closing++;
            link_close(w->wires[n][i].link, on_closed, w);
        }
    while (w->closing > 0) ASSERT(sim_step(w->sim));
    flotilla_free(w->f);
    inventor_free(w->v);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct script s;
    struct world w;
    script_read(&s, slice_of(data, size));
    begin(&w, &s);
    for (size_t i = 0; i < s.n; i++) {
        size_t verb = s.lines[i].verb;
        inventor_begin(w.v, s.lines[i].seed, env_wall_ms(sim_process_env(w.client)));
        each_partition(&w, note_committed);
        if (verb < DEEDS)
            deeds[verb].happens(&w);
        else
            ask_anything(&w, &api_table[verb - DEEDS]);
    }
    flotilla_run(w.f, 600); /* retention and compaction look at it */
    scrape(&w);
    stop_all(&w);
    flotilla_start_all(w.f);
    flotilla_run(w.f, 200);
    if (!w.lies) what_is_wanted_comes_about(&w);
    end(&w);
    return 0;
}
