#include "controller/state/mirrored_registry.h"

#include "common/base/assert.h"
#include "controller/state/apply_schemas.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/schemas.h"
#include "proto/bytes.h"

bool mirror_copies_schemas(const struct stored_mirror *m)
{
    return m->first_copied_id != 0 && mirror_phase_is_copying(m->phase);
}

uint64_t mirrored_registry_source(struct store *s, struct err *why)
{
    struct arena arena;
    struct mirror_rows rows;
    uint64_t source_version = 0;
    arena_init(&arena, SIZE_MAX); /* the limits on mirrors bound it */
    ASSERT(query_mirrors(s, &arena, &rows) == STATUS_OK);
    for (size_t i = 0; i < rows.n; i++) {
        const struct stored_mirror *m = &rows.at[i].stored;
        if (!mirror_copies_schemas(m)) continue;
        ASSERT(source_version == 0);
        source_version = m->source_version;
        err_set(
            why,
            "Mirror '%.*s' copies this schema registry, which is read-only until that mirror is promoted.",
            (int)m->name.n, (const char *)m->name.at);
    }
    arena_close(&arena);
    return source_version;
}

static int64_t highest_stored_id(struct store *s)
{
    return count_rows(s, "SELECT max(id) FROM schemas WHERE id > ?", 0);
}

static bool follows_closely(int32_t id, int64_t last_id)
{
    return id > last_id && id < last_id + PROMOTION_ID_GAP;
}

/* The next id is far above the stored ones if either registry has skipped some. */
bool mirrored_registry_expects(struct store *s, int32_t id, struct uuid guid)
{
    struct err ignored;
    if (store_feature_level(s) < FEATURE_LEVEL_4) return false;
    bool may_be_new = id > 0
                          ? follows_closely(id, highest_stored_id(s)) ||
                                follows_closely(id, schemas_state(s).next_id - 1)
                          : !uuid_is_zero(guid) && schemas_find(s, SCHEMA_KEY_GUID, guid, 0) == 0;
    return may_be_new && mirrored_registry_source(s, &ignored) != 0;
}

/* A reverse mirror's source began as a copy of this registry, and has been the one in use since. */
int64_t mirrored_registry_first_id(struct store *s, bool is_reverse)
{
    return is_reverse ? 1 : 1 + highest_stored_id(s);
}

/* The same on every controller, but different in two standbys of one source. */
static uint64_t chance_of(const struct applying *a)
{
    return bytes_get_u64(a->s->facts.cluster_id.bytes + 8) ^ a->index * 0x9e3779b97f4a7c15;
}

/* Ids have 31 bits, so further mirrors do not skip again. */
void mirrored_registry_avoid_source_ids(struct applying *a)
{
    if (schemas_state(a->s).next_id <= LOST_IDS_MAX) schemas_skip_lost_ids(a->s, chance_of(a));
}

void mirrored_registry_begin(struct applying *a, struct stored_mirror *m)
{
    struct err why;
    if (m->first_copied_id != 0) return;
    if (!mirror_phase_is_copying(m->phase))
        reject(a, STATUS_CONFLICT, KAFKA_INVALID_REQUEST,
               "The mirror has been promoted. Copy the schemas with a new one.");
    else if (mirrored_registry_source(a->s, &why) != 0)
        reject(a, STATUS_CONFLICT, KAFKA_INVALID_REQUEST, "%s", why.text);
    m->first_copied_id = mirrored_registry_first_id(a->s, m->is_reverse);
}

void mirrored_registry_end(struct applying *a, const struct stored_mirror *m, enum copy_end how)
{
    /* The mirror may be older than feature level 4, so that its creation has skipped nothing. */
    if (m->first_copied_id == 0) mirrored_registry_avoid_source_ids(a);
    if (!mirror_copies_schemas(m)) return;
    int64_t next_id = schemas_state(a->s).next_id;
    /* The source of a reverse mirror has skipped ids itself, and may not have said so. */
    bool knows_next_id = how == COPY_END_COMPLETE && !m->is_reverse;
    int64_t floor = knows_next_id ? next_id - 1 + PROMOTION_ID_GAP
                                  : schemas_id_after_loss(next_id, chance_of(a));
    apply_change_schemas(a, &(struct metadata_command_change_schemas){
                                .origin = SCHEMA_CHANGE_ORIGIN_MIRROR, .id_floor = floor });
}
