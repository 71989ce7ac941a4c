#include "controller/api/reassignment.h"

/* -1 stays a wish as long as the new assignment fulfils it; else it would be raised again at once. */
static int32_t wish_after(const struct reassignment_brokers *known, const struct topic_row *topic,
                          int32_t n)
{
    int possible = placement_replication(REPLICATION_WISH, placement_usable(known->at, known->n));
    if (topic->replication_wish == REPLICATION_WISH && n >= possible) return REPLICATION_WISH;
    if (topic->replication_wish == REPLICATION_WISH || topic->partitions == 1) return n;
    return topic->replication_wish;
}

enum placement_error reassignment_command(const struct reassignment_brokers *known,
                                          const struct topic_row *topic, int32_t partition,
                                          const struct int32_array *brokers,
                                          struct metadata_command *out, struct err *why)
{
    enum placement_error error =
        placement_check_assignment(brokers->at, brokers->n, known->at, known->n, why);
    if (error != PLACEMENT_OK) return error;
    *out = (struct metadata_command){ .kind = METADATA_COMMAND_ASSIGN_PARTITION };
    metadata_command_assign_partition_init(&out->assign_partition);
    out->assign_partition.topic_id = topic->topic_id;
    out->assign_partition.partition = partition;
    out->assign_partition.brokers = *brokers;
    out->assign_partition.replication_wish = wish_after(known, topic, (int32_t)brokers->n);
    return PLACEMENT_OK;
}

static bool has(const int32_t *brokers, size_t n, int32_t broker)
{
    for (size_t i = 0; i < n; i++)
        if (brokers[i] == broker) return true;
    return false;
}

static void put(int32_t *brokers, size_t *n, int32_t broker)
{
    if (!has(brokers, *n, broker)) brokers[(*n)++] = broker;
}

bool reassignment_find(const struct wanted_partition *p, struct reassignment *out)
{
    int32_t staying[PLAN_REPLICAS_MAX], leaving[PLAN_REPLICAS_MAX];
    size_t staying_n = 0, leaving_n = 0;
    *out = (struct reassignment){ .adding_n = 0 };
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        if (r->fate == FATE_STAYS)
            put(staying, &staying_n, r->broker);
        else
            put(leaving, &leaving_n, r->broker);
        /* one that was no voter when the next reassignment came never was part of it */
        if (r->voter) put(out->before, &out->before_n, r->broker);
    }
    for (size_t i = 0; i < staying_n; i++)
        if (!has(out->before, out->before_n, staying[i]))
            put(out->adding, &out->adding_n, staying[i]);
    for (size_t i = 0; i < leaving_n; i++)
        if (!has(staying, staying_n, leaving[i])) put(out->removing, &out->removing_n, leaving[i]);
    return p->founded && !p->deleting && out->adding_n + out->removing_n > 0;
}
