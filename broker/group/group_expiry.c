#include "broker/group/group_expiry.h"

#include "broker/group/coordinator_impl.h"
#include "broker/group/core/subscription.h"
#include "broker/partition/partition_arrivals.h"

/* What members read is known while they are consumers, and while they do not change. */
static bool may_read(struct group_expiry *s, struct slice topic)
{
    const struct consumer_group *live = s->subscribed.group;
    struct classic_facts facts;
    if (consumer_group_classic(live) == NULL)
        return group_topics_may_include(&s->subscribed, topic);
    classic_group_facts(consumer_group_classic(live), &facts);
    return facts.state != CLASSIC_STABLE ||
           !slice_equal_text(facts.protocol_type, SUBSCRIPTION_PROTOCOL_TYPE) ||
           group_topics_may_include(&s->subscribed, topic);
}

/* Asked for each partition: that is one answer for all of a topic. */
static bool is_read(void *arg, struct slice topic)
{
    struct group_expiry *s = arg;
    if (s->topic.at == topic.at) return s->is_topic_read;
    s->topic = topic;
    s->is_topic_read = may_read(s, topic);
    return s->is_topic_read;
}

/* Since when it has no members, as it was stored in any protocol; -1: nobody ever joined. */
static int64_t empty_since_ms(const struct ledger_group *g)
{
    struct coordinator_key classic = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                       .group_metadata = { g->id } };
    struct coordinator_key modern = { .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                      .consumer_group = { g->id } };
    struct coordinator_key streams = { .kind = COORDINATOR_KEY_STREAMS_GROUP,
                                       .streams_group = { g->id } };
    union stored_value v;
    struct arena a;
    int64_t since_ms = -1;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    if (stored_value_decode(classic.kind, ledger_value(g, &classic), &a, &v) == STATUS_OK &&
        v.classic.current_state_timestamp_ms > since_ms)
        since_ms = v.classic.current_state_timestamp_ms;
    if (stored_value_decode(modern.kind, ledger_value(g, &modern), &a, &v) == STATUS_OK &&
        v.modern.empty_since_ms > since_ms)
        since_ms = v.modern.empty_since_ms;
    if (stored_value_decode(streams.kind, ledger_value(g, &streams), &a, &v) == STATUS_OK &&
        v.streams_group.empty_since_ms > since_ms)
        since_ms = v.streams_group.empty_since_ms;
    arena_close(&a);
    return since_ms;
}

void group_expiry_open(struct group_expiry *x, const struct desk *d, const struct ledger_group *g)
{
    const struct coordinator_opts *opts = &d->coordinator->opts;
    struct offsets_retention retention = coordinator_offsets_retention(opts);
    /* One fast clock must not make a group dormant, which would release its unread records. */
    struct agreed_time time = partition_time(d->shard.partition, env_wall_ms(opts->env));
    /* What has members lives: the ledger may have them in the other protocol, or not yet. */
    const struct consumer_group *live = consumer_group_look(d, g->id);
    *x = (struct group_expiry){ .rule = { .now_ms = time.earliest_ms,
                                          .retention_ms = retention.ms,
                                          .keeps_dormant = retention.keeps_dormant,
                                          .has_members =
                                              live != NULL && consumer_group_members(live) > 0,
                                          .is_read = is_read,
                                          .arg = x },
                                .desk = d,
                                .stored = g,
                                .subscribed.group = live };
    if (x->rule.has_members) return;
    /* If it is in memory, its last member is leaving right now. */
    x->rule.empty_since_ms = live != NULL ? x->rule.now_ms : empty_since_ms(g);
}

void group_expiry_close(struct group_expiry *x)
{
    group_topics_close(&x->subscribed);
}

bool group_expiry_is_dormant(struct group_expiry *x, struct slice topic,
                             const struct ledger_offset *o)
{
    const struct coordinator_opts *opts = &x->desk->coordinator->opts;
    return offset_is_dormant(&x->rule, topic, o) &&
           !opts->retains_group(opts->owner, x->desk, x->stored->id);
}
