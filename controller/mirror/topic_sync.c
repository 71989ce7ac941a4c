/* Compares a source's topics with the tables, every five seconds:
 *
 * 1. List the source's topics.
 * 2. Ask by name for those that are copied but were not listed, and then by id. A listing also omits
 *    denied topics, and a name stays denied after its topic was deleted.
 * 3. Ask a source about its own mirrors: where one has ended, if a reverse mirror is to continue
 *    there, which promoted topics it has deleted, or whether one explains why the source has grown
 *    after a promotion.
 * 4. Compare, and commit which topics are attached, deleted at the source, or renamed
 *    (kept_copies.h). If all have vanished together, pause the mirror instead.
 * 5. Create, grow and configure topics in batches (topic_batch.h).
 *
 * If the source does not respond, that becomes the mirror's reason, and nothing changes. A comparison
 * that has changed something is repeated at once.
 *
 * A topic counts as deleted once three listings in a row lack it. A new topic is not created
 * here while the source withholds its settings. */
#include "controller/mirror/mirror_watch.h"

#include "common/base/assert.h"
#include "controller/mirror/kept_copies.h"
#include "controller/mirror/status_plan.h"
#include "controller/mirror/topic_batch.h"
#include "controller/mirror/topic_plan.h"
#include "proto/gen/api.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum {
    HURRIED_MS = 1000,
    LISTING_TIMEOUT_MS = 15000,
    /* One broker of the source may have outdated metadata, and each comparison asks another. */
    MISSING_ROUNDS = 3,
    MISSING_ROUNDS_MAX = 15,
    METADATA_BY_ID_VERSION = 12,
};

struct topic_sync {
    struct mirror_watch *watch;
    bool is_running, is_proposing;
    uint64_t round, started_ms, due_ms;
    uint64_t mirrors_version; /* at the start, to notice a new selection or a resumption */
    /* Of the running comparison. */
    struct arena arena;
    bool has_changed, is_incomplete;
    const char
        *promoted_here; /* a topic which shows that this cluster is the one in use, or NULL */
    ARRAY_OF(struct slice) unlisted;
    ARRAY_OF(struct metadata_command_changed_topic) changes;
    ARRAY_OF(const char *) to_describe;
    size_t described;
    const struct describe_mirrors_response *theirs; /* NULL unless step 3 has succeeded */
    struct err theirs_error;
    struct kafka_refresh refresh;
    struct metadata_request ids_request;
    struct describe_mirrors_request theirs_request;
    struct kafka_call call;
    struct command_op op;
    struct topic_batch batch;
};

static void next_batch(struct topic_sync *s);

struct topic_sync *topic_sync_new(struct mirror_watch *w)
{
    struct topic_sync *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->watch = w;
    arena_init(&s->arena, 4 * LIMIT_REQUEST_ARENA_BYTES);
    return s;
}

static void release_round(struct topic_sync *s)
{
    ARRAY_FREE(&s->unlisted);
    ARRAY_FREE(&s->changes);
    ARRAY_FREE(&s->to_describe);
    arena_close(&s->arena);
    s->theirs = NULL;
    s->promoted_here = NULL;
}

void topic_sync_free(struct topic_sync *s)
{
    if (s->is_proposing) command_forget(&s->op);
    topic_batch_abandon(&s->batch);
    release_round(s);
    free(s);
}

static void finish(struct topic_sync *s)
{
    struct mirror_watch *w = s->watch;
    uint64_t now_ms = env_now_ms(w->env);
    release_round(s);
    s->is_running = false;
    if (s->has_changed) s->due_ms = now_ms;
    if (!s->is_incomplete) w->topics_compared_ms = now_ms;
    if (!s->is_incomplete && !s->has_changed) w->topics_settled_ms = s->started_ms;
    mirroring_step_soon(w->all);
}

static void give_up(struct topic_sync *s)
{
    s->is_incomplete = true;
    finish(s);
}

/* The texts of a round are topic names, whose number the client limits. */
static const char *keep(struct topic_sync *s, const char *name)
{
    const char *kept = arena_text(&s->arena, slice_of_text(name));
    s->is_incomplete |= kept == NULL;
    return kept;
}

static const struct kafka_topic *source_of(const struct mirror_watch *w, const char *name)
{
    return kafka_metadata_topic(kafka_client_metadata(w->client), slice_of_text(name));
}

/* ---- 5 ---- */

static void on_batch(struct topic_batch *b)
{
    struct topic_sync *s = CONTAINER_OF(b, struct topic_sync, batch);
    s->has_changed |= b->has_changed;
    if (b->is_incomplete)
        give_up(s);
    else
        next_batch(s);
}

static void next_batch(struct topic_sync *s)
{
    size_t left = s->to_describe.n - s->described;
    size_t n = left < TOPIC_BATCH_MAX ? left : TOPIC_BATCH_MAX;
    if (n == 0 || s->watch->is_closing) {
        finish(s);
        return;
    }
    s->batch.cb = on_batch;
    s->described += n;
    topic_batch_start(&s->batch, s->watch, s->to_describe.at + s->described - n, n);
}

/* ---- 4 ---- */

static void describe_later(struct topic_sync *s, const char *name)
{
    const char *kept = keep(s, name);
    if (kept != NULL) ARRAY_APPEND(&s->to_describe, kept);
}

/* A failure that may pass is retried with each comparison, and any other every 30 s. */
static bool are_settings_due(const struct topic_sync *s, const struct watched_topic *t)
{
    return t->described_ms == 0 || t->reason == MIRROR_REASON_SOURCE_UNREACHABLE ||
           t->described_ms < s->watch->confirmed_ms ||
           s->started_ms >= t->described_ms + SETTINGS_EVERY_MS;
}

/* The reason stays until the topic's settings have been read again. */
static void set_aside(struct watched_topic *t, enum mirror_reason reason, const char *detail)
{
    watched_topic_set_reason(t, reason, detail);
    t->described_ms = 0;
}

static void compare_copy(struct topic_sync *s, const struct mirror_topic_row *row)
{
    struct watched_topic *t = mirror_watch_topic(s->watch, row->name);
    const struct kafka_topic *source = source_of(s->watch, row->name);
    t->round = s->round;
    const struct stored_mirror *m = &s->watch->row.stored;
    if (row->stored.phase == MIRROR_PHASE_ENDED && s->theirs != NULL)
        t->is_returned = (t->is_returned && !m->is_standby) ||
                         topic_plan_is_returned(m, &s->theirs->mirrors, row->name, row->topic_id);
    enum source_presence presence = mirror_watch_presence(s->watch, row);
    /* A source that copies the topic back may have deleted its own for that. */
    t->is_recreated = presence == SOURCE_LACKS_TOPIC && source != NULL && source->error_code == 0 &&
                      !t->is_returned;
    /* A new topic may be listed with an error until it has leaders. */
    t->is_recreated |=
        row->stored.is_source_deleted && source != NULL && presence == SOURCE_IS_UNSURE;
    t->successor_id = t->is_recreated ? source->id : (struct uuid){ 0 };
    bool is_missing = presence == SOURCE_LACKS_TOPIC && kept_copies_follows_deletion(s->watch, row);
    t->missing_rounds = is_missing ? t->missing_rounds + 1 : 0;
    if (!mirror_phase_is_copying(row->stored.phase)) return;
    if (presence == SOURCE_LACKS_TOPIC) {
        set_aside(t, MIRROR_REASON_SOURCE_UNREACHABLE, "the source does not list the topic");
        if (is_missing) topic_sync_hurry(s);
    } else if (presence == SOURCE_DENIES_TOPIC) {
        set_aside(t, MIRROR_REASON_SOURCE_DENIED, "the source denies Describe on the topic");
    } else if (presence == SOURCE_IS_UNSURE) {
        set_aside(t, MIRROR_REASON_SOURCE_UNREACHABLE, "the source has no metadata for the topic");
    } else {
        bool has_grown = source->partitions_n > (uint32_t)row->partitions;
        if (row->stored.is_source_deleted)
            ARRAY_APPEND(&s->changes, (struct metadata_command_changed_topic){
                                          .topic_id = row->topic_id,
                                          .change = COMMAND_MIRROR_CHANGE_SOURCE_RETURNED });
        else if (!row->stored.is_paused &&
                 (are_settings_due(s, t) || (has_grown && t->reason == MIRROR_REASON_NONE)))
            describe_later(s, row->name);
    }
}

static enum status try_attach(struct topic_sync *s, const struct stored_mirror_topic *promoted,
                              const struct topic_row *local, const struct kafka_topic *source,
                              struct err *why)
{
    struct metadata_command_changed_topic change = { .topic_id = local->topic_id,
                                                     .change = COMMAND_MIRROR_CHANGE_ATTACH,
                                                     .source_topic_id = source->id };
    *why = s->theirs_error;
    if (s->theirs == NULL) return STATUS_NOT_FOUND;
    enum status status =
        topic_plan_reverse(s->theirs, promoted, local, source, &s->arena, &change.offsets, why);
    if (status == STATUS_OK) ARRAY_APPEND(&s->changes, change);
    if (status == STATUS_CONFLICT) s->promoted_here = source->name;
    return status;
}

static void compare_namesake(struct topic_sync *s, struct watched_topic *t,
                             const struct topic_row *local, const struct kafka_topic *source,
                             struct arena *scratch)
{
    struct stored_mirror_topic *other;
    struct err why;
    ASSERT(query_mirror_origin(mirror_watch_store(s->watch), scratch, local->topic_id, &other) ==
           STATUS_OK);
    if (other != NULL && other->phase != MIRROR_PHASE_ENDED)
        err_set(&why, "the topic belongs to mirror %.*s", (int)other->mirror.n,
                (const char *)other->mirror.at);
    else if (!s->watch->row.stored.is_reverse && other != NULL && !uuid_is_zero(source->id) &&
             uuid_equal(other->source_topic_id, source->id))
        err_set(&why, "a promoted copy of this topic exists here; exclude it, or if the source has "
                      "taken it back, create the mirror with --reverse");
    else if (!s->watch->row.stored.is_reverse)
        err_set(&why, "a topic of this name exists here; delete it or exclude it");
    else if (try_attach(s, other, local, source, &why) != STATUS_OK)
        err_wrap(&why, "the topic exists here and cannot be continued");
    else {
        set_aside(t, MIRROR_REASON_NONE, NULL);
        return;
    }
    set_aside(t, MIRROR_REASON_TOPIC_EXISTS, why.text);
}

static void compare_new(struct topic_sync *s, const struct kafka_topic *source)
{
    struct watched_topic *t = mirror_watch_topic(s->watch, source->name);
    struct arena scratch;
    struct topic_row local;
    t->round = s->round;
    t->missing_rounds = 0;
    t->by_id = SOURCE_IS_UNSURE;
    t->is_recreated = false;
    arena_init(&scratch, SIZE_MAX);
    bool exists = query_topic_by_name(mirror_watch_store(s->watch), &scratch,
                                      slice_of_text(source->name), &local) == STATUS_OK;
    if (source->error_code != 0 || source->partitions_n == 0) {
        set_aside(t, MIRROR_REASON_SOURCE_UNREACHABLE, "the source has no metadata for the topic");
    } else if (exists && local.state == TOPIC_DELETING) {
        set_aside(t, MIRROR_REASON_NONE,
                  "a topic of this name is being deleted here; copying starts after that");
        topic_sync_hurry(s);
    } else if (exists && kept_copies_is_withdrawn(s->watch, s->theirs, &local)) {
        set_aside(t, MIRROR_REASON_NONE, NULL);
    } else if (exists) {
        compare_namesake(s, t, &local, source, &scratch);
    } else if (t->reason == MIRROR_REASON_NONE || are_settings_due(s, t)) {
        describe_later(s, source->name);
    }
    arena_close(&scratch);
}

static bool is_new(const struct mirror_watch *w, const struct kafka_topic *source)
{
    return mirror_watch_row(w, slice_of_text(source->name)) == NULL &&
           topic_plan_wants(&w->row.stored, source);
}

/* A misspelled name would otherwise look like a mirror that has caught up. */
static void note_unmatched_patterns(struct mirror_watch *w)
{
    const struct string_array *patterns = &w->row.stored.selection.topics;
    text_list_clear(&w->topic_notes);
    if (!mirror_phase_is_copying(w->row.stored.phase)) return;
    for (size_t i = 0; i < patterns->n; i++) {
        const struct slice *p = &patterns->at[i];
        bool is_matched = mirror_watch_find(w, *p) != NULL;
        bool is_prefix = p->at[p->n - 1] == '*';
        for (const struct watched_topic *t = w->watched; is_prefix && !is_matched && t != NULL;
             t = t->hh.next)
            is_matched = mirror_pattern_matches(*p, slice_of_text(t->name));
        if (!is_matched)
            text_list_add(&w->topic_notes,
                          "no topic is copied for '%.*s': the source has none, denies access to "
                          "it, or it is excluded or internal",
                          (int)p->n, (const char *)p->at);
    }
}

static bool is_late(const struct mirror_watch *w, const struct kafka_topic *source)
{
    return topic_plan_is_late(&w->row.stored, source) &&
           mirror_watch_row(w, slice_of_text(source->name)) == NULL;
}

/* The id of this cluster's topic of that name. It is zero if there is none. */
static struct uuid namesake_id(const struct mirror_watch *w, const char *name, bool *is_mirrored)
{
    struct arena scratch;
    struct topic_row local;
    struct stored_mirror_topic *copy = NULL;
    struct uuid id = { 0 };
    arena_init(&scratch, SIZE_MAX);
    if (query_topic_by_name(mirror_watch_store(w), &scratch, slice_of_text(name), &local) ==
        STATUS_OK) {
        id = local.topic_id;
        ASSERT(query_mirror_topic(mirror_watch_store(w), &scratch, id, &copy) == STATUS_OK);
    }
    *is_mirrored = copy != NULL;
    arena_close(&scratch);
    return id;
}

/* A topic is not missing here if another mirror copies it, in either direction. */
static void note_late_topics(struct topic_sync *s)
{
    struct mirror_watch *w = s->watch;
    const struct kafka_metadata *metadata = kafka_client_metadata(w->client);
    text_list_clear(&w->late_topics);
    for (size_t i = 0; i < metadata->topics.n; i++) {
        const char *name = metadata->topics.at[i]->name;
        if (!is_late(w, metadata->topics.at[i])) continue;
        bool is_mirrored;
        struct uuid id = namesake_id(w, name, &is_mirrored);
        bool is_returned = s->theirs != NULL && !uuid_is_zero(id) &&
                           topic_plan_is_returned(&w->row.stored, &s->theirs->mirrors, name, id);
        if (!is_mirrored && !is_returned) text_list_add(&w->late_topics, "%s", name);
    }
}

static void on_changed(struct command_op *op, enum status result)
{
    struct topic_sync *s = CONTAINER_OF(op, struct topic_sync, op);
    bool is_applied = result == STATUS_OK && op->applied.status == STATUS_OK;
    s->is_proposing = false;
    s->has_changed |= is_applied;
    s->is_incomplete |= !is_applied;
    next_batch(s);
}

static void on_paused(struct command_op *op, enum status result)
{
    struct mirror_watch *w = CONTAINER_OF(op, struct topic_sync, op)->watch;
    if (result == STATUS_OK && op->applied.status == STATUS_OK) {
        w->loss = SOURCE_LOSS_REPORTED;
        TRACE_WARN(w->env->trace, "mirror paused: the source has lost all topics mirror=%s",
                   w->name);
    }
    on_changed(op, result);
}

static void propose(struct topic_sync *s, const struct metadata_command *command,
                    void (*cb)(struct command_op *op, enum status result))
{
    s->is_proposing = true;
    s->op = (struct command_op){ .cb = cb };
    mirror_watch_propose(s->watch, &s->op, command);
}

static void propose_changes(struct topic_sync *s)
{
    struct metadata_command command = {
        .kind = METADATA_COMMAND_CHANGE_MIRROR_TOPICS,
        .change_mirror_topics = { .name = s->watch->row.stored.name,
                                  .checked_version = s->watch->row.version,
                                  .topics = { .at = s->changes.at, .n = (uint32_t)s->changes.n } },
    };
    propose(s, &command, on_changed);
}

static void propose_pause(struct topic_sync *s)
{
    struct metadata_command command = {
        .kind = METADATA_COMMAND_STEER_MIRROR,
        .steer_mirror = { .name = s->watch->row.stored.name,
                          .step = COMMAND_MIRROR_STEP_PAUSE,
                          .is_emptied = store_feature_level(mirror_watch_store(s->watch)) >=
                                        FEATURE_LEVEL_8 },
    };
    propose(s, &command, on_paused);
}

/* While further topics vanish, the first ones wait for them, because a script may be deleting all. */
static bool has_confirmed_deletion(const struct mirror_watch *w)
{
    uint32_t needed = MISSING_ROUNDS, longest = 0;
    for (const struct watched_topic *t = w->watched; t != NULL; t = t->hh.next) {
        if (t->missing_rounds > 0 && t->missing_rounds < MISSING_ROUNDS)
            needed = MISSING_ROUNDS_MAX;
        if (t->missing_rounds > longest) longest = t->missing_rounds;
    }
    return longest >= needed;
}

static void follow_deletions(struct topic_sync *s)
{
    struct mirror_watch *w = s->watch;
    struct metadata_command_changed_topic_array planned = { .n = 0 };
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX); /* the limits on topics and partitions bound it */
    if (!kept_copies_source_is_emptied(w))
        w->loss = SOURCE_LOSS_NONE;
    else if (w->loss == SOURCE_LOSS_NONE)
        w->loss = SOURCE_LOSS_SUSPECTED;
    bool is_suspected = w->loss == SOURCE_LOSS_SUSPECTED;
    /* Clients soon create topics at a source that has returned empty. A copy would hide the loss. */
    if (is_suspected) s->to_describe.n = 0;
    s->is_incomplete |= is_suspected;
    bool is_confirmed = has_confirmed_deletion(w);
    if (s->promoted_here == NULL) planned = kept_copies_plan_withdrawals(w, s->theirs, &scratch);
    if (planned.n == 0 && !is_suspected)
        planned = kept_copies_plan(w, is_confirmed ? MISSING_ROUNDS : MISSING_ROUNDS_MAX, &scratch);
    for (uint32_t i = 0; i < planned.n; i++) ARRAY_APPEND(&s->changes, planned.at[i]);
    if (s->changes.n > 0)
        propose_changes(s);
    else if (is_suspected && is_confirmed)
        propose_pause(s);
    else
        next_batch(s);
    arena_close(&scratch);
}

/* An idle topic has the same ends in both clusters, so it cannot show by itself which is in use. */
static void refuse_wrong_direction(struct topic_sync *s)
{
    struct err why;
    size_t kept = 0;
    for (size_t i = 0; i < s->changes.n; i++)
        if (s->changes.at[i].change != COMMAND_MIRROR_CHANGE_ATTACH)
            s->changes.at[kept++] = s->changes.at[i];
    s->changes.n = kept;
    err_set(
        &why,
        "this cluster has promoted topic %s last, so create the mirror on the other one, or exclude that topic",
        s->promoted_here);
    for (struct watched_topic *t = s->watch->watched; t != NULL; t = t->hh.next) {
        bool is_mirrored;
        if (mirror_watch_is_uncreated(s->watch, t) &&
            !uuid_is_zero(namesake_id(s->watch, t->name, &is_mirrored)))
            set_aside(t, MIRROR_REASON_TOPIC_EXISTS, why.text);
    }
}

static void compare(struct topic_sync *s)
{
    struct mirror_watch *w = s->watch;
    const struct kafka_metadata *metadata = kafka_client_metadata(w->client);
    for (size_t i = 0; i < w->topics.n; i++) compare_copy(s, &w->topics.at[i]);
    for (size_t i = 0; i < metadata->topics.n; i++)
        if (is_new(w, metadata->topics.at[i])) compare_new(s, metadata->topics.at[i]);
    struct watched_topic *t, *next;
    HASH_ITER(hh, w->watched, t, next)
    {
        if (t->round != s->round) mirror_watch_forget(w, t);
    }
    w->topics_listed_ms = s->started_ms;
    if (s->promoted_here != NULL) refuse_wrong_direction(s);
    note_unmatched_patterns(w);
    note_late_topics(s);
    follow_deletions(s);
}

/* ---- 3 ---- */

static bool should_go_on(struct topic_sync *s)
{
    mirroring_load(s->watch->all);
    if (!s->watch->is_closing && !s->watch->row.stored.is_paused) return true;
    give_up(s);
    return false;
}

static void on_their_mirrors(struct kafka_call *call, enum status result, void *response)
{
    struct topic_sync *s = CONTAINER_OF(call, struct topic_sync, call);
    const struct describe_mirrors_response *a = response;
    char text[256];
    if (result != STATUS_OK)
        err_set(&s->theirs_error, "the source, which must be a Flotilla, lists no mirrors: %.256s",
                call->err.text);
    else if (a->error_code != 0)
        err_set(&s->theirs_error, "the source lists no mirrors: %s",
                kafka_source_text(a->error_message, text, sizeof text));
    else
        s->theirs = a;
    if (should_go_on(s)) compare(s);
}

static bool has_source_grown(const struct mirror_watch *w, const struct mirror_topic_row *row)
{
    const struct watched_topic *t = mirror_watch_find(w, slice_of_text(row->name));
    struct observed_topic observed = {
        .row = row,
        .ends = t->ends.at,
        .ends_n = t->ends.n,
        .is_returned = t->is_returned,
        .is_excluded = !mirror_selects_topic(&w->row.stored.selection, slice_of_text(row->name)),
    };
    char ranges[8];
    return (t->is_recreated && row->stored.phase == MIRROR_PHASE_ENDED) ||
           (w->row.stored.is_reverse && t->missing_rounds > 0 && !row->stored.is_source_deleted) ||
           (t->is_returned && w->row.stored.is_standby) ||
           status_plan_uncopied(&observed, ranges, sizeof ranges) > 0;
}

static bool may_be_returned(const struct mirror_watch *w, const struct kafka_topic *source)
{
    bool is_mirrored;
    return is_late(w, source) && !uuid_is_zero(namesake_id(w, source->name, &is_mirrored)) &&
           !is_mirrored;
}

static void compare_with_their_mirrors(struct topic_sync *s)
{
    struct mirror_watch *w = s->watch;
    const struct kafka_metadata *metadata = kafka_client_metadata(w->client);
    bool has_mirrors = kafka_client_version(w->client, API_DESCRIBE_MIRRORS) >= 0;
    /* Only the source's mirrors know of deletions, which matter even if it has no topic to copy. */
    bool has_new = has_mirrors && w->row.stored.is_reverse && w->topics_settled_ms == 0;
    bool has_grown = false;
    for (size_t i = 0; w->row.stored.is_reverse && !has_new && i < metadata->topics.n; i++)
        has_new = is_new(w, metadata->topics.at[i]);
    for (size_t i = 0; has_mirrors && !has_grown && i < w->topics.n; i++)
        has_grown = has_source_grown(w, &w->topics.at[i]);
    for (size_t i = 0; has_mirrors && !has_grown && i < metadata->topics.n; i++)
        has_grown = may_be_returned(w, metadata->topics.at[i]);
    if (!has_new && !has_grown) {
        compare(s);
        return;
    }
    s->theirs_request =
        (struct describe_mirrors_request){ .wants_partitions = has_new, .wants_origins = has_new };
    s->call = (struct kafka_call){ .api_key = API_DESCRIBE_MIRRORS,
                                   .request = &s->theirs_request,
                                   .timeout_ms = LISTING_TIMEOUT_MS,
                                   .response_arena = &s->arena,
                                   .cb = on_their_mirrors };
    kafka_call_start(w->client, &s->call);
}

/* ---- 1 and 2 ---- */

static enum mirror_reason reason_of(enum status result)
{
    if (result == STATUS_OK) return MIRROR_REASON_NONE;
    if (result == STATUS_CONFLICT) return MIRROR_REASON_WRONG_CLUSTER;
    /* The settings were valid when they were stored, so a restore has lost their secrets. */
    if (result == STATUS_DENIED || result == STATUS_INVALID) return MIRROR_REASON_LOGIN_REJECTED;
    return MIRROR_REASON_SOURCE_UNREACHABLE;
}

static bool is_refreshed(struct topic_sync *s, enum status result)
{
    struct mirror_watch *w = s->watch;
    if (!should_go_on(s)) return false;
    enum mirror_reason reason = reason_of(result);
    if (reason != w->reason && reason != MIRROR_REASON_NONE)
        TRACE_WARN(w->env->trace, "cannot read a mirror's source mirror=%s reason=%s error=\"%s\"",
                   w->name, mirror_reason_text(reason), s->refresh.call.err.text);
    w->reason = reason;
    w->detail = s->refresh.call.err;
    if (result == STATUS_INVALID)
        err_wrap(&w->detail, "give the source's settings again with `flotilla mirror update`");
    if (result != STATUS_OK) give_up(s);
    return result == STATUS_OK;
}

static int compare_ids(const void *left, const void *right)
{
    return memcmp(&((const struct metadata_topic_result *)left)->topic_id,
                  &((const struct metadata_topic_result *)right)->topic_id, sizeof(struct uuid));
}

/* Only UNKNOWN_TOPIC_ID proves a deletion, or the name that a standby has given to its own copy. */
static enum source_presence presence_by_id(const struct mirror_topic_row *row,
                                           const struct metadata_topic_result_array *all)
{
    const struct metadata_topic_result key = { .topic_id = row->stored.source_topic_id };
    const struct metadata_topic_result *r =
        all->n > 0 ? bsearch(&key, all->at, all->n, sizeof key, compare_ids) : NULL;
    if (r == NULL || uuid_is_zero(r->topic_id)) return SOURCE_IS_UNSURE;
    if (r->error_code == KAFKA_UNKNOWN_TOPIC_ID) return SOURCE_LACKS_TOPIC;
    if (r->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) return SOURCE_DENIES_TOPIC;
    if (r->error_code != 0) return SOURCE_IS_UNSURE;
    return slice_equal_text(r->name, row->name) ? SOURCE_HAS_TOPIC : SOURCE_LACKS_TOPIC;
}

static void on_ids(struct kafka_call *call, enum status result, void *response)
{
    struct topic_sync *s = CONTAINER_OF(call, struct topic_sync, call);
    struct mirror_watch *w = s->watch;
    struct metadata_topic_result_array all = { .n = 0 };
    if (!should_go_on(s)) return;
    if (result == STATUS_OK) all = ((struct metadata_response *)response)->topics;
    if (all.n > 0) qsort(all.at, all.n, sizeof *all.at, compare_ids);
    for (size_t i = 0; i < w->topics.n; i++)
        mirror_watch_topic(w, w->topics.at[i].name)->by_id = presence_by_id(&w->topics.at[i], &all);
    compare_with_their_mirrors(s);
}

/* If the source does not tell, as before Kafka 3.1, its response for the name decides. */
static void ask_by_id(struct topic_sync *s)
{
    struct mirror_watch *w = s->watch;
    struct metadata_topic_array ids = { .at = arena_array(&s->arena, w->topics.n, sizeof *ids.at) };
    bool can_ask = kafka_client_version(w->client, API_METADATA) >= METADATA_BY_ID_VERSION;
    for (const struct mirror_topic_row *row = w->topics.at; row < w->topics.at + w->topics.n;
         row++) {
        mirror_watch_topic(w, row->name)->by_id = SOURCE_IS_UNSURE;
        if (can_ask && ids.at != NULL && mirror_phase_is_copying(row->stored.phase) &&
            !uuid_is_zero(row->stored.source_topic_id) &&
            mirror_watch_presence(w, row) != SOURCE_HAS_TOPIC)
            ids.at[ids.n++] = (struct metadata_topic){ row->stored.source_topic_id, SLICE_NULL };
    }
    if (ids.n == 0) {
        compare_with_their_mirrors(s);
        return;
    }
    s->ids_request = (struct metadata_request){ .topics = ids };
    s->call = (struct kafka_call){ .api_key = API_METADATA,
                                   .version_min = METADATA_BY_ID_VERSION,
                                   .request = &s->ids_request,
                                   .timeout_ms = LISTING_TIMEOUT_MS,
                                   .cb = on_ids };
    kafka_call_start(w->client, &s->call);
}

static void on_unlisted(struct kafka_refresh *refresh, enum status result)
{
    struct topic_sync *s = CONTAINER_OF(refresh, struct topic_sync, refresh);
    if (is_refreshed(s, result)) ask_by_id(s);
}

static void on_listed(struct kafka_refresh *refresh, enum status result)
{
    struct topic_sync *s = CONTAINER_OF(refresh, struct topic_sync, refresh);
    struct mirror_watch *w = s->watch;
    if (!is_refreshed(s, result)) return;
    for (size_t i = 0; i < w->topics.n; i++) {
        const struct mirror_topic_row *t = &w->topics.at[i];
        if (!mirror_phase_is_copying(t->stored.phase) || source_of(w, t->name) != NULL) continue;
        const char *name = keep(s, t->name);
        if (name != NULL) ARRAY_APPEND(&s->unlisted, slice_of_text(name));
    }
    if (s->unlisted.n == 0) {
        ask_by_id(s);
        return;
    }
    s->refresh = (struct kafka_refresh){ .topics = s->unlisted.at,
                                         .topics_n = s->unlisted.n,
                                         .timeout_ms = LISTING_TIMEOUT_MS,
                                         .cb = on_unlisted };
    kafka_refresh_start(w->client, &s->refresh);
}

void topic_sync_hurry(struct topic_sync *s)
{
    if (s->due_ms > s->started_ms + HURRIED_MS) s->due_ms = s->started_ms + HURRIED_MS;
}

void topic_sync_step(struct topic_sync *s)
{
    struct mirror_watch *w = s->watch;
    uint64_t now_ms = env_now_ms(w->env);
    uint64_t mirrors_version = query_mirrors_version(mirror_watch_store(w));
    bool is_due = now_ms >= s->due_ms || s->started_ms < w->confirmed_ms ||
                  s->mirrors_version != mirrors_version;
    if (s->is_running || !is_due || w->row.stored.is_paused) return;
    s->is_running = true;
    s->has_changed = s->is_incomplete = false;
    s->described = 0;
    s->round++;
    s->started_ms = now_ms;
    /* A topic that appears during a promotion must be noticed before that ends. */
    s->due_ms =
        now_ms + (w->row.stored.phase == MIRROR_PHASE_PROMOTING ? HURRIED_MS : TOPICS_EVERY_MS);
    s->mirrors_version = mirrors_version;
    s->refresh = (struct kafka_refresh){ .wants_all_topics = true,
                                         .timeout_ms = LISTING_TIMEOUT_MS,
                                         .cb = on_listed };
    kafka_refresh_start(w->client, &s->refresh);
}
