/* scene -- what is wanted and what is seen, told in words, for the planner's tests.
 *
 *   rows    "1@1:FC 2@2:FCV 4@3"   replica 1 on broker 1 ...   F founding voter (V too), C created,
 *                                  V recorded as voter, L leaves, X lost
 *   seen    "1:R 4:S 5:K"          on one broker: R running, O opening, S stopped, U without room,
 *                                  B faulty, D runs with damage that stays,
 *                                  K running and knows that the closing batch is committed
 *   leads   "2v 1v 4s~"            the leader's members; the first one leads; s stand-by, ~ behind
 *
 * Actions are told back as "start 1@1 join=false [1 2 3]", joined by " | ". */
#ifndef FLOTILLA_TESTS_UNIT_CONTROLLER_PLAN_SCENE_H
#define FLOTILLA_TESTS_UNIT_CONTROLLER_PLAN_SCENE_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/plan/reconcile.h"

enum { SCENE_MAX = 8, SCENE_ACTIONS = 64 };

struct scene {
    struct wanted_partition partitions[SCENE_MAX];
    struct wanted_tombstone tombstones[SCENE_MAX];
    struct wanted_broker wanted_brokers[SCENE_MAX];
    struct seen_broker seen_brokers[SCENE_MAX];
    struct seen_replica replicas[SCENE_MAX][SCENE_MAX];
    struct seen_group led[SCENE_MAX][SCENE_MAX];
    struct wanted wanted;
    struct seen seen;
    struct attempts attempts;
    struct ailments ailments;
    uint64_t now_ms;
};

/* Brokers 1..n are known, connected and heard just now. */
static inline void scene_init(struct scene *s, size_t brokers)
{
    memset(s, 0, sizeof *s);
    s->now_ms = 100000;
    s->wanted = (struct wanted){ .partitions = s->partitions,
                                 .tombstones = s->tombstones,
                                 .brokers = s->wanted_brokers,
                                 .brokers_n = brokers };
    s->seen =
        (struct seen){ .brokers = s->seen_brokers, .brokers_n = brokers, .ailments = &s->ailments };
    for (size_t i = 0; i < brokers; i++) {
        int32_t id = (int32_t)i + 1;
        s->wanted_brokers[i].place =
            (struct placement_broker){ .node_id = id, .rack = "", .usable = true };
        s->seen_brokers[i] = (struct seen_broker){ .node_id = id,
                                                   .connected = true,
                                                   .heard_ms = s->now_ms,
                                                   .replicas = s->replicas[i],
                                                   .led = s->led[i] };
    }
    attempts_init(&s->attempts);
}

static inline void scene_close(struct scene *s)
{
    ailments_close(&s->ailments);
    attempts_close(&s->attempts);
}

static inline struct wanted_replica scene_row(const char *text, char **end)
{
    struct wanted_replica r = { .replica_id = strtoull(text, end, 10) };
    r.broker = (int32_t)strtol(*end + 1, end, 10);
    for (; **end != '\0' && **end != ' '; (*end)++) {
        if (**end == 'F') r.founder = r.voter = true;
        if (**end == 'C') r.created = true;
        if (**end == 'V') r.voter = r.created = true;
        if (**end == 'L') r.fate = FATE_LEAVES;
        if (**end == 'X') r.fate = FATE_LOST;
    }
    *end += strspn(*end, " ");
    return r;
}

/* Raft groups 1001, 1002, ... of topic "orders", partitions 0, 1, ... */
static inline struct wanted_partition *scene_partition(struct scene *s, const char *rows)
{
    size_t i = s->wanted.partitions_n++;
    struct wanted_partition *p = &s->partitions[i];
    *p = (struct wanted_partition){ .topic = "orders",
                                    .topic_id = { { 7 } },
                                    .partition = (int32_t)i,
                                    .raft_group = 1001 + i,
                                    .replication_wish = 3 };
    for (char *end; *rows != '\0'; rows = end) p->replicas[p->n++] = scene_row(rows, &end);
    return p;
}

static inline struct wanted_partition *scene_founded(struct scene *s, const char *rows)
{
    struct wanted_partition *p = scene_partition(s, rows);
    p->founded = true;
    return p;
}

static inline void scene_tombstone(struct scene *s, uint64_t replica_id, int32_t broker)
{
    s->tombstones[s->wanted.tombstones_n++] = (struct wanted_tombstone){
        .raft_group = 1001, .replica_id = replica_id, .topic = "orders", .broker = broker
    };
}

/* What broker b says it has of the raft group. */
static inline void scene_has_of(struct scene *s, int32_t b, uint64_t raft_group, const char *text)
{
    struct seen_broker *broker = &s->seen_brokers[b - 1];
    for (char *end; *text != '\0'; text = end + 1 + strspn(end + 1, " ")) {
        struct seen_replica *r = &s->replicas[b - 1][broker->replicas_n++];
        *r = (struct seen_replica){ .raft_group = raft_group, .last_index = 1000, .problem = "" };
        r->replica_id = strtoull(text, &end, 10);
        end++;
        r->closing_committed = *end == 'K';
        r->state = *end == 'O'   ? SEEN_OPENING
                   : *end == 'S' ? SEEN_STOPPED
                   : *end == 'U' ? SEEN_FULL
                   : *end == 'B' ? SEEN_FAULTY
                   : *end == 'D' ? SEEN_DAMAGED
                                 : SEEN_RUNNING;
        if (r->state == SEEN_FAULTY || r->state == SEEN_DAMAGED)
            r->problem = "00000000000000000003.log at 61";
    }
}

static inline void scene_has(struct scene *s, int32_t b, const char *text)
{
    scene_has_of(s, b, 1001, text);
}

/* Members live where the rows say, unknown ones on the broker of their number. */
static inline struct seen_group *scene_leads_of(struct scene *s, size_t partition, uint32_t term,
                                                const char *text)
{
    const struct wanted_partition *p = &s->partitions[partition];
    struct seen_group g = { .raft_group = p->raft_group,
                            .leader = { .term = term,
                                        .serving = true,
                                        .configuration_committed = true,
                                        .configuration_index = 9,
                                        .commit_index = 1000 } };
    for (char *end; *text != '\0'; text = end + strspn(end, "vs~ ")) {
        struct seen_member m = { .replica_id = strtoull(text, &end, 10) };
        m.node_id = (int32_t)m.replica_id;
        for (size_t i = 0; i < p->n; i++)
            if (p->replicas[i].replica_id == m.replica_id) m.node_id = p->replicas[i].broker;
        m.voter = *end == 'v';
        m.match_index = strcspn(end, "~") < strcspn(end, " ") ? 100 : 1000;
        g.leader.members[g.leader.members_n++] = m;
    }
    g.leader.replica_id = g.leader.members[0].replica_id;
    g.leader.node_id = g.leader.members[0].node_id;
    struct seen_broker *b = &s->seen_brokers[g.leader.node_id - 1];
    struct seen_group *to = &s->led[g.leader.node_id - 1][b->led_n++];
    *to = g;
    return to;
}

static inline struct seen_group *scene_leads(struct scene *s, uint32_t term, const char *text)
{
    return scene_leads_of(s, 0, term, text);
}

/* The controllers look at what ails, now and so much later; replace_after is ten minutes. */
static inline void scene_look(struct scene *s, uint64_t later_ms)
{
    s->ailments.replace_after_ms = 600000;
    ailments_look(&s->ailments, &s->wanted, &s->seen, s->now_ms);
    s->now_ms += later_ms;
    for (size_t i = 0; i < s->seen.brokers_n; i++)
        if (s->seen_brokers[i].connected) s->seen_brokers[i].heard_ms = s->now_ms;
    ailments_look(&s->ailments, &s->wanted, &s->seen, s->now_ms);
}

static inline void scene_away(struct scene *s, int32_t b)
{
    s->seen_brokers[b - 1].connected = false;
    s->seen_brokers[b - 1].heard_ms = s->now_ms - 12000;
}

/* ---- telling ---- */

static inline size_t scene_tell_members(const struct action *x, char *out, size_t size)
{
    size_t n = 0;
    for (size_t i = 0; i < x->members_n; i++)
        n += (size_t)snprintf(out + n, size - n, "%s%llu%s", i == 0 ? " [" : " ",
                              (unsigned long long)x->members[i].replica_id,
                              x->members[i].voter ? "" : "s");
    return x->members_n > 0 ? n + (size_t)snprintf(out + n, size - n, "]") : n;
}

static inline size_t scene_tell_action(const struct action *x, char *out, size_t size)
{
    size_t n = (size_t)snprintf(out, size, "%s", action_name(x->kind));
    unsigned long long id = x->replica_id;
    switch (x->kind) {
    case ACTION_START:
        n += (size_t)snprintf(out + n, size - n, " %llu@%d join=%s", id, (int)x->broker,
                              x->join ? "true" : "false");
        return n + scene_tell_members(x, out + n, size - n);
    case ACTION_REFOUND:
        n += (size_t)snprintf(out + n, size - n, " %llu@%d from %llu", id, (int)x->broker,
                              (unsigned long long)x->refound_from);
        return n + scene_tell_members(x, out + n, size - n);
    case ACTION_ADD_STANDBY:
    case ACTION_PROMOTE:
    case ACTION_REMOVE:
    case ACTION_TRANSFER:
        return n + (size_t)snprintf(out + n, size - n, " %llu at %d term=%u", id, (int)x->broker,
                                    x->term);
    case ACTION_CLOSE:
        return n + (size_t)snprintf(out + n, size - n, " p%d at %d term=%u", (int)x->partition,
                                    (int)x->broker, x->term);
    case ACTION_RECORD:
        if (x->set_founded) return n + (size_t)snprintf(out + n, size - n, " founded");
        return n + (size_t)snprintf(out + n, size - n, " %llu%s%s", id,
                                    x->set_created && !x->set_voter ? " created" : "",
                                    x->set_voter ? " voter" : "");
    case ACTION_FINISH_DELETE: return n;
    case ACTION_RAISE:
        for (size_t i = 0; i < x->placement.n; i++)
            n += (size_t)snprintf(out + n, size - n, " %d", (int)x->placement.brokers[i]);
        return n;
    case ACTION_ADOPT:
        for (size_t i = 0; i < x->members_n; i++)
            n += (size_t)snprintf(out + n, size - n, " %llu%s",
                                  (unsigned long long)x->members[i].replica_id,
                                  i < x->staying_n ? "" : "L");
        return n;
    case ACTION_REPLACE_BROKER:
        return n + (size_t)snprintf(out + n, size - n, " %d", (int)x->broker);
    case ACTION_STOP:
    case ACTION_ERASE:
    case ACTION_REPLACE_REPLICA:
    case ACTION_TOMBSTONE:
    case ACTION_ERASED:
    case ACTION_KINDS: break;
    }
    return n + (size_t)snprintf(out + n, size - n, " %llu@%d", id, (int)x->broker);
}

static inline size_t scene_plan(struct scene *s, struct action out[SCENE_ACTIONS])
{
    return reconcile_plan(&s->wanted, &s->seen, &s->attempts, s->now_ms, out, SCENE_ACTIONS);
}

static inline const char *scene_tell(struct scene *s, char *out, size_t size)
{
    struct action actions[SCENE_ACTIONS];
    size_t n = scene_plan(s, actions), at = 0;
    out[0] = '\0';
    for (size_t i = 0; i < n; i++) {
        if (i > 0) at += (size_t)snprintf(out + at, size - at, " | ");
        at += scene_tell_action(&actions[i], out + at, size - at);
    }
    return out;
}

/* Everything planned now was started and ended: with success (NULL) or an error. */
static inline void scene_do(struct scene *s, const char *error)
{
    struct action actions[SCENE_ACTIONS];
    size_t n = scene_plan(s, actions);
    for (size_t i = 0; i < n; i++) {
        attempts_started(&s->attempts, actions[i].key, actions[i].basis, s->now_ms);
        attempts_ended(&s->attempts, actions[i].key, error, s->now_ms);
    }
}

static inline void scene_explain(struct scene *s, size_t partition, struct verdict *out)
{
    reconcile_explain(&s->wanted, &s->partitions[partition], &s->seen, &s->attempts, s->now_ms,
                      out);
}

#endif
