#include "controller/mirror/broker_reports.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/rpc/call.h"
#include "controller/state/query.h"
#include "proto/gen/api.h"

enum {
    TIMEOUT_MS = 2000,
    CURRENT_MS = 15000,
    GROUPS_WANTED_MS = 2000, /* so that no later response without groups replaces the wanted one */
    REST_US_PER_PARTITION = 100, /* a broker with many partitions is asked less often */
};

struct reporter {
    struct broker_reports *all;
    int32_t node_id;
    struct call call;
    bool is_asking, is_cancelled;
    uint64_t asked_ms, answered_ms, rest_ms;
    uint64_t response_asked_ms; /* the response describes no earlier moment */
    uint64_t asked_ticket, done_ticket;
    bool has_response;
    struct arena arena; /* of the response */
    struct mirror_report_response response;
};

/* One topic in one broker's response. */
struct indexed_topic {
    struct uuid topic_id;
    const struct reporter *reporter;
    const struct mirror_report_topic *topic;
};

struct broker_reports {
    struct broker_reports_opts opts;
    ARRAY_OF(struct reporter *) reporters; /* one for each broker id that was ever registered */
    uint64_t listed_version;               /* of the metadata in which they were looked up */
    ARRAY_OF(struct indexed_topic) index;  /* by topic id */
    bool is_indexed;
    uint64_t ticket;
    uint64_t groups_until_ms;
    struct mirror_report_copied copied[MIRRORS_MAX];
    uint32_t copied_n;
};

struct broker_reports *broker_reports_new(const struct broker_reports_opts *opts)
{
    struct broker_reports *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->opts = *opts;
    return r;
}

static void forget_response(struct reporter *b)
{
    arena_close(&b->arena);
    b->has_response = b->all->is_indexed = false;
}

void broker_reports_clear(struct broker_reports *r)
{
    for (size_t i = 0; i < r->reporters.n; i++) {
        struct reporter *b = r->reporters.at[i];
        forget_response(b);
        b->asked_ms = 0;
        if (b->is_asking && !b->is_cancelled) {
            b->is_cancelled = true;
            call_cancel(&b->call);
        }
    }
}

bool broker_reports_is_idle(const struct broker_reports *r)
{
    for (size_t i = 0; i < r->reporters.n; i++)
        if (r->reporters.at[i]->is_asking) return false;
    return true;
}

void broker_reports_free(struct broker_reports *r)
{
    for (size_t i = 0; i < r->reporters.n; i++) {
        arena_close(&r->reporters.at[i]->arena);
        free(r->reporters.at[i]);
    }
    ARRAY_FREE(&r->reporters);
    ARRAY_FREE(&r->index);
    free(r);
}

/* ---- asking ---- */

static void add_reporter(struct broker_reports *r, int32_t node_id)
{
    for (size_t i = 0; i < r->reporters.n; i++)
        if (r->reporters.at[i]->node_id == node_id) return;
    struct reporter *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->all = r;
    b->node_id = node_id;
    ARRAY_APPEND(&r->reporters, b);
}

static void list_brokers(struct broker_reports *r)
{
    struct store *store = metadata_group_store(r->opts.metadata);
    if (r->listed_version == store_facts(store)->version) return;
    r->listed_version = store_facts(store)->version;
    struct arena arena;
    struct broker_rows rows;
    arena_init(&arena, SIZE_MAX);
    ASSERT(query_brokers(store, &arena, &rows) == STATUS_OK);
    for (size_t i = 0; i < rows.n; i++) add_reporter(r, rows.at[i].node_id);
    arena_close(&arena);
}

static void take_response(struct reporter *b, struct reader *body)
{
    arena_init(&b->arena, 2 * LIMIT_REQUEST_ARENA_BYTES);
    struct reader kept = reader_of(arena_slice(&b->arena, read_rest(body)));
    mirror_report_response_decode(&kept, 0, &b->arena, &b->response);
    b->has_response = reader_done(&kept) == STATUS_OK && b->response.error_code == 0;
    b->answered_ms = env_now_ms(b->all->opts.env);
    b->response_asked_ms = b->asked_ms;
    uint64_t partitions = 0;
    for (uint32_t i = 0; b->has_response && i < b->response.topics.n; i++)
        partitions += b->response.topics.at[i].partitions.n;
    b->rest_ms = partitions * REST_US_PER_PARTITION / 1000;
}

static void on_response(struct call *c, enum status result, struct reader *body)
{
    struct reporter *b = CONTAINER_OF(c, struct reporter, call);
    forget_response(b);
    if (result == STATUS_OK && !b->is_cancelled) take_response(b, body);
    b->is_asking = b->is_cancelled = false;
    b->done_ticket = b->asked_ticket;
    b->all->opts.on_response(b->all->opts.owner);
}

void broker_reports_announce(struct broker_reports *r, const struct mirror_report_copied *copied,
                             uint32_t n)
{
    ASSERT(n <= MIRRORS_MAX);
    for (uint32_t i = 0; i < n; i++) r->copied[i] = copied[i];
    r->copied_n = n;
}

/* The broker read its clock before its response arrived, so any delay makes the times earlier. */
static void translate_copied(const struct reporter *b, struct mirror_report_copied_array *out)
{
    if (!b->has_response || b->response.clock_ms < 0) return;
    for (; out->n < b->all->copied_n; out->n++) {
        out->at[out->n] = b->all->copied[out->n];
        out->at[out->n].until_ms += b->response.clock_ms - (int64_t)b->answered_ms;
    }
}

static void ask(struct reporter *b)
{
    struct broker_reports *r = b->all;
    struct process_id broker = { b->node_id, PROCESS_BROKER };
    b->asked_ms = env_now_ms(r->opts.env);
    b->asked_ticket = r->ticket;
    if (!mesh_is_up(r->opts.node->mesh, broker)) {
        if (b->has_response) forget_response(b);
        b->done_ticket = r->ticket;
        return;
    }
    struct mirror_report_copied copied[MIRRORS_MAX];
    struct mirror_report_request q = { .wants_groups = b->asked_ms < r->groups_until_ms,
                                       .wants_group_problems = true,
                                       .copied.at = copied };
    translate_copied(b, &q.copied);
    struct writer w;
    b->is_asking = true;
    call_begin(&b->call, mesh_link(r->opts.node->mesh, broker), API_MIRROR_REPORT, 0, &w);
    mirror_report_request_encode(&w, 0, &q);
    call_send(&b->call, &w, TIMEOUT_MS, on_response);
}

void broker_reports_poll(struct broker_reports *r, uint64_t interval_ms)
{
    uint64_t now_ms = env_now_ms(r->opts.env);
    list_brokers(r);
    for (size_t i = 0; i < r->reporters.n; i++) {
        struct reporter *b = r->reporters.at[i];
        uint64_t pause_ms = b->rest_ms > interval_ms ? b->rest_ms : interval_ms;
        if (pause_ms > CURRENT_MS / 2) pause_ms = CURRENT_MS / 2;
        if (!b->is_asking &&
            (b->asked_ms == 0 || b->asked_ticket < r->ticket || now_ms - b->asked_ms >= pause_ms))
            ask(b);
    }
}

uint64_t broker_reports_request(struct broker_reports *r, bool wants_groups)
{
    if (wants_groups) r->groups_until_ms = env_now_ms(r->opts.env) + GROUPS_WANTED_MS;
    r->ticket++;
    broker_reports_poll(r, CURRENT_MS);
    return r->ticket;
}

bool broker_reports_has(const struct broker_reports *r, uint64_t ticket)
{
    for (size_t i = 0; i < r->reporters.n; i++)
        if (r->reporters.at[i]->done_ticket < ticket) return false;
    return true;
}

/* ---- looking up ---- */

static bool is_current(const struct reporter *b)
{
    return b->has_response && env_now_ms(b->all->opts.env) - b->answered_ms <= CURRENT_MS;
}

size_t broker_reports_count(const struct broker_reports *r)
{
    return r->reporters.n;
}

const struct mirror_report_response *broker_reports_at(const struct broker_reports *r, size_t i)
{
    return is_current(r->reporters.at[i]) ? &r->reporters.at[i]->response : NULL;
}

int64_t broker_reports_age_ms(const struct broker_reports *r, size_t i)
{
    return (int64_t)(env_now_ms(r->opts.env) - r->reporters.at[i]->response_asked_ms);
}

static int compare_indexed(const void *left, const void *right)
{
    const struct indexed_topic *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order != 0 ? order : a->reporter->node_id - b->reporter->node_id;
}

static void build_index(struct broker_reports *r)
{
    r->index.n = 0;
    for (size_t i = 0; i < r->reporters.n; i++) {
        const struct reporter *b = r->reporters.at[i];
        for (uint32_t j = 0; b->has_response && j < b->response.topics.n; j++) {
            const struct mirror_report_topic *t = &b->response.topics.at[j];
            ARRAY_APPEND(&r->index, (struct indexed_topic){ t->topic_id, b, t });
        }
    }
    if (r->index.n > 0) qsort(r->index.at, r->index.n, sizeof *r->index.at, compare_indexed);
    r->is_indexed = true;
}

static size_t first_of_topic(const struct broker_reports *r, struct uuid topic_id)
{
    size_t low = 0, high = r->index.n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (memcmp(&r->index.at[middle].topic_id, &topic_id, sizeof topic_id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Of two brokers that claim a partition, the one with the higher term leads it. */
static void take_partitions(const struct indexed_topic *from, int32_t partitions,
                            struct reported_partition *out)
{
    const struct reporter *b = from->reporter;
    int64_t age_ms = (int64_t)(env_now_ms(b->all->opts.env) - b->response_asked_ms);
    for (uint32_t i = 0; i < from->topic->partitions.n; i++) {
        const struct mirror_partition_report *p = &from->topic->partitions.at[i];
        if (p->partition < 0 || p->partition >= partitions) continue;
        struct reported_partition *to = &out[p->partition];
        if (to->report == NULL || to->report->term < p->term)
            *to = (struct reported_partition){ p, b->node_id, age_ms };
    }
}

void broker_reports_of_topic(struct broker_reports *r, const struct mirror_topic_row *topic,
                             struct reported_partition *out)
{
    if (!r->is_indexed) build_index(r);
    for (int32_t i = 0; i < topic->partitions; i++)
        out[i] = (struct reported_partition){ .report = NULL, .broker = -1 };
    for (size_t i = first_of_topic(r, topic->topic_id);
         i < r->index.n && uuid_equal(r->index.at[i].topic_id, topic->topic_id); i++) {
        const struct reporter *b = r->index.at[i].reporter;
        /* With older metadata, the broker would report on an earlier mirror of the same topic. */
        if (is_current(b) && b->response.image_version >= topic->stored.since_version)
            take_partitions(&r->index.at[i], topic->partitions, out);
    }
}
