#include "controller/state/refound.h"

#include "common/base/assert.h"
#include "controller/state/apply_schemas.h"
#include "controller/state/migrations.h"
#include "controller/state/snapshot.h"
#include "controller/state/sql.h"
#include "controller/state/store_private.h"

static uint64_t number(struct store *s, const char *literal, uint64_t id)
{
    struct sql q = sql_begin(s, literal);
    sql_bind_u64(&q, id);
    uint64_t n = sql_row(&q) ? sql_u64(&q) : 0;
    sql_end(&q);
    return n;
}

uint64_t refound_replica_id(struct store *s, uint64_t chance)
{
    ASSERT(chance < REFOUND_MISSED_MAX);
    return number(s, "SELECT next + ? FROM counters WHERE name = 'controller'",
                  REFOUND_MISSED_MAX + chance);
}

bool refound_is_done(struct store *s, uint64_t replica_id)
{
    return number(s, "SELECT count(*) FROM controllers WHERE replica_id = ?", replica_id) > 0;
}

bool refound_has_happened(const struct store *s)
{
    return s->facts.applied_index >= REFOUND_MISSED_MAX;
}

/* Until a broker registers again, it may have replicas that the tables lack. */
static void void_registrations(struct store *s)
{
    struct sql q = sql_begin(s, "UPDATE brokers SET registered_ms = 0");
    sql_run(&q);
}

static void leave_alone(struct store *s, const struct refound *x)
{
    struct sql q = sql_begin(s, "DELETE FROM controllers");
    sql_run(&q);
    q = sql_begin(s, "INSERT INTO controllers (replica_id, node_id, folder_id, host, port, voter,"
                     " leaving) VALUES (?, ?, ?, ?, ?, 1, 0)");
    sql_bind_u64(&q, x->replica_id);
    sql_bind_int(&q, x->node_id);
    sql_bind_uuid(&q, x->folder_id);
    sql_bind_text(&q, slice_of_text(x->host));
    sql_bind_int(&q, x->port);
    sql_run(&q);
}

static void raise_counters(struct store *s, const struct refound *x)
{
    struct sql q = sql_begin(s, "UPDATE counters SET next = next + ?");
    sql_bind_u64(&q, REFOUND_MISSED_MAX + x->chance);
    sql_run(&q);
    q = sql_begin(s, "UPDATE counters SET next = max(next, ? + 1) WHERE name = 'controller'");
    sql_bind_u64(&q, x->replica_id);
    sql_run(&q);
}

/* Changes since a version that others made cannot be told: everybody gets the whole. */
static void begin_versions(struct store *s, uint64_t index)
{
    struct sql q = sql_begin(s, "UPDATE meta SET nodes_version = ?, changes_from = ?");
    sql_bind_u64(&q, index);
    sql_bind_u64(&q, index);
    sql_run(&q);
    store_changed(s, index);
}

enum status refound_tables(struct store *s, const struct refound *x)
{
    uint64_t index = s->facts.applied_index + REFOUND_MISSED_MAX + x->chance;
    enum status status = STATUS_OK;
    if (!refound_is_done(s, x->replica_id)) {
        store_begin(s);
        leave_alone(s, x);
        raise_counters(s, x);
        void_registrations(s);
        begin_versions(s, index);
        s->facts.cluster_id = x->cluster_id;
        if (s->facts.feature_level == FEATURE_LEVEL_UNKNOWN)
            migrations_raise_level(s, x->feature_level, 0);
        schemas_skip_lost_ids(s, x->chance);
        status = store_commit(s, index, x->term);
    }
    return status == STATUS_OK ? snapshot_checkpoint(s, &index) : status;
}
