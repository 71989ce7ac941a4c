#include "tests/sim/cluster/registry_workload.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "controller/state/schemas.h"
#include "tests/sim/cluster/registry_client.h"
#include "tests/sim/cluster/sim_schema_checker.h"

enum { CLIENTS = 6, TICK_MS = 150, TICKS_PER_SUBJECT = 8, REGISTRATIONS_MAX = 400, TEXTS = 30 };

struct registration {
    int32_t subject, version, id;
    const char *text; /* also names the reference, so equal texts are equal schemas */
};

struct operation {
    enum { OPERATION_REGISTER, OPERATION_LOOK_UP, OPERATION_DELETE } kind;
    struct registration about;
    struct registry_exchange *exchange; /* NULL while the client is idle */
};

struct registry_workload {
    struct flotilla *f;
    struct registry_client *client;
    struct arena arena;
    struct operation operations[CLIENTS];
    ARRAY_OF(struct registration) acknowledged;
    ARRAY_OF(struct registration) maybe_erased;
    int32_t ticks;
    bool is_stopping, has_stopped;
    const char *violation;
};

static int32_t draw(struct registry_workload *w, size_t below)
{
    return (int32_t)sim_random(flotilla_sim(w->f), below);
}

/* ---- responses ---- */

static void violate(struct registry_workload *w, const char *what, const struct registration *r)
{
    if (w->violation == NULL)
        w->violation = arena_printf(&w->arena, "%s: subject s%d, version %d, id %d, text '%s'",
                                    what, r->subject, r->version, r->id, r->text);
}

static bool is_same_version(const struct registration *a, const struct registration *b)
{
    return a->subject == b->subject && a->version == b->version;
}

static bool may_be_erased(const struct registry_workload *w, const struct registration *r)
{
    for (size_t i = 0; i < w->maybe_erased.n; i++)
        if (is_same_version(&w->maybe_erased.at[i], r)) return true;
    return false;
}

static void acknowledge(struct registry_workload *w, struct registration r,
                        const struct registry_exchange *x)
{
    r.id = registry_exchange_number(x, "id");
    r.version = registry_exchange_number(x, "version");
    for (size_t i = 0; i < w->acknowledged.n; i++) {
        const struct registration *old = &w->acknowledged.at[i];
        if ((old->id == r.id || is_same_version(old, &r)) && strcmp(old->text, r.text) != 0)
            violate(w, "SR1: an id or a version was given to two schemas", &r);
    }
    ARRAY_APPEND(&w->acknowledged, r);
}

static void check_lookup(struct registry_workload *w, const struct registration *r,
                         const struct registry_exchange *x)
{
    if (x->status == 200 && strcmp(registry_exchange_text(x, "schema"), r->text) != 0)
        violate(w, "SR1: an id resolves to another schema", r);
    if (x->status == 404 && !may_be_erased(w, r))
        violate(w, "SR2: an acknowledged id is missing", r);
}

static void collect(struct registry_workload *w, struct operation *o)
{
    if (o->exchange == NULL || registry_exchange_is_pending(o->exchange)) return;
    if (o->kind == OPERATION_REGISTER && o->exchange->status == 200)
        acknowledge(w, o->about, o->exchange);
    if (o->kind == OPERATION_LOOK_UP) check_lookup(w, &o->about, o->exchange);
    o->exchange = NULL;
}

/* ---- requests ---- */

static void send_request(struct registry_workload *w, struct operation *o, const char *method,
                         const char *target, const char *body)
{
    o->exchange =
        registry_client_send(w->client, 1 + draw(w, (size_t)flotilla_controllers(w->f)),
                             (struct rest_request){ slice_of_text(method), slice_of_text(target),
                                                    slice_of_text(body) });
}

/* The newest are those that a controller may lack, and that other clients are working on. */
static struct registration recent(struct registry_workload *w)
{
    size_t n = w->acknowledged.n;
    return w->acknowledged.at[n - 1 - (size_t)draw(w, n < 3 ? n : 3)];
}

static void start_registration(struct registry_workload *w, struct operation *o)
{
    struct arena *a = &w->arena;
    const char *reference = "";
    int32_t family = draw(w, 2);
    *o = (struct operation){ .kind = OPERATION_REGISTER,
                             .about.subject = w->ticks / TICKS_PER_SUBJECT };
    o->about.text =
        arena_printf(a, "family=%d,n=%d", family, o->about.subject * 10 + draw(w, TEXTS));
    if (w->acknowledged.n > 0 && draw(w, 3) == 0) {
        struct registration to = recent(w);
        reference = arena_printf(a, "{\"name\":\"r\",\"subject\":\"s%d\",\"version\":%d}",
                                 to.subject, to.version);
        o->about.text = arena_printf(a, "%s,uses=%d/%d", o->about.text, to.subject, to.version);
    }
    send_request(w, o, "POST", arena_printf(a, "/subjects/s%d/versions", o->about.subject),
                 arena_printf(a, "{\"schema\":\"%s\",\"references\":[%s]}", o->about.text,
                              reference));
}

static void start_deletion(struct registry_workload *w, struct operation *o)
{
    bool is_permanent = draw(w, 2) == 0;
    *o = (struct operation){ .kind = OPERATION_DELETE, .about = recent(w) };
    if (is_permanent) ARRAY_APPEND(&w->maybe_erased, o->about);
    send_request(w, o, "DELETE",
                 arena_printf(&w->arena, "/subjects/s%d/versions/%d?permanent=%s", o->about.subject,
                              o->about.version, is_permanent ? "true" : "false"),
                 "");
}

static void start_operation(struct registry_workload *w, struct operation *o)
{
    int32_t choice = w->acknowledged.n > 0 ? draw(w, 10) : 0;
    if (choice < 4) {
        start_registration(w, o);
    } else if (choice < 7) {
        start_deletion(w, o);
    } else {
        *o = (struct operation){ .kind = OPERATION_LOOK_UP, .about = recent(w) };
        send_request(w, o, "GET", arena_printf(&w->arena, "/schemas/ids/%d", o->about.id), "");
    }
}

static void tick(void *arg)
{
    struct registry_workload *w = arg;
    w->ticks++;
    w->has_stopped = w->is_stopping;
    for (struct operation *o = w->operations; o < w->operations + CLIENTS; o++) {
        collect(w, o);
        if (o->exchange == NULL && !w->is_stopping && w->acknowledged.n < REGISTRATIONS_MAX)
            start_operation(w, o);
        w->has_stopped &= o->exchange == NULL;
    }
    if (!w->has_stopped) sim_at(flotilla_sim(w->f), TICK_MS, tick, w);
}

struct registry_workload *registry_workload_start(struct flotilla *f)
{
    struct registry_workload *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->f = f;
    w->client = registry_client_new(f);
    arena_init(&w->arena, SIZE_MAX);
    tick(w);
    return w;
}

/* ---- the end ---- */

static const char *violation_of_version(struct store *store, struct arena *a,
                                        const struct stored_version *v)
{
    struct stored_schema schema;
    struct stored_version target;
    if (!schemas_get(store, a, v->id, &schema)) return "SR3: a version lacks its schema";
    if (v->id >= schemas_state(store).next_id) return "SR1: an id is not below the next one";
    for (uint32_t i = 0; i < schema.references.n; i++)
        if (!schemas_version(store, schema.references.at[i].subject,
                             schema.references.at[i].version, &target))
            return "SR3: a reference dangles";
    return NULL;
}

const char *registry_tables_violation(struct store *store)
{
    struct schemas_state uncounted = schemas_state(store);
    struct stored_version v = { 0 };
    struct arena a;
    const char *violation = NULL;
    arena_init(&a, SIZE_MAX);
    for (; violation == NULL && schemas_next_version(store, &a, &v); uncounted.versions--)
        violation = violation_of_version(store, &a, &v);
    for (int32_t id = 0; (id = schemas_next_id(store, id)) != 0;) uncounted.schemas--;
    arena_close(&a);
    if (violation == NULL && (uncounted.versions != 0 || uncounted.schemas != 0))
        return "the registry's counters differ from its rows";
    return violation;
}

static void check_compatibility(struct registry_workload *w, struct store *store)
{
    struct stored_version v = { 0 }, previous = { 0 };
    struct stored_schema schema;
    uint8_t previous_family = 0;
    while (w->violation == NULL && schemas_next_version(store, &w->arena, &v)) {
        if (v.is_deleted || !schemas_get(store, &w->arena, v.id, &schema)) continue;
        uint8_t family = sim_schema_family(schemas_text(&w->arena, &schema));
        if (slice_equal(v.subject, previous.subject) && family != previous_family)
            w->violation = "SR4: a subject has incompatible versions";
        previous = v;
        previous_family = family;
    }
}

static void check_controller(struct registry_workload *w, int controller)
{
    struct store *store = metadata_group_store(flotilla_controller(w->f, controller)->metadata);
    if (w->violation == NULL) w->violation = registry_tables_violation(store);
    check_compatibility(w, store);
    for (size_t i = 0; i < w->acknowledged.n && w->violation == NULL; i++) {
        const struct registration *r = &w->acknowledged.at[i];
        const struct registry_exchange *x =
            registry_client_ask(w->client, controller, "GET",
                                arena_printf(&w->arena, "/schemas/ids/%d", r->id), NULL);
        check_lookup(w, r, x);
        if (x->status != 200 && !may_be_erased(w, r))
            violate(w, "SR2: a healthy controller does not resolve an id", r);
    }
}

void registry_workload_stop(struct registry_workload *w)
{
    w->is_stopping = true;
}

static bool has_stopped(void *arg)
{
    return ((struct registry_workload *)arg)->has_stopped;
}

const char *registry_workload_check(struct registry_workload *w)
{
    registry_workload_stop(w);
    if (!flotilla_run_until(w->f, has_stopped, w, UINT64_C(3) * REST_TIMEOUT_MS))
        return "a request to the schema registry gets no response";
    for (int n = 1; n <= flotilla_controllers(w->f); n++)
        if (flotilla_node_is_ready(w->f, CONTROLLER(n))) check_controller(w, n);
    return w->violation;
}

size_t registry_workload_registrations(const struct registry_workload *w)
{
    return w->acknowledged.n;
}

void registry_workload_free(struct registry_workload *w)
{
    registry_client_free(w->client);
    ARRAY_FREE(&w->acknowledged);
    ARRAY_FREE(&w->maybe_erased);
    arena_close(&w->arena);
    free(w);
}
