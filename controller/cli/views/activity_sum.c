/* While the brokers are added, clients, topics and refusals are objects whose keys identify a row. */
#include <stdlib.h>

#include "common/activity/activity.h"
#include "controller/cli/format/show.h"
#include "controller/cli/views/activity_view.h"
#include "controller/cli/views/problem_view.h"

static double number_of(const json_t *row, const char *key)
{
    return json_number_value(json_object_get(row, key));
}

static void add_count(json_t *row, const char *key, uint64_t more)
{
    uint64_t sum = (uint64_t)json_integer_value(json_object_get(row, key)) + more;
    json_object_set_new(row, key, json_integer((json_int_t)sum));
}

/* Rounds up, so that a trickle does not look like silence. */
static void add_rate(json_t *row, const char *key, double rate)
{
    add_count(row, key, rate > 0 && rate < 1e18 ? (uint64_t)(rate + 0.99) : 0);
}

static void add_traffic(json_t *row, const struct describe_node_traffic *t)
{
    add_rate(row, "written_bytes_per_second", t->write_rate);
    add_rate(row, "read_bytes_per_second", t->read_rate);
    add_count(row, "written_bytes", t->written_bytes);
    add_count(row, "read_bytes", t->read_bytes);
}

static void add_flag(json_t *row, const char *key, bool is_set)
{
    json_object_set_new(row, key, json_boolean(is_set || json_is_true(json_object_get(row, key))));
}

/* Returns whether this is the latest sighting so far. */
static bool add_sighting(json_t *row, uint64_t idle_ms)
{
    if (json_object_get(row, "idle_ms") != NULL && number_of(row, "idle_ms") <= (double)idle_ms)
        return false;
    json_object_set_new(row, "idle_ms", json_integer((json_int_t)idle_ms));
    return true;
}

static json_t *row_of(json_t *rows, json_t *take_identity)
{
    char *key = json_dumps(take_identity, JSON_COMPACT);
    ASSERT(key != NULL);
    if (json_object_get(rows, key) == NULL) json_object_set(rows, key, take_identity);
    json_t *row = json_object_get(rows, key);
    json_decref(take_identity);
    free(key);
    return row;
}

static json_t *show_ip(struct slice bytes)
{
    struct env_ip ip;
    char text[IP_TEXT_SIZE];
    if (bytes.n != sizeof ip) return json_null();
    memcpy(&ip, bytes.at, sizeof ip);
    return json_string(ip_text(&ip, text));
}

static json_t *show_optional(struct slice text)
{
    return text.n > 0 ? show_text(text) : json_null();
}

static json_t *add_client(json_t *sum, const struct describe_node_client *c)
{
    json_t *row =
        row_of(json_object_get(sum, "clients"),
               json_pack("{s:o, s:o, s:o, s:o, s:s, s:{}, s:{}, s:{}}", "principal",
                         show_text(c->principal), "address", show_ip(c->ip), "client_id",
                         show_optional(c->client_id), "software", show_optional(c->software),
                         "protocol", c->is_http ? "http" : "kafka", "topics", "groups", "errors"));
    add_count(row, "connections", c->connections);
    json_object_set_new(row, "requests_per_second",
                        json_real(number_of(row, "requests_per_second") + c->request_rate));
    add_traffic(row, &c->traffic);
    add_sighting(row, c->idle_ms);
    return row;
}

static void add_use(json_t *client, const struct describe_node_use *use)
{
    if (client == NULL) return;
    json_t *row = row_of(json_object_get(client, "topics"),
                         json_pack("{s:o}", "topic", show_text(use->topic)));
    add_flag(row, "is_writer", use->is_writer);
    add_flag(row, "is_reader", use->is_reader);
    add_traffic(row, &use->traffic);
    add_sighting(row, use->idle_ms);
}

static void add_group(json_t *client, const struct describe_node_group *g)
{
    if (client == NULL) return;
    add_sighting(row_of(json_object_get(client, "groups"),
                        json_pack("{s:o}", "group", show_text(g->group))),
                 g->idle_ms);
}

static void add_error(json_t *client, const struct describe_node_error *e)
{
    if (client == NULL) return;
    json_t *row = row_of(json_object_get(client, "errors"),
                         json_pack("{s:o, s:o, s:o, s:o}", "cause", show_text(e->cause), "request",
                                   show_text(e->request), "topic", show_optional(e->topic), "group",
                                   show_optional(e->group)));
    add_flag(row, "is_rejection", e->is_rejection);
    add_count(row, "count", e->count);
    if (add_sighting(row, e->idle_ms))
        json_object_set_new(row, "message", show_optional(e->message));
}

static void add_refusal(json_t *sum, const struct describe_node_refusal *r)
{
    const struct problem *p = &r->explanation;
    json_t *row = row_of(json_object_get(sum, "refusals"),
                         json_pack("{s:o, s:o, s:o, s:o}", "code", show_text(p->code), "object",
                                   show_text(p->object), "principal", show_text(r->principal),
                                   "address", show_ip(r->ip)));
    add_count(row, "count", r->count);
    if (!add_sighting(row, r->idle_ms)) return;
    json_object_set_new(row, "client_id", show_optional(r->client_id));
    json_object_set_new(row, "message", show_text(p->message));
    json_object_set_new(row, "remedies", problem_view_remedies(p));
}

json_t *activity_sum_new(uint32_t partitions_n)
{
    json_t *partitions = partitions_n > 0 ? json_array() : NULL;
    for (uint32_t i = 0; i < partitions_n; i++)
        json_array_append_new(partitions,
                              json_pack("{s:i, s:n, s:n}", "partition", (int)i,
                                        "written_bytes_per_second", "read_bytes_per_second"));
    return json_pack("{s:o*, s:{}, s:{}, s:b, s:[]}", "partitions", partitions, "clients",
                     "refusals", "is_truncated", false, "unknown_brokers");
}

static void add_partition(json_t *row, struct describe_node_partition p)
{
    if (row == NULL) return; /* the topic has just grown */
    add_rate(row, "written_bytes_per_second", p.write_rate);
    add_rate(row, "read_bytes_per_second", p.read_rate);
}

void activity_sum_add(json_t *sum, int32_t broker_id, const struct describe_node_activity *a)
{
    if (a == NULL) {
        json_array_append_new(json_object_get(sum, "unknown_brokers"), json_integer(broker_id));
        return;
    }
    json_t *clients = json_array(), *partitions = json_object_get(sum, "partitions");
    add_flag(sum, "is_truncated", a->clients_omitted > 0);
    const json_t *known_for_ms = json_object_get(sum, "known_for_ms");
    if (a->known_for_ms >= 0 &&
        (known_for_ms == NULL || a->known_for_ms < json_integer_value(known_for_ms)))
        json_object_set_new(sum, "known_for_ms", json_integer(a->known_for_ms));
    for (uint32_t i = 0; i < a->clients.n; i++)
        json_array_append(clients, add_client(sum, &a->clients.at[i]));
    for (uint32_t i = 0; i < a->uses.n; i++)
        add_use(json_array_get(clients, a->uses.at[i].client), &a->uses.at[i]);
    for (uint32_t i = 0; i < a->groups.n; i++)
        add_group(json_array_get(clients, a->groups.at[i].client), &a->groups.at[i]);
    for (uint32_t i = 0; i < a->errors.n; i++)
        add_error(json_array_get(clients, a->errors.at[i].client), &a->errors.at[i]);
    for (uint32_t i = 0; i < a->refusals.n; i++) add_refusal(sum, &a->refusals.at[i]);
    for (uint32_t i = 0; i < a->partitions.n; i++)
        add_partition(json_array_get(partitions, (size_t)a->partitions.at[i].index),
                      a->partitions.at[i]);
    json_decref(clients);
}

struct ranked {
    json_t *row;
    double load, idle_ms;
    size_t position;
};

static int by_rank(const void *left, const void *right)
{
    const struct ranked *a = left, *b = right;
    if (a->load != b->load) return a->load > b->load ? -1 : 1;
    if (a->idle_ms != b->idle_ms) return a->idle_ms < b->idle_ms ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

/* Replaces the object under `key` by an array: the busiest rows first, and then the latest. */
static void rank(json_t *parent, const char *key)
{
    json_t *rows = json_object_get(parent, key), *sorted = json_array(), *row;
    struct ranked *all = calloc(json_object_size(rows) + 1, sizeof *all);
    const char *identity;
    size_t n = 0;
    ASSERT(all != NULL);
    json_object_foreach(rows, identity, row)
    {
        double load = number_of(row, "written_bytes_per_second") +
                      number_of(row, "read_bytes_per_second") +
                      ACTIVITY_BYTES_PER_REQUEST * number_of(row, "requests_per_second");
        all[n] = (struct ranked){ row, load, number_of(row, "idle_ms"), n };
        n++;
    }
    qsort(all, n, sizeof *all, by_rank);
    for (size_t i = 0; i < n; i++) json_array_append(sorted, all[i].row);
    json_object_set_new(parent, key, sorted);
    free(all);
}

/* The figures of the one requested topic take the place of the client's. */
static void narrow_to_topic(json_t *client)
{
    json_object_update(client, json_array_get(json_object_get(client, "topics"), 0));
    json_object_del(client, "topics");
    json_object_del(client, "requests_per_second");
}

void activity_sum_finish(json_t *sum)
{
    json_t *partitions = json_object_get(sum, "partitions"), *client;
    const char *identity;
    json_object_foreach(json_object_get(sum, "clients"), identity, client)
    {
        rank(client, "topics");
        rank(client, "groups");
        rank(client, "errors");
        if (partitions != NULL) narrow_to_topic(client);
    }
    rank(sum, "clients");
    rank(sum, "refusals");
    /* A partition that no broker has mentioned is idle only if all have responded. */
    if (json_array_size(json_object_get(sum, "unknown_brokers")) > 0) return;
    for (size_t i = 0; i < json_array_size(partitions); i++)
        add_partition(json_array_get(partitions, i), (struct describe_node_partition){ 0 });
}
