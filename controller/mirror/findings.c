/* Reports the items of each mirror's inventory that are not copied to `cluster status`. */
#include "controller/mirror/mirror_watch.h"
#include "controller/mirror/recovery_point.h"

enum { FINDINGS_PER_MIRROR = 20 };

static bool is_finding(const struct mirror_item *item)
{
    return item->state == MIRROR_ITEM_STATE_NOT_COPIED && !slice_equal_text(item->reason, "paused");
}

static bool add_finding(const struct mirror_watch *w, const struct mirror_item *item,
                        struct arena *a, struct cluster_status_mirror_finding_array *out)
{
    struct mirror_item kept;
    bool is_topic = item->kind == MIRROR_ITEM_KIND_TOPIC;
    if (!mirror_item_copy(item, a, &kept)) return false;
    if (!is_topic && item->name.n > 0)
        kept.detail =
            slice_of_text(arena_printf(a, "%s %.*s: %.*s", mirror_item_kind_text(item->kind),
                                       (int)item->name.n, (const char *)item->name.at,
                                       (int)item->detail.n, (const char *)item->detail.at));
    out->at[out->n++] = (struct cluster_status_mirror_finding){
        .mirror = slice_of_text(w->name),
        .topic = is_topic && kept.name.n > 0 ? kept.name : SLICE_NULL,
        .kind = kept.reason,
        .detail = kept.detail,
        .remedy = kept.remedy,
        .is_lossy = kept.is_lossy,
    };
    return !slice_is_null(kept.detail);
}

/* An item that is not copied has its own finding, and delays no other unless it is the source. Such a
 * topic does explain the age of a summary, such as "topics". Routine reports do not list the groups,
 * so their item is usually pending, and comes last. */
static const struct mirror_item *worst_delay(const struct mirror_watch *w,
                                             const struct mirror_inventory *inv)
{
    const struct mirror_item *worst = NULL, *uncopied = NULL, *groups = NULL;
    bool is_copying = mirror_phase_is_copying(w->row.stored.phase);
    for (size_t i = 0; i < inv->items.n; i++) {
        const struct mirror_item *item = &inv->items.at[i];
        if (is_finding(item) && !is_copying) return NULL;
        if (is_finding(item) && item->kind == MIRROR_ITEM_KIND_TOPIC) uncopied = item;
        if (is_finding(item) && item->kind != MIRROR_ITEM_KIND_SOURCE) continue;
        if (!mirror_item_fails_check(item, MIRROR_MAX_AGE_MS)) continue;
        if (item->kind == MIRROR_ITEM_KIND_GROUP && item->state == MIRROR_ITEM_STATE_PENDING)
            groups = item;
        else if (worst == NULL || item->state < worst->state)
            worst = item;
    }
    if (worst == NULL) worst = groups;
    bool is_summary = worst != NULL && worst->name.n == 0 && worst->kind != MIRROR_ITEM_KIND_SOURCE;
    return is_summary && uncopied != NULL ? uncopied : worst;
}

/* A pause, or an item that is pending or old, becomes a finding only once it has lasted. */
static bool add_delay(const struct mirror_watch *w, struct mirror_inventory *inv, struct arena *a,
                      struct cluster_status_mirror_finding_array *out)
{
    const struct mirror_item *worst = worst_delay(w, inv);
    struct err line;
    if (worst == NULL || recovery_point_last_known_age_ms(w) <= MIRROR_MAX_AGE_MS) return true;
    mirror_item_line(worst, &line);
    const struct mirror_item delay = { .reason = slice_of_text("behind"),
                                       .detail = slice_of_text(line.text),
                                       .remedy = worst->remedy };
    return add_finding(w, &delay, a, out);
}

static bool find_in_mirror(const struct mirror_watch *w, struct arena *a,
                           struct cluster_status_mirror_finding_array *out)
{
    struct mirror_inventory inv;
    size_t count = 0;
    bool fits = true;
    mirror_watch_take_inventory(w, &inv);
    for (size_t i = 0; fits && i < inv.items.n; i++)
        if (is_finding(&inv.items.at[i]) && ++count <= FINDINGS_PER_MIRROR)
            fits = add_finding(w, &inv.items.at[i], a, out);
    fits = fits && add_delay(w, &inv, a, out);
    if (fits && count > FINDINGS_PER_MIRROR) {
        mirror_inventory_not_copied(&inv, MIRROR_ITEM_KIND_SOURCE, SLICE_NULL, "more",
                                    "%zu further findings are not shown",
                                    count - FINDINGS_PER_MIRROR);
        fits = add_finding(w, &inv.items.at[inv.items.n - 1], a, out);
    }
    mirror_inventory_close(&inv);
    return fits;
}

bool mirroring_findings(struct mirroring *m, struct arena *a,
                        struct cluster_status_mirror_finding_array *out)
{
    mirroring_load(m);
    uint32_t capacity = (uint32_t)m->watches.n * (FINDINGS_PER_MIRROR + 2);
    if (!cluster_status_mirror_finding_array_init(out, a, capacity)) return false;
    out->n = 0;
    for (size_t i = 0; i < m->watches.n; i++)
        if (!find_in_mirror(m->watches.at[i], a, out)) return false;
    return true;
}
