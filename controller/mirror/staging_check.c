/* 1. Take the staging topics without a copy from the last listing of the source's topics.
 * 2. Ask DescribeConfigs for the target of each. A target never changes, so it is asked for once.
 *
 * A request that fails or is denied is repeated after five seconds. */
#include "controller/mirror/staging_check.h"

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "controller/mirror/topic_plan.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"
#include "proto/mirror_selection.h"

enum { ASKED_MAX = 64 };

struct uncopied_staging {
    struct uuid id;
    char name[LIMIT_TOPIC_NAME + 1];
    char target[LIMIT_TOPIC_NAME + 1]; /* empty: unknown */
    uint64_t asked_ms;                 /* 0: never */
    bool is_withheld;                  /* the source has responded without the target */
    UT_hash_handle hh;
};

struct staging_check {
    struct mirror_watch *watch;
    struct uncopied_staging *topics; /* by id; unchanged while it asks */
    bool is_asking;
    struct uncopied_staging *asked[ASKED_MAX];
    struct slice key;
    struct describe_configs_resource resources[ASKED_MAX];
    struct describe_configs_request request;
    struct kafka_call call;
};

struct staging_check *staging_check_new(struct mirror_watch *w)
{
    struct staging_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    c->key = slice_of_text(STAGING_DELIVER_TO);
    return c;
}

void staging_check_free(struct staging_check *c)
{
    struct uncopied_staging *t = c->topics;
    HASH_CLEAR(hh, c->topics);
    while (t != NULL) {
        struct uncopied_staging *next = t->hh.next;
        free(t);
        t = next;
    }
    free(c);
}

static bool is_uncopied(const struct mirror_watch *w, const struct kafka_topic *source)
{
    const struct stored_mirror *m = &w->row.stored;
    struct slice name = slice_of_text(source->name);
    return is_staging_topic(source->id) && mirror_phase_is_copying(m->phase) &&
           mirror_watch_row(w, name) == NULL && !mirror_excludes_topic(&m->selection, name) &&
           (topic_plan_wants(m, source) || !mirror_selects_topic(&m->selection, name));
}

static struct uncopied_staging *find(const struct staging_check *c, struct uuid id)
{
    struct uncopied_staging *t;
    HASH_FIND(hh, c->topics, &id, sizeof id, t);
    return t;
}

/* NULL while it is unknown. */
static const char *target_of(const struct mirror_watch *w, const struct kafka_topic *source)
{
    const struct uncopied_staging *t = find(w->staging_check, source->id);
    return t != NULL && t->target[0] != '\0' ? t->target : NULL;
}

/* ---- asking ---- */

static void take_target(struct uncopied_staging *t, const struct describe_configs_result *r)
{
    for (uint32_t i = 0; r->error_code == 0 && i < r->configs.n; i++)
        if (slice_equal_text(r->configs.at[i].name, STAGING_DELIVER_TO) &&
            topic_name_is_valid(r->configs.at[i].value))
            slice_to_text(r->configs.at[i].value, t->target, sizeof t->target);
    t->is_withheld = t->target[0] == '\0';
}

static void on_described(struct kafka_call *call, enum status result, void *response)
{
    struct staging_check *c = CONTAINER_OF(call, struct staging_check, call);
    const struct describe_configs_response *a = response;
    c->is_asking = false;
    for (uint32_t i = 0; result == STATUS_OK && i < a->results.n; i++)
        for (uint32_t k = 0; k < c->request.resources.n; k++)
            if (slice_equal_text(a->results.at[i].name, c->asked[k]->name))
                take_target(c->asked[k], &a->results.at[i]);
}

static void follow_listing(struct staging_check *c)
{
    const struct kafka_metadata *metadata = kafka_client_metadata(c->watch->client);
    struct uncopied_staging *t, *next;
    HASH_ITER(hh, c->topics, t, next)
    {
        const struct kafka_topic *source = kafka_metadata_topic(metadata, slice_of_text(t->name));
        if (source != NULL && uuid_equal(source->id, t->id)) continue;
        HASH_DEL(c->topics, t);
        free(t);
    }
    for (size_t i = 0; i < metadata->topics.n; i++) {
        const struct kafka_topic *source = metadata->topics.at[i];
        if (!is_uncopied(c->watch, source) || find(c, source->id) != NULL) continue;
        t = calloc(1, sizeof *t);
        ASSERT(t != NULL);
        t->id = source->id;
        slice_to_text(slice_of_text(source->name), t->name, sizeof t->name);
        HASH_ADD(hh, c->topics, id, sizeof t->id, t);
    }
}

void staging_check_step(struct staging_check *c)
{
    uint64_t now_ms = env_now_ms(c->watch->env);
    uint32_t n = 0;
    if (c->is_asking || c->watch->row.stored.is_paused) return;
    follow_listing(c);
    for (struct uncopied_staging *t = c->topics; t != NULL && n < ASKED_MAX; t = t->hh.next) {
        if (t->target[0] != '\0' || (t->asked_ms != 0 && now_ms < t->asked_ms + TOPICS_EVERY_MS))
            continue;
        t->asked_ms = now_ms;
        c->asked[n] = t;
        c->resources[n++] = (struct describe_configs_resource){ .type = CONFIG_RESOURCE_TOPIC,
                                                                .name = slice_of_text(t->name),
                                                                .keys = { .at = &c->key, .n = 1 } };
    }
    if (n == 0) return;
    c->is_asking = true;
    c->request = (struct describe_configs_request){ .resources = { .at = c->resources, .n = n } };
    c->call =
        (struct kafka_call){ API_DESCRIBE_CONFIGS, .request = &c->request, .cb = on_described };
    kafka_call_start(c->watch->client, &c->call);
}

/* ---- verdicts ---- */

bool staging_check_is_needed(const struct mirror_watch *w, const struct kafka_topic *source)
{
    const char *target = is_uncopied(w, source) ? target_of(w, source) : NULL;
    return target != NULL && mirror_selects_topic(&w->row.stored.selection, slice_of_text(target));
}

bool staging_check_list(const struct mirror_watch *w, const struct kafka_topic *source,
                        struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_TOPIC;
    struct slice name = slice_of_text(source->name);
    if (!is_uncopied(w, source)) return false;
    const struct uncopied_staging *t = find(w->staging_check, source->id);
    const char *target = target_of(w, source);
    if (target != NULL && !mirror_selects_topic(&w->row.stored.selection, slice_of_text(target)))
        return false;
    if (target == NULL && (t == NULL || !t->is_withheld)) {
        mirror_inventory_pending(inv, kind, name,
                                 "the target of this staging topic is not known yet");
        return true;
    }
    if (target != NULL)
        mirror_inventory_not_copied(
            inv, kind, name, "topic_refused",
            "it holds the pending messages of topic %s, but is not selected. Add it with `flotilla mirror update --topic`, or exclude it",
            target);
    else
        mirror_inventory_not_copied(
            inv, kind, name, "source_denied",
            "this staging topic may hold pending messages of a selected topic, but the source does not name its target. Grant DescribeConfigs on it, or exclude it");
    mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "mirror", "update", w->name,
                            "--exclude-topic", source->name, NULL);
    return true;
}

static void explain(const struct kafka_topic *source, const char *target, struct err *why)
{
    err_set(
        why,
        "staging topic %s has no copy, and holds the pending messages of %s; have it copied, or exclude it",
        source->name, target != NULL ? target : "an unknown topic");
}

bool staging_check_holds_back(const struct mirror_watch *w, struct err *why)
{
    const struct kafka_metadata *metadata = kafka_client_metadata(w->client);
    for (size_t i = 0; i < metadata->topics.n; i++) {
        if (!is_uncopied(w, metadata->topics.at[i])) continue;
        const char *target = target_of(w, metadata->topics.at[i]);
        const struct mirror_topic_row *row =
            target != NULL ? mirror_watch_row(w, slice_of_text(target)) : NULL;
        if (target != NULL && (row == NULL || row->stored.phase != MIRROR_PHASE_PROMOTING))
            continue;
        explain(metadata->topics.at[i], target, why);
        return true;
    }
    return false;
}

bool mirroring_check_staging(struct mirroring *m, const struct alter_mirror_request *q,
                             struct err *err)
{
    mirroring_load(m);
    const struct mirror_watch *w = mirroring_find(m, q->name);
    const struct kafka_metadata *metadata = w != NULL ? kafka_client_metadata(w->client) : NULL;
    for (size_t i = 0; metadata != NULL && i < metadata->topics.n; i++) {
        const struct kafka_topic *source = metadata->topics.at[i];
        const char *target = is_uncopied(w, source) ? target_of(w, source) : NULL;
        if (target == NULL || !mirror_patterns_match(&q->topics, slice_of_text(target))) continue;
        const struct watched_topic *t = mirror_watch_find(w, slice_of_text(source->name));
        if (topic_plan_wants(&w->row.stored, source) &&
            (t == NULL || !mirror_reason_blocks(t->reason)))
            continue; /* it is about to be created */
        explain(source, target, err);
        return false;
    }
    return true;
}
