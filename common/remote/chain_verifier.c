/* For each object:
 *
 * 1. Read the footer. A long one takes a second GET, and a small object comes whole with it.
 * 2. Read the blocks, a range at a time.
 *
 * The first GET that fails ends that object's verification. */
#include "common/remote/chain_verifier.h"

enum { TAIL_GUESS_BYTES = 16 << 10, RETRY_MS = 20000 };

/* Advances r->offset past the intact blocks in `body`. */
static bool is_intact(struct bucket_request *request, struct buf *body)
{
    struct chain_read *r = CONTAINER_OF(request, struct chain_read, request);
    struct remote_footer f = r->footer;
    if (f.blocks.n == 0) {
        if (object_tail_needed(buf_slice(body), &r->of.object) > 0) return true;
        arena_close(&r->arena);
        if (object_footer_parse(buf_slice(body), r->of.partition, &r->of.object, &r->arena, &f) !=
            STATUS_OK)
            return false;
        r->footer = f;
    }
    for (size_t i = object_block_of(&f, r->offset); i < f.blocks.n; i++) {
        const struct remote_block *b = &f.blocks.at[i];
        if (b->position < r->position || b->position >= r->position + body->size_bytes) break;
        struct slice batches = slice_of(body->bytes + (b->position - r->position), b->size_bytes);
        if (object_blocks_verify(&f, i, i + 1, batches) != STATUS_OK) return false;
        r->offset = object_block_end(&f, i);
    }
    return true;
}

static void get(struct chain_read *r, uint64_t position, size_t size_bytes)
{
    const struct remote_key_text key = remote_object_key(r->of.partition, &r->of.object);
    struct bucket_get get = { key.text, position, size_bytes, .is_intact = is_intact };
    r->position = position;
    bucket_get(r->verifier->bucket, &r->request, &get);
}

static void on_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct chain_read *r = CONTAINER_OF(request, struct chain_read, request);
    if (result->outcome != BUCKET_OK || r->offset == r->of.object.end_offset) {
        arena_close(&r->arena);
        r->verifier->running--;
        r->verifier->on_object(r->verifier, r, result);
    } else if (r->footer.blocks.n == 0) {
        size_t tail_bytes = object_tail_needed(buf_slice(result->body), &r->of.object);
        get(r, r->of.object.size_bytes - tail_bytes, tail_bytes);
    } else {
        size_t first = object_block_of(&r->footer, r->offset), size_bytes = 0;
        for (size_t i = first; i < r->footer.blocks.n && size_bytes < r->verifier->range_bytes; i++)
            size_bytes += r->footer.blocks.at[i].size_bytes;
        get(r, r->footer.blocks.at[first].position, size_bytes);
    }
}

static void start(struct chain_verifier *v, struct chain_read *r, const struct chained_object *o)
{
    bool is_small = o->object.size_bytes <= v->range_bytes + TAIL_GUESS_BYTES;
    size_t tail_bytes = is_small ? o->object.size_bytes : TAIL_GUESS_BYTES;
    *r = (struct chain_read){ .of = *o, .offset = o->object.first_offset, .verifier = v };
    r->request = (struct bucket_request){ .cb = on_read, .retry_ms = RETRY_MS };
    arena_init(&r->arena, 4 * REMOTE_FOOTER_BYTES_MAX);
    v->running++;
    get(r, o->object.size_bytes - tail_bytes, tail_bytes);
}

void chain_verifier_add(struct chain_verifier *v, struct remote_partition p,
                        const struct restore_chain *chain)
{
    for (size_t i = 0; i < chain->objects.n; i++) {
        const struct remote_object *o = &chain->objects.at[i];
        uint64_t next = i + 1 < chain->objects.n ? o[1].first_offset : o->end_offset;
        if (!restore_is_hole(o)) ARRAY_APPEND(&v->objects, (struct chained_object){ p, *o, next });
    }
}

void chain_verifier_run(struct chain_verifier *v, size_t width)
{
    ASSERT(width <= CHAIN_READS_MAX);
    for (struct chain_read *r = v->reads; r < v->reads + width; r++) {
        while (!bucket_request_is_running(&r->request) && v->next_object < v->objects.n) {
            const struct chained_object *o = &v->objects.at[v->next_object++];
            if (v->is_wanted(v, o)) start(v, r, o);
        }
    }
}

void chain_verifier_clear(struct chain_verifier *v)
{
    for (size_t i = 0; i < CHAIN_READS_MAX; i++) {
        bucket_cancel(&v->reads[i].request);
        arena_close(&v->reads[i].arena);
    }
    ARRAY_FREE(&v->objects);
    v->next_object = v->running = 0;
}
