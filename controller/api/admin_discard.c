/* flotilla topic discard marks the replicas of a topic that no table has for deletion.
 *
 * The controllers never do that by themselves. After their recovery, the remnant of a deleted topic
 * looks the same as the last copy of a topic that they have missed. */
#include "controller/api/admin_command.h"
#include "controller/reconcile/missed_changes.h"

enum { DISCARDED_AT_ONCE_MAX = 10000 };

static int32_t first_absent_broker(struct controller *c)
{
    const struct wanted *w = reconciler_wanted(c->reconciler);
    for (size_t i = 0; i < w->brokers_n; i++)
        if (w->brokers[i].held || !sessions_is_alive(c->sessions, w->brokers[i].place.node_id))
            return w->brokers[i].place.node_id;
    return -1;
}

static enum status collect(struct admin_command *c, struct metadata_command_discard_replicas *out,
                           struct err *err)
{
    struct reconciler *r = c->controller->reconciler;
    metadata_command_discard_replicas_init(out);
    out->topic_id = c->q.topic_id;
    out->replicas.at = arena_array(c->arena, DISCARDED_AT_ONCE_MAX, sizeof *out->replicas.at);
    if (out->replicas.at == NULL) {
        err_set(err, "the request exceeds its memory budget");
        return STATUS_NO_MEMORY;
    }
    for (const struct orphan *o = NULL; (o = missed_changes_next_leftover(r, o)) != NULL;) {
        if (!uuid_equal(o->replica.topic_id, c->q.topic_id)) continue;
        if (!c->q.is_forced && !o->is_closing && missed_changes_is_adoptable(r, o)) {
            err_set(err, "Partition %d has a leader. Run flotilla topic adopt, or add --force.",
                    o->replica.partition);
            return STATUS_CONFLICT;
        }
        if (out->replicas.n == DISCARDED_AT_ONCE_MAX) continue;
        out->replicas.at[out->replicas.n++] =
            (struct metadata_command_discarded_replica){ .raft_group = o->replica.raft_group,
                                                         .replica_id = o->replica.replica_id,
                                                         .partition = o->replica.partition,
                                                         .broker_id = o->view.node_id };
    }
    if (out->replicas.n > 0) return STATUS_OK;
    err_set(err, "No broker has a leftover replica with that topic id.");
    return STATUS_NOT_FOUND;
}

void admin_topic_discard(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_DISCARD_REPLICAS };
    struct err err = { { 0 } };
    int32_t absent = first_absent_broker(c->controller);
    enum status s = collect(c, &m.discard_replicas, &err);
    if (s != STATUS_OK)
        admin_command_refuse(c, s, "%s", err.text);
    else if (absent >= 0 && !c->q.is_forced)
        admin_command_refuse(
            c, STATUS_CONFLICT,
            "Broker %d is not active, and may have the replicas that an adoption needs. "
            "Start it, or add --force.",
            absent);
    else
        admin_command_propose(c, &m,
                              arena_printf(c->arena, "leftover replicas that are being erased: %u",
                                           m.discard_replicas.replicas.n));
}
