/* Where mirrors meet the requests about topics: what clients may not do to a mirror topic, and how a
 * mirror's own topics are checked and placed. */
#include "controller/api/default_replication.h"
#include "controller/api/mirror_requests.h"

#include "common/config/file_option.h"
#include "common/config/mirror_settings.h"
#include "common/security/copy_path.h"
#include "controller/api/new_partitions.h"
#include "controller/api/topic_checks.h"
#include "controller/api/waits.h"
#include "controller/plan/seen.h"
#include "controller/state/query_mirrors.h"

/* ---- refusals ---- */

struct admin_outcome mirror_check_topic(struct admin_call *c, struct uuid topic_id,
                                        const char *refused)
{
    struct arena arena; /* a request may name very many topics */
    struct stored_mirror_topic *t;
    struct admin_outcome outcome = admin_fine();
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    if (query_mirror_topic(metadata_group_store(c->controller->metadata), &arena, topic_id, &t) !=
        STATUS_OK)
        outcome = admin_out_of_memory();
    else if (t != NULL && t->phase != MIRROR_PHASE_ENDED)
        outcome = admin_fail(c, KAFKA_POLICY_VIOLATION,
                             "The topic belongs to mirror '%.*s'. Until it is promoted, %s.",
                             (int)t->mirror.n, (const char *)t->mirror.at, refused);
    arena_close(&arena);
    return outcome;
}

struct admin_outcome mirror_check_deletion(struct admin_call *c, struct uuid topic_id)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    struct stored_mirror_topic *t;
    bool is_orphan = query_mirror_topic(store, c->arena, topic_id, &t) == STATUS_OK && t != NULL &&
                     mirror_topic_is_orphan(store, t);
    return is_orphan ? admin_fine() : mirror_check_topic(c, topic_id, "it cannot be deleted");
}

static bool is_change(const struct config_rows *stored, const struct config_entry *entry)
{
    for (size_t i = 0; i < stored->n; i++)
        if (slice_equal_text(entry->name, stored->at[i].name))
            return slice_is_null(entry->value) ||
                   !slice_equal_text(entry->value, stored->at[i].value);
    return !slice_is_null(entry->value);
}

static bool is_decided_by_source(struct admin_call *c, struct uuid topic_id,
                                 const struct config_rows *stored,
                                 const struct topic_option *option)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    struct stored_mirror_topic *t;
    struct mirror_row m;
    const struct config_entry kept_out = { slice_of_text(COPIED_TIERING_ROW),
                                           slice_of_text("false") };
    if (strcmp(option->name, TOPIC_TIERING) == 0) return !is_change(stored, &kept_out);
    if (topic_option_is_staging(option)) return true;
    if (!topic_option_is_validation(option)) return mirror_setting_is_copied(option);
    return query_mirror_topic(store, c->arena, topic_id, &t) == STATUS_OK && t != NULL &&
           query_mirror(store, c->arena, t->mirror, &m) == STATUS_OK &&
           m.stored.first_copied_id != 0;
}

struct admin_outcome mirror_check_settings(struct admin_call *c, struct uuid topic_id,
                                           const struct config_rows *stored,
                                           const struct config_entry_array *changes)
{
    for (uint32_t i = 0; i < changes->n; i++) {
        const struct topic_option *option = topic_option_find(changes->at[i].name);
        if (option == NULL || !is_decided_by_source(c, topic_id, stored, option) ||
            !is_change(stored, &changes->at[i]))
            continue;
        struct err refused;
        err_set(&refused, "%s can be changed only at the source", option->name);
        return mirror_check_topic(c, topic_id, refused.text);
    }
    return admin_fine();
}

struct admin_outcome mirror_check_dead_letters(struct admin_call *c,
                                               const struct config_entry_array *changes)
{
    const char *setting = copy_path_type(COPY_PATH_DEAD_LETTERS)->setting;
    for (size_t i = 0; i < changes->n; i++) {
        const struct config_entry *e = &changes->at[i];
        struct topic_row topic;
        if (slice_equal_text(e->name, setting) && e->value.n > 0 &&
            topic_find(c, e->value, (struct uuid){ { 0 } }, &topic).code == 0)
            return mirror_check_topic(c, topic.topic_id, "it accepts no dead letters");
    }
    return admin_fine();
}

/* ---- placement ---- */

/* New partitions get as many replicas as partition 0 has or will have. */
static int32_t replication_of(struct controller *c, struct uuid topic_id)
{
    const struct wanted_partition *first = reconciler_topic_partitions(c->reconciler, topic_id);
    int32_t replication = 0;
    for (size_t i = 0; first != NULL && i < first->n; i++)
        replication += first->replicas[i].fate == FATE_STAYS;
    return replication;
}

static bool choose_places(struct placement_brokers *b, int replication, struct arena *a,
                          struct topic_placement *t)
{
    if (!command_placement_array_init(&t->places, a,
                                      (uint32_t)(t->partitions - t->partitions_before)))
        return false;
    for (uint32_t i = 0; i < t->places.n; i++) {
        struct placement p = { .n = 0 };
        struct int32_array *to = &t->places.at[i].brokers;
        placement_choose(b->at, b->n, replication, &p);
        *to = (struct int32_array){ .at = arena_array(a, p.n, sizeof *to->at), .n = (uint32_t)p.n };
        if (to->at == NULL) return false;
        memcpy(to->at, p.brokers, p.n * sizeof *to->at);
    }
    return true;
}

static void place(struct controller *c, struct placement_brokers *b, struct arena *a,
                  struct topic_placement *t)
{
    bool is_new = t->partitions_before == 0;
    if (t->replication_wish == 0)
        t->replication_wish =
            is_new ? default_replication_in_force(c) : replication_of(c, t->topic_id);
    size_t usable = placement_usable(b->at, b->n);
    if (placement_check(t->partitions, t->replication_wish, usable, &t->err) != PLACEMENT_OK ||
        !placement_has_majority(b->at, b->n, t->replication_wish, &t->err))
        return;
    if (is_new)
        placement_begin_topic(b->at, b->n);
    else
        wanted_resume_placement(reconciler_wanted(c->reconciler), t->topic_id, b->at, b->n);
    t->is_placed = choose_places(b, placement_replication(t->replication_wish, usable), a, t);
}

void mirror_place_topics(void *owner, struct arena *a, struct topic_placement *topics, size_t n)
{
    struct controller *c = owner;
    struct placement_brokers brokers;
    bool has_brokers = reconciler_placement(c->reconciler, a, &brokers.at, &brokers.n);
    bool is_early = has_brokers && new_partitions_reports_due_ms(c, &brokers) > 0;
    for (size_t i = 0; i < n; i++) {
        topics[i].is_early = is_early;
        err_set(&topics[i].err, "The controller has too little memory to place the partitions.");
        if (has_brokers) place(c, &brokers, a, &topics[i]);
    }
}

bool mirror_check_replication(struct admin_call *c, int32_t replication, struct err *err)
{
    struct topic_placement trial = { .partitions = 1, .replication_wish = replication };
    mirror_place_topics(c->controller, c->arena, &trial, 1);
    *err = trial.err;
    return trial.is_placed;
}

void mirror_on_created(void *owner, const struct apply_result *applied)
{
    struct controller *c = owner;
    for (uint32_t i = 0; controller_leads(c) && i < applied->partitions; i++)
        reconciler_elect(c->reconciler, applied->raft_group_first + i, WAITS_PREFER_MS);
}
