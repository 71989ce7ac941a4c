#include "controller/cli/views/status_view.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/base/limits.h"
#include "common/base/slow_reason.h"
#include "common/config/staging_topic.h"
#include "common/health/health.h"
#include "controller/cli/format/escape.h"
#include "controller/cli/views/cause_view.h"
#include "controller/cli/views/mirror_findings.h"
#include "controller/cli/views/operation_view.h"
#include "controller/cli/views/outsider_view.h"
#include "controller/cli/views/problem_view.h"
#include "controller/cli/views/remote_view.h"
#include "controller/cli/views/security_view.h"
#include "proto/forward_wait.h"
#include "proto/mirror_fence.h"

static json_t *address(struct slice host, uint16_t port)
{
    char text[LIMIT_ADDRESS];
    return show_text(slice_of_text(host_port_of_slice(host, port, text)));
}

void status_add_table(struct text *text, json_t *take_rows, const struct column *columns)
{
    if (json_array_size(take_rows) > 0) {
        char *table = show_table(take_rows, columns);
        text_add(text, "\n%s", table);
        free(table);
    }
    json_decref(take_rows);
}

/* ---- controllers ---- */

const struct column status_controller_columns[] = {
    { "CONTROLLER", "node_id", COLUMN_NUMBER },
    { "ADDRESS", "address", COLUMN_TEXT },
    { "ROLE", "role", COLUMN_TEXT },
    { "CONNECTED", "is_connected", COLUMN_TEXT },
    { "INDEX", "match_index", COLUMN_NUMBER },
    { "PROBLEM", "problem", COLUMN_PROSE },
    { 0 },
};

static json_t *controller_tree(const struct cluster_status_response *s,
                               const struct cluster_status_controller *c)
{
    json_t *o = json_object();
    tree_put(o, "node_id", json_integer(c->node_id));
    tree_put(o, "address", address(c->host, c->port));
    tree_put(o, "role", json_string(group_role_text(c->role)));
    tree_put(o, "is_leader", json_boolean(c->node_id == s->leader_id));
    tree_put(o, "is_connected", json_boolean(c->is_connected));
    tree_put(o, "replica_id", json_integer((json_int_t)c->replica_id));
    tree_put(o, "match_index", json_integer((json_int_t)c->match_index));
    tree_put(o, "problem", show_text(c->problem));
    return o;
}

json_t *status_controllers(const struct cluster_status_response *s)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < s->controllers.n; i++)
        json_array_append_new(all, controller_tree(s, &s->controllers.at[i]));
    return all;
}

json_t *status_controller_rows(const struct cluster_status_response *s)
{
    json_t *rows = status_controllers(s);
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        if (json_is_true(json_object_get(row, "is_leader")))
            tree_put(row, "role", json_string("leader"));
    }
    return rows;
}

/* ---- brokers ---- */

const struct column status_broker_columns[] = {
    { "BROKER", "node_id", COLUMN_NUMBER },
    { "STATE", "state", COLUMN_TEXT },
    { "MODE", "mode", COLUMN_PROSE },
    { "RACK", "rack", COLUMN_PROSE },
    { "ADDRESS", "address", COLUMN_TEXT },
    { "REPLICAS", "replicas", COLUMN_NUMBER },
    { "LEADERS", "leaders", COLUMN_NUMBER },
    { "SIZE", "size", COLUMN_NUMBER },
    { "FREE", "free", COLUMN_NUMBER },
    { "LAST HEARTBEAT", "heard", COLUMN_NUMBER },
    { "VERSION", "software_version", COLUMN_TEXT },
    { "UNKNOWN", "unknown", COLUMN_PROSE },
    { 0 },
};

static json_t *listeners_tree(const struct listener_address_array *listeners)
{
    json_t *o = json_object();
    for (uint32_t i = 0; i < listeners->n; i++) {
        const struct listener_address *l = &listeners->at[i];
        json_t *name = show_text(l->name);
        tree_put(o, json_is_string(name) ? json_string_value(name) : "", address(l->host, l->port));
        json_decref(name);
    }
    return o;
}

static json_t *texts(const struct string_array *array)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < array->n; i++) json_array_append_new(all, show_text(array->at[i]));
    return all;
}

static json_t *broker_tree(const struct cluster_status_broker *b)
{
    json_t *o = json_object();
    tree_put(o, "node_id", json_integer(b->node_id));
    tree_put(o, "state", show_text(b->state));
    tree_put(o, "mode", show_text(b->mode));
    tree_put(o, "is_connected", json_boolean(b->is_connected));
    tree_put(o, "is_shutting_down", json_boolean(b->is_shutting_down));
    tree_put(o, "is_access_stale", json_boolean(b->is_access_stale));
    tree_put(o, "slow_reason",
             b->slow_reason != SLOW_NONE ? json_string(slow_reason_name(b->slow_reason))
                                         : json_null());
    tree_put(o, "rack", b->rack.n > 0 ? show_text(b->rack) : json_null());
    tree_put(o, "machine", show_text(b->machine));
    tree_put(o, "listeners", listeners_tree(&b->listeners));
    tree_put(o, "folder_id", show_uuid(b->folder_id));
    tree_put(o, "heard_ms_ago", show_id(b->heard_ms_ago));
    tree_put(o, "software_version", show_text(b->software_version));
    tree_put(o, "replicas", json_integer(b->replicas));
    tree_put(o, "leaders", json_integer(b->leaders));
    tree_put(o, "size_bytes", json_integer((json_int_t)b->size_bytes));
    tree_put(o, "disk_free_bytes", json_integer((json_int_t)b->disk_free_bytes));
    tree_put(o, "disk_total_bytes", json_integer((json_int_t)b->disk_total_bytes));
    tree_put(o, "unknown", texts(&b->strangers));
    return o;
}

json_t *status_brokers(const struct cluster_status_response *s)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < s->brokers.n; i++)
        json_array_append_new(all, broker_tree(&s->brokers.at[i]));
    return all;
}

/* Where clients connect: the first listener that is not the cluster's own. */
static json_t *client_address(const struct listener_address_array *listeners)
{
    for (uint32_t i = 0; i < listeners->n; i++)
        if (!slice_equal_text(listeners->at[i].name, "control"))
            return address(listeners->at[i].host, listeners->at[i].port);
    return json_null();
}

static json_t *seconds_ago(int64_t ms)
{
    char text[32];
    if (ms < 0) return json_string("never");
    snprintf(text, sizeof text, "%.1f s ago", (double)ms / 1000);
    return json_string(text);
}

static json_t *state_text(const struct cluster_status_broker *b)
{
    bool is_ending =
        b->is_shutting_down && b->is_connected; /* its last words: it may be long gone */
    if (is_ending) return json_string("shutting down");
    if (slice_equal_text(b->state, "silent")) return json_string("offline");
    if (slice_equal_text(b->state, "held")) return json_string("awaiting replacement");
    if (slice_equal_text(b->state, "disk full")) return json_string("disk full (low_disk)");
    if (b->slow_reason != SLOW_NONE)
        return json_sprintf("slow (%s)", slow_reason_name(b->slow_reason));
    return show_text(b->state);
}

json_t *status_broker_rows(const struct cluster_status_response *s)
{
    json_t *rows = status_brokers(s);
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        json_t *row = json_array_get(rows, i);
        char text[16];
        json_t *state = state_text(b);
        tree_put(row, "state",
                 json_sprintf("%s%s", json_string_value(state),
                              b->is_access_stale ? ", access stale" : ""));
        json_decref(state);
        tree_put(row, "address", client_address(&b->listeners));
        bool is_told =
            b->disk_free_bytes > 0 || b->disk_total_bytes > 0; /* since this leader leads */
        tree_put(row, "size", is_told ? json_string(show_bytes(b->size_bytes, text)) : json_null());
        tree_put(row, "free",
                 is_told ? json_string(show_bytes(b->disk_free_bytes, text)) : json_null());
        tree_put(row, "heard", seconds_ago(b->heard_ms_ago));
        if (b->strangers.n == 0) tree_put(row, "unknown", json_null());
    }
    return rows;
}

/* ---- partitions ---- */

const struct column status_partition_columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "RAFT GROUP", "raft_group", COLUMN_NUMBER },
    { "LEADER", "leader", COLUMN_NUMBER },
    { "TERM", "leader_term", COLUMN_NUMBER },
    { "REPLICAS", "on", COLUMN_TEXT },
    { "STATE", "verdict", COLUMN_TEXT },
    { 0 },
};

const struct column status_replica_columns[] = {
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "BROKER", "broker", COLUMN_NUMBER },
    { "REPLICA", "replica_id", COLUMN_NUMBER },
    { "ROLE", "role", COLUMN_TEXT },
    { "WANTED", "is_wanted", COLUMN_TEXT },
    { "STATE", "state", COLUMN_TEXT },
    { "START OFFSET", "offset_start", COLUMN_NUMBER },
    { "END OFFSET", "offset_end", COLUMN_NUMBER },
    { "INDEX", "last_index", COLUMN_NUMBER },
    { "PROBLEM", "problem", COLUMN_PROSE },
    { 0 },
};

static json_t *replica_tree(const struct cluster_status_replica *r)
{
    json_t *o = json_object();
    tree_put(o, "broker", json_integer(r->broker_id));
    tree_put(o, "replica_id", json_integer((json_int_t)r->replica_id));
    tree_put(o, "role", json_string(group_role_text(r->role)));
    tree_put(o, "is_wanted", json_boolean(r->is_wanted));
    tree_put(o, "state", show_text(r->state));
    tree_put(o, "offset_start", show_id(r->offset_start));
    tree_put(o, "offset_end", json_integer((json_int_t)r->offset_end));
    tree_put(o, "last_index", json_integer((json_int_t)r->last_index));
    tree_put(o, "size_bytes", json_integer((json_int_t)r->size_bytes));
    tree_put(o, "problem", show_text(r->problem));
    return o;
}

static json_t *partition_tree(const struct cluster_status_partition *p)
{
    json_t *o = json_object(), *replicas = json_array();
    for (uint32_t i = 0; i < p->replicas.n; i++)
        json_array_append_new(replicas, replica_tree(&p->replicas.at[i]));
    tree_put(o, "partition", json_integer(p->partition));
    tree_put(o, "raft_group", json_integer((json_int_t)p->raft_group));
    tree_put(o, "leader", show_id(p->leader_broker_id));
    tree_put(o, "leader_term", json_integer(p->leader_term));
    tree_put(o, "is_deleting", json_boolean(p->is_deleting));
    tree_put(o, "shares_machine", json_boolean(p->shares_machine));
    tree_put(o, "quorum_domain", show_text(p->quorum_domain));
    tree_put(o, "verdict", json_string(cluster_status_verdict_text(p->verdict)));
    tree_put(o, "wanted", show_text(p->wanted));
    tree_put(o, "actual", show_text(p->actual));
    tree_put(o, "blocked_by", show_text(p->blocked_by));
    tree_put(o, "next_action", show_text(p->next_action));
    tree_put(o, "next_try_ms", show_id(p->next_try_ms));
    tree_put(o, "move", move_tree(p->move));
    tree_put(o, "overdue_transaction_minutes",
             show_id(p->overdue_transaction_minutes > 0 ? (int64_t)p->overdue_transaction_minutes
                                                        : -1));
    tree_put(o, "forward_wait",
             p->forward_wait != FORWARD_WAIT_NONE ? json_string(forward_wait_name(p->forward_wait))
                                                  : json_null());
    tree_put(o, "replicas", replicas);
    return o;
}

bool status_is_first_of_topic(const struct cluster_status_response *s, uint32_t i)
{
    return i == 0 || !uuid_equal(s->partitions.at[i].topic_id, s->partitions.at[i - 1].topic_id);
}

static bool is_of(const struct cluster_status_partition *p, const struct uuid *topic_id)
{
    return topic_id == NULL || uuid_equal(p->topic_id, *topic_id);
}

json_t *status_assignment(const struct cluster_status_partition *p)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < p->replicas.n; i++)
        if (p->replicas.at[i].is_wanted)
            json_array_append_new(all, json_integer(p->replicas.at[i].broker_id));
    return all;
}

/* The verdict "blocked" describes the repair. People ask whether the partition serves. */
static const char *partition_state(const struct cluster_status_partition *p)
{
    if (p->verdict == CLUSTER_STATUS_VERDICT_SETTLED) return "healthy";
    if (p->verdict == CLUSTER_STATUS_VERDICT_WORKING) return "working";
    if (p->is_deleting) return "being deleted";
    return p->leader_broker_id >= 0 ? "degraded" : "unavailable";
}

json_t *status_partition_rows(const struct cluster_status_response *s, const struct uuid *topic_id,
                              enum status_choice which)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        bool is_settled = p->verdict == CLUSTER_STATUS_VERDICT_SETTLED;
        if (!is_of(p, topic_id) ||
            (which == STATUS_UNEXPLAINED_PARTITIONS && (is_settled || cause_view_explains(s, p))))
            continue;
        json_t *row = partition_tree(p);
        tree_put(row, "topic", show_text(p->topic));
        tree_put(row, "on", status_assignment(p));
        tree_put(row, "verdict", json_string(partition_state(p)));
        json_array_append_new(rows, row);
    }
    return rows;
}

json_t *status_replica_rows(const struct cluster_status_response *s, const struct uuid *topic_id)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        for (uint32_t j = 0; is_of(p, topic_id) && j < p->replicas.n; j++) {
            json_t *row = replica_tree(&p->replicas.at[j]);
            tree_put(row, "partition", json_integer(p->partition));
            json_array_append_new(rows, row);
        }
    }
    return rows;
}

/* ---- in words ---- */

enum { EXPLAIN_COLUMN = 14, NO_WIDTH = 1 << 20 };

static void explain(struct text *out, const char *what, size_t width, const char *words)
{
    char prefix[EXPLAIN_COLUMN + 1];
    struct text wrapped = { 0 };
    if (words[0] == '\0') return;
    memset(prefix, ' ', EXPLAIN_COLUMN);
    prefix[EXPLAIN_COLUMN] = '\0';
    text_wrap(&wrapped, prefix, width > 0 ? width : NO_WIDTH, words);
    char *lines = text_take(&wrapped);
    memcpy(lines + 2, what, strlen(what));
    text_add(out, "%s", lines);
    free(lines);
}

static void explain_slice(struct text *out, const char *what, size_t width, struct slice words)
{
    char text[1024];
    slice_to_text(words, text, sizeof text);
    explain(out, what, width, text);
}

/* "start replica 7 on broker 2, in 3 s" */
static void explain_next(struct text *out, size_t width, const struct cluster_status_partition *p)
{
    char text[512], action[256], when[32] = "in progress";
    slice_to_text(p->next_action, action, sizeof action);
    if (p->next_try_ms == 0)
        snprintf(when, sizeof when, "now");
    else if (p->next_try_ms > 0)
        snprintf(when, sizeof when, "in %.1f s", (double)p->next_try_ms / 1000);
    snprintf(text, sizeof text, "%s, %s", action, when);
    explain(out, "next", width, action[0] != '\0' ? text : "none until the cause is fixed");
}

static void explain_partition(struct text *out, size_t width,
                              const struct cluster_status_partition *p)
{
    bool is_blocked = p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED;
    text_add(out, "\n%.*s-%d is %s\n", (int)p->topic.n, (const char *)p->topic.at, p->partition,
             is_blocked ? partition_state(p) : "in progress");
    explain_slice(out, "wanted", width, p->wanted);
    explain_slice(out, "actual", width, p->actual);
    explain_slice(out, "cause", width, p->blocked_by);
    explain_next(out, width, p);
}

void status_explain(const struct cluster_status_response *s, const struct uuid *topic_id,
                    size_t partitions_max, size_t width, struct text *out)
{
    size_t n = 0;
    for (uint32_t i = 0; i < 2 * s->partitions.n; i++) { /* first those without a leader */
        const struct cluster_status_partition *p = &s->partitions.at[i % s->partitions.n];
        if (!is_of(p, topic_id) || p->verdict == CLUSTER_STATUS_VERDICT_SETTLED) continue;
        if ((p->leader_broker_id >= 0) != (i >= s->partitions.n)) continue;
        if (n++ < partitions_max) explain_partition(out, width, p);
    }
    if (n > partitions_max)
        text_add(out,
                 "\n... and %zu more. To see all partitions of a topic, run: flotilla "
                 "topic describe TOPIC\n",
                 n - partitions_max);
}

static bool has_unknown_replica(const struct cluster_status_partition *p)
{
    for (uint32_t i = 0; i < p->replicas.n; i++)
        if (slice_equal_text(p->replicas.at[i].state, "unknown")) return true;
    return false;
}

struct status_counts status_count(const struct cluster_status_response *s,
                                  const struct uuid *topic_id)
{
    struct status_counts c = { 0 };
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (!is_of(p, topic_id)) continue;
        c.partitions++;
        c.settled += p->verdict == CLUSTER_STATUS_VERDICT_SETTLED;
        c.working += p->verdict == CLUSTER_STATUS_VERDICT_WORKING;
        c.blocked += p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED;
        c.degraded += p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED && p->leader_broker_id >= 0;
        c.leaderless += p->leader_broker_id < 0 && !has_unknown_replica(p);
        c.unknown += p->leader_broker_id < 0 && has_unknown_replica(p);
        c.deleting += p->is_deleting;
    }
    return c;
}

/* ---- topics ---- */

const struct column status_topic_columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "ID", "topic_id", COLUMN_TEXT },
    { "PARTITIONS", "partitions", COLUMN_NUMBER },
    { "REPLICAS", "replication_range", COLUMN_NUMBER },
    { "WITHOUT LEADER", "leaderless", COLUMN_NUMBER },
    { "WORKING", "working", COLUMN_NUMBER },
    { "DEGRADED", "degraded", COLUMN_NUMBER },
    { "STATE", "state", COLUMN_TEXT },
    { "SIZE", "size_bytes", COLUMN_NUMBER },
    { "KIND", "kind", COLUMN_PROSE },
    { 0 },
};

static json_t *fence_owner_of(const struct cluster_status_partition *p)
{
    return p->fence.n > 0 ? show_text(mirror_fence_owner(p->fence)) : json_null();
}

void status_add_fences(const struct cluster_status_response *s, const struct uuid *topic_id,
                       struct text *text)
{
    const struct cluster_status_partition *first = NULL;
    size_t n = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->fence.n > 0 && is_of(p, topic_id) && status_is_first_of_topic(s, i) && n++ == 0)
            first = p;
    }
    if (first == NULL) return;
    char *owner = escape_line(mirror_fence_owner(first->fence));
    text_add(text, "\nTopic %.*s ", (int)first->topic.n, (const char *)first->topic.at);
    if (n > 1) text_add(text, "and %zu more ", n - 1);
    text_add(text, "%s fenced: %s to the cluster %s.\nflotilla mirror unfence undoes that.\n",
             n > 1 ? "are" : "is",
             mirror_fence_is_draining(first->fence) ? "deliveries wait for a switch"
                                                    : "read-only since a switch",
             owner);
    free(owner);
}

json_t *status_topics(const struct cluster_status_response *s)
{
    json_t *topics = json_array(), *partitions = NULL;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (status_is_first_of_topic(s, i)) {
            json_t *o = json_object();
            tree_put(o, "topic", show_text(p->topic));
            tree_put(o, "topic_id", show_uuid(p->topic_id));
            tree_put(o, "is_deleting", json_boolean(p->is_deleting));
            tree_put(o, "shares_machine", json_boolean(p->shares_machine));
            tree_put(o, "is_staging", json_boolean(is_staging_topic(p->topic_id)));
            tree_put(o, "fenced_by", fence_owner_of(p));
            tree_put(o, "partitions", partitions = json_array());
            json_array_append_new(topics, o);
        }
        json_array_append_new(partitions, partition_tree(p));
    }
    return topics;
}

struct status_replication status_replication(const struct cluster_status_response *s,
                                             const struct uuid *topic_id)
{
    struct status_replication r = { 0 };
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        int n = 0;
        if (!is_of(p, topic_id)) continue;
        for (uint32_t j = 0; j < p->replicas.n; j++) n += p->replicas.at[j].is_wanted;
        if (r.max == 0 || n < r.min) r.min = n;
        if (n > r.max) r.max = n;
    }
    return r;
}

json_t *status_topic_rows(const struct cluster_status_response *s)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (!status_is_first_of_topic(s, i)) continue;
        struct cluster_status_response one = { 0 };
        one.partitions.at = &s->partitions.at[i];
        one.partitions.n = 1;
        while (i + one.partitions.n < s->partitions.n &&
               !status_is_first_of_topic(s, i + one.partitions.n))
            one.partitions.n++;
        struct status_counts c = status_count(&one, NULL);
        struct status_replication r = status_replication(&one, NULL);
        json_t *o = json_object();
        tree_put(o, "topic", show_text(p->topic));
        tree_put(o, "topic_id", show_uuid(p->topic_id));
        tree_put(o, "partitions", json_integer((json_int_t)c.partitions));
        tree_put(o, "fenced_by", fence_owner_of(p));
        tree_put(o, "replication", json_integer(r.max));
        tree_put(o, "replication_min", json_integer(r.min));
        tree_put(o, "replication_range",
                 r.min < r.max ? json_sprintf("%d-%d", r.min, r.max) : json_sprintf("%d", r.max));
        tree_put(o, "leaderless", json_integer((json_int_t)c.leaderless));
        tree_put(o, "working", json_integer((json_int_t)c.working));
        tree_put(o, "blocked", json_integer((json_int_t)c.blocked));
        tree_put(o, "degraded", json_integer((json_int_t)c.degraded));
        tree_put(o, "state", json_string(c.deleting > 0 ? "deleting" : "active"));
        tree_put(o, "is_staging", json_boolean(is_staging_topic(p->topic_id)));
        json_array_append_new(rows, o);
    }
    return rows;
}

/* ---- all of it ---- */

json_t *status_hash(const struct cluster_status_response *s)
{
    char hash[17];
    snprintf(hash, sizeof hash, "%016" PRIx64, s->state_hash);
    return json_string(hash);
}

json_t *status_tree(const struct cluster_status_response *s)
{
    struct status_counts c = status_count(s, NULL);
    json_t *o = json_object();
    if (s->is_evaluated) problem_view_put(&s->problems, health_may_stop_node(s), o);
    if (s->is_evaluated) problem_view_put_findings(s, o);
    if (s->is_evaluated) tree_put(o, "impaired_nodes", problem_view_impaired_nodes(s));
    tree_put(o, "cluster_id", show_uuid(s->cluster_id));
    tree_put(o, "leader_id", show_id(s->leader_id));
    tree_put(o, "term", json_integer(s->term));
    tree_put(o, "version", json_integer((json_int_t)s->version));
    tree_put(o, "applied_index", json_integer((json_int_t)s->applied_index));
    tree_put(o, "state_hash", status_hash(s));
    tree_put(o, "feature_level", json_integer(s->feature_level));
    tree_put(o, "controllers", status_controllers(s));
    tree_put(o, "brokers", status_brokers(s));
    outsider_view_put(s, o);
    remote_findings_put(s, o);
    tree_put(o, "restore", show_text(s->restore));
    tree_put(o, "backup_error", show_text(s->backup_error));
    json_object_set_new(o, "mirror_findings", mirror_findings_rows(s));
    tree_put(o, "security", security_view_tree(s));
    tree_put(o, "operations", operations_tree(s));
    tree_put(o, "transfer_bytes_per_second",
             show_id(s->transfer_bytes_per_second > 0 ? (int64_t)s->transfer_bytes_per_second
                                                      : -1));
    tree_put(o, "partitions_settled", json_integer((json_int_t)c.settled));
    tree_put(o, "partitions_working", json_integer((json_int_t)c.working));
    tree_put(o, "partitions_blocked", json_integer((json_int_t)c.blocked));
    tree_put(o, "topics", status_topics(s));
    return o;
}
