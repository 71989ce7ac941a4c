#include "broker/handlers/topic_view.h"

#include "broker/agent/offline_brokers.h"
#include "broker/handlers/target.h"
#include "broker/metadata/cluster_announcements.h"

enum { FOLLOWERS_NOTICE_MS = 1000, DEAD_LISTED_MS = 9000 };

/* A leader that died a moment ago is not named, because clients would go on trying it.
 * failover_hold.h waits for its successor. P10: one that the controllers alone miss leads on. */
static bool is_heard(const struct broker *b, int32_t node_id)
{
    const struct cluster_broker *cb = cluster_broker(b->cluster, node_id);
    struct process_id p = { node_id, PROCESS_BROKER };
    if (cb == NULL || !cb->is_active) return false;
    if (node_id == b->config->node_id) return true;
    return offline_brokers_include(b->agent, cb) || cb->is_stopping
               ? mesh_is_up(b->node.mesh, p)
               : !mesh_is_missed(b->node.mesh, p);
}

/* Our replica does not hear its leader, and perhaps it is electing another. The old one is named until then: it
 * may go on, others name it, too, and librdkafka (confluentinc/librdkafka#5593) stays for good at a broker that
 * does not lead, when it is sent there and back at once. */
static bool is_missed_here(const struct broker *b, const struct target *t, int32_t leader)
{
    return t->hosted != NULL && t->facts.role != REPLICA_LEADER &&
           host_misses(b->node.host, leader);
}

/* ---- cut off ---- */

/* It may live, and lead, where we do not hear it. */
static bool is_out_of_sight(const struct broker *b, int32_t node_id)
{
    const struct cluster_broker *cb = cluster_broker(b->cluster, node_id);
    struct process_id p = { node_id, PROCESS_BROKER };
    return cb != NULL && cb->is_active && !offline_brokers_include(b->agent, cb) &&
           !cb->is_stopping &&
           (mesh_is_silent(b->node.mesh, p) ||
            (mesh_is_up(b->node.mesh, p) && host_misses(b->node.host, node_id)));
}

/* We know of no leader, and a majority of the voters is out of sight: whoever leads is one of them. A
 * client that is told of nobody asks us again, perhaps until we hear the others again; one that is sent
 * there hears from any of them who leads. Each second another, as some may be dead. -1: nobody. */
static int32_t presumed_leader(const struct broker *b, const struct cluster_partition *p)
{
    int32_t unseen[LIMIT_REPLICATION];
    size_t voters = 0, n = 0;
    for (size_t i = 0; i < p->replicas_n; i++) {
        const struct cluster_replica *r = &p->replicas[i];
        if (!r->is_voter) continue;
        voters++;
        if (n < LIMIT_REPLICATION && !r->is_lost && is_out_of_sight(b, r->broker))
            unseen[n++] = r->broker;
    }
    return n > voters / 2 ? unseen[env_now_ms(b->env) / 1000 % n] : -1;
}

static bool has_witness(const void *mesh, const struct cluster_hearsay *word)
{
    for (uint32_t i = 0; i < word->witnesses_n; i++)
        if (mesh_is_up(mesh, (struct process_id){ word->witnesses[i], PROCESS_BROKER }))
            return true;
    return false;
}

/* A broker that we hear follows one that we cannot reach. Clients may well reach it. Also if we saw it
 * die, once its followers have had the time to see that, too: it may be back behind a cut. */
static bool is_believed(const struct broker *b, const struct cluster_hearsay *word, int32_t epoch)
{
    struct process_id leader = { word->leader, PROCESS_BROKER };
    const struct mesh *m = b->node.mesh;
    if ((int64_t)word->term < epoch || word->leader == b->config->node_id ||
        mesh_was_up_within(m, leader, FOLLOWERS_NOTICE_MS))
        return false;
    const struct cluster_broker *cb = cluster_broker(b->cluster, word->leader);
    return cb != NULL && cb->is_active && has_witness(m, word);
}

/* ---- brokers ---- */

bool broker_is_followed(const struct broker *b, int32_t node_id)
{
    return cluster_is_followed(b->cluster, node_id, has_witness, b->node.mesh);
}

/* A dead one stays for as long as in Kafka, whose sessions last that long: @platformatic/kafka looks for another
 * coordinator when it cannot connect to its own, and never when that one is not listed.
 * One that has shut down cleanly leaves at once, because admin clients wait for every listed broker. */
bool broker_is_listed(const struct broker *b, const struct cluster_broker *cb)
{
    struct process_id p = { cb->node_id, PROCESS_BROKER };
    if (!cb->is_active) return false;
    bool may_run = cb->is_stopping ? mesh_is_up(b->node.mesh, p)
                                   : !offline_brokers_include(b->agent, cb) ||
                                         mesh_was_up_within(b->node.mesh, p, DEAD_LISTED_MS);
    return may_run || cb->node_id == b->config->node_id || broker_is_followed(b, cb->node_id);
}

/* ---- replicas ---- */

static bool is_available_voter(const struct broker *b, const struct cluster_replica *r)
{
    return is_heard(b, r->broker) && !r->is_lost && r->is_voter;
}

/* members_n if the replica is not a member. */
static size_t member_index(const struct replica_facts *leading, uint64_t replica_id)
{
    size_t i = 0;
    while (i < leading->members_n && leading->members[i].replica_id != replica_id) i++;
    return i;
}

static bool replica_is_in_sync(const struct broker *b, const struct cluster_replica *r,
                               const struct replica_facts *leading)
{
    size_t i = member_index(leading, r->replica_id);
    return i < leading->members_n && is_available_voter(b, r) &&
           member_sync_is_in_isr(leading->sync[i]);
}

bool replica_serves_reads(const struct broker *b, const struct cluster_replica *r,
                          const struct replica_facts *leading)
{
    return replica_is_in_sync(b, r, leading) &&
           leading->match_index[member_index(leading, r->replica_id)] + REPLICA_LAG_ENTRIES >=
               leading->commit_index;
}

/* The ISR of a partition that another broker leads. A broker that has just started does not count
 * its own replica until the leader has announced the ISR. */
static bool is_announced_in_sync(const struct broker *b, const struct cluster_partition *p,
                                 const struct cluster_replica *r, int32_t leader)
{
    if (!is_available_voter(b, r)) return false;
    if (r->broker == leader) return true;
    if (!p->is_sync_known) return r->broker != b->config->node_id || leader < 0;
    for (uint32_t i = 0; p->out_of_sync != NULL && i < p->out_of_sync->n; i++)
        if (p->out_of_sync->replica_ids[i] == r->replica_id) return false;
    return true;
}

bool partition_is_under_replicated(const struct broker *b, const struct cluster_partition *p,
                                   const struct replica_facts *leading)
{
    for (size_t i = 0; i < p->replicas_n; i++)
        if (!p->replicas[i].is_leaving && !replica_is_in_sync(b, &p->replicas[i], leading))
            return true;
    return false;
}

/* An old and a new replica may have one broker. */
static void name_once(struct int32_array *brokers, int32_t broker)
{
    for (uint32_t i = 0; i < brokers->n; i++)
        if (brokers->at[i] == broker) return;
    brokers->at[brokers->n++] = broker;
}

static void view_leader(const struct broker *b, const struct cluster_partition *p,
                        const struct target *t, struct partition_view *out)
{
    target_leader(t, -1, &out->leader_id, &out->leader_epoch);
    if (out->leader_epoch < 0) out->leader_epoch = (int32_t)p->leader_term;
    if (is_believed(b, &p->hearsay, out->leader_epoch)) {
        out->leader_id = p->hearsay.leader;
        out->leader_epoch = (int32_t)p->hearsay.term;
        out->is_presumed = true;
    } else if (out->leader_id < 0) {
        out->leader_id = presumed_leader(b, p);
        out->is_presumed = out->leader_id >= 0;
    } else if (!is_heard(b, out->leader_id)) {
        out->leader_id = -1;
    } else {
        out->is_missed = is_missed_here(b, t, out->leader_id);
    }
    if (out->leader_id < 0) out->error = KAFKA_LEADER_NOT_AVAILABLE;
}

int32_t partition_view_leader(const struct broker *b, const struct cluster_topic *t,
                              const struct cluster_partition *p)
{
    struct target target;
    struct partition_view view;
    target_find(b, SLICE_NULL, t->topic_id, p->partition, -1, &target);
    view_leader(b, p, &target, &view);
    return view.leader_id;
}

bool partition_view(const struct broker *b, const struct cluster_topic *t,
                    const struct cluster_partition *p, struct arena *a, struct partition_view *out)
{
    struct target target;
    struct replica_facts rf, *leading = NULL;
    int32_t *at = arena_array(a, 3 * (size_t)p->replicas_n + 1, sizeof *at);
    *out = (struct partition_view){ .error = KAFKA_NONE };
    if (at == NULL) return false;
    target_find(b, SLICE_NULL, t->topic_id, p->partition, -1, &target);
    view_leader(b, p, &target, out);
    if (target.error == KAFKA_NONE && partition_replica(target.hosted) != NULL) {
        leading = &rf;
        replica_facts(partition_replica(target.hosted), leading);
    }
    out->replicas.at = at;
    out->isr.at = at + p->replicas_n;
    out->offline.at = at + 2 * (size_t)p->replicas_n;
    for (size_t i = 0; i < p->replicas_n; i++) {
        const struct cluster_replica *r = &p->replicas[i];
        if (r->is_leaving && (r->is_lost || !r->is_voter)) continue; /* else it may even lead */
        name_once(&out->replicas, r->broker);
        if (leading != NULL ? replica_is_in_sync(b, r, leading)
                            : is_announced_in_sync(b, p, r, out->leader_id))
            name_once(&out->isr, r->broker);
        else if (!is_heard(b, r->broker) || r->is_lost)
            name_once(&out->offline, r->broker);
    }
    return true;
}

/* Of a partition that was added while this broker was away, only the leader is known. */
bool partition_view_at(const struct broker *b, const struct cluster_topic *t, size_t partition,
                       struct arena *a, struct partition_view *out)
{
    if (partition < t->partitions_n) return partition_view(b, t, &t->partitions[partition], a, out);
    int32_t *leader = arena_alloc(a, sizeof *leader);
    uint32_t term;
    if (leader == NULL) return false;
    if (cluster_announced_leader(b->cluster, t, partition, leader, &term) && is_heard(b, *leader))
        *out = (struct partition_view){ .leader_id = *leader,
                                        .leader_epoch = (int32_t)term,
                                        .replicas = { .at = leader, .n = 1 },
                                        .isr = { .at = leader, .n = 1 } };
    else
        *out = (struct partition_view){ .error = KAFKA_LEADER_NOT_AVAILABLE,
                                        .leader_id = -1,
                                        .leader_epoch = -1 };
    return true;
}
