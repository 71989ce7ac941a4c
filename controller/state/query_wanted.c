#include "controller/state/query_wanted.h"

#include <string.h>
#include <strings.h>

#include "common/base/assert.h"
#include "controller/state/query.h"
#include "controller/state/query_operations.h"
#include "controller/state/rows.h"

struct collecting {
    struct store *s;
    struct arena *a;
    struct operation_rows maintenances; /* those that run */
    struct wanted_partition *partitions;
    size_t n;
};

/* ---- partitions ---- */

static enum status collecting_init(struct collecting *c, struct store *s, struct arena *a)
{
    struct operation_rows all;
    enum status status = query_operations(s, a, &all);
    *c = (struct collecting){ .s = s, .a = a, .maintenances.at = all.at };
    for (size_t i = 0; i < all.n; i++)
        if (all.at[i].kind == OPERATION_KIND_MAINTENANCE && all.at[i].outcome == OPERATION_RUNNING)
            all.at[c->maintenances.n++] = all.at[i];
    return status;
}

static bool is_under(const struct operation_rows *rows, enum operation_kind kind, int32_t broker)
{
    return operation_rows_find(rows, kind, broker) != NULL;
}

static void fill_replicas(const struct collecting *c, const struct partition_row *row,
                          struct wanted_partition *to)
{
    ASSERT(row->replicas_n <= PLAN_REPLICAS_MAX);
    to->n = row->replicas_n;
    for (size_t i = 0; i < row->replicas_n; i++) {
        const struct replica_row *r = &row->replicas[i];
        to->replicas[i] = (struct wanted_replica){
            .replica_id = r->replica_id,
            .broker = r->broker,
            .fate = r->fate,
            .founder = r->founder,
            .created = r->created,
            .voter = r->voter,
            .refound_from = r->refound_from,
            .is_in_maintenance = is_under(&c->maintenances, OPERATION_KIND_MAINTENANCE, r->broker),
        };
    }
}

static bool add_partition(struct collecting *c, const struct topic_row *topic,
                          const struct partition_row *row)
{
    c->partitions = rows_room(c->a, c->partitions, c->n, sizeof *c->partitions);
    if (c->partitions == NULL) return false;
    struct wanted_partition *to = &c->partitions[c->n++];
    to->topic = topic->name;
    to->topic_id = topic->topic_id;
    to->partition = row->partition;
    to->raft_group = row->raft_group;
    to->deleting = topic->state == TOPIC_DELETING;
    to->founded = row->founded;
    to->replication_wish = topic->replication_wish;
    fill_replicas(c, row, to);
    return true;
}

static enum status add_topic(struct collecting *c, const struct topic_row *topic, int32_t first,
                             size_t max)
{
    struct partition_rows rows;
    enum status status = query_partitions(c->s, c->a, topic->topic_id, first, max, &rows);
    for (size_t i = 0; status == STATUS_OK && i < rows.n; i++)
        if (!add_partition(c, topic, &rows.at[i])) status = STATUS_NO_MEMORY;
    return status;
}

/* ---- brokers, tombstones ---- */

/* A machine is numbered after the first of its brokers, from 1. */
static int32_t machine_of(const struct broker_rows *rows, size_t broker)
{
    const char *name = broker_row_machine(&rows->at[broker]);
    for (size_t i = 0; i < broker && name[0] != '\0'; i++)
        if (strcmp(rows->at[i].rack, rows->at[broker].rack) == 0 &&
            strcasecmp(broker_row_machine(&rows->at[i]), name) == 0)
            return (int32_t)i + 1;
    return (int32_t)broker + 1;
}

enum status query_wanted_brokers(struct store *s, struct arena *a, const struct broker_rows *rows,
                                 struct wanted *out)
{
    struct operation_rows operations;
    enum status status = query_operations(s, a, &operations);
    if (status != STATUS_OK) return status;
    struct wanted_broker *to = arena_array(a, rows->n, sizeof *to);
    if (to == NULL) return STATUS_NO_MEMORY;
    out->brokers_n = 0;
    for (size_t i = 0; i < rows->n; i++) {
        const struct broker_row *row = &rows->at[i];
        if (row->state == BROKER_REMOVED) continue;
        bool is_closed = is_under(&operations, OPERATION_KIND_DECOMMISSION, row->node_id);
        to[out->brokers_n++] = (struct wanted_broker){
            .place = { .node_id = row->node_id,
                       .rack = row->rack,
                       .machine = machine_of(rows, i),
                       .usable = row->state == BROKER_ACTIVE && !is_closed,
                       .is_closed = is_closed,
                       .replicas = row->replicas,
                       .leaders = row->leaders },
            .held = row->state == BROKER_HELD,
            .is_registration_void = row->registered_ms == 0,
            .is_in_maintenance = is_under(&operations, OPERATION_KIND_MAINTENANCE, row->node_id),
        };
    }
    out->brokers = to;
    return STATUS_OK;
}

static enum status add_brokers(struct store *s, struct arena *a, struct wanted *out)
{
    struct broker_rows rows;
    enum status status = query_brokers_and_load(s, a, &rows);
    return status == STATUS_OK ? query_wanted_brokers(s, a, &rows, out) : status;
}

enum status query_wanted_tombstones(struct store *s, struct arena *a, uint64_t raft_group,
                                    struct wanted *out)
{
    struct tombstone_rows rows;
    enum status status = query_tombstones_of(s, a, raft_group, &rows);
    if (status != STATUS_OK) return status;
    struct wanted_tombstone *to = arena_array(a, rows.n, sizeof *to);
    if (to == NULL) return STATUS_NO_MEMORY;
    for (size_t i = 0; i < rows.n; i++)
        to[i] = (struct wanted_tombstone){
            .raft_group = rows.at[i].raft_group,
            .replica_id = rows.at[i].replica_id,
            .topic = rows.at[i].topic,
            .topic_id = rows.at[i].topic_id,
            .partition = rows.at[i].partition,
            .broker = rows.at[i].broker,
            .is_kept = rows.at[i].is_kept,
        };
    out->tombstones = to;
    out->tombstones_n = rows.n;
    return STATUS_OK;
}

/* ---- what callers ask for ---- */

enum status query_wanted(struct store *s, struct arena *a, struct wanted *out)
{
    struct collecting c;
    struct topic_rows topics;
    enum status status = collecting_init(&c, s, a);
    if (status == STATUS_OK) status = query_topics(s, a, &topics);
    for (size_t i = 0; status == STATUS_OK && i < topics.n; i++)
        status = add_topic(&c, &topics.at[i], 0, SIZE_MAX);
    *out = (struct wanted){ .partitions = c.partitions, .partitions_n = c.n };
    if (status == STATUS_OK) status = add_brokers(s, a, out);
    if (status == STATUS_OK) status = query_wanted_tombstones(s, a, 0, out);
    return status;
}

enum status query_wanted_topic(struct store *s, struct arena *a, const struct topic_row *topic,
                               int32_t first, size_t max, struct wanted *out)
{
    struct collecting c;
    enum status status = collecting_init(&c, s, a);
    if (status == STATUS_OK) status = add_topic(&c, topic, first, max);
    out->partitions = c.partitions;
    out->partitions_n = c.n;
    return status;
}

enum status query_placement(struct store *s, struct arena *a, struct placement_broker **out,
                            size_t *n)
{
    struct wanted w = { 0 };
    enum status status = add_brokers(s, a, &w);
    *n = 0;
    *out = arena_array(a, w.brokers_n, sizeof **out);
    if (status != STATUS_OK || *out == NULL) return STATUS_NO_MEMORY;
    for (size_t i = 0; i < w.brokers_n; i++) (*out)[(*n)++] = w.brokers[i].place;
    return STATUS_OK;
}
