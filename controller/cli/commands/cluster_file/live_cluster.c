#include "controller/cli/commands/cluster_file/live_cluster.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "controller/cli/format/escape.h"
#include "proto/gen/api.h"
#include "proto/kafka_features.h"
#include "proto/mirror_selection.h"

/* ---- the value ---- */

void live_cluster_init(struct live_cluster *live)
{
    *live = (struct live_cluster){ .latest_schemas = json_object(), .cluster_id = "" };
    declarations_init(&live->set);
    for (size_t kind = 0; kind < DECLARED_KINDS_N; kind++) {
        live->unknown[kind] = json_object();
        live->conflicts[kind] = json_object();
        live->remarks[kind] = json_array();
    }
}

void live_cluster_close(struct live_cluster *live)
{
    for (size_t kind = 0; kind < DECLARED_KINDS_N; kind++) {
        json_decref(live->unknown[kind]);
        json_decref(live->conflicts[kind]);
        json_decref(live->remarks[kind]);
    }
    json_decref(live->latest_schemas);
    ARRAY_FREE(&live->acls);
    declarations_close(&live->set);
}

struct live_object live_cluster_find(const struct live_cluster *live, enum declaration_kind kind,
                                     const char *name)
{
    const char *unknown = tree_text(live->unknown[kind], name);
    const char *conflict = tree_text(live->conflicts[kind], name);
    const struct declaration *found = declarations_find(&live->set, kind, name);
    if (conflict != NULL) return (struct live_object){ LIVE_CONFLICT, .reason = conflict };
    if (unknown == NULL && found == NULL && kind == DECLARED_USER) unknown = live->unlisted[kind];
    if (unknown != NULL) return (struct live_object){ LIVE_UNKNOWN, .reason = unknown };
    return (struct live_object){ found != NULL ? LIVE_PRESENT : LIVE_ABSENT, .declaration = found };
}

void live_cluster_remark(struct live_cluster *live, enum declaration_kind kind, const char *format,
                         ...)
{
    char text[2048];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    char *line = escape_line(slice_of_text(text));
    json_array_append_new(live->remarks[kind], json_string(line));
    free(line);
}

/* ---- for the parts ---- */

bool live_offers(const struct live_reading *r, int16_t api_key, int16_t version)
{
    for (uint32_t i = 0; i < r->apis.api_keys.n; i++)
        if (r->apis.api_keys.at[i].key == api_key)
            return r->apis.api_keys.at[i].version_max >= version;
    return false;
}

int live_ask(struct live_reading *r, struct broker_request *q, struct arena *a)
{
    enum status status = remote_ask(&r->remote, q, a);
    if (status == STATUS_OK) return CLI_DONE;
    return cli_fail(r->cli, status == STATUS_MALFORMED ? CLI_FAILED : CLI_TIMED_OUT,
                    "cannot read %s", q->err.text);
}

bool live_selects(const struct live_reading *r, struct slice name)
{
    return r->has_selection && mirror_selects_topic(&r->selection, name);
}

static int compare_names(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

void live_names_sort(live_names *names)
{
    size_t n = 0;
    if (names->n > 1) qsort(names->at, names->n, sizeof *names->at, compare_names);
    for (size_t i = 0; i < names->n; i++)
        if (n == 0 || !slice_equal(names->at[n - 1], names->at[i])) names->at[n++] = names->at[i];
    names->n = n;
}

const char *live_text(struct live_reading *r, enum declaration_kind kind, struct slice text)
{
    if (utf8_valid_bytes(text) == text.n && !slice_contains(text, '\0'))
        return text.n > 0 ? arena_text(r->arena, text) : "";
    char *quoted = escape_quote(text);
    live_cluster_remark(r->live, kind, "%s: a file cannot hold this text", quoted);
    free(quoted);
    return NULL;
}

struct declaration *live_declare(struct live_reading *r, enum declaration_kind kind,
                                 const char *name)
{
    return declarations_add(&r->live->set, kind, name, (struct file_place){ 0 });
}

void live_put(struct live_reading *r, declared_values *values, const char *key, const char *text)
{
    declarations_append(&r->live->set, values, (struct declared_value){ key, .text = text });
}

void live_put_setting(struct live_reading *r, struct declaration *d, struct slice name,
                      struct slice value, const char *refusal)
{
    const char *key = live_text(r, d->kind, name), *text = live_text(r, d->kind, value);
    if (key == NULL || text == NULL) return;
    if (slice_is_null(value)) refusal = "the cluster does not reveal its value";
    if (refusal == NULL)
        live_put(r, &d->settings, key, text);
    else
        live_cluster_remark(r->live, d->kind, "%s%s%s=%s: %s", d->name,
                            d->name[0] != '\0' ? ": " : "", key, text, refusal);
}

void live_note(json_t *reasons, struct slice name, const char *reason)
{
    json_object_setn_new_nocheck(reasons, (const char *)name.at, name.n,
                                 json_string_nocheck(reason));
}

const char *live_explain(struct live_reading *r, int16_t error_code, struct slice message)
{
    struct err err;
    remote_explain(&r->remote, error_code, message, &err);
    return arena_printf(r->arena, "%s", err.text);
}

/* ---- reading ---- */

static struct mirror_selection selection_of(struct live_reading *r, struct live_scope scope)
{
    struct string_array patterns = scope.patterns;
    if (scope.files != NULL) {
        const declared_values *owns = &scope.files->owns;
        patterns =
            (struct string_array){ .at = arena_array(r->arena, owns->n, sizeof *patterns.at) };
        for (; patterns.n < owns->n; patterns.n++)
            patterns.at[patterns.n] = slice_of_text(owns->at[patterns.n].text);
    }
    return (struct mirror_selection){ patterns, patterns, .excludes = scope.excludes };
}

/* The brokers tell which cluster this is, but most steps go to the controllers. A denial of this request
 * makes the activity unknown, which stops a plan too. */
static int match_controllers(struct live_reading *r)
{
    struct cli *cli = r->cli;
    struct cluster_status_response status;
    struct err err = { { 0 } };
    char id[UUID_TEXT_SIZE];
    if (slice_of_text(cli->cluster.controllers).n == 0 ||
        slice_of_text(cli->cluster.bootstrap).n == 0)
        return CLI_DONE;
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    enum status s = admin_cluster_status(cli_controllers(cli), &(struct string_array){ 0 },
                                         cli->timeout_ms, r->arena, &status, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    uuid_to_text(status.cluster_id, id);
    if (status.error_code != 0 || strcmp(id, r->live->cluster_id) == 0) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE,
                    "the controllers belong to cluster %s, but the brokers to cluster %s; give "
                    "only one of --controllers and --bootstrap",
                    id, r->live->cluster_id);
}

static int identify_cluster(struct live_reading *r)
{
    struct api_versions_request request = kafka_features_request();
    struct broker_request q = { API_API_VERSIONS, KAFKA_FEATURES_API_VERSION, BROKERS_ANY,
                                .request = &request };
    int failed = live_ask(r, &q, r->arena);
    if (failed != CLI_DONE) return failed;
    r->apis = *(struct api_versions_response *)q.response;
    r->live->is_flotilla = kafka_features_are_flotillas(&r->apis);
    if (r->remote.metadata.cluster_id.n > 0)
        r->live->cluster_id = arena_text(r->arena, r->remote.metadata.cluster_id);
    return r->files != NULL || r->live->is_flotilla ? match_controllers(r) : CLI_DONE;
}

int live_cluster_read(struct cli *cli, struct live_scope scope, struct live_cluster *live)
{
    struct live_reading r = { .cli = cli,
                              .live = live,
                              .arena = &live->set.arena,
                              .files = scope.files,
                              .previous = scope.previous,
                              .has_selection = scope.files == NULL || scope.files->owns.n > 0,
                              .queue_groups = json_object() };
    int (*const parts[])(struct live_reading *) = {
        identify_cluster, live_read_topics,           live_read_groups,  live_read_activity,
        live_read_access, live_read_cluster_settings, live_read_schemas,
    };
    r.selection = selection_of(&r, scope);
    int result = remote_open_local(&r.remote, cli);
    for (size_t i = 0; result == CLI_DONE && i < sizeof parts / sizeof *parts; i++)
        result = parts[i](&r);
    remote_close(&r.remote);
    json_decref(r.queue_groups);
    return result;
}
