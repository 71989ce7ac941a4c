/* Kafka has no request for a reset. It is an OffsetCommit from outside the group, which is also how a
 * consumer that assigns its own partitions commits, so the two are told apart by their signs. */
#include "broker/handlers/offset_reset.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/context/context.h"
#include "broker/lag/lag.h"
#include "common/base/client_ids.h"
#include "common/base/text.h"
#include "common/rpc/authorize.h"
#include "proto/gen/coordinator_value.h"

enum { LISTED_PARTITIONS_MAX = 6, IDLE_MS = 60000 };

static bool is_admin_tool(struct slice client_id)
{
    char text[128];
    slice_to_text(client_id, text, sizeof text);
    return client_id_is_own(client_id) || strcasestr(text, "adminclient") != NULL;
}

static const struct ledger_offset *previous(const struct commit *c, const struct ledger_group *g,
                                            uint32_t i)
{
    const struct coordinator_key_offset_commit *key = &c->records[i].key.offset_commit;
    return g != NULL ? ledger_offset(g, key->topic, key->partition) : NULL;
}

/* A consumer moves forwards. A tool has read no record, so it knows no leader epoch. */
static bool breaks_with(const struct ledger_group *g, const struct ledger_offset *old,
                        const struct offset_commit_value *value)
{
    if (old == NULL || value->offset == old->offset) return false;
    if (value->offset < old->offset) return true;
    bool had_members = ledger_next_record(g, NULL) != NULL;
    return had_members && value->leader_epoch < 0 &&
           (old->leader_epoch >= 0 || old->commit_ms < value->commit_timestamp_ms - IDLE_MS);
}

const struct offset_move *offset_reset_find(const struct commit *c, const struct desk *desk)
{
    if (c->txn != NULL || c->q.generation_id_or_member_epoch >= 0) return NULL;
    const struct ledger_group *g = ledger_group(desk->ledger, c->q.group_id);
    bool is_reset = is_admin_tool(c->request->header.client_id);
    for (uint32_t i = 0; i < c->n && !is_reset; i++)
        is_reset = breaks_with(g, previous(c, g, i), &c->values[i]);
    if (!is_reset) return NULL;
    struct offset_move *moves = arena_array(&c->request->arena, c->n, sizeof *moves);
    for (uint32_t i = 0; moves != NULL && i < c->n; i++) {
        const struct coordinator_key_offset_commit *key = &c->records[i].key.offset_commit;
        const struct ledger_offset *old = previous(c, g, i);
        /* The metadata owns the name, and may change before the write completes. */
        bool is_same_topic = i > 0 && slice_equal(moves[i - 1].topic, key->topic);
        struct slice topic =
            is_same_topic ? moves[i - 1].topic : arena_slice(&c->request->arena, key->topic);
        if (slice_is_null(topic)) return NULL;
        moves[i] = (struct offset_move){ topic, key->partition, old != NULL ? old->offset : -1,
                                         c->values[i].offset };
    }
    return moves;
}

static void report_topic(const struct request *r, struct slice group_id,
                         const struct offset_move *moves, size_t n)
{
    struct text text = { 0 };
    uint64_t forward = 0, back = 0;
    size_t moved = 0;
    text_add(&text, "topic %.*s:", (int)moves->topic.n, (const char *)moves->topic.at);
    for (const struct offset_move *m = moves; m < moves + n; m++) {
        if (m->from == m->to) continue;
        if (m->from >= 0 && m->to > m->from) forward += (uint64_t)(m->to - m->from);
        if (m->to >= 0 && m->to < m->from) back += (uint64_t)(m->from - m->to);
        if (++moved > LISTED_PARTITIONS_MAX) continue;
        text_add(&text, "%s partition %d", moved > 1 ? "," : "", m->partition);
        if (m->from >= 0) text_add(&text, " from %" PRId64, m->from);
        text_add(&text, " to %" PRId64, m->to);
    }
    if (moved > LISTED_PARTITIONS_MAX)
        text_add(&text, ", and %zu more", moved - LISTED_PARTITIONS_MAX);
    if (forward > 0) text_add(&text, "; skips %" PRIu64, forward);
    if (back > 0) text_add(&text, "; repeats %" PRIu64, back);
    char *detail = text_take(&text);
    if (moved > 0) {
        char group[TRACE_ESCAPED_SIZE], principal[TRACE_ESCAPED_SIZE];
        TRACE_INFO(broker_of(r)->env->trace, "offsets reset group=%s principal=%s detail=\"%s\"",
                   trace_escape(group_id, group),
                   trace_escape(slice_of_text(principal_text(&r->principal)), principal), detail);
        request_audit_resource(r, (struct acl_resource){ ACL_RESOURCE_GROUP, group_id },
                               (struct audit_event){ .detail = detail, .topic = moves->topic });
    }
    free(detail);
}

void offset_reset_report(const struct request *r, struct slice group_id,
                         const struct offset_move *moves, size_t n)
{
    lag_note_reset(broker_of(r)->lag, group_id);
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && slice_equal(moves[end].topic, moves[first].topic)) end++;
        report_topic(r, group_id, moves + first, end - first);
    }
}
