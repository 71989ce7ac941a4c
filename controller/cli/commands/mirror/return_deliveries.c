/* The primary's timers keep running after a switch, and start again with its brokers. A tail can therefore
 * have deliveries and check requests for messages that the standby had too. The standby has delivered or
 * canceled those itself, or still holds them, so they must not be replayed. */
#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/return_impl.h"

void return_read_staging_topics(struct mirror_return *r, struct remote *standby)
{
    const struct describe_mirrors_topic_array *copies = &r->forward.topics;
    r->staging = arena_array(&r->arena, copies->n, sizeof *r->staging);
    r->staging_n = 0;
    for (uint32_t i = 0; i < copies->n; i++)
        if (is_staging_topic(copies->at[i].topic_id))
            r->staging[r->staging_n++] = (struct topic_settings){ .topic = copies->at[i].name };
    inventory_settings(standby, r->staging, r->staging_n, &r->arena);
    for (size_t i = 0; i < r->staging_n; i++)
        if (r->staging[i].failure != NULL)
            findings_add(&r->plan, FINDING_BLOCKER, "topics",
                         arena_text(&r->arena, r->staging[i].topic),
                         "its settings cannot be read on the standby: %s", r->staging[i].failure);
}

struct int64_array return_staged_ends(struct mirror_return *r, const char *target)
{
    struct int64_array ends = { 0 };
    for (const struct topic_settings *s = r->staging; s < r->staging + r->staging_n; s++) {
        if (!slice_equal_text(inventory_setting(s, STAGING_DELIVER_TO), target) &&
            !slice_equal_text(inventory_setting(s, STAGING_CHECK_TOPIC), target))
            continue;
        /* An id does not name its staging topic, so the highest end of all counts. */
        const struct describe_mirrors_partition_array *copied =
            &return_topic_in(&r->forward, s->topic)->partitions;
        const struct int64_array before = ends;
        ends.n = copied->n > before.n ? copied->n : before.n;
        ends.at = arena_array(&r->arena, ends.n, sizeof *ends.at);
        for (uint32_t i = 0; i < ends.n; i++) {
            ends.at[i] = i < before.n ? before.at[i] : 0;
            if (i < copied->n && copied->at[i].end_offset > ends.at[i])
                ends.at[i] = copied->at[i].end_offset;
        }
    }
    return ends;
}

bool return_is_repeated(const struct int64_array *staged_ends, const struct record *record)
{
    struct reader headers = reader_of(record->headers);
    int32_t partition;
    uint64_t offset;
    for (struct record_header h; record_header_next(&headers, &h);) {
        /* This header comes first. The id after it is that of the job's earlier delivery. */
        if (slice_equal_text(h.key, "__dlq.errors.redriven")) return false;
        if (slice_equal_text(h.key, HEADER_ID) && staged_id_parse(h.value, &partition, &offset))
            return (uint32_t)partition < staged_ends->n &&
                   offset < (uint64_t)staged_ends->at[partition];
    }
    return false;
}
