#include "broker/share/share_findings.h"

#include <inttypes.h>

#include "broker/metadata/cluster_subscriptions.h"
#include "broker/share/share_impl.h"

enum { LOSS_LISTED_MS = 24 * 3600 * 1000 };

/* Every replica that starts or stops causes heartbeats, so not each of them can visit all queues. */
enum { SCAN_PAUSE_MS_PER_PARTITION = 5, SCAN_PAUSE_MAX_MS = 30000 };

/* ---- records that expired ---- */

/* A new entry replaces the oldest one. */
static struct share_loss *loss_of(struct share_losses *all, const struct share_loss *key,
                                  uint64_t now_ms)
{
    struct share_loss *oldest = all->at;
    for (struct share_loss *l = all->at; l < all->at + QUEUE_FINDINGS_PER_KIND; l++) {
        if (l->listed_until_ms > now_ms && uuid_equal(l->topic_id, key->topic_id) &&
            strcmp(l->group, key->group) == 0)
            return l;
        if (l->listed_until_ms < oldest->listed_until_ms) oldest = l;
    }
    *oldest = *key;
    return oldest;
}

void share_findings_note_expired(const struct share_partition *sp, struct slice group_id,
                                 uint64_t records)
{
    const struct partition_spec *spec = partition_spec(sp->partition);
    if (records == 0) return;
    /* The application that trims a topic knows its own readers, but not the subscriptions. */
    bool is_loss =
        is_feed_group(group_id)
            ? cluster_has_feed(sp->service->opts.cluster, group_id, slice_of_text(spec->topic)) &&
                  (partition_starts_by_retention(sp->partition) ||
                   partition_check_writable(sp->partition) == STATUS_OK)
            : partition_starts_by_retention(sp->partition);
    if (!is_loss) return;
    struct share_loss key = { .topic_id = spec->id.topic_id };
    group_id_label(group_id, key.group);
    TRACE_WARN(
        sp->service->opts.env->trace,
        "retention deleted records that a share group had not finished group=\"%s\" topic=%s partition=%d records=%" PRIu64,
        key.group, spec->topic, spec->id.partition, records);
    uint64_t now_ms = env_now_ms(sp->service->opts.env);
    struct share_loss *loss = loss_of(&sp->service->losses, &key, now_ms);
    loss->records += records;
    loss->listed_until_ms = now_ms + LOSS_LISTED_MS;
}

static void report_loss(const struct share_service *s, const struct share_loss *loss,
                        struct arena *a, struct queue_finding_array *out)
{
    if (loss->listed_until_ms <= env_now_ms(s->opts.env)) return;
    const struct cluster_topic *t = cluster_topic_by_id(s->opts.cluster, loss->topic_id);
    if (t == NULL || (t->config.has_queue_retention && !t->config.role.has_period)) return;
    (void)queue_findings_add(out, a,
                             &(struct queue_finding){ .kind = QUEUE_FINDING_EXPIRED,
                                                      .topic = slice_of_text(t->name),
                                                      .group_id = slice_of_text(loss->group),
                                                      .records = (int64_t)loss->records,
                                                      .is_compacted = t->config.is_compacted });
}

/* ---- records that are held back ---- */

static void report_backlog(const struct share_partition *sp, struct arena *a,
                           struct queue_finding_array *out)
{
    const struct partition_spec *spec = partition_spec(sp->partition);
    if (!spec->config.has_queue_retention || partition_check_writable(sp->partition) != STATUS_OK)
        return;
    struct share_holder holder = share_retention_holder(sp);
    bool is_full = partition_queue_is_full(sp->partition);
    if (!is_full && !(sp->retention.is_stalled && holder.offset == sp->retention.checked_offset))
        return;
    char group[GROUP_ID_LABEL_SIZE];
    group_id_label(holder.group_id, group);
    const struct share_delivery *d = share_partition_delivery(sp, holder.group_id);
    struct share_counts c =
        d != NULL ? share_counts_of(d) : share_counts_without_state(sp->partition);
    struct queue_finding finding = {
        .kind = is_full ? QUEUE_FINDING_FULL : QUEUE_FINDING_ABANDONED,
        .topic = slice_of_text(spec->topic),
        .group_id = slice_of_text(group),
        .is_group_removable = holder.group_id.n > 0 && slice_equal_text(holder.group_id, group) &&
                              strcmp(group, spec->config.queue_group) != 0,
        .records = c.unfinished + c.delayed,
        .limit_bytes = spec->config.retention_bytes,
    };
    (void)queue_findings_add(out, a, &finding);
}

static void report_overdue(const struct share_partition *sp, struct arena *a,
                           struct queue_finding_array *out)
{
    if (partition_check_writable(sp->partition) != STATUS_OK) return;
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        if (!share_retention_is_overdue(sp, d->state)) continue;
        char group[GROUP_ID_LABEL_SIZE];
        share_group_text(d, group);
        struct queue_finding finding = {
            .kind = QUEUE_FINDING_OVERDUE,
            .topic = slice_of_text(partition_spec(sp->partition)->topic),
            .group_id = slice_of_text(group),
            .is_group_removable = slice_equal_text(d->state->group_id, group),
            .records = share_counts_of(d).unfinished,
        };
        (void)queue_findings_add(out, a, &finding);
    }
}

static void report_exhausted(const struct share_partition *sp, struct arena *a,
                             struct queue_finding_array *out)
{
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        if (d->window.counts[SHARE_ARCHIVING] == 0 || !share_delivery_keeps_exhausted(d)) continue;
        char group[GROUP_ID_LABEL_SIZE];
        share_group_text(d, group);
        struct queue_finding finding = {
            .kind = QUEUE_FINDING_EXHAUSTED,
            .topic = slice_of_text(partition_spec(sp->partition)->topic),
            .group_id = slice_of_text(group),
            .is_group_removable = slice_equal_text(d->state->group_id, group),
            .records = share_counts_of(d).failed,
        };
        (void)queue_findings_add(out, a, &finding);
    }
}

/* For a full window that has ready messages. The group delivers those, but reaches no new one. */
static enum queue_finding_kind largest_part_of_window(const struct share_counts *c)
{
    int64_t retries = c->waiting - c->unreached - c->blocked + c->backing_off;
    int64_t held = c->in_flight - c->backing_off;
    if (c->blocked >= retries && c->blocked >= held) return QUEUE_FINDING_FULL_BEHIND_KEYS;
    return retries >= held ? QUEUE_FINDING_FULL_OF_RETRIES : QUEUE_FINDING_FULL_IN_FLIGHT;
}

/* Failed messages that fill the window are reported as exhausted, or as stalled forwarding. */
int8_t share_findings_full_window(const struct share_delivery *d)
{
    if (share_delivery_room(d) > 0) return -1;
    struct share_counts c = share_counts_of(d);
    switch (c.limit) {
    case SHARE_LIMIT_IN_FLIGHT: return QUEUE_FINDING_FULL_IN_FLIGHT;
    case SHARE_LIMIT_KEY_ORDER: return QUEUE_FINDING_FULL_BEHIND_KEYS;
    case SHARE_LIMIT_FAILED: return -1;
    case SHARE_LIMIT_OTHER_GROUPS: return c.unreached > 0 ? QUEUE_FINDING_FULL_OF_OTHER_GROUPS : -1;
    case SHARE_LIMIT_NONE: break;
    }
    if (c.unreached == 0 || c.failed > SHARE_UNFINISHED_MAX / 2) return -1;
    return (int8_t)largest_part_of_window(&c);
}

static void report_full_windows(const struct share_partition *sp, struct arena *a,
                                struct queue_finding_array *out)
{
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        int8_t kind = share_findings_full_window(d);
        if (kind < 0) continue;
        char group[GROUP_ID_LABEL_SIZE];
        struct queue_finding finding = {
            .kind = kind,
            .topic = slice_of_text(partition_spec(sp->partition)->topic),
            .group_id = slice_of_text(share_group_text(d, group)),
            .records = share_counts_of(d).unreached,
        };
        (void)queue_findings_add(out, a, &finding);
    }
}

/* ---- dead letters that retention or a restore would lose ---- */

/* It is reported before a job has failed, so that none has to wait. */
static void report_unprotected(const struct share_partition *sp, struct arena *a,
                               struct queue_finding_array *out)
{
    const struct partition_spec *spec = partition_spec(sp->partition);
    if (!spec->config.has_queue_retention || spec->id.partition != 0 ||
        partition_check_writable(sp->partition) != STATUS_OK)
        return;
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        struct slice name = slice_of_text(share_config(d)->dead_letter_topic);
        const struct cluster_topic *t = cluster_topic_by_name(sp->service->opts.cluster, name);
        if (t == NULL || !forward_target_endangers_jobs(sp->partition, t)) continue;
        char group[GROUP_ID_LABEL_SIZE];
        (void)queue_findings_add(out, a,
                                 &(struct queue_finding){
                                     .kind = QUEUE_FINDING_UNPROTECTED,
                                     .topic = name,
                                     .group_id = slice_of_text(share_group_text(d, group)),
                                     .is_compacted = t->config.is_compacted });
    }
}

static bool sets_tiering_itself(const struct cluster_topic *t)
{
    for (size_t i = 0; i < t->configs_n; i++)
        if (strcmp(t->configs[i].name, "remote.storage.enable") == 0) return true;
    return false;
}

static void report_untiered(const struct share_partition *sp, struct arena *a,
                            struct queue_finding_array *out)
{
    const struct partition_spec *spec = partition_spec(sp->partition);
    if (!spec->config.is_tiered || spec->id.partition != 0) return;
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        struct slice name = slice_of_text(share_config(d)->dead_letter_topic);
        const struct cluster_topic *t = cluster_topic_by_name(sp->service->opts.cluster, name);
        if (t == NULL || t->config.is_tiered || sets_tiering_itself(t)) continue;
        char group[GROUP_ID_LABEL_SIZE];
        (void)queue_findings_add(out, a,
                                 &(struct queue_finding){
                                     .kind = QUEUE_FINDING_UNTIERED,
                                     .topic = name,
                                     .group_id = slice_of_text(share_group_text(d, group)) });
    }
}

static void scan_partitions(struct share_service *s)
{
    struct arena *a = &s->scan.arena;
    struct queue_finding_array *out = &s->scan.findings;
    uint64_t pause_ms = 0;
    arena_close(a);
    arena_init(a, QUEUE_FINDINGS_MAX * KIB(2));
    *out = (struct queue_finding_array){ 0 };
    LIST_FOR_EACH(node, &s->led)
    {
        const struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        report_backlog(sp, a, out);
        report_overdue(sp, a, out);
        report_exhausted(sp, a, out);
        report_full_windows(sp, a, out);
        report_unprotected(sp, a, out);
        report_untiered(sp, a, out);
        if (pause_ms < SCAN_PAUSE_MAX_MS) pause_ms += SCAN_PAUSE_MS_PER_PARTITION;
    }
    s->scan.next_ms = env_now_ms(s->opts.env) + pause_ms;
}

void share_findings_report(struct share_service *s, struct arena *a,
                           struct queue_finding_array *out)
{
    if (env_now_ms(s->opts.env) >= s->scan.next_ms) scan_partitions(s);
    (void)queue_findings_add_all(out, a, &s->scan.findings);
    for (size_t i = 0; i < QUEUE_FINDINGS_PER_KIND; i++) report_loss(s, &s->losses.at[i], a, out);
    subscription_findings_count(s, a, out);
}
