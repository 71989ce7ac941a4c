#include "controller/api/topic_checks.h"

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
