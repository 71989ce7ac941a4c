/* 1. Ask a broker of the source whether it is a Flotilla with a registry.
 * 2. If so, ask for the subjects.
 *
 * Without a response the previous result stays, because no schema can be registered while the source's
 * controllers are down. */
#include "controller/mirror/registry_check.h"

#include "common/base/assert.h"
#include "controller/inventory/mirror_subjects.h"
#include "proto/gen/api.h"
#include "proto/kafka_features.h"

struct registry_check {
    struct mirror_watch *watch;
    uint64_t due_ms; /* UINT64_MAX while it runs */
    bool has_responded;
    struct err omission; /* empty if there is none */
    struct api_versions_request features;
    struct schema_registry_request request;
    struct kafka_call call;
};

struct registry_check *registry_check_new(struct mirror_watch *w)
{
    struct registry_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    c->features = kafka_features_request();
    c->request = mirror_subjects_request();
    return c;
}

void registry_check_free(struct registry_check *c)
{
    free(c);
}

static bool is_needed(const struct mirror_watch *w)
{
    const struct stored_mirror *m = &w->row.stored;
    return mirror_phase_is_copying(m->phase) && m->first_copied_id == 0 &&
           !mirror_excludes_schemas(&m->selection);
}

/* `subjects` is NULL if the source has no registry. */
static void finish(struct registry_check *c, bool is_final,
                   const struct schema_registry_response *subjects)
{
    c->due_ms = env_now_ms(c->watch->env) + (is_final ? SETTINGS_EVERY_MS : TOPICS_EVERY_MS);
    if (!is_final) return;
    c->has_responded = true;
    if (subjects == NULL ||
        !mirror_subjects_find(&c->watch->row.stored.selection, subjects, &c->omission))
        c->omission.text[0] = '\0';
}

static void on_subjects(struct kafka_call *call, enum status result, void *response)
{
    const struct schema_registry_response *a = response;
    finish(CONTAINER_OF(call, struct registry_check, call),
           a != NULL && a->http_status > 0 && a->http_status < 500, a);
}

static void on_features(struct kafka_call *call, enum status result, void *response)
{
    struct registry_check *c = CONTAINER_OF(call, struct registry_check, call);
    if (c->watch->is_closing || !mirror_features_have_registry(response)) {
        finish(c, result == STATUS_OK || result == STATUS_UNSUPPORTED_VERSION, NULL);
        return;
    }
    c->call = (struct kafka_call){ API_SCHEMA_REGISTRY, .request = &c->request, .cb = on_subjects };
    kafka_call_start(c->watch->client, &c->call);
}

void registry_check_step(struct registry_check *c)
{
    struct mirror_watch *w = c->watch;
    if (env_now_ms(w->env) < c->due_ms || w->row.stored.is_paused ||
        w->reason != MIRROR_REASON_NONE || !is_needed(w))
        return;
    c->due_ms = UINT64_MAX;
    c->call = (struct kafka_call){ API_API_VERSIONS, KAFKA_FEATURES_API_VERSION,
                                   KAFKA_FEATURES_API_VERSION, .request = &c->features,
                                   .cb = on_features };
    kafka_call_start(w->client, &c->call);
}

void registry_check_list(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_SCHEMA;
    const struct registry_check *c = w->registry_check;
    if (!is_needed(w)) return;
    if (!c->has_responded)
        mirror_inventory_pending(inv, kind, SLICE_NULL,
                                 "it is not known yet whether the source has any");
    else if (c->omission.text[0] != '\0')
        mirror_inventory_not_copied(
            inv, kind, SLICE_NULL, "schemas_not_copied",
            "the source's registry has %s. Copy its schemas with `flotilla mirror update %s --source-registry URL`, leave that subject out with --exclude-topic, or all with --no-source-registry",
            c->omission.text, w->name);
}
