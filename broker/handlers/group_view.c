#include "broker/handlers/group_view.h"

#include "broker/group/core/subscription.h"
#include "broker/group/share_group.h"
#include "proto/gen/coordinator_value.h"

static struct slice stored_protocol_type(const struct ledger_group *g)
{
    struct coordinator_key key = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                   .group_metadata = { g->id } };
    struct reader r = reader_of(ledger_value(g, &key));
    if (reader_left(&r) == 0) return slice_of("", 0);
    read_int16(&r); /* its version: the type stands first in all of them */
    return read_string(&r, WIRE_CLASSIC);
}

static void look_at_modern(const struct consumer_group *cg, struct group_view *out)
{
    const struct streams_group *streams = consumer_group_streams(cg);
    struct modern_facts facts;
    if (streams != NULL)
        streams_group_facts(streams, &facts);
    else
        modern_group_facts(consumer_group_modern(cg), &facts);
    out->state = facts.state;
    out->type = streams != NULL ? GROUP_TYPE_STREAMS : GROUP_TYPE_CONSUMER;
    out->members = facts.members;
    out->last_rebalance = facts.why;
    out->protocol_type =
        slice_of_text(streams != NULL ? STREAMS_PROTOCOL_TYPE : SUBSCRIPTION_PROTOCOL_TYPE);
}

static void look(const struct consumer_group *cg, struct group_view *out)
{
    struct classic_facts facts;
    out->live = cg;
    if (consumer_group_classic(cg) == NULL) {
        look_at_modern(cg, out);
        return;
    }
    classic_group_facts(consumer_group_classic(cg), &facts);
    out->state = classic_state_name(facts.state);
    out->members = facts.members;
    out->last_rebalance = facts.why;
    if (facts.protocol_type.n > 0) out->protocol_type = facts.protocol_type;
    if (facts.state == CLASSIC_STABLE) out->protocol = facts.protocol;
}

bool group_view(const struct desk *d, struct slice id, struct group_view *out)
{
    const struct ledger_group *stored = ledger_group(d->ledger, id);
    const struct consumer_group *cg = consumer_group_look(d, id);
    *out = (struct group_view){ .state = classic_state_name(CLASSIC_EMPTY),
                                .type = GROUP_TYPE_CLASSIC,
                                .protocol_type = slice_of("", 0),
                                .protocol = slice_of("", 0),
                                .last_rebalance = "" };
    if (share_group_has_id(d, id)) {
        out->type = GROUP_TYPE_SHARE;
        out->protocol_type = slice_of_text(SHARE_PROTOCOL_TYPE);
        out->members = share_group_size(d, id);
        if (out->members > 0) out->state = "Stable";
        return stored != NULL || out->members > 0;
    }
    if (stored != NULL) out->protocol_type = stored_protocol_type(stored);
    if (modern_group_is_stored(stored)) {
        out->type = GROUP_TYPE_CONSUMER;
        out->protocol_type = slice_of_text(SUBSCRIPTION_PROTOCOL_TYPE);
    }
    if (cg == NULL && streams_group_is_stored(stored)) {
        out->type = GROUP_TYPE_STREAMS;
        out->protocol_type = slice_of_text(STREAMS_PROTOCOL_TYPE);
    }
    if (cg != NULL) look(cg, out);
    return stored != NULL || out->members > 0;
}

const struct consumer_group *group_view_next_new(const struct desk *d,
                                                 const struct consumer_group *after)
{
    struct group_view view;
    while ((after = consumer_group_next(d, after)) != NULL)
        if (ledger_group(d->ledger, consumer_group_id(after)) == NULL &&
            group_view(d, consumer_group_id(after), &view))
            return after;
    return NULL;
}
