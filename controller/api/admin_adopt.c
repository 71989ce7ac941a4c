/* flotilla topic adopt takes partitions back into the metadata that a recovery of the controllers has
 * missed. Their replicas still run and elect leaders, and the heartbeats say who their members are.
 *
 * 1. Check that every broker is connected, because a silent one may have further partitions.
 * 2. Find the leader of each partition of the topic id that the tables lack.
 * 3. Propose the leaders' members as the partitions' replicas.
 *
 * The operator gives the name, which is checked against the one that the brokers remember. Only the
 * metadata had the topic's settings, so it gets ones that delete nothing. */
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "controller/api/admin_command.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/missed_changes.h"

enum { SETTINGS_MAX = 16 };

struct adoption {
    struct admin_command *command;
    struct metadata_command_adopt_topic *topic;
    struct seen seen;
};

/* Like the steps below, this responds to the command if it returns false. */
static bool refuse_for_memory(struct adoption *x)
{
    admin_command_refuse(x->command, STATUS_NO_MEMORY, "the request exceeds its memory budget");
    return false;
}

static bool are_brokers_connected(struct adoption *x)
{
    struct admin_command *c = x->command;
    const struct wanted *w = reconciler_wanted(c->controller->reconciler);
    for (size_t i = 0; i < w->brokers_n && !c->q.is_forced; i++) {
        int32_t broker = w->brokers[i].place.node_id;
        if (sessions_is_alive(c->controller->sessions, broker)) continue;
        admin_command_refuse(c, STATUS_UNREACHABLE,
                             "Broker %d is not connected, and may have partitions of the topic. "
                             "Start it, or add --force.",
                             broker);
        return false;
    }
    return true;
}

static void add_setting(struct config_entry_array *to, const char *name, const char *value)
{
    to->at[to->n].name = slice_of_text(name);
    to->at[to->n++].value = slice_of_text(value);
}

static bool describe_new_topic(struct adoption *x)
{
    struct admin_command *c = x->command;
    enum internal_topic internal = internal_topic_of(c->q.topic_id);
    struct config_entry_array *configs = &x->topic->configs;
    const char *name, *value;
    if (is_staging_topic(c->q.topic_id)) {
        admin_command_refuse(c, STATUS_INVALID,
                             "A staging topic cannot be adopted, because its target is not known.");
        return false;
    }
    if (internal != internal_topic_named(c->q.topic)) {
        admin_command_refuse(c, STATUS_INVALID, "That is the id of %s.",
                             internal != INTERNAL_TOPIC_NONE ? internal_topic_name(internal)
                                                             : "a topic that is not internal");
        return false;
    }
    if (!config_entry_array_init(configs, c->arena, SETTINGS_MAX)) return refuse_for_memory(x);
    configs->n = 0;
    x->topic->is_internal = internal != INTERNAL_TOPIC_NONE;
    if (!x->topic->is_internal) {
        add_setting(configs, "cleanup.policy", "delete");
        add_setting(configs, "retention.ms", "-1");
        add_setting(configs, "retention.bytes", "-1");
    }
    while (x->topic->is_internal && configs->n < SETTINGS_MAX &&
           internal_topic_setting(internal, configs->n, &name, &value))
        add_setting(configs, name, value);
    return true;
}

/* An adoption cannot be undone. A topic needs another name if its own has been taken since. */
static bool is_name_right(struct admin_command *c)
{
    const struct orphan *renamed = NULL, *namesake = NULL;
    char id[UUID_TEXT_SIZE];
    for (const struct orphan *o = NULL;
         (o = missed_changes_next(c->controller->reconciler, o)) != NULL;) {
        bool has_id = uuid_equal(o->replica.topic_id, c->q.topic_id);
        bool has_name = slice_equal_text(c->q.topic, o->topic);
        if (has_id && has_name) return true;
        if (has_id && o->topic[0] != '\0') renamed = o;
        if (has_name) namesake = o;
    }
    if (namesake != NULL) {
        uuid_to_text(namesake->replica.topic_id, id);
        admin_command_refuse(c, STATUS_CONFLICT,
                             "'%s' is the name of another missed topic, whose id is %s.",
                             namesake->topic, id);
        return false;
    }
    if (renamed == NULL || c->q.is_forced) return true;
    admin_command_refuse(
        c, STATUS_CONFLICT,
        "That is the id of topic '%s'. To adopt it under another name, add --force.",
        renamed->topic);
    return false;
}

static bool describe_topic(struct adoption *x)
{
    struct admin_command *c = x->command;
    struct topic_row row;
    enum status s = query_topic_by_id(metadata_group_store(c->controller->metadata), c->arena,
                                      c->q.topic_id, &row);
    if (s == STATUS_NOT_FOUND) return describe_new_topic(x) && is_name_right(c);
    if (s != STATUS_OK) return refuse_for_memory(x);
    x->topic->partitions_before = row.partitions;
    if (slice_equal_text(c->q.topic, row.name)) return true;
    admin_command_refuse(c, STATUS_CONFLICT, "That is the id of topic '%s'.", row.name);
    return false;
}

static bool is_orphan(const struct adoption *x, const struct seen_replica *r)
{
    return uuid_equal(r->topic_id, x->topic->topic_id) &&
           r->partition >= x->topic->partitions_before && r->partition < LIMIT_PARTITIONS_PER_TOPIC;
}

/* Fills leaders[partition], and returns the number of partitions that the topic will have. */
static int32_t find_leaders(const struct adoption *x, const struct seen_group **leaders)
{
    int32_t partitions = x->topic->partitions_before;
    for (const struct seen_broker *b = x->seen.brokers; b < x->seen.brokers + x->seen.brokers_n;
         b++) {
        for (size_t i = 0; i < b->replicas_n; i++) {
            const struct seen_replica *r = &b->replicas[i];
            if (!is_orphan(x, r)) continue;
            if (r->partition >= partitions) partitions = r->partition + 1;
            const struct seen_group *g = b->connected ? seen_group_find(b, r->raft_group) : NULL;
            const struct seen_group **best = &leaders[r->partition];
            if (g != NULL && (*best == NULL || g->leader.term > (*best)->leader.term)) *best = g;
        }
    }
    return partitions;
}

static bool describe_partition(struct adoption *x, int32_t partition, const struct seen_group *g)
{
    struct metadata_command_adopted_partition *to =
        &x->topic->partitions.at[partition - x->topic->partitions_before];
    if (g == NULL || !g->leader.serving || !g->leader.configuration_committed) {
        admin_command_refuse(x->command, STATUS_UNREACHABLE,
                             "Partition %d has no leader. Start the brokers that have its "
                             "replicas, and try again.",
                             partition);
        return false;
    }
    to->raft_group = g->raft_group;
    if (!metadata_command_adopted_member_array_init(&to->members, x->command->arena,
                                                    (uint32_t)g->leader.members_n))
        return refuse_for_memory(x);
    /* The leader comes first, so that it becomes the preferred replica. */
    size_t first = 0;
    for (size_t i = 0; i < g->leader.members_n; i++)
        if (g->leader.members[i].replica_id == g->leader.replica_id) first = i;
    for (size_t i = 0; i < g->leader.members_n; i++) {
        const struct seen_member *m = &g->leader.members[(first + i) % g->leader.members_n];
        to->members.at[i].broker_id = m->node_id;
        to->members.at[i].replica_id = m->replica_id;
        to->members.at[i].is_voter = m->voter;
    }
    return true;
}

static bool describe_partitions(struct adoption *x)
{
    struct admin_command *c = x->command;
    const struct seen_group **leaders =
        (const struct seen_group **)arena_array(c->arena, LIMIT_PARTITIONS_PER_TOPIC,
                                                sizeof(const struct seen_group *));
    if (leaders == NULL) return refuse_for_memory(x);
    sessions_seen(c->controller->sessions, &x->seen);
    int32_t before = x->topic->partitions_before, after = find_leaders(x, leaders);
    if (after == before && before > 0 && c->q.succeeds_if_done) {
        admin_command_done(c, "the metadata has all of its partitions. Nothing was changed");
        return false;
    }
    if (after == before) {
        admin_command_refuse(c, STATUS_NOT_FOUND,
                             "No broker has an unknown partition with that topic id.");
        return false;
    }
    if (!metadata_command_adopted_partition_array_init(&x->topic->partitions, c->arena,
                                                       (uint32_t)(after - before)))
        return refuse_for_memory(x);
    for (int32_t partition = before; partition < after; partition++)
        if (!describe_partition(x, partition, leaders[partition])) return false;
    return true;
}

void admin_topic_adopt(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_ADOPT_TOPIC };
    struct adoption x = { .command = c, .topic = &m.adopt_topic };
    if (c->q.topic.n == 0 || uuid_is_zero(c->q.topic_id)) {
        admin_command_refuse(c, STATUS_INVALID, "Adopting a topic needs its id and its name.");
        return;
    }
    metadata_command_adopt_topic_init(x.topic);
    x.topic->topic_id = c->q.topic_id;
    x.topic->name = c->q.topic;
    x.topic->created_ms = env_wall_ms(c->controller->env);
    if (!are_brokers_connected(&x) || !describe_topic(&x) || !describe_partitions(&x)) return;
    bool needs_settings = x.topic->partitions_before == 0 && !x.topic->is_internal;
    admin_command_propose(
        c, &m,
        arena_printf(c->arena, "partitions adopted with their records: %u.%s",
                     x.topic->partitions.n,
                     needs_settings ? " Its settings were lost, and it keeps all records until you "
                                      "set them again with `flotilla topic config`."
                                    : ""));
}
