/* Finds out which cluster owns the prefix:
 *
 * 1. List `owner/` for the highest number. A node of the owner skips this, because it knows the
 *    number, and a GET costs a tenth of a listing.
 * 2. Read the objects from that number on until one is missing. The last one names the owner.
 * 3. If there is no owner, the controller leader may take the prefix only if the heartbeat there is
 *    its own, or if neither the prefix nor the cluster has any objects.
 * 4. In that case, or if a claim runs and the owner is another cluster, create the next object with
 *    If-None-Match and return to step 2. Reading it tells whether this node has won. The leader also
 *    writes its own object again if that has vanished.
 *
 * Before a process first takes its own cluster for the owner, it reads the heartbeat, because a copy of
 * the cluster has the same id. If it does not know the writer, the heartbeat must first stay unchanged.
 * A cluster at other addresses also needs the operator's claim.
 *
 * A failed request ends the check and leaves the known owner unchanged. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/remote/bucket_private.h"
#include "common/remote/owner_heartbeat.h"

#define OWNER_PREFIX "owner/"

enum {
    CHECK_EVERY_MS = 60000,
    BACKOFF_STEP_MS = 500,
    BACKOFF_MAX_MS = 20000,
    PUT_PERMIT_MS = 2 * CHECK_EVERY_MS,
    FENCED_VERDICT_MS = 5000, /* after a restore, the new owner's other nodes wait so long */
    CONFIRM_EVERY_MS = 400,
    OWNER_BYTES_MAX = 256,
};

static void read_owner(struct bucket *b, uint64_t number);

static struct bucket *bucket_of(struct bucket_request *request)
{
    return CONTAINER_OF(request, struct bucket, owner.request);
}

static void on_timer(struct env_timer *t)
{
    owner_check_start(CONTAINER_OF(t, struct bucket, owner.timer));
}

static void conclude(struct bucket *b, enum bucket_outcome outcome, const char *message)
{
    struct owner_check *c = &b->owner;
    bool has_joined = !uuid_is_zero(*b->opts.cluster_id);
    c->backoff_ms = outcome == BUCKET_OK || !has_joined ? 0
                    : c->backoff_ms < BACKOFF_MAX_MS    ? c->backoff_ms + BACKOFF_STEP_MS
                                                        : BACKOFF_MAX_MS;
    uint64_t delay_ms = outcome == BUCKET_OK ? CHECK_EVERY_MS : BACKOFF_STEP_MS + c->backoff_ms;
    env_timer_start_coarse(b->opts.env, &c->timer, delay_ms, on_timer);
    if (outcome == BUCKET_OK) c->checked_ms = env_now_ms(b->opts.env);
    if (outcome != BUCKET_OK) c->failed_ms = env_now_ms(b->opts.env);
    c->may_adopt = false;
    if (c->on_claimed != NULL) {
        void (*on_claimed)(void *, enum bucket_outcome, const char *) = c->on_claimed;
        bool is_lost = outcome == BUCKET_OK && c->known.ownership == BUCKET_OWNER_OTHER;
        c->on_claimed = NULL;
        on_claimed(c->on_claimed_arg, is_lost ? BUCKET_FENCED : outcome,
                   is_lost ? c->fenced_message : message);
    }
    bucket_on_owner_checked(b, outcome, message);
}

static void finish(struct bucket *b, enum bucket_outcome outcome, const char *message)
{
    b->owner.needs_claim = false;
    conclude(b, outcome, message);
}

static void demand_claim(struct bucket *b, const char *message)
{
    b->owner.needs_claim = true;
    conclude(b, BUCKET_REJECTED, message);
}

static void owner_key(uint64_t number, char out[BUCKET_KEY_SIZE])
{
    snprintf(out, BUCKET_KEY_SIZE, OWNER_PREFIX "%" PRIu64, number);
}

static void on_created(struct bucket_request *request, const struct bucket_result *result)
{
    struct bucket *b = bucket_of(request);
    if (result->outcome == BUCKET_OK || result->outcome == BUCKET_EXISTS)
        read_owner(b, b->owner.number);
    else
        finish(b, result->outcome, result->message);
}

/* The id stands twice, so that a corrupt read is not taken for another cluster. */
static void create_owner(struct bucket *b, uint64_t number)
{
    char key[BUCKET_KEY_SIZE], id[UUID_TEXT_SIZE], text[OWNER_BYTES_MAX];
    owner_key(number, key);
    uuid_to_text(*b->opts.cluster_id, id);
    snprintf(text, sizeof text, "%s\n%s\n", id, id);
    struct buf *body = buf_copy(NULL, slice_of_text(text));
    b->owner.number = number;
    b->owner.has_put = true;
    b->owner.request.cb = on_created;
    bucket_put(b, &b->owner.request,
               &(struct bucket_put){ .key = key,
                                     .pieces = &(struct piece){ body, buf_slice(body) },
                                     .pieces_n = 1,
                                     .if_absent = true });
    buf_unref(body);
}

static bool parse_owner(const struct buf *body, struct uuid *out)
{
    char id[UUID_TEXT_SIZE] = "";
    if (body->size_bytes != 2 * sizeof id ||
        memcmp(body->bytes, body->bytes + sizeof id, sizeof id) != 0)
        return false;
    memcpy(id, body->bytes, sizeof id - 1);
    return uuid_from_text(id, out);
}

static void set_owner(struct bucket *b, struct uuid cluster_id)
{
    struct owner_check *c = &b->owner;
    char id[UUID_TEXT_SIZE];
    bool is_self = uuid_equal(cluster_id, *b->opts.cluster_id);
    bool is_news = !uuid_equal(cluster_id, c->known.cluster_id);
    c->known = (struct bucket_owner){ is_self ? BUCKET_OWNER_SELF : BUCKET_OWNER_OTHER, c->number,
                                      cluster_id };
    uuid_to_text(cluster_id, id);
    snprintf(c->fenced_message, sizeof c->fenced_message,
             "the bucket's prefix belongs to cluster %s, so this cluster does not write to it; "
             "give each cluster its own remote.prefix, or take over from a lost cluster with "
             "`flotilla cluster restore`",
             id);
    if (is_news && !is_self && !bucket_is_rehearsal(b))
        TRACE_WARN(b->opts.env->trace,
                   "another cluster owns the bucket; writes to it stop bucket=%s owner=%s",
                   b->location, id);
}

static bool may_take_over(const struct bucket *b)
{
    const struct owner_check *c = &b->owner;
    return c->on_claimed != NULL && c->known.ownership == BUCKET_OWNER_OTHER &&
           (b->role.claim_number_max == 0 || c->number <= b->role.claim_number_max);
}

/* A cluster that was restored from snapshots waits here once. A copy beside its original stays here,
 * also while the original is down later. */
static void on_writer_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct bucket *b = bucket_of(request);
    struct owner_check *c = &b->owner;
    struct owner_heartbeat beat;
    uint64_t now_ms = env_now_ms(b->opts.env);
    if (result->outcome != BUCKET_OK && !bucket_is_damage(result->outcome)) {
        c->watched_ms = 0;
        finish(b, result->outcome, result->message);
        return;
    }
    bool has_beat = result->outcome == BUCKET_OK && owner_heartbeat_parse(result->body, &beat) &&
                    uuid_equal(beat.cluster_id, *b->opts.cluster_id);
    if (!has_beat) beat = (struct owner_heartbeat){ .interval_ms = OWNER_HEARTBEAT_MAX_MS };
    enum heartbeat_writer writer = has_beat || b->role.has_heartbeat
                                       ? b->opts.find_writer(b->opts.arg, &beat)
                                       : HEARTBEAT_WRITER_KNOWN;
    if (writer == HEARTBEAT_READER_UNREACHED) {
        finish(
            b, BUCKET_UNAVAILABLE,
            "no node has reached this one at its advertised address yet, so it may be a clone, and does not write to the prefix");
        return;
    }
    bool needs_claim = writer == HEARTBEAT_WRITER_ELSEWHERE;
    c->is_original = writer == HEARTBEAT_WRITER_KNOWN;
    if (!c->is_original) {
        bool has_changed = c->watched_ms != 0 && beat.nonce != c->watched_nonce;
        if (has_changed || c->watched_ms == 0) c->watched_ms = now_ms;
        c->watched_nonce = beat.nonce;
        c->has_seen_rival |= has_changed;
        needs_claim |= c->has_seen_rival;
        c->is_original = (!needs_claim || c->may_adopt) &&
                         now_ms - c->watched_ms > 2 * (uint64_t)beat.interval_ms;
    }
    if (c->is_original)
        read_owner(b, c->number);
    else if (needs_claim)
        demand_claim(
            b,
            "another copy of this cluster may use the prefix, so this one does not write to it; "
            "if the cluster has moved here and the other copy is permanently stopped, run `flotilla remote claim`");
    else
        finish(b, BUCKET_UNAVAILABLE,
               "checking that no other copy of this cluster writes to the prefix");
}

static bool may_be_copy(const struct bucket *b, struct uuid owner)
{
    const struct owner_check *c = &b->owner;
    return uuid_equal(owner, *b->opts.cluster_id) && !c->is_original && !c->has_put &&
           c->known.ownership != BUCKET_OWNER_SELF && b->opts.find_writer != NULL;
}

static void on_owner_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct bucket *b = bucket_of(request);
    struct owner_check *c = &b->owner;
    struct uuid cluster_id;
    bool is_intact = result->outcome == BUCKET_OK && parse_owner(result->body, &cluster_id);
    if (is_intact && may_be_copy(b, cluster_id)) {
        request->cb = on_writer_read;
        owner_heartbeat_get(b, request);
    } else if (is_intact) {
        set_owner(b, cluster_id);
        read_owner(b, c->number + 1);
    } else if (result->outcome == BUCKET_OK) {
        finish(b, BUCKET_UNAVAILABLE, "the bucket's newest object in " OWNER_PREFIX " is corrupt");
    } else if (result->outcome != BUCKET_NOT_FOUND) {
        finish(b, result->outcome, result->message);
    } else if (c->known.ownership == BUCKET_OWNER_SELF && c->known.number == c->number &&
               !c->has_put) {
        create_owner(b, c->number);
    } else if (c->known.number == 0 || c->known.number + 1 != c->number) {
        finish(b, BUCKET_UNAVAILABLE, "the store cannot find an object that it has just confirmed");
    } else if (may_take_over(b) && !c->has_put) {
        create_owner(b, c->number);
    } else {
        finish(b, BUCKET_OK, "");
    }
}

static void read_owner(struct bucket *b, uint64_t number)
{
    char key[BUCKET_KEY_SIZE];
    owner_key(number, key);
    b->owner.number = number;
    b->owner.request.cb = on_owner_read;
    bucket_get(b, &b->owner.request,
               &(struct bucket_get){ .key = key, .size_bytes = OWNER_BYTES_MAX, .is_whole = true });
}

/* 0 if the key is not an owner object's. */
static uint64_t number_of(const char *key)
{
    enum { DIGITS_MAX = 18 };
    const char *digits = key + strlen(OWNER_PREFIX);
    size_t n = strspn(digits, "0123456789");
    return n <= DIGITS_MAX && digits[n] == '\0' && digits[0] != '0' ? strtoull(digits, NULL, 10)
                                                                    : 0;
}

static bool is_key_of_a_cluster(const char *key)
{
    char id[UUID_TEXT_SIZE];
    struct uuid topic_id;
    struct slice directory = slice_of(key, strcspn(key, "/"));
    return strncmp(key, "backup/metadata", strlen("backup/metadata")) == 0 ||
           (key[directory.n] == '/' && slice_to_text(directory, id, sizeof id) &&
            uuid_from_text(id, &topic_id));
}

static void on_content_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct bucket *b = bucket_of(request);
    bool is_used = false;
    for (size_t i = 0; i < result->objects_n; i++)
        is_used |= is_key_of_a_cluster(result->objects[i].key);
    if (result->outcome != BUCKET_OK)
        finish(b, result->outcome, result->message);
    else if (is_used)
        demand_claim(
            b,
            "the prefix has a cluster's objects but no owner, so nothing is written to it; check "
            "remote.prefix, restore that cluster with `flotilla cluster restore`, or run "
            "`flotilla remote claim` if the objects are this cluster's");
    else if (b->role.has_objects)
        demand_claim(
            b, "this cluster has tiered topics, but the prefix is empty, so nothing is written to "
               "it; correct remote.bucket and remote.prefix, or run `flotilla remote claim` if the "
               "earlier objects are lost");
    else
        create_owner(b, 1);
}

/* Numbers continue after the heartbeat's, which is where a former owner looks for its successor. */
static void on_heartbeat_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct bucket *b = bucket_of(request);
    struct owner_heartbeat beat;
    bool has_beat = result->outcome == BUCKET_OK && owner_heartbeat_parse(result->body, &beat);
    if (result->outcome != BUCKET_OK && !bucket_is_damage(result->outcome)) {
        finish(b, result->outcome, result->message);
    } else if (has_beat && uuid_equal(beat.cluster_id, *b->opts.cluster_id)) {
        create_owner(b, beat.owner_number);
        b->owner.has_put = false; /* A copy can restore that object too, so check the writer. */
    } else if (b->owner.on_claimed != NULL || (b->owner.may_adopt && !has_beat)) {
        create_owner(b, has_beat ? beat.owner_number + 1 : 1);
    } else if (has_beat) {
        b->owner.number = beat.owner_number;
        set_owner(b, beat.cluster_id);
        finish(b, BUCKET_OK, "");
    } else {
        request->cb = on_content_listed;
        bucket_list(b, request, &(struct bucket_list){ .prefix = "" });
    }
}

static void examine_unowned(struct bucket *b)
{
    b->owner.request.cb = on_heartbeat_read;
    owner_heartbeat_get(b, &b->owner.request);
}

/* One page is enough, because step 2 goes on from any number. */
static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct bucket *b = bucket_of(request);
    uint64_t highest = 0;
    for (size_t i = 0; i < result->objects_n; i++) {
        uint64_t number = number_of(result->objects[i].key);
        if (number > highest) highest = number;
    }
    if (result->outcome != BUCKET_OK)
        finish(b, result->outcome, result->message);
    else if (highest > 0)
        read_owner(b, highest);
    else if (b->is_leading || b->owner.on_claimed != NULL || bucket_is_rehearsal(b))
        examine_unowned(b);
    else
        finish(
            b, BUCKET_UNAVAILABLE,
            "the controller leader has not marked this bucket as the cluster's; it needs the same "
            "`remote` options as this node, and access to the bucket");
}

static void on_not_joined(struct env_timer *t)
{
    finish(CONTAINER_OF(t, struct bucket, owner.timer), BUCKET_UNAVAILABLE,
           "this node has not joined a cluster yet");
}

void owner_check_start(struct bucket *b)
{
    struct owner_check *c = &b->owner;
    if (bucket_request_is_running(&c->request) || b->is_closing) return;
    env_timer_stop(b->opts.env, &c->timer);
    c->has_put = false;
    if (uuid_is_zero(*b->opts.cluster_id)) {
        env_timer_start(b->opts.env, &c->timer, 0, on_not_joined);
    } else if (c->known.ownership == BUCKET_OWNER_SELF) {
        read_owner(b, b->is_leading ? c->known.number : c->known.number + 1);
    } else {
        c->request.cb = on_listed;
        bucket_list(b, &c->request, &(struct bucket_list){ .prefix = OWNER_PREFIX });
    }
}

enum write_permit owner_check_permit(const struct bucket *b, enum bucket_verb verb)
{
    const struct owner_check *c = &b->owner;
    uint64_t age_ms = env_now_ms(b->opts.env) - c->checked_ms;
    switch (c->known.ownership) {
    case BUCKET_OWNER_UNKNOWN: break;
    case BUCKET_OWNER_OTHER: return age_ms < FENCED_VERDICT_MS ? WRITE_FENCED : WRITE_NEEDS_CHECK;
    case BUCKET_OWNER_SELF:
        if (c->checked_ms > 0 &&
            age_ms < (verb == BUCKET_DELETE ? BUCKET_DELETE_FENCE_MS : PUT_PERMIT_MS))
            return WRITE_ALLOWED;
    }
    return WRITE_NEEDS_CHECK;
}

void owner_check_open(struct bucket *b)
{
    env_timer_start(b->opts.env, &b->owner.timer, 0, on_timer);
}

void owner_check_close(struct bucket *b)
{
    env_timer_stop(b->opts.env, &b->owner.timer);
    bucket_cancel(&b->owner.request);
    owner_heartbeat_stop(b);
}

void bucket_set_role(struct bucket *b, struct bucket_role role)
{
    if (b == NULL) return;
    b->role = role;
    if (role.has_heartbeat) owner_heartbeat_start(b);
}

bool bucket_is_rehearsal(const struct bucket *b)
{
    return b != NULL && !uuid_is_zero(b->role.rehearsed_owner);
}

bool bucket_may_be_foreign(const struct bucket *b)
{
    const struct owner_check *c = &b->owner;
    return c->known.ownership == BUCKET_OWNER_OTHER ||
           (c->known.ownership == BUCKET_OWNER_UNKNOWN && c->backoff_ms == 0);
}

void bucket_adopt(struct bucket *b)
{
    b->owner.may_adopt = true;
    owner_check_start(b);
}

bool bucket_has_worked_for(struct bucket *b, uint64_t since_ms, uint64_t period_ms)
{
    const struct owner_check *c = &b->owner;
    if (c->backoff_ms == 0 && env_now_ms(b->opts.env) - c->checked_ms >= BUCKET_DELETE_FENCE_MS)
        owner_check_start(b);
    return c->checked_ms >= (c->failed_ms > since_ms ? c->failed_ms : since_ms) + period_ms;
}

void bucket_set_leading(struct bucket *b, bool is_leading)
{
    if (b == NULL) return;
    b->is_leading = is_leading;
    if (is_leading && b->owner.known.ownership == BUCKET_OWNER_UNKNOWN) owner_check_start(b);
}

struct bucket_owner bucket_owner(const struct bucket *b)
{
    return b->owner.known;
}

bool bucket_confirm_ownership(struct bucket *b)
{
    if (b == NULL) return false;
    const struct owner_check *c = &b->owner;
    if (bucket_is_rehearsal(b)) return uuid_equal(c->known.cluster_id, b->role.rehearsed_owner);
    if (c->known.ownership == BUCKET_OWNER_OTHER && c->backoff_ms == 0 &&
        env_now_ms(b->opts.env) - c->checked_ms >= CONFIRM_EVERY_MS)
        owner_check_start(b);
    return c->known.ownership == BUCKET_OWNER_SELF;
}

void bucket_claim(struct bucket *b,
                  void (*on_done)(void *arg, enum bucket_outcome outcome, const char *message),
                  void *arg)
{
    ASSERT(b->owner.on_claimed == NULL);
    b->owner.on_claimed = on_done;
    b->owner.on_claimed_arg = arg;
    owner_check_start(b);
}

void bucket_claim_cancel(struct bucket *b)
{
    b->owner.on_claimed = NULL;
}
