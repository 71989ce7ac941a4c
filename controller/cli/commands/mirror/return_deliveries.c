/* The primary's timers keep running after a switch, and start again with its brokers. A tail can therefore
 * have deliveries and check requests for messages that the standby had too. The standby has delivered or
 * canceled those itself, or still holds them, so they must not be replayed.
 *
 * Nor must the records that a subscription has forwarded. Either the standby had their originals and has
 * forwarded them itself, or the originals are in the topic's tail, whose replay feeds the queue again. */
#include "common/config/staging_topic.h"
#include "common/config/subscriptions.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "proto/feed_header.h"
#include "proto/forwarder_id.h"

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

int return_read_subscriptions(struct mirror_return *r, struct cli *cli,
                              const struct return_topics *topics, struct slice *out)
{
    struct topic_settings settings[RETURN_TOPICS_AT_ONCE];
    for (size_t i = 0; i < topics->n; i++) {
        struct slice queue = queue_name_before(topics->at[i]->name, SQS_STAGING_SUFFIX);
        settings[i] = (struct topic_settings){ .topic = queue.n > 0 ? queue : topics->at[i]->name };
    }
    inventory_settings(r->standby, settings, topics->n, &r->arena);
    for (size_t i = 0; i < topics->n; i++) {
        if (settings[i].failure != NULL && remote_topic(r->standby, settings[i].topic) != NULL)
            return cli_fail(cli, CLI_FAILED,
                            "cannot read the settings of topic %s on the standby: %s",
                            arena_text(&r->arena, settings[i].topic), settings[i].failure);
        out[i] = inventory_setting(&settings[i], TOPIC_QUEUE_SUBSCRIPTIONS);
    }
    return CLI_DONE;
}

bool return_is_forwarded(const struct mirror_return *r, struct slice subscriptions,
                         int64_t producer_id, const struct record *record)
{
    if (subscriptions.n == 0 || !producer_id_is_forwarder(producer_id)) return false;
    struct reader headers = reader_of(record->headers);
    struct slice topic = SLICE_NULL;
    for (struct record_header h; record_header_next(&headers, &h);) {
        /* A dead letter and a redriven job keep the headers of their original. */
        if (slice_has_prefix(h.key, "__dlq.errors.")) return false;
        if (slice_equal_text(h.key, FEED_HEADER_TOPIC)) topic = h.value;
    }
    return topic.n > 0 && subscriptions_have(subscriptions, topic) &&
           return_topic_in(&r->forward, topic) != NULL;
}
