#include "controller/restore/restore_commands.h"

#include "common/base/assert.h"
#include "controller/state/remote_purges.h"
#include "controller/state/restore_plan.h"
#include "proto/gen/access_tables.h"

enum { ROWS_PER_COMMAND = 256 };

struct making {
    const struct restore_source *source;
    const struct access_tables *access;
    const struct restore_target *target;
    size_t *row; /* the next one of the table */
    struct arena *arena;
    struct metadata_command *out;
    struct err *why;
    struct restore_schemas_cursor *schemas;
};

/* Each of these returns COMPLETE when its table has no more rows. */

static enum restore_next next_cluster_configs(const struct making *m)
{
    if ((*m->row)++ > 0 || m->source->cluster_configs.n == 0) return RESTORE_COMPLETE;
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_SET_CLUSTER_CONFIGS };
    m->out->set_cluster_configs.configs = m->source->cluster_configs;
    m->out->set_cluster_configs.is_restored = true;
    return RESTORE_COMMAND;
}

static enum restore_next next_group_configs(const struct making *m)
{
    if (*m->row == m->source->group_configs.n) return RESTORE_COMPLETE;
    const struct cluster_image_group *g = &m->source->group_configs.at[(*m->row)++];
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_SET_GROUP_CONFIGS };
    m->out->set_group_configs.group_id = g->group_id;
    m->out->set_group_configs.configs = g->configs;
    return RESTORE_COMMAND;
}

static void add_keys_of(const struct making *m, struct slice user,
                        struct stored_access_key_array *out)
{
    struct stored_access_key_array keys = access_keys_of(m->source->access, user);
    for (uint32_t i = 0; i < keys.n && i < LIMIT_ACCESS_KEYS_PER_USER; i++)
        if (access_find_key(store_access(m->target->store), keys.at[i].key_id) == NULL)
            out->at[out->n++] = keys.at[i];
}

/* A user that exists here keeps its password and access keys. Those of one user share a command. */
static enum restore_next next_users(const struct making *m)
{
    const struct stored_credential_array *all = &m->access->credentials;
    struct stored_credential_array rows = { .at = arena_array(m->arena, ROWS_PER_COMMAND + 1,
                                                              sizeof *rows.at) };
    struct stored_access_key_array keys = {
        .at = arena_array(m->arena, (size_t)ROWS_PER_COMMAND * LIMIT_ACCESS_KEYS_PER_USER,
                          sizeof *keys.at)
    };
    for (; *m->row < all->n; ++*m->row) {
        const struct stored_credential *row = &all->at[*m->row];
        bool is_next_user = *m->row == 0 || !slice_equal(row->user, row[-1].user);
        if (rows.n >= ROWS_PER_COMMAND && is_next_user) break;
        if (access_has_user(store_access(m->target->store), row->user)) continue;
        rows.at[rows.n++] = *row;
        if (is_next_user) add_keys_of(m, row->user, &keys);
    }
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_ALTER_CREDENTIALS };
    m->out->alter_credentials.secret = m->access->secret;
    m->out->alter_credentials.upsertions = rows;
    m->out->alter_credentials.key_creations = keys;
    return rows.n > 0 ? RESTORE_COMMAND : RESTORE_COMPLETE;
}

/* Mirrors are not restored, so the rows that they copied become ordinary ones. */
static enum restore_next next_acls(const struct making *m)
{
    struct stored_acl_array rows = { .at =
                                         arena_array(m->arena, ROWS_PER_COMMAND, sizeof *rows.at) };
    for (; *m->row < m->access->acls.n && rows.n < ROWS_PER_COMMAND; rows.n++) {
        rows.at[rows.n] = m->access->acls.at[(*m->row)++];
        rows.at[rows.n].mirror = slice_of_text("");
    }
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_ALTER_ACLS };
    m->out->alter_acls.creations = rows;
    return rows.n > 0 ? RESTORE_COMMAND : RESTORE_COMPLETE;
}

static enum restore_next next_quotas(const struct making *m)
{
    struct stored_quota_array rows = { .at = arena_array(m->arena, ROWS_PER_COMMAND,
                                                         sizeof *rows.at) };
    for (; *m->row < m->access->quotas.n && rows.n < ROWS_PER_COMMAND; rows.n++) {
        rows.at[rows.n] = m->access->quotas.at[(*m->row)++];
        rows.at[rows.n].mirror = slice_of_text("");
    }
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_ALTER_QUOTAS };
    m->out->alter_quotas.upsertions = rows;
    return rows.n > 0 ? RESTORE_COMMAND : RESTORE_COMPLETE;
}

static enum restore_next next_revocation(const struct making *m)
{
    if (*m->row == m->access->revocations.n) return RESTORE_COMPLETE;
    const struct stored_revocation *row = &m->access->revocations.at[(*m->row)++];
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_REVOKE_CERTIFICATE };
    m->out->revoke_certificate.fingerprint = row->fingerprint;
    m->out->revoke_certificate.note = row->note;
    m->out->revoke_certificate.revoked_ms = row->revoked_ms;
    return RESTORE_COMMAND;
}

static enum restore_next next_schema_id(const struct making *m)
{
    if ((*m->row)++ > 0) return RESTORE_COMPLETE;
    *m->out = (struct metadata_command){
        .kind = METADATA_COMMAND_CHANGE_SCHEMAS,
        .change_schemas = { .origin = SCHEMA_CHANGE_ORIGIN_RESTORE,
                            .id_floor = m->source->next_schema_id },
    };
    return RESTORE_COMMAND;
}

static enum restore_next next_schemas(const struct making *m)
{
    m->out->kind = METADATA_COMMAND_CHANGE_SCHEMAS;
    bool has_more =
        m->source->schemas != NULL &&
        restore_schemas_next(m->source->schemas, m->schemas, m->arena, &m->out->change_schemas);
    return has_more ? RESTORE_COMMAND : RESTORE_COMPLETE;
}

/* The backup may have no compatibility level, and another default than this cluster. */
static enum restore_next next_registry_settings(const struct making *m)
{
    if ((*m->row)++ > 0) return RESTORE_COMPLETE;
    struct stored_subject *row = arena_alloc(m->arena, sizeof *row);
    ASSERT(row != NULL);
    *row = m->source->registry_settings;
    *m->out = (struct metadata_command){
        .kind = METADATA_COMMAND_CHANGE_SCHEMAS,
        .change_schemas = { .origin = SCHEMA_CHANGE_ORIGIN_RESTORE,
                            .subjects = { .at = row, .n = 1 } },
    };
    return RESTORE_COMMAND;
}

bool restore_can_place(const struct source_topic *t, const struct restore_target *target,
                       struct err *why)
{
    int wish = t->row.replication_wish;
    if (t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_DELETED) return true;
    if (placement_check(1, wish, placement_usable(target->brokers, target->brokers_n), why) ==
            PLACEMENT_OK &&
        placement_has_majority(target->brokers, target->brokers_n, wish, why))
        return true;
    err_wrap(why, "topic %s", t->row.name);
    return false;
}

struct command_placement_array restore_place(const struct restore_target *target,
                                             struct arena *arena, const struct topic_row *row)
{
    struct command_placement_array places;
    int replication = placement_replication(row->replication_wish,
                                            placement_usable(target->brokers, target->brokers_n));
    bool fits = command_placement_array_init(&places, arena, (uint32_t)row->partitions);
    ASSERT(fits);
    placement_begin_topic(target->brokers, target->brokers_n);
    for (uint32_t i = 0; i < places.n; i++) {
        struct placement *p = arena_alloc(arena, sizeof *p);
        placement_choose(target->brokers, target->brokers_n, replication, p);
        places.at[i].brokers = (struct int32_array){ .at = p->brokers, .n = (uint32_t)p->n };
    }
    return places;
}

/* Only __consumer_offsets can have its name taken: a client may have caused its creation here. The
 * creation of a topic whose namesake is still being deleted is rejected, and repeated. */
static bool is_still_to_create(const struct making *m, const struct source_topic *t)
{
    struct topic_row here;
    return t->summary.kind != RESTORE_CLUSTER_TOPIC_KIND_DELETED &&
           (query_topic_by_name(m->target->store, m->arena, t->summary.name, &here) != STATUS_OK ||
            here.state != TOPIC_ACTIVE);
}

/* A group whose offsets are lost holds no record, so a queue would delete its jobs as soon as the other
 * groups have finished them. An empty cleanup policy keeps them until the operator has reset it. */
static struct config_entry_array configs_of(const struct making *m, const struct source_topic *t)
{
    if (!t->follows_share_groups ||
        restore_plan_of(m->target->store, m->arena).cluster.lost_offsets_backups.n == 0)
        return t->configs;
    const struct config_entry policy = { .name = slice_of_text("cleanup.policy"),
                                         .value = slice_of_text("") };
    struct config_entry_array configs = { 0 };
    configs.at = arena_array(m->arena, t->configs.n + 1, sizeof *configs.at);
    configs.at[configs.n++] = policy;
    for (uint32_t i = 0; i < t->configs.n; i++)
        if (!slice_equal(t->configs.at[i].name, policy.name))
            configs.at[configs.n++] = t->configs.at[i];
    return configs;
}

static enum restore_next next_topic(const struct making *m)
{
    const struct restore_source *s = m->source;
    while (*m->row < s->topics_n && !is_still_to_create(m, &s->topics[*m->row])) ++*m->row;
    if (*m->row == s->topics_n) return RESTORE_COMPLETE;
    const struct source_topic *t = &s->topics[*m->row];
    if (!restore_can_place(t, m->target, m->why)) return RESTORE_BLOCKED;
    ++*m->row;
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_CREATE_TOPIC };
    struct metadata_command_create_topic *x = &m->out->create_topic;
    metadata_command_create_topic_init(x);
    x->topic_id = t->row.topic_id;
    x->name = t->summary.name;
    x->created_ms = t->row.created_ms;
    x->is_internal = t->row.is_internal;
    x->replication_wish = t->row.replication_wish;
    x->configs = configs_of(m, t);
    x->partitions = restore_place(m->target, m->arena, &t->row);
    x->is_restored = true;
    return RESTORE_COMMAND;
}

/* The lost cluster may not have finished these. They leave room in the table, which rejects commands
 * when it is full. */
static enum restore_next next_purge(const struct making *m)
{
    if (*m->row == m->source->deleted_topics.n || *m->row == REMOTE_PURGES_MAX / 2)
        return RESTORE_COMPLETE;
    const struct deleted_source_topic *t = &m->source->deleted_topics.at[(*m->row)++];
    *m->out = (struct metadata_command){ .kind = METADATA_COMMAND_SET_REMOTE_PURGE };
    m->out->set_remote_purge.topic_id = t->topic_id;
    if (store_feature_level(m->target->store) >= FEATURE_LEVEL_8) {
        m->out->set_remote_purge.is_restored = true;
        m->out->set_remote_purge.kept = t->kept;
    }
    return RESTORE_COMMAND;
}

enum restore_next restore_next_command(const struct restore_source *source,
                                       const struct restore_target *target,
                                       struct restore_cursor *cursor, struct arena *arena,
                                       struct metadata_command *out, struct err *why)
{
    static enum restore_next (*const tables[])(const struct making *m) = {
        next_cluster_configs,
        next_group_configs,
        next_users,
        next_acls,
        next_quotas,
        next_revocation,
        next_schema_id,
        next_schemas,
        next_registry_settings,
        next_topic,
        next_purge,
    };
    const struct making m = {
        source, access_rows(source->access), target, &cursor->row, arena, out, why, &cursor->schemas
    };
    for (; cursor->table < sizeof tables / sizeof *tables; cursor->table++, cursor->row = 0) {
        enum restore_next next = tables[cursor->table](&m);
        if (next != RESTORE_COMPLETE) return next;
    }
    return RESTORE_COMPLETE;
}
