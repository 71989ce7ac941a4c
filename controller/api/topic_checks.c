#include "controller/api/topic_checks.h"

static bool is_alive(struct controller *k, int32_t node_id)
{
    struct session_facts f;
    uint64_t leading_ms = env_now_ms(k->env) - k->leading_since_ms;
    if (sessions_find(k->sessions, node_id, &f))
        return (f.is_alive || f.is_expected) && !f.is_shutting_down;
    return leading_ms < (uint64_t)k->config->broker_session_timeout_ms;
}

bool placement_brokers_now(struct controller *k, struct arena *a, struct placement_brokers *out)
{
    *out = (struct placement_brokers){ 0 };
    if (!reconciler_placement(k->reconciler, a, &out->at, &out->n)) return false;
    out->is_alive = arena_array(a, out->n, sizeof *out->is_alive);
    out->is_active = arena_array(a, out->n, sizeof *out->is_active);
    if (out->is_alive == NULL || out->is_active == NULL) return false;
    for (size_t i = 0; i < out->n; i++) {
        struct session_facts f;
        out->at[i].is_disk_low =
            sessions_find(k->sessions, out->at[i].node_id, &f) && f.is_disk_low;
        out->is_active[i] = out->at[i].usable;
        out->is_alive[i] = out->is_active[i] && is_alive(k, out->at[i].node_id);
    }
    return true;
}

static size_t count(const bool *which, size_t n)
{
    size_t set = 0;
    for (size_t i = 0; i < n; i++) set += which[i];
    return set;
}

void placement_brokers_choose(struct placement_brokers *b, int wish)
{
    size_t alive = count(b->is_alive, b->n), active = count(b->is_active, b->n);
    size_t replication = (size_t)placement_replication(wish, active);
    bool is_enough = alive >= replication || 2 * alive <= replication || active < replication;
    for (size_t i = 0; i < b->n; i++)
        b->at[i].usable = is_enough ? b->is_alive[i] : b->is_active[i];
}

void placement_brokers_any(struct placement_brokers *b)
{
    for (size_t i = 0; i < b->n; i++) b->at[i].usable = b->is_active[i];
}

static struct admin_outcome check_collision(struct admin_call *c, struct slice name)
{
    struct topic_row row;
    enum status s = query_topic_that_collides(metadata_group_store(c->controller->metadata),
                                              c->arena, name, &row);
    if (s == STATUS_NOT_FOUND) return admin_fine();
    if (s != STATUS_OK) return admin_out_of_memory();
    return admin_fail(
        c, KAFKA_INVALID_TOPIC,
        "The name collides with topic '%s' in metric names, where '.' and '_' are the "
        "same.",
        row.name);
}

struct admin_outcome topic_check_name(struct admin_call *c, struct slice name, bool *is_deleting)
{
    struct topic_row row;
    *is_deleting = false;
    if (!topic_name_is_valid(name))
        return admin_fail(
            c, KAFKA_INVALID_TOPIC,
            "Invalid topic name: use 1 to 249 characters from a-z, A-Z, 0-9, '.', '_' and "
            "'-'. The names '.' and '..' are not allowed.");
    enum status s =
        query_topic_by_name(metadata_group_store(c->controller->metadata), c->arena, name, &row);
    if (s == STATUS_NOT_FOUND) return check_collision(c, name);
    if (s != STATUS_OK) return admin_out_of_memory();
    *is_deleting = row.state == TOPIC_DELETING;
    if (*is_deleting) return admin_fine();
    return admin_fail(c, KAFKA_TOPIC_ALREADY_EXISTS, "Topic '%s' already exists.", row.name);
}

struct admin_outcome topic_check_room(struct admin_call *c, uint32_t more, size_t *asked)
{
    int max = store_partitions_max(metadata_group_store(c->controller->metadata));
    size_t before = reconciler_partition_count(c->controller->reconciler) + *asked;
    if (before + more > (size_t)max)
        return admin_fail(c, KAFKA_POLICY_VIOLATION,
                          "A cluster has at most %d partitions. Cannot add %u to the existing %zu.",
                          max, more, before);
    *asked += more;
    return admin_fine();
}

struct admin_outcome topic_find(struct admin_call *c, struct slice name, struct uuid id,
                                struct topic_row *out)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    bool by_id = !uuid_is_zero(id);
    enum status s = by_id ? query_topic_by_id(store, c->arena, id, out)
                          : query_topic_by_name(store, c->arena, name, out);
    if (s == STATUS_NO_MEMORY) return admin_out_of_memory();
    if (s == STATUS_OK && out->state == TOPIC_ACTIVE) return admin_fine();
    if (by_id) return admin_fail(c, KAFKA_UNKNOWN_TOPIC_ID, "No topic has this id.");
    return admin_fail(c, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "The topic does not exist.");
}
