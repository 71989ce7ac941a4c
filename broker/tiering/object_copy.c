/* A pass copies the chain's objects and the markers, a few at a time:
 *
 * 1. Download an object.
 * 2. Verify it in a job, and make a footer with this topic's id.
 * 3. Upload the unchanged blocks and that footer. A marker needs only this step.
 *
 * Uploads are repeated until they succeed, and downloads until unreadable_object.h gives the object
 * up. A source that is in use may have merged that object, so the next pass has a new listing. */
#include "broker/tiering/object_copy.h"

#include "broker/tiering/unreadable_object.h"

enum {
    TRANSFERS_MAX = 4, /* of a broker, which leaves downloads for its consumers */
    FULL_OBJECTS_MAX = 2,
    OBJECT_BYTES_MAX = 1 << 30, /* more than any leader writes */
    RETRY_MS = 1000,
};

struct known_object {
    uint64_t nonce;
    bool is_copied; /* otherwise it is unreadable */
    UT_hash_handle hh;
};

struct object_copy {
    struct tiered_partition *tp;
    struct remote_partition source;
    void (*on_change)(void *arg);
    void *arg;
    struct known_object *known;
    bool follows_loss; /* the last download that ended was given up */
    /* The running pass. */
    ARRAY_OF(struct remote_key) keys;
    size_t next_key;
    struct list transfers;
    bool is_incomplete;
};

struct transfer {
    struct tiering_service *service;
    struct object_copy *copy; /* NULL: it has gone while the job was running */
    struct list node;
    struct remote_partition from, to;
    struct remote_key key;
    size_t charge_bytes;
    struct bucket_request request;
    struct env_timer timer;
    struct buf *body, *tail;
    struct unreadable_object unreadable;
    struct err error;
};

static void download(struct transfer *t);
static void upload(struct transfer *t);

static const struct known_object *find_known(const struct object_copy *c, uint64_t nonce)
{
    struct known_object *found;
    HASH_FIND(hh, c->known, &nonce, sizeof nonce, found);
    return found;
}

static void add_known(struct object_copy *c, struct known_object known)
{
    if (find_known(c, known.nonce) != NULL) return;
    struct known_object *added = malloc(sizeof *added);
    ASSERT(added != NULL);
    *added = known;
    HASH_ADD(hh, c->known, nonce, sizeof added->nonce, added);
}

static void transfer_free(struct transfer *t)
{
    struct tiering_service *s = t->service;
    s->copy_bytes -= t->charge_bytes;
    bucket_cancel(&t->request);
    env_timer_stop(s->opts.env, &t->timer);
    list_remove(&t->node);
    buf_unref(t->body);
    buf_unref(t->tail);
    free(t);
    tiering_service_end_operation(s);
}

static void end_transfer(struct transfer *t)
{
    struct object_copy *c = t->copy;
    if (t->key.kind == REMOTE_KEY_OBJECT) {
        c->follows_loss = t->tail == NULL;
        c->is_incomplete |= t->tail == NULL;
        add_known(c, (struct known_object){ .nonce = t->key.object.nonce,
                                            .is_copied = t->tail != NULL });
    }
    transfer_free(t);
    c->on_change(c->arg);
}

static void send_request(struct transfer *t)
{
    if (t->key.kind == REMOTE_KEY_OBJECT && t->tail == NULL)
        download(t);
    else
        upload(t);
}

static void on_retry(struct env_timer *timer)
{
    send_request(CONTAINER_OF(timer, struct transfer, timer));
}

static void retry(struct transfer *t, const char *message)
{
    const struct remote_key_text key = remote_key_text(t->from, &t->key);
    err_set(&t->error, "cannot copy %s: %s", key.text, message);
    env_timer_start(t->service->opts.env, &t->timer, RETRY_MS, on_retry);
}

static void fail_download(struct transfer *t, enum read_failure failure, const char *message)
{
    retry(t, message);
    t->unreadable.follows_loss = t->copy->follows_loss;
    if (!unreadable_object_is_lost(&t->unreadable, t->service, failure)) return;
    TRACE_WARN(t->service->opts.env->trace, "restore leaves out an object error=\"%s\"",
               t->error.text);
    end_transfer(t);
}

/* ---- step 3 ---- */

static void on_uploaded(struct bucket_request *request, const struct bucket_result *result)
{
    struct transfer *t = CONTAINER_OF(request, struct transfer, request);
    if (result->outcome == BUCKET_OK)
        end_transfer(t);
    else
        retry(t, result->message);
}

static void upload(struct transfer *t)
{
    const struct remote_key_text key = remote_key_text(t->to, &t->key);
    struct piece pieces[2];
    struct bucket_put put = { .key = key.text, .pieces = pieces, .is_marker = t->tail == NULL };
    if (t->tail != NULL) {
        pieces[put.pieces_n++] =
            (struct piece){ t->body,
                            slice_of(t->body->bytes, t->body->size_bytes - t->tail->size_bytes) };
        pieces[put.pieces_n++] = (struct piece){ t->tail, buf_slice(t->tail) };
    }
    t->request = (struct bucket_request){ .cb = on_uploaded, .retry_ms = BUCKET_RETRY_FOREVER };
    bucket_put(t->service->opts.bucket, &t->request, &put);
}

/* ---- step 2 ---- */

static bool is_intact(struct bucket_request *request, struct buf *body)
{
    struct transfer *t = CONTAINER_OF(request, struct transfer, request);
    struct remote_footer footer;
    struct arena arena;
    arena_init(&arena, 4 * REMOTE_FOOTER_BYTES_MAX);
    if (object_tail_verify(buf_slice(body), t->from, &t->key.object, &arena, &footer)) {
        footer.topic_id = t->to.topic_id;
        t->tail = object_tail_new(&footer);
    }
    arena_close(&arena);
    return t->tail != NULL;
}

/* ---- step 1 ---- */

static void on_downloaded(struct bucket_request *request, const struct bucket_result *result)
{
    struct transfer *t = CONTAINER_OF(request, struct transfer, request);
    if (t->copy == NULL) {
        transfer_free(t);
    } else if (result->outcome == BUCKET_OK) {
        t->body = buf_ref(result->body);
        upload(t);
    } else if (bucket_is_damage(result->outcome)) {
        fail_download(t, READ_DAMAGED,
                      result->outcome == BUCKET_CORRUPT ? result->message
                                                        : "the object is missing");
    } else {
        fail_download(t, result->outcome == BUCKET_REJECTED ? READ_REJECTED : READ_UNAVAILABLE,
                      result->message);
    }
}

static void download(struct transfer *t)
{
    const struct remote_key_text key = remote_key_text(t->from, &t->key);
    t->request = (struct bucket_request){ .cb = on_downloaded };
    bucket_get(t->service->opts.bucket, &t->request,
               &(struct bucket_get){ key.text, .size_bytes = t->key.object.size_bytes,
                                     .is_intact = is_intact, .verifies_in_job = true });
}

/* False if the broker's budget has no room. */
static bool start_transfer(struct object_copy *c, const struct remote_key *key)
{
    struct tiering_service *s = c->tp->service;
    size_t budget_bytes = FULL_OBJECTS_MAX * s->object_bytes;
    size_t charge_bytes = budget_bytes / TRANSFERS_MAX;
    if (s->copy_bytes >= TRANSFERS_MAX * charge_bytes) return false;
    if (key->kind == REMOTE_KEY_OBJECT && key->object.size_bytes > charge_bytes)
        charge_bytes = key->object.size_bytes;
    struct transfer *t = malloc(sizeof *t);
    ASSERT(t != NULL);
    *t = (struct transfer){ .service = s,
                            .copy = c,
                            .from = c->source,
                            .to = tiered_id(c->tp),
                            .key = *key,
                            .charge_bytes = charge_bytes };
    list_init(&t->node);
    list_push_back(&c->transfers, &t->node);
    s->copy_bytes += charge_bytes;
    s->operations_n++;
    send_request(t);
    return true;
}

/* ---- passes ---- */

void object_copy_note_present(struct object_copy *c, const struct restore_listing *own)
{
    for (size_t i = 0; i < own->objects.n; i++)
        add_known(c, (struct known_object){ .nonce = own->objects.at[i].nonce, .is_copied = true });
}

/* Without its last objects, a listing would look like that of a shorter log. */
static struct restore_chain choose_readable(const struct object_copy *c,
                                            struct restore_listing *source, enum restore_gaps gaps)
{
    struct restore_chain listed = restore_chain_bridge(source, RESTORE_GAPS_SKIP_ALL);
    size_t kept = 0;
    for (size_t i = 0; i < source->objects.n; i++) {
        const struct remote_object *o = &source->objects.at[i];
        const struct known_object *known = find_known(c, o->nonce);
        if (known != NULL ? known->is_copied : o->size_bytes <= OBJECT_BYTES_MAX)
            source->objects.at[kept++] = *o;
    }
    source->objects.n = kept;
    struct restore_chain chain = restore_chain_bridge(source, gaps);
    if (chain.end_offset < listed.end_offset) chain.lost_end_offset = listed.end_offset;
    restore_chain_close(&listed);
    return chain;
}

struct restore_chain object_copy_begin(struct object_copy *c, struct restore_listing *source,
                                       enum restore_gaps gaps)
{
    ASSERT(list_is_empty(&c->transfers));
    struct restore_chain chain = choose_readable(c, source, gaps);
    c->keys.n = c->next_key = 0;
    c->is_incomplete = false;
    for (size_t i = 0; i < source->markers.n; i++)
        ARRAY_APPEND(&c->keys, (struct remote_key){ .kind = REMOTE_KEY_MARKER,
                                                    .marker = source->markers.at[i] });
    for (size_t i = 0; i < chain.objects.n; i++) {
        const struct remote_object *o = &chain.objects.at[i];
        if (!restore_is_hole(o) && find_known(c, o->nonce) == NULL)
            ARRAY_APPEND(&c->keys, (struct remote_key){ .kind = REMOTE_KEY_OBJECT, .object = *o });
    }
    return chain;
}

enum object_copy_state object_copy_step(struct object_copy *c)
{
    while (c->next_key < c->keys.n && start_transfer(c, &c->keys.at[c->next_key])) c->next_key++;
    if (c->next_key < c->keys.n || !list_is_empty(&c->transfers)) return OBJECT_COPY_RUNNING;
    return c->is_incomplete ? OBJECT_COPY_INCOMPLETE : OBJECT_COPY_COMPLETE;
}

const char *object_copy_error(const struct object_copy *c)
{
    LIST_FOR_EACH(node, &c->transfers)
    {
        const struct transfer *t = LIST_ENTRY(node, struct transfer, node);
        const char *text = bucket_request_failure(&t->request);
        if (text[0] == '\0') text = t->error.text;
        if (text[0] != '\0') return text;
    }
    return NULL;
}

/* ---- lifetime ---- */

struct object_copy *object_copy_new(struct tiered_partition *tp, struct uuid source_topic_id,
                                    void (*on_change)(void *arg), void *arg)
{
    struct object_copy *c = malloc(sizeof *c);
    ASSERT(c != NULL && !uuid_equal(source_topic_id, tiered_id(tp).topic_id));
    *c = (struct object_copy){ .tp = tp,
                               .source = { source_topic_id, tiered_id(tp).partition },
                               .on_change = on_change,
                               .arg = arg };
    list_init(&c->transfers);
    return c;
}

void object_copy_free(struct object_copy *c)
{
    if (c == NULL) return;
    for (struct list *node; (node = list_pop_front(&c->transfers)) != NULL;) {
        struct transfer *t = LIST_ENTRY(node, struct transfer, node);
        t->copy = NULL;
        if (bucket_try_cancel(&t->request)) transfer_free(t);
    }
    struct known_object *next = c->known;
    HASH_CLEAR(hh, c->known);
    for (struct known_object *known; (known = next) != NULL; free(known)) next = known->hh.next;
    ARRAY_FREE(&c->keys);
    free(c);
}
