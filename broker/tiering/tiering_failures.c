/* What a replica remembers of failed requests and of damaged objects, for backoff and the status. */
#include <inttypes.h>
#include <string.h>

#include "broker/tiering/tiering_impl.h"

enum {
    PAUSE_MIN_MS = 100,
    PAUSE_MAX_MS = 30000,
    PAUSE_REJECTED_MS = 60000,
    LOG_INTERVAL_MS = 10000, /* for all partitions together, because they fail together */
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

void failure_note(struct tiered_partition *tp, struct failure *f, enum bucket_outcome outcome,
                  const char *what, const char *message)
{
    struct err text;
    err_set(&text, "%s: %s", what, message);
    if (f->text == NULL) log_failure(tp, text.text);
    replace_text(&f->text, text.text);
    f->pause_ms = f->pause_ms == 0 ? PAUSE_MIN_MS : 2 * f->pause_ms;
    if (f->pause_ms > PAUSE_MAX_MS) f->pause_ms = PAUSE_MAX_MS;
    bool is_rejected = outcome == BUCKET_REJECTED || outcome == BUCKET_FENCED;
    f->until_ms = env_now_ms(tiered_env(tp)) + (is_rejected ? PAUSE_REJECTED_MS : f->pause_ms);
}

void failure_clear(struct failure *f)
{
    free(f->text);
    *f = (struct failure){ .text = NULL };
}

void read_error_note(struct tiered_partition *tp, const char *message)
{
    struct err text;
    err_set(&text, "cannot read remote records: %s", message);
    if (tp->read_error == NULL) log_failure(tp, text.text);
    replace_text(&tp->read_error, text.text);
    tp->read_error_ms = env_now_ms(tiered_env(tp));
}

/* ---- damaged objects ---- */

const struct damaged_object *damage_find(const struct tiered_partition *tp, uint64_t nonce)
{
    for (size_t i = 0; i < tp->damaged.n; i++)
        if (tp->damaged.at[i].object.nonce == nonce) return &tp->damaged.at[i];
    return NULL;
}

void damage_describe(const struct tiered_partition *tp, const struct damaged_object *damage,
                     struct err *out)
{
    const struct remote_object *o = &damage->object;
    struct remote_key_text key = remote_object_key(tiered_id(tp), o);
    err_set(out, "the object with offsets %" PRIu64 " to %" PRIu64 " is %s: %s", o->first_offset,
            o->end_offset - 1, damage->is_missing ? "missing" : "corrupt", key.text);
}

void damage_note(struct tiered_partition *tp, struct damaged_object damage)
{
    if (chain_lookup(&tp->manifest.chain, &damage.object) == NULL ||
        damage_find(tp, damage.object.nonce) != NULL || tp->damaged.n == DAMAGED_OBJECTS_MAX)
        return;
    const struct partition_spec *spec = partition_spec(tp->partition);
    struct err text;
    damage_describe(tp, &damage, &text);
    replace_text(&damage.text, text.text);
    ARRAY_APPEND(&tp->damaged, damage);
    TRACE_ERROR(tiered_env(tp)->trace, "remote object is damaged partition=%s-%d error=\"%s\"",
                spec->topic, spec->id.partition, text.text);
    if (tp->leader != NULL) tiering_leader_wake(tp->leader);
}

void damage_clear(struct tiered_partition *tp, uint64_t nonce)
{
    const struct damaged_object *found = damage_find(tp, nonce);
    if (found == NULL) return;
    size_t i = (size_t)(found - tp->damaged.at);
    free(found->text);
    tp->damaged.at[i] = tp->damaged.at[--tp->damaged.n];
}

void damage_clear_all(struct tiered_partition *tp)
{
    for (size_t i = 0; i < tp->damaged.n; i++) free(tp->damaged.at[i].text);
    ARRAY_FREE(&tp->damaged);
}
