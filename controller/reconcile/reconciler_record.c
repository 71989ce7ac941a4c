/* What was seen becomes a command of the metadata group: several of a kind in one entry.
 * 1 record_start   encode, propose               not leading, busy: the attempts fail and back off
 * 2 on_recorded    applied                       rejected: as failed, compared again */
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/reconcile/reconciler_private.h"

enum { RECORD_MAX = 256 }; /* actions in one command */

struct record {
    struct reconciler *reconciler;
    struct command_op op;
    struct list node;
    enum action_kind kind;
    size_t n;
    struct attempt_key keys[RECORD_MAX];
    struct err news; /* to be said if it is done; "": nothing */
};

static void on_recorded(struct command_op *op, enum status result);

bool record_is_command(enum action_kind kind)
{
    return kind >= ACTION_RECORD && kind < ACTION_KINDS;
}

/* Whether one command can say it of many. */
static bool is_plural(enum action_kind kind)
{
    return kind == ACTION_RECORD || kind == ACTION_TOMBSTONE || kind == ACTION_ERASED;
}

static size_t same_kind(const struct action *actions, size_t n)
{
    size_t same = 1;
    size_t max = is_plural(actions[0].kind) ? RECORD_MAX : 1;
    while (same < n && same < max && actions[same].kind == actions[0].kind) same++;
    return same;
}

/* ---- the commands ---- */

static void fill_recorded(const struct action *actions, size_t n,
                          struct metadata_command_recorded out[RECORD_MAX],
                          struct metadata_command *c)
{
    c->kind = METADATA_COMMAND_RECORD_REPLICAS;
    metadata_command_record_replicas_init(&c->record_replicas);
    for (size_t i = 0; i < n; i++)
        out[i] = (struct metadata_command_recorded){ .raft_group = actions[i].raft_group,
                                                     .replica_id = actions[i].replica_id,
                                                     .set_created = actions[i].set_created,
                                                     .set_voter = actions[i].set_voter,
                                                     .set_founded = actions[i].set_founded };
    c->record_replicas.replicas.at = out;
    c->record_replicas.replicas.n = (uint32_t)n;
}

static void fill_replicas(const struct action *actions, size_t n,
                          struct command_replica out[RECORD_MAX],
                          struct command_replica_array *array)
{
    for (size_t i = 0; i < n; i++)
        out[i] = (struct command_replica){ .raft_group = actions[i].raft_group,
                                           .replica_id = actions[i].replica_id };
    *array = (struct command_replica_array){ .at = out, .n = (uint32_t)n };
}

static void fill_raise(const struct action *a, int32_t brokers[LIMIT_REPLICATION],
                       struct metadata_command *c)
{
    c->kind = METADATA_COMMAND_ASSIGN_PARTITION;
    metadata_command_assign_partition_init(&c->assign_partition);
    c->assign_partition.topic_id = a->topic_id;
    c->assign_partition.partition = a->partition;
    c->assign_partition.replication_wish = REPLICATION_WISH;
    c->assign_partition.is_raise = true;
    for (size_t i = 0; i < a->placement.n; i++) brokers[i] = a->placement.brokers[i];
    c->assign_partition.brokers =
        (struct int32_array){ .at = brokers, .n = (uint32_t)a->placement.n };
}

static void fill_adopt(const struct action *a,
                       struct metadata_command_adopted_replica out[PLAN_REPLICAS_MAX],
                       struct metadata_command *c)
{
    c->kind = METADATA_COMMAND_ADOPT_REPLICAS;
    metadata_command_adopt_replicas_init(&c->adopt_replicas);
    for (size_t i = 0; i < a->members_n; i++)
        out[i] = (struct metadata_command_adopted_replica){ .broker_id = a->members[i].broker,
                                                            .replica_id = a->members[i].replica_id,
                                                            .is_voter = a->members[i].voter,
                                                            .is_leaving = i >= a->staying_n };
    c->adopt_replicas.raft_group = a->raft_group;
    c->adopt_replicas.replicas.at = out;
    c->adopt_replicas.replicas.n = (uint32_t)a->members_n;
}

/* Only the folder that was seen: not one that came meanwhile. */
static void fill_replace_broker(const struct reconciler *r, const struct action *a,
                                struct metadata_command *c)
{
    const struct broker_row *row = reconciler_broker(r, a->broker);
    c->kind = METADATA_COMMAND_REPLACE_BROKER;
    metadata_command_replace_broker_init(&c->replace_broker);
    c->replace_broker.node_id = a->broker;
    if (row != NULL) c->replace_broker.folder_id = row->folder_offered;
}

/* Nobody has asked for it: so it is said. */
static void word_replacement(const struct action *a, struct err *news)
{
    if (a->kind == ACTION_REPLACE_REPLICA)
        err_set(
            news,
            "replacing replica automatically partition=%s-%d broker=%d replica=%llu reason=\"%s\"",
            a->topic, a->partition, a->broker, (unsigned long long)a->replica_id, a->why);
    else if (a->kind == ACTION_ADOPT)
        err_set(news, "adopted replicas that a recovery had missed partition=%s-%d reported_by=%d",
                a->topic, a->partition, a->broker);
    else if (a->kind == ACTION_REPLACE_BROKER)
        err_set(
            news,
            "replacing all replicas of a broker whose old data directory has not returned broker=%d",
            a->broker);
}

struct metadata_command_finish_delete reconciler_finish_delete(const struct reconciler *r,
                                                               struct uuid topic_id)
{
    struct metadata_command_finish_delete c;
    metadata_command_finish_delete_init(&c);
    c.topic_id = topic_id;
    c.highest_term = sessions_highest_term(r->opts.sessions);
    c.has_bucket = r->opts.node->bucket != NULL;
    if (store_feature_level(metadata_group_store(r->opts.metadata)) >= FEATURE_LEVEL_8)
        c.deleted_ms = env_wall_ms(r->opts.node->env);
    return c;
}

static void propose(struct record *x, const struct action *actions, size_t n)
{
    struct metadata_command c;
    struct metadata_command_recorded recorded[RECORD_MAX];
    struct command_replica replicas[RECORD_MAX];
    struct metadata_command_adopted_replica adopted[PLAN_REPLICAS_MAX];
    int32_t brokers[LIMIT_REPLICATION];
    switch (actions[0].kind) {
    case ACTION_RECORD: fill_recorded(actions, n, recorded, &c); break;
    case ACTION_TOMBSTONE:
        c.kind = METADATA_COMMAND_TOMBSTONE_REPLICAS;
        fill_replicas(actions, n, replicas, &c.tombstone_replicas.replicas);
        break;
    case ACTION_ERASED:
        c.kind = METADATA_COMMAND_ERASED_REPLICAS;
        fill_replicas(actions, n, replicas, &c.erased_replicas.replicas);
        break;
    case ACTION_REPLACE_REPLICA:
        c.kind = METADATA_COMMAND_REPLACE_REPLICA;
        metadata_command_replace_replica_init(&c.replace_replica);
        c.replace_replica.raft_group = actions[0].raft_group;
        c.replace_replica.replica_id = actions[0].replica_id;
        c.replace_replica.broker_id = actions[0].broker;
        break;
    case ACTION_REPLACE_BROKER: fill_replace_broker(x->reconciler, &actions[0], &c); break;
    case ACTION_FINISH_DELETE:
        c.kind = METADATA_COMMAND_FINISH_DELETE;
        c.finish_delete = reconciler_finish_delete(x->reconciler, actions[0].topic_id);
        break;
    case ACTION_RAISE: fill_raise(&actions[0], brokers, &c); break;
    case ACTION_ADOPT: fill_adopt(&actions[0], adopted, &c); break;
    default: UNREACHABLE(); /* record_is_command */
    }
    command_start(x->reconciler->opts.metadata, &x->op, &c);
}

/* ---- life ---- */

size_t record_start(struct reconciler *r, const struct action *actions, size_t n)
{
    struct record *x = calloc(1, sizeof *x);
    ASSERT(x != NULL);
    x->reconciler = r;
    x->op.cb = on_recorded;
    x->kind = actions[0].kind;
    x->n = same_kind(actions, n);
    list_init(&x->node);
    list_push_back(&r->records, &x->node);
    r->records_n++;
    for (size_t i = 0; i < x->n; i++) {
        x->keys[i] = actions[i].key;
        attempts_started(&r->attempts, actions[i].key, actions[i].basis, reconciler_now_ms(r));
    }
    word_replacement(&actions[0], &x->news);
    propose(x, actions, x->n);
    return x->n;
}

static void record_free(struct record *x)
{
    list_remove(&x->node);
    x->reconciler->records_n--;
    free(x);
}

static void on_recorded(struct command_op *op, enum status result)
{
    struct record *x = CONTAINER_OF(op, struct record, op);
    struct reconciler *r = x->reconciler;
    const char *error = NULL;
    if (result != STATUS_OK)
        error = status_text(result);
    else if (op->applied.status != STATUS_OK)
        error = op->applied.text;
    /* Leadership is handed over in normal operation, and the next leader plans again. */
    bool is_routine = result == STATUS_NOT_LEADER || result == STATUS_LEADERSHIP_LOST;
    if (error != NULL)
        trace_line(r->opts.env->trace, is_routine ? TRACE_INFO : TRACE_WARN,
                   "metadata command failed, will retry if still needed action=%s error=\"%s\"",
                   action_name(x->kind), error);
    else if (x->news.text[0] != '\0')
        TRACE_INFO(r->opts.env->trace, "%s", x->news.text);
    for (size_t i = 0; i < x->n; i++) reconciler_ended(r, x->keys[i], error);
    record_free(x);
}

void records_forget(struct reconciler *r)
{
    LIST_FOR_EACH_SAFE(it, &r->records)
    {
        struct record *x = LIST_ENTRY(it, struct record, node);
        command_forget(&x->op);
        record_free(x);
    }
}
