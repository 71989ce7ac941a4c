#include "controller/mirror/schema_checks.h"

#include "common/base/assert.h"
#include "controller/mirror/schema_sync.h"
#include "controller/schema_copy/copy_round.h"
#include "controller/state/mirrored_registry.h"

enum { ABANDONED_MS = 10000 };

struct schema_check {
    struct uuid id;           /* zero: the slot is free */
    struct copy_round *round; /* NULL once the report is there */
    struct copy_report report;
    uint64_t polled_ms;
};

static void on_compared(void *arg, struct copy_result *result)
{
    struct schema_check *check = arg;
    check->round = NULL;
    check->report = result->report;
    source_listing_free(result->listing);
}

static void check_clear(struct schema_check *check)
{
    copy_round_cancel(check->round);
    copy_report_clear(&check->report);
    *check = (struct schema_check){ 0 };
}

/* The check with that id, or else an empty one, or NULL. */
static struct schema_check *find_slot(struct mirroring *m, struct uuid id)
{
    struct schema_check *vacant = NULL;
    if (m->checks == NULL) m->checks = calloc(SCHEMA_CHECKS_MAX, sizeof *m->checks);
    ASSERT(m->checks != NULL);
    for (struct schema_check *c = m->checks; c < m->checks + SCHEMA_CHECKS_MAX; c++) {
        if (uuid_equal(c->id, id)) return c;
        if (uuid_is_zero(c->id) || env_now_ms(m->opts.env) - c->polled_ms >= ABANDONED_MS)
            vacant = c;
    }
    if (vacant != NULL) check_clear(vacant);
    return vacant;
}

/* `w` is NULL if the mirror is yet to be created. */
static enum status start(struct mirroring *m, const struct mirror_watch *w,
                         const struct alter_mirror_request *q, struct arena *a,
                         struct schema_check *check, struct err *err)
{
    struct store *store = metadata_group_store(m->opts.metadata);
    struct mirror_source source = { .registry = q->registry };
    bool is_known = w != NULL && w->row.stored.first_copied_id != 0;
    if (q->registry == NULL &&
        (!is_known || query_mirror_source(store, a, q->name, &source) != STATUS_OK)) {
        err_set(err, "The mirror copies no schema registry.");
        return STATUS_NOT_FOUND;
    }
    if (!is_known && mirrored_registry_source(store, err) != 0) return STATUS_CONFLICT;
    bool is_reverse = w != NULL ? w->row.stored.is_reverse : q->is_reverse;
    struct copy_round_opts opts = {
        .purpose =
            is_known && !mirror_copies_schemas(&w->row.stored) ? COPY_TO_WATCH : COPY_TO_COMPARE,
        .source = source.registry,
        .first_copied_id = is_known ? w->row.stored.first_copied_id
                                    : mirrored_registry_first_id(store, is_reverse),
        .is_reverse = is_reverse,
        .cb = on_compared,
        .arg = check,
    };
    check->id = q->check_id;
    check->round = copy_round_start(m->copy_host, &opts);
    return STATUS_OK;
}

enum status schema_checks_poll(struct mirroring *m, const struct alter_mirror_request *q,
                               struct arena *a, struct schema_comparison **out, struct err *err)
{
    *out = NULL;
    ASSERT(!uuid_is_zero(q->check_id));
    struct schema_check *check = m->is_leading ? find_slot(m, q->check_id) : NULL;
    if (check == NULL) return STATUS_OK;
    mirroring_load(m);
    const struct mirror_watch *w = mirroring_find(m, q->name);
    check->polled_ms = env_now_ms(m->opts.env);
    if (uuid_is_zero(check->id)) return start(m, w, q, a, check, err);
    if (check->round != NULL) return STATUS_OK;
    if (w != NULL && check->report.counts[SCHEMA_FINDING_KIND_DIFFERENCE] > 0)
        schema_sync_hurry(w->schema_sync);
    *out = copy_report_describe(&check->report, a);
    check->id = (struct uuid){ { 0 } };
    return STATUS_OK;
}

void schema_checks_clear(struct mirroring *m)
{
    for (size_t i = 0; m->checks != NULL && i < SCHEMA_CHECKS_MAX; i++) check_clear(&m->checks[i]);
    free(m->checks);
    m->checks = NULL;
}
