/* A leader's part of `flotilla remote verify`. It reads the bucket as a restore would, past the cache:
 *
 * 1. List the partition and choose the chain (restore_chain.h), which must reach the manifest's end.
 *    Partition 0 first looks for a deletion marker of the topic.
 * 2. For a job of the kind `read`, verify each object of that chain (chain_verifier.h).
 *
 * Merges and retention delete objects meanwhile, so after a
 * finding it lists again and continues where it was, and only a finding that stays is a fault. A damaged
 * object is also noted for its repair. The work pauses while the job is not polled. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/tiering/tiering_impl.h"
#include "common/remote/chain_verifier.h"

enum {
    RUNNING_MAX = 4, /* partitions, with one request each; the other reads are left to consumers */
    RANGE_BLOCKS = 4,
    ATTEMPTS = 3,
    PAUSE_MS = 300,
    RETRY_MS = 20000,
    ABANDONED_MS = 10000,
};

struct verdict {
    uint64_t serial;
    uint64_t end_offset, size_bytes; /* that a restore would reach */
    uint64_t hole_offsets;           /* below that end, which an earlier restore has left out */
    char *fault;                     /* NULL if there is none */
    struct remote_object refused;    /* by the store; all zeros unless that is the fault */
};

struct partition_verifier {
    struct tiered_partition *tp;
    bool reads_objects;
    struct verdict verdict; /* of the last run that has ended */
    /* The present run. */
    uint64_t serial, polled_ms;
    bool has_turn;    /* from a listing to the end of its chain, so few chains are held at a time */
    struct list node; /* while it waits for its turn */
    struct env_timer timer;
    struct bucket_request request;
    unsigned attempts;
    bool seeks_deletion_marker;
    uint64_t expected_end_offset, verified_offset, read_bytes;
    struct restore_listing listing;
    struct restore_chain chain;
    struct chain_verifier reader;
};

static void on_turn(struct env_deferred *d);
static void list(struct partition_verifier *v);

static uint64_t log_start_offset(const struct partition_verifier *v)
{
    struct partition_facts facts;
    partition_facts(v->tp->partition, &facts);
    return facts.log_start_offset;
}

/* ---- taking turns ---- */

static bool is_abandoned(const struct partition_verifier *v)
{
    return env_now_ms(tiered_env(v->tp)) - v->polled_ms >= ABANDONED_MS;
}

static void await_turn(struct partition_verifier *v)
{
    struct tiering_service *s = v->tp->service;
    if (v->has_turn || list_is_linked(&v->node) || env_timer_is_running(&v->timer)) return;
    list_push_back(&s->verifiers_waiting, &v->node);
    env_defer(s->opts.env, &s->verifier_turn, on_turn);
}

static void reset(struct partition_verifier *v)
{
    struct tiering_service *s = v->tp->service;
    if (v->has_turn) env_defer(s->opts.env, &s->verifier_turn, on_turn);
    s->verifiers_running -= v->has_turn;
    v->has_turn = false;
    bucket_cancel(&v->request);
    list_remove(&v->node);
    env_timer_stop(tiered_env(v->tp), &v->timer);
    restore_listing_close(&v->listing);
    restore_chain_close(&v->chain);
    chain_verifier_clear(&v->reader);
}

/* ---- findings ---- */

static uint64_t count_hole_offsets(const struct restore_chain *chain, uint64_t end_offset)
{
    uint64_t n = 0;
    for (size_t i = 0; i < chain->objects.n; i++) {
        const struct remote_object *o = &chain->objects.at[i];
        if (restore_is_hole(o) && o->end_offset <= end_offset) n += o->end_offset - o->first_offset;
    }
    return n;
}

static void finish(struct partition_verifier *v, uint64_t end_offset, const char *fault)
{
    ASSERT(fault != NULL || end_offset >= v->expected_end_offset);
    free(v->verdict.fault);
    v->verdict = (struct verdict){ .serial = v->serial,
                                   .end_offset = end_offset,
                                   .size_bytes = v->chain.size_bytes,
                                   .hole_offsets = count_hole_offsets(&v->chain, end_offset),
                                   .fault = fault != NULL ? strdup(fault) : NULL };
    ASSERT((fault == NULL) == (v->verdict.fault == NULL));
    reset(v);
}

static void on_paused(struct env_timer *t)
{
    await_turn(CONTAINER_OF(t, struct partition_verifier, timer));
}

/* Returns false if the finding has been confirmed. */
static bool look_again(struct partition_verifier *v)
{
    if (++v->attempts == ATTEMPTS) return false;
    reset(v);
    env_timer_start(tiered_env(v->tp), &v->timer, PAUSE_MS, on_paused);
    return true;
}

static void found_damage(struct partition_verifier *v, struct damaged_object damage)
{
    struct err text;
    if (look_again(v)) return;
    (void)damage_note(v->tp, damage);
    if (damage.is_missing) janitor_list_soon(v->tp->janitor);
    damage_describe(v->tp, &damage, &text);
    finish(v, damage.object.first_offset, text.text);
}

/* ---- step 2 ---- */

static bool is_unverified(struct chain_verifier *reader, const struct chained_object *o)
{
    const struct partition_verifier *v = CONTAINER_OF(reader, struct partition_verifier, reader);
    return o->object.end_offset > v->verified_offset;
}

static void next_object(struct partition_verifier *v)
{
    chain_verifier_run(&v->reader, 1);
    if (v->reader.running == 0)
        finish(v, v->chain.end_offset, NULL);
    else if (is_abandoned(v))
        reset(v);
}

static void on_read(struct chain_verifier *reader, const struct chain_read *r,
                    const struct bucket_result *result)
{
    struct partition_verifier *v = CONTAINER_OF(reader, struct partition_verifier, reader);
    const struct remote_object *o = &r->of.object;
    if (bucket_is_damage(result->outcome)) {
        found_damage(v,
                     (struct damaged_object){ *o, .offset = r->offset,
                                              .is_missing = result->outcome == BUCKET_NOT_FOUND });
    } else if (result->outcome != BUCKET_OK) {
        const struct remote_key_text key = remote_object_key(r->of.partition, o);
        struct err text;
        err_set(&text, "`flotilla remote verify` cannot read %s: %s", key.text, result->message);
        finish(v, o->first_offset, text.text);
        if (result->outcome == BUCKET_REJECTED) v->verdict.refused = *o;
    } else {
        damage_clear(v->tp, o->nonce);
        v->verified_offset = r->of.next_offset;
        v->read_bytes += o->size_bytes;
        v->attempts = 0;
        next_object(v);
    }
}

/* ---- step 1 ---- */

/* The first object of the chain that the listing has with a wrong size, or NULL. */
static const struct remote_object *find_resized(const struct partition_verifier *v)
{
    for (size_t i = 0; i < v->chain.objects.n; i++) {
        const struct remote_object *listed = &v->chain.objects.at[i];
        const struct remote_object *known = chain_lookup(&v->tp->manifest.chain, listed);
        if (known != NULL && known->size_bytes != listed->size_bytes) return known;
    }
    return NULL;
}

static bool is_listed(const struct partition_verifier *v, const struct remote_object *o)
{
    for (size_t i = 0; i < v->listing.objects.n; i++)
        if (v->listing.objects.at[i].nonce == o->nonce) return true;
    return false;
}

static void found_gap(struct partition_verifier *v)
{
    const struct object_chain *known = &v->tp->manifest.chain;
    size_t i = chain_find(known, v->chain.end_offset);
    struct err text;
    bool is_at_hole = false;
    for (; i < known->objects.n && restore_is_hole(&known->objects.at[i]); i++) is_at_hole = true;
    if (i < known->objects.n && !is_listed(v, &known->objects.at[i])) {
        found_damage(v, (struct damaged_object){ known->objects.at[i], .is_missing = true });
    } else if (!look_again(v)) {
        const struct remote_key_text prefix = remote_key_prefix(tiered_id(v->tp));
        janitor_list_soon(v->tp->janitor);
        err_set(&text,
                "a restore would end at offset %" PRIu64 " instead of %" PRIu64
                ", because %s is missing under %s",
                v->chain.end_offset, v->expected_end_offset,
                is_at_hole ? "the record of an earlier restore's gap" : "a start marker",
                prefix.text);
        finish(v, v->chain.end_offset, text.text);
    }
}

/* The first object of the chain whose offsets the manifest has in another generation, or NULL. */
static const struct remote_object *find_abandoned(const struct partition_verifier *v)
{
    const struct object_chain *known = &v->tp->manifest.chain;
    for (size_t i = 0; i < v->chain.objects.n; i++) {
        const struct remote_object *o = &v->chain.objects.at[i];
        size_t k = chain_find(known, o->first_offset);
        if (k < known->objects.n && known->objects.at[k].generation < o->generation &&
            o->generation < known->generation)
            return o;
    }
    return NULL;
}

static void found_abandoned(struct partition_verifier *v, const struct remote_object *o)
{
    struct err text;
    janitor_list_soon(v->tp->janitor);
    err_set(&text,
            "from offset %" PRIu64
            " on, a restore would use uploads that a recovery has abandoned; "
            "the leader corrects that once all replicas are in sync and no object is missing",
            o->first_offset);
    finish(v, o->first_offset, text.text);
}

static void compare_with_manifest(struct partition_verifier *v)
{
    v->chain = restore_chain_choose(&v->listing);
    const struct remote_object *resized = find_resized(v);
    const struct remote_object *abandoned = find_abandoned(v);
    if (resized != NULL) {
        found_damage(v, (struct damaged_object){ *resized, .offset = resized->first_offset });
    } else if (abandoned != NULL) {
        found_abandoned(v, abandoned);
    } else if (v->chain.end_offset < v->expected_end_offset) {
        found_gap(v);
    } else {
        restore_listing_close(&v->listing);
        if (v->reads_objects) chain_verifier_add(&v->reader, tiered_id(v->tp), &v->chain);
        next_object(v);
    }
}

/* A former owner of the bucket, or controllers that were restored since, can have left a deletion marker. */
static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct partition_verifier *v = CONTAINER_OF(request, struct partition_verifier, request);
    bool has_room = true;
    struct err text;
    archived_note(v->tp, result);
    for (size_t i = 0; i < result->objects_n && has_room; i++)
        has_room = restore_listing_add(&v->listing, tiered_id(v->tp), &result->objects[i]);
    if (result->outcome != BUCKET_OK || !has_room) {
        err_set(&text, "cannot list the objects: %s",
                has_room ? result->message : "the partition has more than 1,000,000 keys");
        finish(v, 0, text.text);
    } else if (v->seeks_deletion_marker && result->objects_n > 0) {
        err_set(
            &text,
            "a restore would take the topic for deleted, and purge it; remove %s from the bucket",
            result->objects->key);
        finish(v, 0, text.text);
    } else if (v->seeks_deletion_marker) {
        v->seeks_deletion_marker = false;
        list(v);
    } else if (!result->has_more) {
        compare_with_manifest(v);
    }
}

static void list(struct partition_verifier *v)
{
    const struct object_chain *known = &v->tp->manifest.chain;
    struct remote_key_text prefix = remote_key_prefix(tiered_id(v->tp));
    char id[UUID_TEXT_SIZE];
    uuid_to_text(tiered_id(v->tp).topic_id, id);
    if (v->seeks_deletion_marker)
        snprintf(prefix.text, sizeof prefix.text, "%s/" REMOTE_DELETION_MARKER, id);
    v->expected_end_offset = known->objects.n > 0 ? known->end_offset : 0;
    v->request = (struct bucket_request){ .cb = on_listed, .retry_ms = RETRY_MS };
    bucket_list(v->tp->service->opts.bucket, &v->request,
                &(struct bucket_list){ prefix.text, .wants_all_pages = true });
}

static void on_turn(struct env_deferred *d)
{
    struct tiering_service *s = CONTAINER_OF(d, struct tiering_service, verifier_turn);
    while (s->verifiers_running < RUNNING_MAX && !list_is_empty(&s->verifiers_waiting)) {
        struct partition_verifier *v =
            LIST_ENTRY(list_pop_front(&s->verifiers_waiting), struct partition_verifier, node);
        if (is_abandoned(v)) continue;
        s->verifiers_running++;
        v->has_turn = true;
        list(v);
    }
}

/* ---- the interface ---- */

static struct partition_verifier *verifier_for(struct tiered_partition *tp,
                                               enum backup_job_kind kind)
{
    bool reads_objects = kind == BACKUP_JOB_KIND_READ;
    struct partition_verifier **slot = reads_objects ? &tp->read_verifier : &tp->list_verifier;
    if (*slot != NULL) return *slot;
    struct partition_verifier *v = *slot = malloc(sizeof *v);
    ASSERT(v != NULL);
    *v = (struct partition_verifier){ .tp = tp, .reads_objects = reads_objects };
    v->reader =
        (struct chain_verifier){ tp->service->opts.bucket, RANGE_BLOCKS * tp->service->block_bytes,
                                 is_unverified, .on_object = on_read };
    list_init(&v->node);
    return v;
}

/* A newer job waits for a run that is still wanted, or overlapping jobs would never end. */
static void work_for(struct partition_verifier *v, uint64_t serial)
{
    if (serial > v->serial && (v->verdict.serial == v->serial || is_abandoned(v))) {
        reset(v);
        v->serial = serial;
        v->seeks_deletion_marker = tiered_id(v->tp).partition == 0;
        v->attempts = 0;
        v->verified_offset = v->read_bytes = 0;
    }
    if (serial > v->serial) return;
    v->polled_ms = env_now_ms(tiered_env(v->tp));
    await_turn(v);
}

void partition_verifier_report(struct tiered_partition *tp, enum backup_job_kind kind,
                               uint64_t serial, struct backup_progress *p)
{
    struct partition_verifier *v = verifier_for(tp, kind);
    const struct verdict *verdict = &v->verdict;
    p->pending = verdict->serial < serial;
    if (p->pending > 0) work_for(v, serial);
    p->read_bytes = v->read_bytes;
    const char *failure =
        bucket_request_failure(v->reader.running > 0 ? &v->reader.reads[0].request : &v->request);
    if (failure[0] != '\0') p->delay = slice_of_text(failure);
    if (p->pending > 0) return;
    uint64_t absent = log_start_offset(v) + verdict->hole_offsets;
    p->offsets = verdict->end_offset > absent ? verdict->end_offset - absent : 0;
    p->size_bytes = verdict->size_bytes;
    if (verdict->fault == NULL) return;
    p->faults = 1;
    p->fault = slice_of_text(verdict->fault);
}

const char *partition_verifier_refusal(const struct tiered_partition *tp)
{
    const struct partition_verifier *v = tp->read_verifier;
    bool is_refused = v != NULL && v->verdict.refused.end_offset > 0 &&
                      chain_lookup(&tp->manifest.chain, &v->verdict.refused) != NULL;
    return is_refused ? v->verdict.fault : NULL;
}

static void verifier_free(struct partition_verifier *v)
{
    if (v == NULL) return;
    reset(v);
    free(v->verdict.fault);
    free(v);
}

void partition_verifiers_stop(struct tiered_partition *tp)
{
    verifier_free(tp->list_verifier);
    verifier_free(tp->read_verifier);
    tp->list_verifier = tp->read_verifier = NULL;
}
