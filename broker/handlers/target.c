#include "broker/handlers/target.h"

#include "broker/metadata/abandoned_replica.h"
#include "proto/gen/api.h"

enum kafka_error target_doubt(const struct broker *b, enum target_role role, enum kafka_error error)
{
    static const enum kafka_error retriable[] = {
        [TARGET_AS_LEADER] = KAFKA_NOT_LEADER_OR_FOLLOWER,
        [TARGET_AS_COORDINATOR] = KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
        [TARGET_AS_ANY_BROKER] = KAFKA_LEADER_NOT_AVAILABLE,
    };
    bool is_denial = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || error == KAFKA_UNKNOWN_TOPIC_ID;
    return is_denial && cluster_is_incomplete(b->cluster) ? retriable[role] : error;
}

static enum target_role role_of(const struct request *r)
{
    int16_t key = r->header.api_key;
    return key == API_OFFSET_COMMIT || key == API_OFFSET_FETCH || key == API_TXN_OFFSET_COMMIT
               ? TARGET_AS_COORDINATOR
               : TARGET_AS_LEADER;
}

enum kafka_error target_authorize(const struct request *r, enum acl_operation operation,
                                  struct slice name, struct uuid topic_id)
{
    if (slice_is_null(name)) {
        const struct cluster_topic *topic = cluster_topic_by_id(broker_of(r)->cluster, topic_id);
        if (topic == NULL) return target_doubt(broker_of(r), role_of(r), KAFKA_UNKNOWN_TOPIC_ID);
        name = slice_of_text(topic->name);
    }
    return request_may_topic(r, operation, name) ? KAFKA_NONE : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

/* No leader has epoch 0 here. A client that sends it has left the field unset, which works on Kafka
 * until the first leader change. */
static enum kafka_error check_epoch(int32_t client_epoch, uint32_t term)
{
    if (client_epoch > 0 && (uint32_t)client_epoch < term) return KAFKA_FENCED_LEADER_EPOCH;
    if (client_epoch > 0 && (uint32_t)client_epoch > term) return KAFKA_UNKNOWN_LEADER_EPOCH;
    return KAFKA_NONE;
}

static void find_hosted(const struct broker *b, int32_t client_epoch, struct target *t)
{
    t->hosted = catalog_find(b->catalog, t->topic->topic_id, t->partition->partition,
                             t->partition->raft_group);
    t->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (t->hosted != NULL &&
        replica_is_abandoned(t->partition, partition_spec(t->hosted)->id.replica_id))
        t->hosted = NULL;
    if (t->hosted == NULL) return;
    partition_facts(t->hosted, &t->facts);
    t->is_about_to_serve = partition_is_about_to_serve(t->hosted);
    if (t->facts.is_serving) t->error = check_epoch(client_epoch, t->facts.term);
}

void target_find(const struct broker *b, struct slice name, struct uuid topic_id, int32_t index,
                 int32_t client_epoch, struct target *out)
{
    bool by_id = slice_is_null(name);
    *out = (struct target){ .error =
                                by_id ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_UNKNOWN_TOPIC_OR_PARTITION };
    out->topic =
        by_id ? cluster_topic_by_id(b->cluster, topic_id) : cluster_topic_by_name(b->cluster, name);
    if (out->topic != NULL) {
        out->partition = cluster_partition(out->topic, index);
        out->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (out->partition == NULL)
        out->error = target_doubt(b, TARGET_AS_LEADER, out->error);
    else
        find_hosted(b, client_epoch, out);
}

void target_find_to_read(const struct broker *b, struct slice name, struct uuid topic_id,
                         int32_t index, int32_t client_epoch, struct target *out)
{
    target_find(b, name, topic_id, index, client_epoch, out);
    if (out->facts.is_following) out->error = check_epoch(client_epoch, out->facts.term);
}

void target_leader(const struct target *t, int32_t client_epoch, int32_t *leader_id,
                   int32_t *leader_epoch)
{
    *leader_id = *leader_epoch = -1;
    if (t->partition == NULL) return;
    int32_t leader = t->partition->leader_broker;
    uint32_t epoch = t->partition->leader_term;
    if (t->hosted != NULL && t->facts.leader_node >= 0 && t->facts.term >= epoch) {
        leader = t->facts.leader_node;
        epoch = t->facts.term;
    }
    if (leader < 0 || epoch == 0 || (int64_t)epoch < client_epoch) return;
    *leader_id = leader;
    *leader_epoch = (int32_t)epoch;
}
