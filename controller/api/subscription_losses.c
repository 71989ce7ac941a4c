#include "controller/api/subscription_losses.h"

#include <inttypes.h>

#include "common/base/order.h"
#include "common/config/topic_role.h"
#include "controller/api/subscription_sweeper.h"
#include "controller/state/stored_subscriptions.h"
#include "proto/queue_finding.h"

static bool add_queue_finding(struct queue_finding_array *all, struct arena *a,
                              const struct queue_finding *f)
{
    for (struct queue_finding *known = all->at; known < all->at + all->n; known++) {
        if (known->kind != f->kind || !slice_equal(known->topic, f->topic) ||
            !slice_equal(known->group_id, f->group_id))
            continue;
        known->records = max_i64(known->records, f->records);
        return true;
    }
    return queue_findings_add(all, a, f);
}

static bool is_unreadable_listed(const struct problem_array *all,
                                 const struct subscription_loss *loss)
{
    for (uint32_t i = 0; i < all->n; i++)
        if (problem_code_of(all->at[i].code) == FINDING_SUBSCRIPTION_UNREADABLE &&
            slice_equal(all->at[i].object, loss->queue) &&
            slice_equal(all->at[i].topic, loss->topic))
            return true;
    return false;
}

static void add_unreadable_note(struct store *store, const struct subscription_loss *loss,
                                struct arena *scratch, struct problems *ps)
{
    struct subscription_periods all =
        subscriptions_periods(stored_subscriptions_of(store, loss->queue_id, scratch), loss->topic,
                              scratch);
    if (all.n == 0 || !all.at[all.n - 1].filters_body || all.at[all.n - 1].filter.n == 0) return;
    const char *queue = problems_copy(ps, loss->queue), *topic = problems_copy(ps, loss->topic);
    if (!problems_add(ps, FINDING_SUBSCRIPTION_UNREADABLE, queue,
                      "the body filter of queue %s has passed over at least %" PRId64
                      " record%s of topic %s whose value is no JSON object",
                      queue, loss->records, loss->records == 1 ? "" : "s", topic))
        return;
    problems_set_topic(ps, topic);
    problems_set_group(ps, problems_text(ps, "%s" FEED_GROUP_SUFFIX, queue));
    remedy_act(
        ps, REMEDY_REPAIR, REMEDY_NO_NODE,
        "produce JSON, or subscribe with --filter-on headers, and send the records again with "
        "flotilla group reset");
}

/* As in the broker's own report, the loss is resolved once unfinished records no longer expire. */
static bool report_unfinished(struct store *store, const struct subscription_loss *loss,
                              struct cluster_status_response *s, struct arena *scratch,
                              struct arena *a)
{
    struct topic_config c = topic_config_default();
    struct config_rows rows;
    ASSERT(query_topic_configs(store, scratch, loss->topic_id, &rows) == STATUS_OK);
    for (size_t i = 0; i < rows.n; i++)
        topic_config_apply(&c, slice_of_text(rows.at[i].name), slice_of_text(rows.at[i].value));
    topic_role_resolve(&c, loss->topic_id, loss->topic, /* is_internal */ false);
    if (c.has_queue_retention && !c.role.has_period) return true;
    return add_queue_finding(&s->queue_findings, a,
                             &(struct queue_finding){ .kind = QUEUE_FINDING_EXPIRED,
                                                      .topic = loss->topic,
                                                      .group_id = loss->group,
                                                      .records = loss->records,
                                                      .is_compacted = c.is_compacted });
}

static bool report_note(struct store *store, const struct subscription_loss *loss,
                        struct cluster_status_response *s, struct arena *scratch,
                        struct problems *own)
{
    struct topic_row topic;
    bool exists = query_topic_by_id(store, scratch, loss->topic_id, &topic) == STATUS_OK &&
                  topic.state == TOPIC_ACTIVE;
    bool is_deletion = loss->cause == SUBSCRIPTION_LOSS_DELETION;
    if (exists == is_deletion) return true;
    if (loss->cause == SUBSCRIPTION_LOSS_UNFINISHED)
        return report_unfinished(store, loss, s, scratch, own->arena);
    if (loss->cause == SUBSCRIPTION_LOSS_UNREADABLE) {
        if (!is_unreadable_listed(&s->findings, loss))
            add_unreadable_note(store, loss, scratch, own);
        return true;
    }
    struct queue_finding f = {
        .kind = is_deletion ? QUEUE_FINDING_FEED_DELETED : QUEUE_FINDING_EXPIRED,
        .topic = loss->topic,
        .group_id = slice_of_text(arena_printf(scratch, "%.*s" FEED_GROUP_SUFFIX,
                                               (int)loss->queue.n, (const char *)loss->queue.at)),
        .records = loss->records,
    };
    return add_queue_finding(&s->queue_findings, own->arena, &f);
}

bool subscription_losses_report(struct controller *c, struct cluster_status_response *s,
                                struct problems *own)
{
    if (!subscription_sweeper_may_have_losses(c->subscription_sweeper)) return true;
    struct store *store = metadata_group_store(c->metadata);
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX); /* in proportion to the notes */
    struct subscription_losses all = stored_subscription_losses(store, &scratch);
    bool fits = true;
    for (size_t i = 0; fits && i < all.n; i++)
        fits = report_note(store, &all.at[i], s, &scratch, own);
    arena_close(&scratch);
    return fits && !own->is_incomplete;
}
