#include "tests/sim/cluster/patient_producer.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/metadata.h"
#include "proto/gen/produce.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

enum { IN_FLIGHT = 8, TIMEOUT_MS = 60000, VERSIONS_V = 3, METADATA_V = 12, PRODUCE_V = 9 };

struct peer {
    struct patient_producer *producer;
    struct link *link;
    struct call hello, metadata;
    bool is_asked;
};

struct request {
    struct call call;
    struct lane *lane;
};

struct lane {
    struct patient_partition facts;
    struct patient_producer *producer;
    int leader; /* 0: unknown */
    int64_t sent;
    struct link *link; /* of the requests in flight */
    bool has_failed;   /* nothing is sent until all requests in flight have ended */
    struct request requests[IN_FLIGHT];
};

struct patient_producer {
    struct kafka *k;
    struct patient_producer_opts opts;
    struct peer peers[FLOTILLA_BROKERS];
    int peers_n;
    int64_t producer_id;
    struct lane lanes[PATIENT_PARTITIONS];
    struct env_timer tick;
    struct patient_listings listings;
    bool is_stopped, is_closing;
    int open_links;
};

static void on_metadata(struct call *c, enum status result, struct reader *body)
{
    struct peer *asked = CONTAINER_OF(c, struct peer, metadata);
    struct patient_producer *p = asked->producer;
    asked->is_asked = false;
    if (result != STATUS_OK || p->is_closing) return;
    struct metadata_response a;
    struct arena arena;
    arena_init(&arena, MIB(1));
    metadata_response_decode(body, METADATA_V, &arena, &a);
    bool is_usable[FLOTILLA_BROKERS + 1] = { false };
    for (uint32_t i = 0; i < a.brokers.n; i++)
        is_usable[a.brokers.at[i].node_id] = a.brokers.at[i].port == KAFKA_PORT;
    bool is_incomplete = false;
    for (int n = 1; n <= p->peers_n; n++) {
        if (!is_usable[n]) link_cut(p->peers[n - 1].link);
        is_incomplete |= !is_usable[n];
    }
    p->listings.all++;
    p->listings.incomplete += is_incomplete;
    for (uint32_t i = 0; i < a.topics.at[0].partitions.n; i++) {
        int32_t leader = a.topics.at[0].partitions.at[i].leader_id;
        ASSERT(leader < 0 || is_usable[leader]);
        p->lanes[i].leader = leader < 0 ? 0 : leader;
    }
    arena_close(&arena);
}

static void ask_for_metadata(struct patient_producer *p)
{
    struct peer *connected[FLOTILLA_BROKERS];
    size_t n = 0;
    for (int i = 0; i < p->peers_n; i++)
        if (link_is_up(p->peers[i].link)) connected[n++] = &p->peers[i];
    struct peer *asked = n > 0 ? connected[sim_random(p->k->sim, n)] : NULL;
    if (asked == NULL || asked->is_asked) return;
    struct writer w;
    asked->is_asked = true;
    call_begin(&asked->metadata, asked->link, API_METADATA, METADATA_V, &w);
    struct metadata_topic topics[] = { { .name = slice_of_text(p->opts.topic) },
                                       { .name = slice_of_text(p->opts.other_topic) } };
    struct metadata_request q = { .topics = { .at = topics,
                                              .n = 1 + (p->opts.other_topic != NULL) } };
    metadata_request_encode(&w, METADATA_V, &q);
    call_send(&asked->metadata, &w, TIMEOUT_MS, on_metadata);
}

static void note_acked(struct lane *lane)
{
    struct patient_partition *facts = &lane->facts;
    uint64_t now_ms = sim_now_ms(lane->producer->k->sim);
    if (facts->acked > 0 && now_ms - facts->acked_ms > facts->longest_gap_ms)
        facts->longest_gap_ms = now_ms - facts->acked_ms;
    facts->acked_ms = now_ms;
    facts->acked++;
}

static void on_produced(struct call *c, enum status result, struct reader *body)
{
    struct lane *lane = CONTAINER_OF(c, struct request, call)->lane;
    lane->facts.in_flight--;
    lane->has_failed |= result != STATUS_OK;
    if (result != STATUS_OK) return;
    struct produce_response a;
    struct arena arena;
    arena_init(&arena, MIB(1));
    produce_response_decode(body, PRODUCE_V, &arena, &a);
    const struct produce_partition_result *row = a.topics.at[0].partitions.at;
    lane->facts.successes += row->error_code == 0;
    if (!lane->has_failed && row->error_code != 0) {
        lane->has_failed = true;
        lane->leader = 0;
    } else if (!lane->has_failed) {
        lane->facts.misplaced += row->base_offset != lane->facts.acked;
        note_acked(lane);
    }
    arena_close(&arena);
}

static void send_record(struct patient_producer *p, struct lane *lane, struct link *link)
{
    struct record record = { .timestamp_ms = env_wall_ms(p->k->env),
                             .key = SLICE_NULL,
                             .value = slice_of_text("v") };
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    if (p->opts.is_idempotent) {
        options.producer_id = p->producer_id;
        options.producer_epoch = 0;
        options.base_sequence = (int32_t)lane->sent;
    }
    struct buf *batch = record_batch_new(NULL, &record, 1, options);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition row = { (int32_t)(lane - p->lanes), .records = records_of(&piece) };
    struct produce_topic topic = { .name = slice_of_text(p->opts.topic),
                                   .partitions = { .at = &row, .n = 1 } };
    struct produce_request q = { .transactional_id = SLICE_NULL,
                                 .acks = p->opts.uses_acks_0 ? 0 : -1,
                                 .timeout_ms = TIMEOUT_MS,
                                 .topics = { .at = &topic, .n = 1 } };
    struct request *r = &lane->requests[lane->sent++ % IN_FLIGHT];
    struct writer w;
    r->lane = lane;
    lane->link = link;
    call_begin(&r->call, link, API_PRODUCE, PRODUCE_V, &w);
    produce_request_encode(&w, PRODUCE_V, &q);
    if (!p->opts.uses_acks_0) {
        lane->facts.in_flight++;
        call_send(&r->call, &w, TIMEOUT_MS, on_produced);
    } else if (call_one_way_send(link, &w) == STATUS_OK) {
        note_acked(lane);
    }
    buf_unref(batch);
}

static void on_tick(struct env_timer *t)
{
    struct patient_producer *p = CONTAINER_OF(t, struct patient_producer, tick);
    env_timer_start(p->k->env, t, p->opts.pause_ms, on_tick);
    if (p->opts.is_admin) {
        ask_for_metadata(p);
        return;
    }
    for (struct lane *lane = p->lanes; lane < p->lanes + PATIENT_PARTITIONS; lane++) {
        if (lane->has_failed && lane->facts.in_flight == 0) {
            lane->has_failed = false;
            lane->sent = lane->facts.acked;
        }
        if (lane->leader == 0) ask_for_metadata(p);
        if (lane->leader == 0 || lane->has_failed || p->is_stopped) continue;
        struct link *link = p->peers[lane->leader - 1].link;
        if (lane->facts.in_flight > 0 && link != lane->link)
            lane->facts.overtaking += link_is_up(lane->link);
        else if (link_is_up(link) && lane->facts.in_flight < IN_FLIGHT)
            send_record(p, lane, link);
    }
}

static void on_versions(struct call *c, enum status result, struct reader *body)
{
    struct link *link = CONTAINER_OF(c, struct peer, hello)->link;
    if (link_state(link) != LINK_HELLO) return;
    if (result == STATUS_OK)
        link_accept(link);
    else
        link_reject(link, result);
}

static void on_connected(void *owner, struct link *link)
{
    struct peer *peer = owner;
    struct api_versions_request q;
    struct writer w;
    api_versions_request_init(&q);
    q.client_software_name = slice_of_text(peer->producer->opts.software_name);
    q.client_software_version = slice_of_text(peer->producer->opts.software_version);
    int16_t version = q.client_software_name.n > 0 ? VERSIONS_V : 0; /* the CLI names none */
    call_begin(&peer->hello, link, API_API_VERSIONS, version, &w);
    api_versions_request_encode(&w, version, &q);
    call_send_hello(&peer->hello, &w, on_versions);
}

static void on_down(void *owner, struct link *link, enum status why)
{
    struct peer *peer = owner;
    struct patient_producer *p = peer->producer;
    if (why == STATUS_CANCELED || p->is_closing) return;
    if (why == STATUS_CLOSED && p->opts.on_closed != NULL)
        p->opts.on_closed(p->opts.arg, (int)(peer - p->peers) + 1);
    ask_for_metadata(p);
}

struct patient_producer *patient_producer_new(struct kafka *k,
                                              const struct patient_producer_opts *opts)
{
    static const struct link_events events = { .on_connected = on_connected, .on_down = on_down };
    struct patient_producer *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->k = k;
    p->opts = *opts;
    p->peers_n = flotilla_brokers(k->f);
    if (opts->is_idempotent) p->producer_id = (int64_t)sim_random(k->sim, UINT64_C(1) << 40);
    for (int i = 0; i < p->peers_n; i++) {
        const char *host = flotilla_host(k->f, BROKER(i + 1));
        struct link_opts link = { .env = k->env,
                                  .name = host,
                                  .to.port = KAFKA_PORT,
                                  .events = &events,
                                  .owner = &p->peers[i],
                                  .backoff_max_ms = 200,
                                  .silence_ms = TIMEOUT_MS };
        snprintf(link.to.host, sizeof link.to.host, "%s", host);
        p->peers[p->open_links++] = (struct peer){ .producer = p, .link = link_new(&link) };
    }
    for (size_t i = 0; i < PATIENT_PARTITIONS; i++) p->lanes[i].producer = p;
    env_timer_start(k->env, &p->tick, sim_random(k->sim, opts->pause_ms), on_tick);
    return p;
}

void patient_producer_refresh(struct patient_producer *p)
{
    ask_for_metadata(p);
}

void patient_producer_stop(struct patient_producer *p)
{
    p->is_stopped = true;
    flotilla_run(p->k->f, 1000);
}

static void on_link_closed(void *arg)
{
    ((struct patient_producer *)arg)->open_links--;
}

void patient_producer_free(struct patient_producer *p)
{
    p->is_closing = true;
    env_timer_stop(p->k->env, &p->tick);
    for (int i = 0; i < p->peers_n; i++) link_close(p->peers[i].link, on_link_closed, p);
    while (p->open_links > 0) flotilla_run(p->k->f, 1);
    free(p);
}

struct patient_listings patient_producer_listings(const struct patient_producer *p)
{
    return p->listings;
}

const struct patient_partition *patient_producer_partition(const struct patient_producer *p,
                                                           int32_t partition)
{
    return &p->lanes[partition].facts;
}
