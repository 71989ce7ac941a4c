/* Reads the subjects of the built-in registry. An export also gets those that they refer to. */
#include "common/base/queue_names.h"
#include "controller/cli/client/builtin_registry.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "controller/cli/commands/schema/schema_request.h"
#include "proto/mirror_selection.h"

enum { HTTP_OK = 200, HTTP_NOT_FOUND = 404, HTTP_SERVER_ERROR = 500 };

struct reply {
    json_t *body;        /* NULL if there is no such thing, or after a refusal */
    const char *refusal; /* an earlier one stays */
};

/* Replaces reply->body. */
static int get(struct live_reading *r, const char *target, struct reply *reply)
{
    struct schema_registry_response response;
    struct err err;
    json_decref(reply->body);
    reply->body = NULL;
    enum status status = builtin_registry_ask(r->cli, "GET", target, NULL, &response, &err);
    if (status == STATUS_DENIED) reply->refusal = arena_printf(r->arena, "%s", err.text);
    if (status != STATUS_OK)
        return status == STATUS_DENIED ? CLI_DONE : cli_fail_unanswered(r->cli, status, &err);
    json_t *body =
        json_loadb((const char *)response.body.at, response.body.n, JSON_ALLOW_NUL, NULL);
    const char *message = tree_text(body, "message");
    if (response.http_status == HTTP_OK && body != NULL)
        reply->body = json_incref(body);
    else if (response.http_status != HTTP_NOT_FOUND)
        reply->refusal =
            arena_printf(r->arena, "%s", message != NULL ? message : "no reason given");
    json_decref(body);
    if (response.http_status < HTTP_SERVER_ERROR) return CLI_DONE;
    return cli_fail(r->cli, CLI_TIMED_OUT, "cannot read the schema registry: %s", reply->refusal);
}

static void take_option(json_t *options, const char *key, const json_t *value)
{
    if (json_is_string(value))
        json_object_set_new(options, key, json_string(json_string_value(value)));
    else if (json_is_boolean(value))
        json_object_set_new(options, key, json_string(json_is_true(value) ? "true" : "false"));
}

/* `subject` is NULL for the defaults of all subjects. */
static int read_options(struct live_reading *r, const char *subject, struct reply *reply,
                        json_t *options)
{
    int result = get(r, schema_target(r->cli, "config", subject, ""), reply);
    take_option(options, "compatibility", json_object_get(reply->body, "compatibilityLevel"));
    take_option(options, "normalize", json_object_get(reply->body, "normalize"));
    take_option(options, "alias", json_object_get(reply->body, "alias"));
    take_option(options, "restrict-registration",
                json_object_get(reply->body, "restrictRegistration"));
    if (result == CLI_DONE) result = get(r, schema_target(r->cli, "mode", subject, ""), reply);
    take_option(options, "mode", json_object_get(reply->body, "mode"));
    return result;
}

/* The listing selects by prefix, and unlike the subject's own routes it follows no alias. */
static int read_latest(struct live_reading *r, const char *subject, struct reply *reply)
{
    int result = get(r,
                     arena_printf(&r->cli->arena,
                                  "/schemas?latestOnly=true&aliases=true&limit=1&subjectPrefix=%s",
                                  builtin_registry_escape(r->cli, slice_of_text(subject))),
                     reply);
    json_t *latest = json_array_get(reply->body, 0);
    if (slice_equal_text(show_string(json_object_get(latest, "subject")), subject))
        json_object_set(r->live->latest_schemas, subject, latest);
    return result;
}

static int read_subject(struct live_reading *r, const char *subject)
{
    struct reply reply = { 0 };
    json_t *options = json_object(), *value;
    const char *key;
    struct arena outer = scratch_begin(r->cli);
    int result = read_options(r, subject, &reply, options);
    if (result == CLI_DONE) result = read_latest(r, subject, &reply);
    scratch_end(r->cli, outer);
    if (reply.refusal != NULL) {
        live_note(r->live->unknown[DECLARED_SCHEMA], slice_of_text(subject), reply.refusal);
    } else if (json_object_size(options) > 0 ||
               json_object_get(r->live->latest_schemas, subject) != NULL) {
        struct declaration *d = live_declare(r, DECLARED_SCHEMA, subject);
        json_object_foreach(options, key, value)
            live_put(r, &d->options, key, json_string_value(value));
    }
    json_decref(options);
    json_decref(reply.body);
    return result;
}

/* The pattern of a topic also selects the subjects that are named after it. */
static bool selects_subject(const struct live_reading *r, struct slice subject)
{
    struct slice topic = queue_name_before(subject, "-value");
    if (topic.n == 0) topic = queue_name_before(subject, "-key");
    if (topic.n == 0 || r->files != NULL) return live_selects(r, subject);
    return (live_selects(r, subject) || live_selects(r, topic)) &&
           !mirror_excludes_topic(&r->selection, subject) &&
           !mirror_excludes_topic(&r->selection, topic);
}

/* `subjects` is an object whose keys stay in the order of their addition. */
static void add_subject(struct live_reading *r, json_t *subjects, const json_t *name)
{
    const char *text = live_text(r, DECLARED_SCHEMA, show_string(name));
    if (text != NULL && text[0] != '\0') json_object_set_new(subjects, text, json_true());
}

static int list_subjects(struct live_reading *r, json_t *subjects)
{
    struct reply reply = { 0 };
    int result = get(r, "/subjects", &reply);
    r->live->unlisted[DECLARED_SCHEMA] = reply.refusal;
    for (size_t i = 0; i < json_array_size(reply.body); i++)
        if (selects_subject(r, show_string(json_array_get(reply.body, i))))
            add_subject(r, subjects, json_array_get(reply.body, i));
    json_decref(reply.body);
    return result;
}

static void add_related(struct live_reading *r, json_t *subjects, const json_t *latest)
{
    const json_t *references = json_object_get(latest, "references");
    const json_t *aliases = json_object_get(latest, "aliases");
    for (size_t i = 0; i < json_array_size(references); i++)
        add_subject(r, subjects, json_object_get(json_array_get(references, i), "subject"));
    for (size_t i = 0; i < json_array_size(aliases); i++)
        if (selects_subject(r, show_string(json_array_get(aliases, i))))
            add_subject(r, subjects, json_array_get(aliases, i));
}

static int remark_defaults(struct live_reading *r)
{
    struct reply reply = { 0 };
    json_t *options = json_object(), *value;
    const char *key;
    int result = read_options(r, NULL, &reply, options);
    json_object_foreach(options, key, value)
    {
        const char *text = json_string_value(value);
        if (strcmp(text, "BACKWARD_TRANSITIVE") != 0 && strcmp(text, "READWRITE") != 0 &&
            strcmp(text, "false") != 0)
            live_cluster_remark(r->live, DECLARED_SCHEMA,
                                "all subjects: run flotilla schema config --global --%s %s", key,
                                text);
    }
    json_decref(options);
    json_decref(reply.body);
    return result;
}

int live_read_schemas(struct live_reading *r)
{
    if (!r->live->is_flotilla) return CLI_DONE;
    json_t *subjects = json_object();
    for (size_t i = 0; r->files != NULL && i < r->files->of[DECLARED_SCHEMA].n; i++)
        json_object_set_new(subjects, r->files->of[DECLARED_SCHEMA].at[i]->name, json_true());
    for (size_t i = 0; r->previous != NULL && i < r->previous->of[DECLARED_SCHEMA].n; i++)
        json_object_set_new(subjects, r->previous->of[DECLARED_SCHEMA].at[i]->name, json_true());
    int result = r->has_selection ? list_subjects(r, subjects) : CLI_DONE;
    if (result == CLI_DONE && r->files == NULL) result = remark_defaults(r);
    for (void *at = json_object_iter(subjects); result == CLI_DONE && at != NULL;
         at = json_object_iter_next(subjects, at)) {
        const char *subject = json_object_iter_key(at);
        result = read_subject(r, subject);
        if (r->files == NULL)
            add_related(r, subjects, json_object_get(r->live->latest_schemas, subject));
    }
    json_decref(subjects);
    return result;
}
