#include "tests/sim/cluster/scripted_registry.h"

#include <stdio.h>

#include "common/base/assert.h"

enum { PAGE_ROWS_MAX = 6, PATH_SIZE = 256 };

struct scripted_registry scripted_registry;

void scripted_registry_reset(void)
{
    json_decref(scripted_registry.versions);
    json_decref(scripted_registry.responses);
    scripted_registry =
        (struct scripted_registry){ .versions = json_array(), .responses = json_object() };
}

json_t *scripted_registry_add(const char *subject, int version, int id, const char *text)
{
    json_t *row = json_pack("{s:s, s:i, s:i, s:s}", "subject", subject, "version", version, "id",
                            id, "schema", text);
    json_array_append_new(scripted_registry.versions, row);
    return row;
}

void scripted_registry_respond(const char *path, const char *json)
{
    json_t *response = json_loads(json, JSON_DECODE_ANY, NULL);
    ASSERT(response != NULL);
    json_object_set_new(scripted_registry.responses, path, response);
}

static bool is_route(const char *path, const char *route)
{
    return slice_equal_text(slice_of(path, strcspn(path, "?")), route);
}

static bool starts_page(const json_t *row, const char *path)
{
    char query[PATH_SIZE];
    snprintf(query, sizeof query, "fromVersion=%lld&fromSubject=%s",
             json_integer_value(json_object_get(row, "version")),
             json_string_value(json_object_get(row, "subject")));
    const char *from = strstr(path, "fromVersion=");
    return from == NULL || strcmp(from, query) == 0;
}

static void keep_page(json_t *rows, const char *path)
{
    const char *parameter = strstr(path, "offset=");
    long offset = parameter != NULL ? strtol(parameter + strlen("offset="), NULL, 10) : 0;
    while (json_array_size(rows) > 0 &&
           (offset-- > 0 || !starts_page(json_array_get(rows, 0), path)))
        json_array_remove(rows, 0);
    while (json_array_size(rows) > PAGE_ROWS_MAX) json_array_remove(rows, PAGE_ROWS_MAX);
}

/* NULL for status 404. */
static json_t *find(const char *path)
{
    json_t *list = json_array(), *single = NULL;
    bool is_listing = is_route(path, "/schemas") && scripted_registry.dialect != DIALECT_UNLISTED;
    bool is_inverted = is_listing && scripted_registry.dialect == DIALECT_UNPAGED;
    bool shows_deleted = (strstr(path, "deleted=true") != NULL) != is_inverted;
    for (size_t i = 0; i < json_array_size(scripted_registry.versions); i++) {
        json_t *row = json_array_get(scripted_registry.versions, i);
        json_t *subject = json_object_get(row, "subject"),
               *version = json_object_get(row, "version");
        char versions[PATH_SIZE], own[2 * PATH_SIZE];
        if (json_is_true(json_object_get(row, "deleted")) && !shows_deleted) continue;
        snprintf(versions, sizeof versions, "/subjects/%s/versions", json_string_value(subject));
        snprintf(own, sizeof own, "%s/%lld", versions, json_integer_value(version));
        if (is_listing) json_array_append(list, row);
        if (is_route(path, "/subjects")) json_array_append(list, subject);
        if (is_route(path, versions)) json_array_append(list, version);
        if (is_route(path, own)) single = row;
    }
    if (is_listing && scripted_registry.dialect == DIALECT_PAGED) keep_page(list, path);
    if (is_listing || is_route(path, "/subjects") || json_array_size(list) > 0) return list;
    json_decref(list);
    return json_incref(single);
}

static int get(void *connection, const char *path, struct printer *body, struct err *err)
{
    if (scripted_registry.before_request != NULL) scripted_registry.before_request(path);
    if (scripted_registry.is_down) {
        err_set(err, "connection refused");
        return 0;
    }
    json_t *response = json_object_get(scripted_registry.responses, path);
    if (json_is_integer(response)) return (int)json_integer_value(response);
    response = response != NULL ? json_incref(response) : find(path);
    if (response == NULL) return 404;
    char *text = json_dumps(response, JSON_ENCODE_ANY);
    print_raw(body, slice_of_text(text));
    free(text);
    json_decref(response);
    return 200;
}

static void *open_connection(const struct mirror_registry *source, atomic_bool *is_canceled)
{
    return NULL;
}

static void pause_connection(void *connection, uint64_t ms)
{
    scripted_registry.paused_ms += ms;
}

static void close_connection(void *connection)
{
}

const struct source_transport scripted_registry_transport = { open_connection, get,
                                                              pause_connection, close_connection };
