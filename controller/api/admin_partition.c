/* Commands about one partition, and about a topic's name. */
#include "controller/api/admin_command.h"

#include <stdio.h>
#include <string.h>

#include "common/storage/journal.h"
#include "controller/api/handlers.h"
#include "controller/api/reassignment.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/missed_changes.h"
#include "controller/state/query_wanted.h"
#include "proto/replica_problem.h"

enum { ELECT_MS = 60000 };

/* ---- which ---- */

struct target {
    struct topic_row topic;
    const struct wanted *wanted;
    const struct wanted_partition *partition;
};

static bool find_topic(struct admin_command *c, struct topic_row *out)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    char escaped[TRACE_ESCAPED_SIZE];
    enum status s = !uuid_is_zero(c->q.topic_id)
                        ? query_topic_by_id(store, c->arena, c->q.topic_id, out)
                        : query_topic_by_name(store, c->arena, c->q.topic, out);
    if (s == STATUS_OK) return true;
    admin_command_refuse(c, s, "Topic '%s' does not exist.", trace_escape(c->q.topic, escaped));
    return false;
}

bool admin_find_active_topic(struct admin_command *c, struct topic_row *out)
{
    if (!find_topic(c, out)) return false;
    if (out->state == TOPIC_ACTIVE) return true;
    admin_command_refuse(c, STATUS_DELETED, "Topic '%s' is being deleted.", out->name);
    return false;
}

/* Answers when there is none. */
static bool find(struct admin_command *c, struct target *out)
{
    if (!admin_find_active_topic(c, &out->topic)) return false;
    out->wanted = reconciler_wanted(c->controller->reconciler);
    for (size_t i = 0; i < out->wanted->partitions_n; i++) {
        out->partition = &out->wanted->partitions[i];
        if (uuid_equal(out->partition->topic_id, out->topic.topic_id) &&
            out->partition->partition == c->q.partition)
            return true;
    }
    admin_command_refuse(c, STATUS_NOT_FOUND, "Topic '%s' has no partition %d.", out->topic.name,
                         c->q.partition);
    return false;
}

uint64_t admin_find_raft_group(struct admin_command *c)
{
    struct target t;
    return find(c, &t) ? t.partition->raft_group : 0;
}

static const struct wanted_replica *replica_on(const struct wanted_partition *p, int32_t broker)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].broker == broker && p->replicas[i].fate == FATE_STAYS)
            return &p->replicas[i];
    return NULL;
}

/* ---- reassign ---- */

void admin_partition_reassign(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m;
    struct target t;
    struct reassignment_brokers known;
    struct err why = { { 0 } };
    if (!find(c, &t)) return;
    if (query_placement(metadata_group_store(c->controller->metadata), c->arena, &known.at,
                        &known.n) != STATUS_OK) {
        admin_command_refuse(c, STATUS_NO_MEMORY, "The request exceeds the memory limit.");
        return;
    }
    if (reassignment_command(&known, &t.topic, c->q.partition, &c->q.brokers, &m, &why) !=
        PLACEMENT_OK) {
        admin_command_refuse(c, STATUS_INVALID, "%s", why.text);
        return;
    }
    admin_command_propose(
        c, &m,
        arena_printf(c->arena,
                     "reassignment started. New replicas catch up before old ones are "
                     "removed. Follow it with `flotilla topic describe %s`",
                     t.topic.name));
}

/* ---- replace ---- */

static bool has_leader(struct admin_command *c, const struct wanted_partition *p)
{
    struct seen seen;
    sessions_seen(c->controller->sessions, &seen);
    const struct seen_group *g = reconcile_leader(p, &seen);
    return g != NULL && g->leader.serving;
}

/* A new leader would take a healthy partition for one without a quorum, and let the operator discard
 * its replicas. Clients repeat a command that is rejected with NOT_READY. */
static bool is_reported(struct admin_command *c, const struct target *t)
{
    int32_t awaited = reconciler_awaited_broker_of(c->controller->reconciler, t->partition);
    if (awaited < 0 || has_leader(c, t->partition)) return true;
    char text[96];
    snprintf(text, sizeof text, "broker %d has not reported to the new controller leader yet",
             (int)awaited);
    refuse_admin_command(c->request, STATUS_NOT_READY, text);
    return false;
}

void admin_partition_replace(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_REPLACE_REPLICA };
    struct target t;
    if (!find(c, &t) || !is_reported(c, &t)) return;
    const struct wanted_replica *r = replica_on(t.partition, c->q.broker_id);
    if (r == NULL) {
        admin_command_refuse(c, STATUS_NOT_FOUND, "%s-%d has no replica on broker %d.",
                             t.topic.name, c->q.partition, c->q.broker_id);
        return;
    }
    if (!c->q.is_forced && !has_leader(c, t.partition)) {
        admin_command_refuse(
            c, STATUS_DENIED,
            "%s-%d has no leader that the new replica could copy from. Records that "
            "only the replica on broker %d has would be lost. To accept that, add "
            "--force.",
            t.topic.name, c->q.partition, c->q.broker_id);
        return;
    }
    struct replica_report report;
    bool has_diverged = sessions_report(c->controller->sessions, c->q.broker_id,
                                        t.partition->raft_group, r->replica_id, &report) &&
                        report.fault == REPLICA_FAULT_DIVERGED;
    metadata_command_replace_replica_init(&m.replace_replica);
    m.replace_replica.raft_group = t.partition->raft_group;
    m.replace_replica.replica_id = r->replica_id;
    m.replace_replica.broker_id = c->q.broker_id;
    admin_command_propose(
        c, &m,
        arena_printf(c->arena,
                     "replica %llu on broker %d is being replaced. A replica with a new id "
                     "copies the log from the leader%s",
                     (unsigned long long)r->replica_id, c->q.broker_id,
                     has_diverged ? ". Acknowledged records that the leader lacks are lost" : ""));
}

/* ---- recover ---- */

static size_t voters_of(const struct wanted_partition *p)
{
    size_t voters = 0;
    for (size_t i = 0; i < p->n; i++) voters += p->replicas[i].voter;
    return voters;
}

/* An acknowledged record is on a majority of the voters: one survivor has it for certain only if all
 * of them were needed for a majority. */
static const char *risk_of(struct admin_command *c, const struct wanted_partition *p,
                           uint64_t survivor)
{
    size_t voters = voters_of(p);
    const struct wanted_replica *r = wanted_replica_find(p, survivor);
    struct replica_report report;
    bool has_lost_entries = sessions_report(c->controller->sessions, c->q.broker_id, p->raft_group,
                                            survivor, &report) &&
                            report.state == SEEN_FAULTY;
    /* from another log than at first: how many voted then is not known here; who never voted may have
     * copied half of it */
    if (!p->founded || r == NULL || !r->voter || has_lost_entries)
        return arena_printf(c->arena,
                            "Records that broker %d does not have are lost, even if they were "
                            "acknowledged",
                            c->q.broker_id);
    if (voters / 2 + 1 == voters)
        return arena_printf(
            c->arena,
            "With a replication factor of %zu, every replica has every acknowledged "
            "record, so nothing acknowledged is lost",
            voters);
    return arena_printf(c->arena,
                        "An acknowledged record is only guaranteed to be on %zu of %zu replicas. "
                        "Records that broker %d does not have are lost, even if they were "
                        "acknowledged",
                        voters / 2 + 1, voters, c->q.broker_id);
}

/* One that votes before one that only copies; else the one that should be there. It may be on its way to
 * brokers that never had it. */
static const struct wanted_replica *living_on(const struct wanted_partition *p, int32_t broker)
{
    const struct wanted_replica *best = NULL;
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        if (r->broker != broker || r->fate == FATE_LOST) continue;
        if (best == NULL || (r->voter && !best->voter)) best = r;
    }
    return best;
}

/* The replica there whose log the raft group may go on with; or, when another one's log turned out to be
 * damaged, the one that was given up for that. 0: none. */
static uint64_t survivor_of(struct admin_command *c, const struct target *t)
{
    struct replica_report report;
    const struct wanted_replica *r = living_on(t->partition, c->q.broker_id);
    for (size_t i = 0; !t->partition->founded && i < t->wanted->tombstones_n; i++) {
        const struct wanted_tombstone *x = &t->wanted->tombstones[i];
        if (x->raft_group == t->partition->raft_group && x->broker == c->q.broker_id &&
            sessions_report(c->controller->sessions, x->broker, x->raft_group, x->replica_id,
                            &report))
            return x->replica_id;
    }
    return r != NULL ? r->replica_id : 0;
}

/* It is being founded anew on a broker that nobody hears, or that has lost that log: nothing is tried there any
 * more, so nothing fails. Right after an election not everybody was heard of yet. */
static bool founder_is_gone(struct admin_command *c, const struct target *t)
{
    const struct controller *k = c->controller;
    uint64_t leading_ms = env_now_ms(k->env) - k->leading_since_ms;
    if (leading_ms < (uint64_t)k->config->broker_session_timeout_ms) return false;
    for (size_t i = 0; i < t->partition->n; i++) {
        const struct wanted_replica *r = &t->partition->replicas[i];
        const struct wanted_broker *b = wanted_broker_find(t->wanted, r->broker);
        if (r->refound_from != 0)
            return r->fate == FATE_LOST || b == NULL || b->held ||
                   !sessions_is_alive(k->sessions, r->broker);
    }
    return false;
}

/* Such a replica has committed records that its leader lacks. */
static bool is_from_diverged(struct admin_command *c, const struct target *t)
{
    struct replica_report report;
    return sessions_report(c->controller->sessions, c->q.broker_id, t->partition->raft_group,
                           survivor_of(c, t), &report) &&
           report.fault == REPLICA_FAULT_DIVERGED;
}

static bool is_ripe(struct admin_command *c, const struct target *t)
{
    struct err why;
    struct seen seen;
    sessions_seen(c->controller->sessions, &seen);
    const struct wanted_replica *unheard = reconcile_unheard_leader(t->partition, &seen).replica;
    if (has_leader(c, t->partition) && !is_from_diverged(c, t))
        admin_command_refuse(c, STATUS_CONFLICT,
                             "%s-%d has a leader and a quorum, so there is nothing to recover. If "
                             "one replica is faulty, `flotilla cluster status` shows how to repair "
                             "it once its broker has reported.",
                             t->topic.name, c->q.partition);
    else if (unheard != NULL && !is_from_diverged(c, t))
        admin_command_refuse(c, STATUS_CONFLICT,
                             "%s-%d has a leader on broker %d, as a follower reports, so there is "
                             "nothing to recover. Repair that broker's connection to the "
                             "controllers.",
                             t->topic.name, c->q.partition, (int)unheard->broker);
    else if (reconciler_may_be_outdated(c->controller->reconciler, t->partition, &why))
        admin_command_refuse(c, STATUS_CONFLICT, "Cannot recover %s-%d: %s.", t->topic.name,
                             c->q.partition, why.text);
    else if (!t->partition->founded && !founder_is_gone(c, t) &&
             !reconciler_refounding_failed(c->controller->reconciler, t->partition))
        admin_command_refuse(
            c, STATUS_CONFLICT,
            "%s-%d is still being created or recovered. `flotilla topic describe %s` "
            "shows what it is waiting for.",
            t->topic.name, c->q.partition, t->topic.name);
    else
        return true;
    return false;
}

static bool has_only_lost_its_end(const struct replica_report *report)
{
    return report->fault == REPLICA_FAULT_LOST_JOURNAL || report->fault == REPLICA_FAULT_SHORT_LOG;
}

static bool is_survivor(struct admin_command *c, const struct target *t, uint64_t replica_id)
{
    struct replica_report report;
    const struct sessions *sessions = c->controller->sessions;
    int32_t broker = c->q.broker_id;
    if (replica_id == 0)
        admin_command_refuse(c, STATUS_NOT_FOUND, "%s-%d has no replica on broker %d.",
                             t->topic.name, c->q.partition, broker);
    else if (!sessions_is_alive(sessions, broker) ||
             !sessions_report(sessions, broker, t->partition->raft_group, replica_id, &report))
        admin_command_refuse(c, STATUS_UNREACHABLE,
                             "Broker %d is not connected, or does not have the replica.", broker);
    else if (report.state == SEEN_FAULTY && !has_only_lost_its_end(&report) &&
             report.fault != REPLICA_FAULT_DIVERGED)
        admin_command_refuse(
            c, STATUS_FAULTY,
            "Cannot recover from the replica on broker %d because it is corrupt: %s", broker,
            report.problem);
    else if (report.state == SEEN_RUNNING && report.last_index == 0)
        admin_command_refuse(
            c, STATUS_NOT_FOUND,
            "Cannot recover from the replica on broker %d because it is new and has "
            "no log yet.",
            broker);
    else
        return true;
    return false;
}

void admin_partition_recover(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_RECOVER_PARTITION };
    struct target t;
    if (!find(c, &t) || !is_reported(c, &t) || !is_ripe(c, &t)) return;
    uint64_t survivor = survivor_of(c, &t);
    if (!is_survivor(c, &t, survivor)) return;
    const char *risk = risk_of(c, t.partition, survivor);
    if (!c->q.is_forced) {
        admin_command_refuse(c, STATUS_DENIED,
                             "%s. The other replicas of %s-%d are discarded permanently and must "
                             "never run again. To accept that, add --force.",
                             risk, t.topic.name, c->q.partition);
        return;
    }
    metadata_command_recover_partition_init(&m.recover_partition);
    m.recover_partition.topic_id = t.topic.topic_id;
    m.recover_partition.partition = c->q.partition;
    m.recover_partition.survivor_replica_id = survivor;
    admin_command_propose(c, &m,
                          arena_printf(c->arena,
                                       "recovering from broker %d with new replica ids. %s",
                                       c->q.broker_id, risk));
}

/* ---- elect ---- */

void admin_partition_elect(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct target t;
    if (!find(c, &t)) return;
    int32_t preferred = wanted_preferred(t.partition)->broker;
    if (wanted_preferred(t.partition)->is_in_maintenance) {
        admin_command_refuse(c, STATUS_CONFLICT,
                             "The preferred replica is on broker %d, which is in maintenance.",
                             preferred);
        return;
    }
    reconciler_elect(c->controller->reconciler, t.partition->raft_group, ELECT_MS);
    admin_command_done(
        c, arena_printf(c->arena,
                        "leadership moves to the preferred replica, on broker %d, as soon as it "
                        "is a voter that has caught up",
                        preferred));
}

/* ---- a deleted topic's name ---- */

void admin_topic_free_name(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_FINISH_DELETE };
    struct topic_row topic;
    if (!find_topic(c, &topic)) return;
    if (topic.state != TOPIC_DELETING) {
        admin_command_refuse(c, STATUS_CONFLICT, "Topic '%s' is not being deleted.", topic.name);
        return;
    }
    if (!c->q.is_forced) {
        char why[320];
        reconciler_why_not(c->controller->reconciler, topic.topic_id, why, sizeof why);
        admin_command_refuse(
            c, STATUS_DENIED,
            "The name becomes free once a majority of every partition's replicas has "
            "closed its log (%s). If it is freed earlier, offline replicas could "
            "come back as a majority of the old topic and acknowledge writes that no "
            "consumer will ever read. To accept that, add --force.",
            why);
        return;
    }
    m.finish_delete = reconciler_finish_delete(c->controller->reconciler, topic.topic_id);
    m.finish_delete.is_forced = true;
    admin_command_propose(
        c, &m,
        arena_printf(c->arena,
                     "the name '%s' is free. The remaining replicas of the old topic are "
                     "deleted when their brokers reconnect",
                     topic.name));
}
