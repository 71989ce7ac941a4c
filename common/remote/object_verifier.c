/* 1. Read the footer. A long one takes a second GET, and a small object comes whole with it.
 * 2. Read the blocks, a range at a time.
 *
 * The first GET that fails ends the verification. */
#include "common/remote/object_verifier.h"

enum { TAIL_GUESS_BYTES = 16 << 10, RETRY_MS = 20000 };

/* Advances v->offset past the intact blocks in `body`. */
static bool is_intact(struct bucket_request *request, struct buf *body)
{
    struct object_verifier *v = CONTAINER_OF(request, struct object_verifier, request);
    struct remote_footer f = v->footer;
    if (f.blocks.n == 0) {
        if (object_tail_needed(buf_slice(body), &v->object) > 0) return true;
        arena_close(&v->arena);
        if (object_footer_parse(buf_slice(body), v->partition, &v->object, &v->arena, &f) !=
            STATUS_OK)
            return false;
        v->footer = f;
    }
    for (size_t i = object_block_of(&f, v->offset); i < f.blocks.n; i++) {
        const struct remote_block *b = &f.blocks.at[i];
        if (b->position < v->position || b->position >= v->position + body->size_bytes) break;
        struct slice batches = slice_of(body->bytes + (b->position - v->position), b->size_bytes);
        if (object_blocks_verify(&f, i, i + 1, batches) != STATUS_OK) return false;
        v->offset = object_block_end(&f, i);
    }
    return true;
}

static void get(struct object_verifier *v, uint64_t position, size_t size_bytes)
{
    const struct remote_key_text key = remote_object_key(v->partition, &v->object);
    struct bucket_get get = { key.text, position, size_bytes, .is_intact = is_intact };
    v->position = position;
    bucket_get(v->bucket, &v->request, &get);
}

static void on_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct object_verifier *v = CONTAINER_OF(request, struct object_verifier, request);
    if (result->outcome != BUCKET_OK || v->offset == v->object.end_offset) {
        object_verifier_stop(v);
        v->cb(v, result);
    } else if (v->footer.blocks.n == 0) {
        size_t tail_bytes = object_tail_needed(buf_slice(result->body), &v->object);
        get(v, v->object.size_bytes - tail_bytes, tail_bytes);
    } else {
        size_t first = object_block_of(&v->footer, v->offset), size_bytes = 0;
        for (size_t i = first; i < v->footer.blocks.n && size_bytes < v->range_bytes; i++)
            size_bytes += v->footer.blocks.at[i].size_bytes;
        get(v, v->footer.blocks.at[first].position, size_bytes);
    }
}

void object_verifier_start(struct object_verifier *v, struct remote_partition p,
                           const struct remote_object *object)
{
    bool is_small = object->size_bytes <= v->range_bytes + TAIL_GUESS_BYTES;
    size_t tail_bytes = is_small ? object->size_bytes : TAIL_GUESS_BYTES;
    v->request = (struct bucket_request){ .cb = on_read, .retry_ms = RETRY_MS };
    v->partition = p;
    v->object = *object;
    v->offset = object->first_offset;
    arena_init(&v->arena, 4 * REMOTE_FOOTER_BYTES_MAX);
    get(v, object->size_bytes - tail_bytes, tail_bytes);
}

void object_verifier_stop(struct object_verifier *v)
{
    bucket_cancel(&v->request);
    arena_close(&v->arena);
    v->footer.blocks.n = 0;
}
