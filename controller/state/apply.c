#include "controller/state/apply.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "controller/state/access_deltas.h"
#include "controller/state/apply_mirrors.h"
#include "controller/state/apply_operations.h"
#include "controller/state/apply_schemas.h"
#include "controller/state/applying.h"
#include "controller/state/group_configs.h"
#include "controller/state/remote_purges.h"
#include "controller/state/restore_state.h"

void reject(struct applying *a, enum status status, enum kafka_error code, const char *format, ...)
{
    if (is_rejected(a)) return;
    a->out->status = status;
    a->out->kafka_error = (int16_t)code;
    va_list args;
    va_start(args, format);
    vsnprintf(a->out->text, sizeof a->out->text, format, args);
    va_end(args);
}

/* ---- one command ---- */

static void dispatch(struct applying *a, const struct metadata_command *c)
{
    switch (c->kind) {
    case METADATA_COMMAND_FOUND: apply_found(a, &c->found); return;
    case METADATA_COMMAND_CREATE_TOPIC: apply_create_topic(a, &c->create_topic); return;
    case METADATA_COMMAND_ADOPT_TOPIC: apply_adopt_topic(a, &c->adopt_topic); return;
    case METADATA_COMMAND_ADOPT_REPLICAS: apply_adopt_replicas(a, &c->adopt_replicas); return;
    case METADATA_COMMAND_DISCARD_REPLICAS: apply_discard_replicas(a, &c->discard_replicas); return;
    case METADATA_COMMAND_DELETE_TOPIC: apply_delete_topic(a, &c->delete_topic); return;
    case METADATA_COMMAND_UNDELETE_TOPIC: apply_undelete_topic(a, &c->undelete_topic); return;
    case METADATA_COMMAND_FINISH_DELETE: apply_finish_delete(a, &c->finish_delete); return;
    case METADATA_COMMAND_CREATE_PARTITIONS:
        apply_create_partitions(a, &c->create_partitions);
        return;
    case METADATA_COMMAND_SET_TOPIC_CONFIGS:
        apply_set_topic_configs(a, &c->set_topic_configs);
        return;
    case METADATA_COMMAND_SET_CLUSTER_CONFIGS:
        apply_set_cluster_configs(a, &c->set_cluster_configs);
        return;
    case METADATA_COMMAND_SET_GROUP_CONFIGS:
        apply_set_group_configs(a, &c->set_group_configs);
        return;
    case METADATA_COMMAND_REGISTER_BROKER: apply_register_broker(a, &c->register_broker); return;
    case METADATA_COMMAND_REPLACE_BROKER: apply_replace_broker(a, &c->replace_broker); return;
    case METADATA_COMMAND_REMOVE_BROKER: apply_remove_broker(a, &c->remove_broker); return;
    case METADATA_COMMAND_ASSIGN_PARTITION: apply_assign_partition(a, &c->assign_partition); return;
    case METADATA_COMMAND_START_OPERATION: apply_start_operation(a, &c->start_operation); return;
    case METADATA_COMMAND_END_OPERATION: apply_end_operation(a, &c->end_operation); return;
    case METADATA_COMMAND_MOVE_PARTITIONS: apply_move_partitions(a, &c->move_partitions); return;
    case METADATA_COMMAND_CANCEL_REASSIGNMENTS:
        apply_cancel_reassignments(a, &c->cancel_reassignments);
        return;
    case METADATA_COMMAND_RECORD_REPLICAS: apply_record_replicas(a, &c->record_replicas); return;
    case METADATA_COMMAND_REPLACE_REPLICA: apply_replace_replica(a, &c->replace_replica); return;
    case METADATA_COMMAND_TOMBSTONE_REPLICAS:
        apply_tombstone_replicas(a, &c->tombstone_replicas);
        return;
    case METADATA_COMMAND_ERASED_REPLICAS: apply_erased_replicas(a, &c->erased_replicas); return;
    case METADATA_COMMAND_RECOVER_PARTITION:
        apply_recover_partition(a, &c->recover_partition);
        return;
    case METADATA_COMMAND_ALLOCATE_PRODUCER_IDS:
        apply_allocate_producer_ids(a, &c->allocate_producer_ids);
        return;
    case METADATA_COMMAND_ADD_CONTROLLER: apply_add_controller(a, &c->add_controller); return;
    case METADATA_COMMAND_REMOVE_CONTROLLER:
        apply_remove_controller(a, &c->remove_controller);
        return;
    case METADATA_COMMAND_RECORD_CONTROLLERS:
        apply_record_controllers(a, &c->record_controllers);
        return;
    case METADATA_COMMAND_ALTER_CREDENTIALS:
        apply_alter_credentials(a, &c->alter_credentials);
        return;
    case METADATA_COMMAND_ALTER_ACLS: apply_alter_acls(a, &c->alter_acls); return;
    case METADATA_COMMAND_ALTER_QUOTAS: apply_alter_quotas(a, &c->alter_quotas); return;
    case METADATA_COMMAND_REVOKE_CERTIFICATE:
        apply_revoke_certificate(a, &c->revoke_certificate);
        return;
    case METADATA_COMMAND_SET_REMOTE_PURGE: apply_set_remote_purge(a, &c->set_remote_purge); return;
    case METADATA_COMMAND_CREATE_MIRROR: apply_create_mirror(a, &c->create_mirror); return;
    case METADATA_COMMAND_UPDATE_MIRROR: apply_update_mirror(a, &c->update_mirror); return;
    case METADATA_COMMAND_STEER_MIRROR: apply_steer_mirror(a, &c->steer_mirror); return;
    case METADATA_COMMAND_DELETE_MIRROR: apply_delete_mirror(a, &c->delete_mirror); return;
    case METADATA_COMMAND_CHANGE_MIRROR_TOPICS:
        apply_change_mirror_topics(a, &c->change_mirror_topics);
        return;
    case METADATA_COMMAND_STEP_RESTORE: apply_step_restore(a, &c->step_restore); return;
    case METADATA_COMMAND_RESTORE_TOPIC: apply_restore_topic(a, &c->restore_topic); return;
    case METADATA_COMMAND_RESTORE_PARTITIONS:
        apply_restore_partitions(a, &c->restore_partitions);
        return;
    case METADATA_COMMAND_UPDATE_RESTORE_PLAN:
        apply_update_restore_plan(a, &c->update_restore_plan);
        return;
    case METADATA_COMMAND_CHANGE_SCHEMAS: apply_change_schemas(a, &c->change_schemas); return;
    case METADATA_COMMAND_MOVE_CONTROLLER: apply_move_controller(a, &c->move_controller); return;
    case METADATA_COMMAND_SET_FEATURE_LEVEL:
        apply_set_feature_level(a, &c->set_feature_level);
        return;
    }
    UNREACHABLE(); /* the decoder refuses other kinds */
}

static void begin_result(struct applying *a)
{
    *a->out = (struct apply_result){ .index = a->index };
}

/* What a rejected command had made before it was rejected did not happen. */
static void forget_results(struct applying *a)
{
    struct apply_result *out = a->out;
    struct apply_result bare = { .status = out->status, .kafka_error = out->kafka_error };
    bare.index = a->index;
    snprintf(bare.text, sizeof bare.text, "%s", out->text);
    *out = bare;
}

/* The cluster makes these changes by itself, and a restore from the bucket does not need them. */
static bool is_routine(const struct metadata_command *c)
{
    switch (c->kind) {
    case METADATA_COMMAND_REGISTER_BROKER:
    case METADATA_COMMAND_ASSIGN_PARTITION:
    case METADATA_COMMAND_MOVE_PARTITIONS:
    case METADATA_COMMAND_RECORD_REPLICAS:
    case METADATA_COMMAND_REPLACE_REPLICA:
    case METADATA_COMMAND_TOMBSTONE_REPLICAS:
    case METADATA_COMMAND_ERASED_REPLICAS:
    case METADATA_COMMAND_ALLOCATE_PRODUCER_IDS:
    case METADATA_COMMAND_RECORD_CONTROLLERS: return true;
    default: return false;
    }
}

static enum status apply_decoded(struct store *s, uint64_t index, uint32_t term,
                                 const struct metadata_entry *entry, struct apply_result *out)
{
    struct applying a = { s, index, out, entry->principal };
    bool has_access_delta = access_deltas_follow(s, &entry->command);
    begin_result(&a);
    store_begin(s);
    if (restore_admits(&a, &entry->command)) dispatch(&a, &entry->command);
    if (is_rejected(&a)) {
        store_undo(s);
        forget_results(&a);
    }
    enum status status = store_commit(s, index, term);
    if (status == STATUS_OK && has_access_delta) access_deltas_record(s, &entry->command);
    if (s->facts.version == index && !is_routine(&entry->command)) s->urgent_version = index;
    out->version = s->facts.version;
    return status;
}

/* What comes after it may mean something else than here, without a word. */
static bool is_beyond_us(const struct metadata_command *c)
{
    return (c->kind == METADATA_COMMAND_SET_FEATURE_LEVEL &&
            c->set_feature_level.level > FEATURE_LEVEL_NEWEST) ||
           (c->kind == METADATA_COMMAND_FOUND && c->found.feature_level > FEATURE_LEVEL_NEWEST);
}

enum status apply_command(struct store *s, uint64_t index, uint32_t term, struct slice command,
                          struct apply_result *out)
{
    *out = (struct apply_result){ .index = index, .version = s->facts.version };
    if (index <= s->facts.applied_index) return STATUS_OK;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    struct reader r = reader_of(command);
    struct metadata_entry entry;
    metadata_entry_decode(&r, 1, &arena, &entry);
    enum status status = reader_done(&r);
    if (status == STATUS_OK && is_beyond_us(&entry.command)) status = STATUS_UNSUPPORTED_VERSION;
    if (status == STATUS_OK) status = apply_decoded(s, index, term, &entry, out);
    arena_close(&arena);
    return status;
}

enum status apply_preview(struct store *s, const struct metadata_command *command,
                          struct apply_result *out)
{
    struct applying a = { s, s->facts.applied_index + 1, out, slice_of_text("") };
    begin_result(&a);
    store_begin(s);
    if (restore_admits(&a, command)) dispatch(&a, command);
    enum status status = s->is_full ? STATUS_DISK_FULL : STATUS_OK;
    store_abort(s);
    forget_results(&a);
    out->version = s->facts.version;
    return status;
}

enum status apply_nothing(struct store *s, uint64_t index, uint32_t term)
{
    if (index <= s->facts.applied_index) return STATUS_OK;
    store_begin(s);
    return store_commit(s, index, term);
}
