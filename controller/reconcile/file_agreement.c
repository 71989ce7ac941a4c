#include "controller/reconcile/file_agreement.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "controller/reconcile/broker_file.h"
#include "controller/reconcile/reconciler_private.h"
#include "controller/state/restore_state.h"
#include "controller/state/topic_defaults.h"

enum { RETRY_MS = 1000 };

/* What the brokers state about one option. */
struct stated {
    enum file_option which;
    int64_t *values; /* of the connected brokers, the safest first */
    size_t n;
    size_t brokers_n; /* connected or not */
    /* A broker is connected but too old to state its value, or has yet to report to this leader. */
    bool is_incomplete;
};

bool file_agreement_stored(const struct config_rows *settings, enum file_option which, int64_t *out)
{
    for (size_t i = 0; i < settings->n; i++) {
        if (strcmp(settings->at[i].name, file_option_row(which)) != 0) continue;
        *out = strtoll(settings->at[i].value, NULL, 10);
        return true;
    }
    return false;
}

static struct stated collect(struct reconciler *r, enum file_option which, struct arena *arena)
{
    const struct wanted w = wanted_cache_brokers(r->cache);
    struct stated s = { .which = which,
                        .values = arena_array(arena, w.brokers_n + 1, sizeof *s.values),
                        .brokers_n = w.brokers_n };
    ASSERT(s.values != NULL);
    for (size_t i = 0; i < w.brokers_n; i++) {
        struct session_facts f;
        int32_t node_id = w.brokers[i].place.node_id;
        bool is_connected =
            sessions_find(r->opts.sessions, node_id, &f) && (f.is_alive || f.is_expected);
        if (is_connected && f.file != NULL)
            file_option_insert(which, s.values, s.n++, f.file->values[which]);
        else
            s.is_incomplete |= is_connected || reconciler_awaits_broker(r, node_id);
    }
    return s;
}

static bool takes_safest(struct store *store)
{
    return store_feature_level(store) < FEATURE_LEVEL_8 || restore_topics_in_the_way(store) == 0;
}

/* Returns the stated value that shall replace `stored`, or NULL. `stored` may be NULL. */
static const int64_t *choose(const struct stated *s, const int64_t *stored, struct store *store)
{
    if (s->n == 0) return NULL;
    const int64_t *safest = &s->values[0];
    bool has_majority = !s->is_incomplete && s->n > s->brokers_n / 2;
    if (stored == NULL) return has_majority || takes_safest(store) ? safest : NULL;
    if (has_majority && *safest == s->values[s->n - 1]) return *safest != *stored ? safest : NULL;
    if (!file_option_is_safer(s->which, *safest, *stored)) return NULL;
    if (takes_safest(store)) return safest;
    size_t half = (s->brokers_n + 1) / 2;
    if (s->n < half) return NULL;
    return file_option_is_safer(s->which, s->values[half - 1], *stored) ? &s->values[half - 1]
                                                                        : NULL;
}

static void on_stored(struct command_op *op, enum status result)
{
    struct reconciler *r = CONTAINER_OF(op, struct reconciler, files.op);
    r->files.is_proposing = false;
    if (result != STATUS_OK || op->applied.status != STATUS_OK)
        r->files.retry_ms = reconciler_now_ms(r) + RETRY_MS;
    reconciler_poke(r);
}

/* An empty cluster does not wait for its brokers, so its first topic is tiered from the start. */
static bool begins_tiering(struct reconciler *r, struct store *store)
{
    if (r->opts.node->bucket == NULL || store_feature_level(store) < FEATURE_LEVEL_8 ||
        tiering_default_of(store) != TIERING_DEFAULT_UNDECIDED)
        return false;
    return restore_topics_in_the_way(store) == 0 ||
           (reconciler_awaited_brokers(r) == 0 && r->opts.has_common_bucket(r->opts.owner));
}

static void propose_changes(struct reconciler *r, struct store *store, struct arena *arena)
{
    struct config_rows settings;
    struct config_entry changes[FILE_OPTIONS + 1];
    const char *names[FILE_OPTIONS + 1];
    uint32_t n = 0;
    if (query_cluster_configs(store, arena, &settings) != STATUS_OK) return;
    for (enum file_option i = 0; i < FILE_OPTIONS; i++) {
        int64_t stored;
        struct stated s = collect(r, i, arena);
        const int64_t *chosen =
            choose(&s, file_agreement_stored(&settings, i, &stored) ? &stored : NULL, store);
        if (chosen == NULL) continue;
        names[n] = file_option_name(i);
        changes[n++] = (struct config_entry){
            .name = slice_of_text(file_option_row(i)),
            .value = slice_of_text(arena_printf(arena, "%" PRId64, *chosen)),
        };
    }
    if (begins_tiering(r, store)) {
        names[n] = "log." TOPIC_TIERING;
        changes[n++] = (struct config_entry){ .name = slice_of_text(FILE_TIERING_ROW),
                                              .value = slice_of_text("true") };
    }
    if (n == 0 || restore_state_of(store).restore_id != 0) return;
    for (uint32_t i = 0; i < n; i++)
        TRACE_INFO(r->opts.env->trace, "adopting a default from the brokers' files key=%s value=%s",
                   names[i], (const char *)changes[i].value.at);
    struct metadata_command m = { .kind = METADATA_COMMAND_SET_CLUSTER_CONFIGS };
    metadata_command_set_cluster_configs_init(&m.set_cluster_configs);
    m.set_cluster_configs.configs = (struct config_entry_array){ .at = changes, .n = n };
    r->files.is_proposing = true;
    r->files.op.cb = on_stored;
    command_start(r->opts.metadata, &r->files.op, &m);
}

/* The release of level 7 stores such rows and ignores them, so they can protect a cluster whose
 * upgrade is not finalized. */
void file_agreement_advance(struct reconciler *r)
{
    struct store *store = metadata_group_store(r->opts.metadata);
    struct arena arena;
    if (r->files.is_proposing || reconciler_now_ms(r) < r->files.retry_ms) return;
    arena_init(&arena, RECONCILER_ARENA_BYTES);
    propose_changes(r, store, &arena);
    arena_close(&arena);
}

void file_agreement_stop(struct file_agreement *a)
{
    if (a->is_proposing) command_forget(&a->op);
    a->is_proposing = false;
}
