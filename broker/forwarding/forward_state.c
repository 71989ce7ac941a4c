#include "broker/forwarding/forward_state.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"

/* A batch has 15 bits of producer epoch and 31 bits of sequence for the number. */
#define SEQUENCE_MAX (UINT64_C(1) << 45)

enum { OPEN_INTENTS_MAX = FORWARD_INTENTS_MAX + FORWARD_FEED_INTENTS_MAX };

struct open_intent *open_intent_ref(struct open_intent *o)
{
    o->refs++;
    return o;
}

void open_intent_unref(struct open_intent *o)
{
    if (--o->refs > 0) return;
    buf_unref(o->context);
    free(o->intent.items);
    free(o);
}

void forward_state_init(struct forward_state *s)
{
    *s = (struct forward_state){ .producer_id = 0 };
    list_init(&s->intents);
}

void forward_state_close(struct forward_state *s)
{
    for (struct list *node; (node = list_pop_front(&s->intents)) != NULL;)
        open_intent_unref(LIST_ENTRY(node, struct open_intent, node));
}

bool forward_intent_is_valid(const struct forward_stored_intent *stored)
{
    return (stored->source == EXTENSION_SHARE || stored->source == EXTENSION_STAGING) &&
           topic_name_is_valid(stored->target) && stored->partition >= 0 &&
           producer_id_is_forwarder(stored->producer_id) && stored->items.n > 0 &&
           stored->items.n <= FORWARD_ITEMS_MAX && stored->first_sequence <= SEQUENCE_MAX &&
           stored->context.n <= FORWARD_CONTEXT_BYTES_MAX;
}

static void add(struct forward_state *s, const struct forward_stored_intent *stored)
{
    struct open_intent *o = calloc(1, sizeof *o);
    struct forward_item *items = calloc(stored->items.n, sizeof *items);
    ASSERT(o != NULL && items != NULL);
    slice_to_text(stored->target, o->target, sizeof o->target);
    o->partition = stored->partition;
    o->producer_id = stored->producer_id;
    o->first_sequence = stored->first_sequence;
    o->opened_ms = stored->opened_ms;
    o->offset_min = UINT64_MAX;
    for (uint32_t i = 0; i < stored->items.n; i++) {
        items[i] = stored->items.at[i];
        if (items[i].offset < o->offset_min) o->offset_min = items[i].offset;
    }
    o->context = buf_copy(NULL, stored->context.n > 0 ? stored->context : slice_of_text(""));
    o->intent = (struct forward_intent){ .source = (enum extension_kind)stored->source,
                                         .target = slice_of_text(o->target),
                                         .context = buf_slice(o->context),
                                         .items = items,
                                         .n = stored->items.n };
    o->refs = 1;
    list_init(&o->node);
    list_push_back(&s->intents, &o->node);
}

/* Forced recovery can lose intents whose numbers a target has seen, and the target would discard new
 * records that got those numbers. Such a recovery shows as a leap of the term. */
static bool needs_new_producer_id(const struct forward_state *s, uint32_t term)
{
    return s->producer_id == 0 || term - s->term > REFOUND_TERMS_MISSED_MAX ||
           s->next_sequence > SEQUENCE_MAX;
}

void forward_state_open(struct forward_state *s, const struct forward_stored_intent *entry,
                        uint32_t term)
{
    if (needs_new_producer_id(s, term)) {
        s->producer_id = entry->producer_id;
        s->next_sequence = 0;
    }
    struct forward_stored_intent numbered = *entry;
    numbered.producer_id = s->producer_id;
    numbered.first_sequence = s->next_sequence;
    s->next_sequence += entry->items.n;
    s->term = term;
    add(s, &numbered);
}

void forward_state_remove(struct open_intent *o)
{
    list_remove(&o->node);
    open_intent_unref(o);
}

struct open_intent *forward_state_next(const struct forward_state *s,
                                       const struct open_intent *after)
{
    struct list *node = after != NULL ? after->node.next : s->intents.next;
    return node != &s->intents ? LIST_ENTRY(node, struct open_intent, node) : NULL;
}

struct open_intent *forward_state_find(const struct forward_state *s, struct slice target)
{
    struct open_intent *o = forward_state_next(s, NULL);
    while (o != NULL && !slice_equal(o->intent.target, target)) o = forward_state_next(s, o);
    return o;
}

/* ---- the state file ---- */

struct buf *forward_state_save(const struct forward_state *s)
{
    if (s->producer_id == 0) return NULL;
    ARRAY_OF(struct forward_stored_intent) intents = { 0 };
    struct forward_snapshot snapshot = { .producer_id = s->producer_id,
                                         .next_sequence = s->next_sequence,
                                         .term = s->term };
    for (const struct open_intent *o = NULL; (o = forward_state_next(s, o)) != NULL;) {
        struct forward_stored_intent stored = {
            .source = (int8_t)o->intent.source,
            .target = o->intent.target,
            .partition = o->partition,
            .producer_id = o->producer_id,
            .first_sequence = o->first_sequence,
            .opened_ms = o->opened_ms,
            .context = o->intent.context,
            .items = { .at = o->intent.items, .n = o->intent.n },
        };
        ARRAY_APPEND(&intents, stored);
    }
    ASSERT(intents.n <= OPEN_INTENTS_MAX);
    snapshot.intents.at = intents.at;
    snapshot.intents.n = (uint32_t)intents.n;
    struct writer w;
    writer_init(&w, NULL);
    forward_snapshot_encode(&w, 0, &snapshot);
    ARRAY_FREE(&intents);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    return bytes;
}

enum status forward_state_load(struct forward_state *s, struct slice bytes)
{
    struct forward_snapshot snapshot;
    struct reader r = reader_of(bytes);
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    forward_snapshot_decode(&r, 0, &arena, &snapshot);
    bool is_valid = reader_done(&r) == STATUS_OK && snapshot.intents.n <= OPEN_INTENTS_MAX &&
                    producer_id_is_forwarder(snapshot.producer_id);
    for (uint32_t i = 0; is_valid && i < snapshot.intents.n; i++) {
        const struct forward_stored_intent *stored = &snapshot.intents.at[i];
        is_valid = forward_intent_is_valid(stored) && forward_state_find(s, stored->target) == NULL;
        if (is_valid) add(s, stored);
    }
    arena_close(&arena);
    if (!is_valid) return STATUS_MALFORMED;
    s->producer_id = snapshot.producer_id;
    s->next_sequence = snapshot.next_sequence;
    s->term = snapshot.term;
    return STATUS_OK;
}
