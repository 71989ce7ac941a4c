/* What a replica remembers of failed requests and of damaged objects, for backoff and the status. */
#include <inttypes.h>
#include <string.h>

#include "broker/tiering/tiering_impl.h"

enum {
    PAUSE_MIN_MS = 100,
    PAUSE_MAX_MS = 30000,
    PAUSE_REJECTED_MS = 60000,
    OUTAGE_KEPT_MS = 180000,
    OUTAGE_REST_MS = 5000,
    LOG_INTERVAL_MS = 10000,  /* for all partitions together, because they fail together */
    DAMAGES_LOGGED_MAX = 100, /* of one partition; an emptied bucket has a great many */
};

static void replace_text(char **text, const char *with)
{
    free(*text);
    *text = strdup(with);
    ASSERT(*text != NULL);
}

static void log_failure(struct tiered_partition *tp, const char *text)
{
    const struct partition_spec *spec = partition_spec(tp->partition);
    uint64_t now_ms = env_now_ms(tiered_env(tp));
    if (now_ms < tp->service->quiet_until_ms) return;
    tp->service->quiet_until_ms = now_ms + LOG_INTERVAL_MS;
    TRACE_WARN(tiered_env(tp)->trace, "tiered storage failed partition=%s-%d error=\"%s\"",
               spec->topic, spec->id.partition, text);
}

static bool is_rejection(enum bucket_outcome outcome)
{
    return outcome == BUCKET_REJECTED || outcome == BUCKET_FENCED;
}

void failure_note(struct tiered_partition *tp, struct failure *f, enum bucket_outcome outcome,
                  const char *what, const char *message)
{
    struct err text;
    err_set(&text, "%s: %s", what, message);
    if (f->text == NULL) log_failure(tp, text.text);
    replace_text(&f->text, text.text);
    f->pause_ms = f->pause_ms == 0 ? PAUSE_MIN_MS : 2 * f->pause_ms;
    if (f->pause_ms > PAUSE_MAX_MS) f->pause_ms = PAUSE_MAX_MS;
    f->until_ms =
        env_now_ms(tiered_env(tp)) + (is_rejection(outcome) ? PAUSE_REJECTED_MS : f->pause_ms);
}

void failure_clear(struct failure *f)
{
    free(f->text);
    *f = (struct failure){ .text = NULL };
}

const struct upload_outage *outage_find(const struct tiering_service *s)
{
    return env_now_ms(s->opts.env) < s->outage.end_ms ? &s->outage : NULL;
}

/* A rejection comes at once. Without a rest, a broker with many partitions would read and hash one
 * object after another for as long as the outage lasts. A partition that keeps being rejected
 * delays only others like it. */
void outage_note(struct tiering_service *s, enum bucket_outcome outcome, const struct failure *f)
{
    uint64_t now_ms = env_now_ms(s->opts.env);
    if (outage_find(s) == NULL) s->outage.since_wall_ms = env_wall_ms(s->opts.env);
    err_set(&s->outage.error, "%s", f->text);
    s->outage.end_ms = now_ms + OUTAGE_KEPT_MS;
    if (!is_rejection(outcome)) return;
    s->outage.retries_rest_until_ms = now_ms + OUTAGE_REST_MS;
    if (f->pause_ms == PAUSE_MIN_MS) s->outage.rests_until_ms = now_ms + OUTAGE_REST_MS;
}

void outage_clear(struct tiering_service *s)
{
    s->outage.end_ms = s->outage.rests_until_ms = 0;
}

void read_error_note(struct tiered_partition *tp, const char *message)
{
    struct err text;
    err_set(&text, "cannot read remote records: %s", message);
    if (tp->read_error == NULL) log_failure(tp, text.text);
    replace_text(&tp->read_error, text.text);
    tp->read_error_ms = env_now_ms(tiered_env(tp));
}

/* ---- archived objects ---- */

/* They are not repaired like damaged ones, because the lifecycle rule would archive the new copy. */
void archived_note(struct tiered_partition *tp, const struct bucket_result *page)
{
    for (size_t i = 0; i < page->objects_n; i++) {
        const struct bucket_object *listed = &page->objects[i];
        struct remote_key key;
        struct err text;
        if (listed->size_bytes == 0 || !remote_key_parse(tiered_id(tp), listed->key, &key) ||
            key.kind != REMOTE_KEY_OBJECT)
            continue;
        if (key.object.nonce == tp->archived.nonce) tp->archived.end_offset = 0;
        if (!listed->is_archived || chain_lookup(&tp->manifest.chain, &key.object) == NULL)
            continue;
        tp->archived = key.object;
        err_set(&text, "objects such as %s " BUCKET_ARE_ARCHIVED, listed->key);
        replace_text(&tp->archived_text, text.text);
    }
}

const char *archived_fault(const struct tiered_partition *tp)
{
    bool is_needed =
        tp->archived.end_offset > 0 && chain_lookup(&tp->manifest.chain, &tp->archived) != NULL;
    return is_needed ? tp->archived_text : NULL;
}

/* ---- damaged objects ---- */

static struct damaged_object *find(const struct tiered_partition *tp, uint64_t nonce)
{
    struct damaged_object *found;
    HASH_FIND(hh, tp->damaged, &nonce, sizeof nonce, found);
    return found;
}

const struct damaged_object *damage_find(const struct tiered_partition *tp, uint64_t nonce)
{
    return find(tp, nonce);
}

void damage_describe(const struct tiered_partition *tp, const struct damaged_object *damage,
                     struct err *out)
{
    const struct remote_object *o = &damage->object;
    struct remote_key_text key = remote_object_key(tiered_id(tp), o);
    err_set(out, "the object with offsets %" PRIu64 " to %" PRIu64 " is %s: %s", o->first_offset,
            o->end_offset - 1, damage->is_missing ? "missing" : "corrupt", key.text);
}

static void describe_first_damage(struct tiered_partition *tp)
{
    struct err text;
    free(tp->damage_text);
    tp->damage_text = NULL;
    if (tp->damaged == NULL) return;
    damage_describe(tp, tp->damaged, &text);
    replace_text(&tp->damage_text, text.text);
}

static void log_damage(const struct tiered_partition *tp, const struct damaged_object *damage)
{
    const struct partition_spec *spec = partition_spec(tp->partition);
    struct err text;
    damage_describe(tp, damage, &text);
    TRACE_ERROR(tiered_env(tp)->trace, "remote object is damaged partition=%s-%d error=\"%s\"",
                spec->topic, spec->id.partition, text.text);
}

bool damage_note(struct tiered_partition *tp, struct damaged_object damage)
{
    if (restore_is_hole(&damage.object) ||
        chain_lookup(&tp->manifest.chain, &damage.object) == NULL ||
        find(tp, damage.object.nonce) != NULL)
        return false;
    struct damaged_object *added = malloc(sizeof *added);
    ASSERT(added != NULL);
    *added = damage;
    HASH_ADD(hh, tp->damaged, object.nonce, sizeof added->object.nonce, added);
    if (tp->damaged == added) describe_first_damage(tp);
    if (HASH_COUNT(tp->damaged) <= DAMAGES_LOGGED_MAX) log_damage(tp, added);
    if (tp->leader != NULL) tiering_leader_wake(tp->leader);
    return true;
}

void damage_clear(struct tiered_partition *tp, uint64_t nonce)
{
    struct damaged_object *found = find(tp, nonce);
    if (found == NULL) return;
    bool was_first = found == tp->damaged;
    HASH_DEL(tp->damaged, found);
    free(found);
    if (was_first) describe_first_damage(tp);
}

void damage_clear_all(struct tiered_partition *tp)
{
    struct damaged_object *next = tp->damaged;
    HASH_CLEAR(hh, tp->damaged);
    for (struct damaged_object *d; (d = next) != NULL; free(d)) next = d->hh.next;
    describe_first_damage(tp);
}
