#include "controller/registry/call.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/security/subject_topic.h"
#include "controller/state/mirrored_registry.h"
#include "controller/state/restore_state.h"
#include "controller/state/topic_fences.h"
#include "proto/mirror_fence.h"

enum { MESSAGE_SIZE = 4096 };

/* ---- responses ---- */

static int append(const char *bytes, size_t size_bytes, void *arg)
{
    print_raw(arg, slice_of(bytes, size_bytes));
    return 0;
}

void rest_print(struct rest_call *c, json_t *take_value)
{
    ASSERT(take_value != NULL);
    print_literal(&c->out, "");
    json_dump_callback(take_value, append, &c->out, JSON_COMPACT | JSON_ENCODE_ANY);
    json_decref(take_value);
}

void rest_reply(struct rest_call *c, json_t *take_value)
{
    rest_print(c, take_value);
    c->status = 200;
}

static int status_of(enum rest_error code)
{
    if (code >= REST_TIMED_OUT) return 503;
    return code >= REST_DENIED ? (int)code / 100 : (int)code;
}

void rest_print_problems(struct rest_call *c)
{
    char *lines = arena_text(&c->arena, c->at.problems), *rest = NULL;
    print_name(&c->out, slice_of_text("messages"));
    print_open(&c->out, '[');
    for (char *line = lines != NULL ? strtok_r(lines, "\n", &rest) : NULL; line != NULL;
         line = strtok_r(NULL, "\n", &rest))
        print_string(&c->out, slice_of_text(arena_printf(&c->arena, "%s (compared with version %d)",
                                                         line, c->at.version.version)));
    print_char(&c->out, ']');
}

void rest_fail(struct rest_call *c, enum rest_error code, const char *format, ...)
{
    char message[MESSAGE_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    c->status = status_of(code);
    c->error_code = code;
    printer_reset(&c->out, LIMIT_REGISTRY_LISTING_BYTES);
    print_open(&c->out, '{');
    print_name(&c->out, slice_of_text("error_code"));
    print_int(&c->out, code);
    print_name(&c->out, slice_of_text("message"));
    print_string(&c->out, slice_of_text(message));
    if (code == REST_INCOMPATIBLE) rest_print_problems(c);
    print_char(&c->out, '}');
}

void rest_fail_schema(struct rest_call *c, enum status why, const struct err *err)
{
    c->at.has_missed = why == STATUS_NOT_FOUND;
    if (why == STATUS_TOO_BIG)
        rest_fail(c, REST_TOO_LARGE, "The schema is too large: %s", err->text);
    else if (why == STATUS_DENIED)
        rest_fail(c, REST_NOT_PERMITTED, "The schema is not permitted: %s", err->text);
    else
        rest_fail(c, REST_INVALID_SCHEMA, "Invalid schema: %s", err->text);
}

/* ---- what several routes look up ---- */

struct stored_subject rest_settings(const struct rest_call *c)
{
    struct stored_subject global = schemas_global(c->store);
    struct stored_subject s = schemas_subject(c->store, c->subject);
    if (s.compatibility == COMPATIBILITY_LEVEL_UNSET) s.compatibility = global.compatibility;
    if (s.mode == REGISTRY_MODE_UNSET || global.mode == REGISTRY_MODE_READONLY_OVERRIDE)
        s.mode = global.mode;
    if (s.mode == REGISTRY_MODE_UNSET) s.mode = REGISTRY_MODE_READWRITE;
    if (s.normalization == SCHEMA_NORMALIZATION_UNSET) s.normalization = global.normalization;
    return s;
}

bool rest_normalizes(const struct rest_call *c)
{
    return c->in.normalize || rest_settings(c).normalization == SCHEMA_NORMALIZATION_ON;
}

enum version_filter rest_filter(const struct rest_call *c)
{
    return c->in.deleted || c->in.deleted_only ? VERSIONS_ALL : VERSIONS_LIVE;
}

bool rest_has_versions(const struct rest_call *c, struct slice subject, enum version_filter filter)
{
    struct stored_version latest;
    return schemas_version_at_most(c->store, subject, INT32_MAX, filter, &latest);
}

bool rest_find_version(const struct rest_call *c, struct slice subject, int32_t version,
                       enum version_filter filter, struct stored_version *out)
{
    if (version == VERSION_LATEST)
        return schemas_version_at_most(c->store, subject, INT32_MAX, filter, out);
    return schemas_version(c->store, subject, version, out) &&
           (filter == VERSIONS_ALL || !out->is_deleted);
}

bool rest_need_subject(struct rest_call *c, enum version_filter filter)
{
    if (rest_has_versions(c, c->subject, filter)) return true;
    rest_fail(c, REST_NO_SUBJECT, "Subject '%s' not found.", c->in.subject);
    return false;
}

bool rest_need_version(struct rest_call *c, enum version_filter filter)
{
    if (rest_find_version(c, c->subject, c->in.version, filter, &c->at.version)) return true;
    if (rest_need_subject(c, filter))
        rest_fail(c, REST_NO_VERSION, "Version %d not found.", c->in.version);
    return false;
}

/* ---- what stands in the way of a change ---- */

bool rest_may_change(struct rest_call *c)
{
    struct err why;
    struct slice fence = c->subject.n > 0
                             ? topic_fences_value(c->store, &c->arena, subject_topic(c->subject))
                             : SLICE_NULL;
    if (c->op->authority != REST_AS_LEADER)
        rest_fail(
            c, REST_NO_LEADER,
            "A change needs a majority of the controllers, and no leader has responded. Try again.");
    else if (restore_state_of(c->store).restore_id != 0)
        rest_fail(
            c, REST_UNAVAILABLE,
            "Schemas cannot change while the cluster is restored from its bucket. Try again.");
    else if (mirrored_registry_source(c->store, &why) != 0)
        rest_fail(c, REST_NOT_PERMITTED, "%s", why.text);
    else if (fence.n > 0)
        rest_fail(
            c, REST_NOT_PERMITTED,
            "Subject '%s' is read-only, because its topic was switched to the cluster %s. Use "
            "that cluster's registry, or run `flotilla mirror unfence`.",
            c->in.subject, arena_text(&c->arena, mirror_fence_owner(fence)));
    return c->status == 0;
}

bool rest_may_write(struct rest_call *c)
{
    if (!rest_may_change(c)) return false;
    enum registry_mode mode = rest_settings(c).mode;
    if (mode != REGISTRY_MODE_READONLY && mode != REGISTRY_MODE_READONLY_OVERRIDE) return true;
    if (c->subject.n > 0)
        rest_fail(c, REST_NOT_PERMITTED, "Subject '%s' is in read-only mode.", c->in.subject);
    else
        rest_fail(c, REST_NOT_PERMITTED, "The schema registry is in read-only mode.");
    return false;
}

bool rest_may_grow(struct rest_call *c)
{
    if (!schemas_endanger_backup(c->store)) return true;
    rest_fail(c, REST_TOO_LARGE,
              "The schema registry is full: the cluster's metadata is close to the size limit of a "
              "backup. Delete some versions permanently.");
    return false;
}
