/* The source is read in these steps:
 *
 * 1. List the subjects, and the contexts.
 * 2. List all versions with /schemas, and then the live ones. The difference is soft-deleted.
 * 3. Read version by version each subject that step 2 has not settled. Redpanda has no /schemas.
 * 4. Check that no live subject has been missed. Ask a Flotilla which ones it has deleted.
 * 5. Read the settings. An alias without versions is known only from the rows of step 2.
 *
 * The first failure ends the reading, so that no outage is taken for a deletion. What concerns only
 * one subject or version becomes a blocker instead, and the others are still read. */
#include "controller/schema_copy/source_reader.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/percent.h"
#include "controller/registry/schema_json.h"

enum { PATH_SIZE = 3 * LIMIT_SUBJECT_BYTES + 96 };
/* The pause doubles with each attempt, so a rate limit has 16 s to recover. */
enum { ATTEMPTS_MAX = 3, THROTTLED_ATTEMPTS_MAX = 7, FIRST_PAUSE_MS = 250 };
/* Pages overlap, so that a deletion between two requests cannot make the reader miss a row. */
enum { PAGE_ROWS = 1000, OVERLAP_ROWS = 16 };
enum {
    HTTP_OK = 200,
    HTTP_UNAUTHORIZED = 401,
    HTTP_FORBIDDEN = 403,
    HTTP_NOT_FOUND = 404,
    HTTP_TIMEOUT = 408,
    HTTP_TOO_LARGE = 413,
    HTTP_TOO_MANY_REQUESTS = 429,
    HTTP_SERVER_ERROR = 500,
    HTTP_BAD_GATEWAY = 502,
};

/* ---- requests ---- */

struct reply {
    int status;
    json_t *body; /* NULL unless the status is 200 */
};

static bool has_failed(const struct source_reader *r)
{
    return r->report->error.text[0] != '\0';
}

static void fail_with_status(const struct source_reader *r, const char *path, int status)
{
    const char *advice = "";
    if (status == HTTP_UNAUTHORIZED || status == HTTP_FORBIDDEN)
        advice = "; check --source-registry-credentials";
    if (status == HTTP_NOT_FOUND) advice = "; check the address";
    if (status / 100 == 3) advice = "; redirects are not followed, so give the final address";
    if (!has_failed(r))
        err_set(&r->report->error, "GET %.300s has HTTP status %d%s", path, status, advice);
}

static void fail_as_malformed(const struct source_reader *r, const char *path)
{
    if (!has_failed(r))
        err_set(&r->report->error, "the response to GET %.300s is not that of a schema registry",
                path);
}

static bool is_transient(int status)
{
    return status == HTTP_TIMEOUT || status == HTTP_TOO_MANY_REQUESTS || status >= HTTP_BAD_GATEWAY;
}

static int attempts_for(int status)
{
    if (status == HTTP_TOO_MANY_REQUESTS) return THROTTLED_ATTEMPTS_MAX;
    return is_transient(status) ? ATTEMPTS_MAX : 1;
}

static bool may_go_on(const struct source_reader *r)
{
    if (atomic_load(r->is_canceled)) err_set(&r->report->error, "the reading was cancelled");
    if (r->listing->arena.used_bytes > LIMIT_SOURCE_LISTING_BYTES)
        err_set(&r->report->error, "it is far larger than the built-in registry's limits");
    return !has_failed(r);
}

/* Fails the reading unless the source has said something about this very resource. */
static struct reply get(const struct source_reader *r, const char *path, json_type type)
{
    struct reply reply = { 0 };
    struct printer body = { 0 };
    struct err err;
    if (!may_go_on(r)) return reply;
    for (int i = 0; i < attempts_for(reply.status); i++) {
        if (i > 0) r->transport->pause(r->connection, (uint64_t)FIRST_PAUSE_MS << (i - 1));
        printer_reset(&body, LIMIT_SOURCE_RESPONSE_BYTES);
        reply.status = r->transport->get(r->connection, path, &body, &err);
    }
    struct slice text = printer_text(&body);
    if (body.is_full) reply.status = HTTP_TOO_LARGE;
    if (reply.status == 0) r->report->error = err;
    if (reply.status == HTTP_UNAUTHORIZED || is_transient(reply.status))
        fail_with_status(r, path, reply.status);
    if (reply.status == HTTP_OK)
        reply.body = json_loadb((const char *)text.at, text.n, JSON_ALLOW_NUL, NULL);
    if (reply.status == HTTP_OK && (reply.body == NULL || json_typeof(reply.body) != type))
        fail_as_malformed(r, path);
    printer_close(&body);
    return reply;
}

/* The subject becomes the next segment of the path, or continues the query if there is one. */
static struct reply get_for_subject(const struct source_reader *r, const char *prefix,
                                    struct slice subject, const char *suffix, json_type type)
{
    char path[PATH_SIZE], *to = stpcpy(path, prefix);
    ASSERT(subject.n <= LIMIT_SUBJECT_BYTES);
    if (subject.n > 0 && strchr(prefix, '?') == NULL) *to++ = '/';
    to = percent_encode(subject, PERCENT_SEGMENT, to);
    snprintf(to, sizeof path - (size_t)(to - path), "%s", suffix);
    return get(r, path, type);
}

static struct slice text_of(const json_t *string)
{
    return json_is_string(string) ? slice_of(json_string_value(string), json_string_length(string))
                                  : slice_of_text("");
}

/* 0 unless it is a positive int32. */
static int32_t number_of(const json_t *integer)
{
    json_int_t n = json_integer_value(integer);
    return n > 0 && n <= INT32_MAX ? (int32_t)n : 0;
}

/* Status 404 means that it has been deleted meanwhile. */
static bool is_readable(const struct source_reader *r, struct reply reply, struct slice subject,
                        const char *what)
{
    if (reply.body != NULL || reply.status == HTTP_NOT_FOUND) return true;
    copy_report_add(r->report, SCHEMA_FINDING_KIND_BLOCKER, subject, 0,
                    "the source refuses to show %s, with HTTP status %d", what, reply.status);
    return false;
}

/* For a feature that the source may lack, which it says with any status but 500. */
static bool is_readable_if_offered(const struct source_reader *r, struct reply reply,
                                   struct slice subject, const char *what)
{
    return reply.status != HTTP_SERVER_ERROR || is_readable(r, reply, subject, what);
}

/* ---- subjects ---- */

static void read_subjects(const struct source_reader *r)
{
    static const char path[] = "/subjects?deleted=true";
    struct reply reply = get(r, path, JSON_ARRAY);
    if (reply.body == NULL) fail_with_status(r, path, reply.status);
    for (size_t i = 0; i < json_array_size(reply.body) && may_go_on(r); i++) {
        struct slice name = text_of(json_array_get(reply.body, i));
        const char *problem = subject_name_problem(name);
        if (problem == NULL)
            source_listing_add_subject(r->listing, name);
        else
            copy_report_add(r->report, SCHEMA_FINDING_KIND_BLOCKER, name, 0, "%s", problem);
    }
    json_decref(reply.body);
}

static void read_contexts(const struct source_reader *r)
{
    struct reply reply = get(r, "/contexts", JSON_ARRAY);
    if (!is_readable_if_offered(r, reply, SLICE_NULL, "the contexts")) return;
    json_t *contexts = reply.body;
    for (size_t i = 0; i < json_array_size(contexts); i++) {
        const char *name = json_string_value(json_array_get(contexts, i));
        if (name != NULL && strcmp(name, ".") != 0)
            copy_report_add(r->report, SCHEMA_FINDING_KIND_BLOCKER, SLICE_NULL, 0,
                            "the source has the context %.200s, and contexts are not supported",
                            name);
    }
    json_decref(contexts);
}

/* For a path that only one product has. Others may respond in any way, which gives NULL. An
 * outage says nothing about the product, so it fails the reading. */
static json_t *get_if_offered(const struct source_reader *r, const char *path)
{
    struct copy_report ignored = { 0 };
    struct source_reader lenient = *r;
    lenient.report = &ignored;
    if (has_failed(r)) return NULL;
    struct reply reply = get(&lenient, path, JSON_OBJECT);
    if (reply.status == 0 || is_transient(reply.status)) r->report->error = ignored.error;
    return reply.body;
}

/* A Flotilla source may have skipped ids or hidden subjects, which no listing shows. */
static void read_next_id(const struct source_reader *r)
{
    json_t *body = get_if_offered(r, "/flotilla/next-id");
    int32_t highest_id = number_of(json_object_get(body, "nextId")) - 1;
    if (highest_id > r->listing->highest_id) r->listing->highest_id = highest_id;
    struct slice cluster_id = text_of(json_object_get(body, "clusterId"));
    r->listing->is_flotilla = cluster_id.n > 0;
    if (slice_equal_text(cluster_id, r->own_cluster_id))
        err_set(&r->report->error,
                "on the controller leader, the address leads to this cluster's own registry");
    if (json_is_true(json_object_get(body, "hasHiddenSubjects")))
        copy_report_add(
            r->report, SCHEMA_FINDING_KIND_BLOCKER, SLICE_NULL, 0,
            "the source hides subjects from this login; allow it DescribeConfigs on the source cluster");
    json_decref(body);
}

/* ---- versions ---- */

static void add_version(const struct source_reader *r, struct stored_version row,
                        const json_t *object)
{
    struct listed_version *v = source_listing_add_version(r->listing, row);
    struct stored_schema schema;
    struct slice text;
    struct arena scratch;
    struct err err = { "the source gives it no valid id" };
    arena_init(&scratch, SIZE_MAX);
    v->is_refused =
        row.id == 0 || schema_from_json(object, &scratch, &schema, &text, &err) != STATUS_OK;
    if (v->is_refused)
        copy_report_add(r->report, SCHEMA_FINDING_KIND_BLOCKER, row.subject, row.version, "%s",
                        err.text);
    else
        v->schema = source_listing_add_schema(r->listing, r->previous, schema, text);
    arena_close(&scratch);
}

static void add_alias(const struct source_reader *r, struct slice name, struct slice target)
{
    name = subject_without_context(name);
    target = subject_without_context(target);
    const char *problem = subject_name_problem(name);
    if (problem == NULL) problem = subject_name_problem(target);
    if (problem != NULL) {
        copy_report_add(r->report, SCHEMA_FINDING_KIND_BLOCKER, name, 0,
                        "its alias cannot be copied: %s", problem);
        return;
    }
    struct listed_subject *s = source_listing_add_subject(r->listing, name);
    if (!slice_equal(s->alias_target, target) && !slice_equal(name, target))
        s->alias_target = arena_slice(&r->listing->arena, target);
}

static void take_row(const struct source_reader *r, const json_t *object, enum version_filter from)
{
    struct stored_version row = { .subject = text_of(json_object_get(object, "subject")),
                                  .version = number_of(json_object_get(object, "version")),
                                  .id = number_of(json_object_get(object, "id")),
                                  .is_deleted = from == VERSIONS_ALL };
    if (row.subject.n == 0 || row.version == 0) fail_as_malformed(r, "/schemas");
    /* read_subjects reports a bad name. */
    if (!may_go_on(r) || subject_name_problem(row.subject) != NULL) return;
    struct listed_version *known = source_listing_version(r->listing, row.subject, row.version);
    source_listing_add_subject(r->listing, row.subject)->has_alias_list = true;
    const json_t *aliases = json_object_get(object, "aliases");
    for (size_t i = 0; known == NULL && i < json_array_size(aliases) && may_go_on(r); i++)
        add_alias(r, text_of(json_array_get(aliases, i)), row.subject);
    /* It was registered a moment ago, or this is Karapace 6.2, which inverts `deleted`. */
    if (known == NULL && from == VERSIONS_LIVE)
        source_listing_add_subject(r->listing, row.subject)->is_doubtful = true;
    if (known == NULL)
        add_version(r, row, object);
    else
        known->row.is_deleted = row.is_deleted;
}

static bool is_same_version(const json_t *a, const json_t *b)
{
    return json_equal(json_object_get(a, "subject"), json_object_get(b, "subject")) &&
           json_equal(json_object_get(a, "version"), json_object_get(b, "version"));
}

/* Returns how many rows follow `last`, the end of the previous page. */
static size_t take_page(const struct source_reader *r, const json_t *page, const json_t *last,
                        enum version_filter filter)
{
    size_t n = json_array_size(page), first_new = 0;
    for (size_t i = 0; i < n; i++) {
        take_row(r, json_array_get(page, i), filter);
        if (last != NULL && is_same_version(json_array_get(page, i), last)) first_new = i + 1;
    }
    if (last != NULL && first_new == 0 && !has_failed(r))
        err_set(&r->report->error, "its list of schemas changed while it was read");
    return n - first_new;
}

/* An offset makes the source read all earlier rows again, so Flotilla continues at `last`. */
static json_t *get_page(const struct source_reader *r, enum version_filter filter, size_t offset,
                        const json_t *last)
{
    const char *deleted = filter == VERSIONS_ALL ? "true&aliases=true" : "false";
    struct slice subject = text_of(json_object_get(last, "subject"));
    char path[96];
    if (r->listing->is_flotilla && subject_name_problem(subject) == NULL) {
        snprintf(path, sizeof path,
                 "/schemas?deleted=%s&limit=%d&fromVersion=%d&fromSubject=", deleted, PAGE_ROWS,
                 number_of(json_object_get(last, "version")));
        return get_for_subject(r, path, subject, "", JSON_ARRAY).body;
    }
    snprintf(path, sizeof path, "/schemas?deleted=%s&offset=%zu&limit=%d", deleted, offset,
             PAGE_ROWS);
    return get(r, path, JSON_ARRAY).body;
}

/* A short page is not the end, because a server may have a lower limit of its own. Karapace ignores
 * `offset` and `limit`. Returns false if the source does not offer the whole list. */
static bool read_list(const struct source_reader *r, enum version_filter filter)
{
    json_t *last = NULL;
    bool is_offered = true;
    for (size_t offset = 0, fresh = 1; fresh > 0 && !has_failed(r);) {
        json_t *page =
            offset <= (size_t)2 * LIMIT_SCHEMA_VERSIONS ? get_page(r, filter, offset, last) : NULL;
        size_t n = json_array_size(page);
        is_offered = page != NULL;
        fresh = is_offered ? take_page(r, page, last, filter) : 0;
        if (n > PAGE_ROWS || n < 2) fresh = 0;
        offset += n / 2 > OVERLAP_ROWS ? n - OVERLAP_ROWS : n / 2;
        json_decref(last);
        last = json_incref(json_array_get(page, n - 1));
        json_decref(page);
    }
    json_decref(last);
    return is_offered;
}

static bool is_still_listed(const struct source_reader *r, struct stored_version row)
{
    struct reply reply =
        get_for_subject(r, "/subjects", row.subject, "/versions?deleted=true", JSON_ARRAY);
    bool is_listed = reply.body == NULL && reply.status != HTTP_NOT_FOUND;
    for (size_t i = 0; i < json_array_size(reply.body); i++)
        is_listed |= number_of(json_array_get(reply.body, i)) == row.version;
    json_decref(reply.body);
    return is_listed;
}

/* Status 404 need not mean a deletion: the source may fail to resolve the version's references. */
static void read_version(const struct source_reader *r, struct stored_version row)
{
    char suffix[48];
    snprintf(suffix, sizeof suffix, "/versions/%d?deleted=true", row.version);
    struct reply reply = get_for_subject(r, "/subjects", row.subject, suffix, JSON_OBJECT);
    row.id = number_of(json_object_get(reply.body, "id"));
    if (reply.body != NULL) {
        add_version(r, row, reply.body);
    } else if (is_still_listed(r, row)) {
        source_listing_add_version(r->listing, row)->is_refused = true;
        copy_report_add(r->report, SCHEMA_FINDING_KIND_BLOCKER, row.subject, row.version,
                        "the source lists it, but refuses to show it, with HTTP status %d",
                        reply.status);
    }
    json_decref(reply.body);
}

static bool read_versions(const struct source_reader *r, struct slice subject,
                          enum version_filter filter)
{
    const char *suffix = filter == VERSIONS_ALL ? "/versions?deleted=true" : "/versions";
    struct reply reply = get_for_subject(r, "/subjects", subject, suffix, JSON_ARRAY);
    bool is_complete = is_readable(r, reply, subject, "the versions");
    for (size_t i = 0; i < json_array_size(reply.body) && !has_failed(r); i++) {
        struct stored_version row = { .subject = subject,
                                      .version = number_of(json_array_get(reply.body, i)),
                                      .is_deleted = filter == VERSIONS_ALL };
        struct listed_version *known = source_listing_version(r->listing, subject, row.version);
        if (row.version == 0)
            fail_as_malformed(r, "/subjects/SUBJECT/versions");
        else if (known != NULL)
            known->row.is_deleted = row.is_deleted;
        else
            read_version(r, row);
    }
    json_decref(reply.body);
    return is_complete;
}

/* A subject that is known only in part is left alone, because the rest would seem to be deleted. */
static void mark_incomplete(struct listed_subject *s)
{
    s->is_incomplete = true;
    for (struct listed_version *v = s->versions; v != NULL; v = v->hh.next) v->is_refused = true;
}

/* The routes of an alias would show the versions of its target. */
static void read_singly(const struct source_reader *r, struct listed_subject *s)
{
    if (s->alias_target.n > 0) return;
    if (!s->is_incomplete && (!read_versions(r, s->row.subject, VERSIONS_ALL) ||
                              !read_versions(r, s->row.subject, VERSIONS_LIVE)))
        mark_incomplete(s);
}

static bool seems_deleted(const struct listed_subject *s)
{
    for (const struct listed_version *v = s->versions; v != NULL; v = v->hh.next)
        if (!v->row.is_deleted) return false;
    return !s->is_incomplete;
}

/* A proxy that decodes the slashes in a subject's name gives status 404, just as a deletion does. */
static void check_live_subjects(const struct source_reader *r)
{
    static const char path[] = "/subjects";
    struct reply reply = get(r, path, JSON_ARRAY);
    if (reply.body == NULL) fail_with_status(r, path, reply.status);
    for (size_t i = 0; i < json_array_size(reply.body); i++) {
        struct slice name = text_of(json_array_get(reply.body, i));
        struct listed_subject *s = source_listing_subject(r->listing, name);
        if (s == NULL || name.n == 0 || !seems_deleted(s)) continue;
        read_singly(r, s); /* it may have been registered again meanwhile */
        if (!seems_deleted(s)) continue;
        mark_incomplete(s);
        copy_report_add(
            r->report, SCHEMA_FINDING_KIND_BLOCKER, name, 0,
            "the source lists it, but shows no live version of it; a proxy must not decode %%2F");
    }
    json_decref(reply.body);
}

/* Such a proxy also hides soft-deleted subjects, whose ids old records still name. */
static void check_deleted_subjects(const struct source_reader *r)
{
    for (struct listed_subject *s = r->listing->subjects->hh.next; s != NULL; s = s->hh.next) {
        struct slice name = s->row.subject;
        if (s->versions != NULL || s->is_incomplete || s->alias_target.n > 0 ||
            memchr(name.at, '/', name.n) == NULL)
            continue;
        mark_incomplete(s);
        copy_report_add(
            r->report, SCHEMA_FINDING_KIND_BLOCKER, name, 0,
            "the source lists it, but shows no version of it; a proxy must not decode %%2F");
    }
}

/* A version may have been registered after its subject was read, but before its referrer was. */
static void read_missing_references(const struct source_reader *r, const struct stored_schema *of)
{
    for (uint32_t i = 0; i < of->references.n; i++) {
        struct stored_version row = { .subject = of->references.at[i].subject,
                                      .version = of->references.at[i].version };
        if (row.version > 0 && subject_name_problem(row.subject) == NULL &&
            source_listing_version(r->listing, row.subject, row.version) == NULL)
            read_singly(r, source_listing_add_subject(r->listing, row.subject));
    }
}

static void read_all_versions(const struct source_reader *r)
{
    bool is_listed = read_list(r, VERSIONS_ALL) && read_list(r, VERSIONS_LIVE);
    for (struct listed_subject *s = r->listing->subjects->hh.next; s != NULL; s = s->hh.next)
        if (!is_listed || s->is_doubtful || s->versions == NULL) read_singly(r, s);
    check_live_subjects(r);
    check_deleted_subjects(r);
    for (const struct listed_schema *s = r->listing->schemas; s != NULL; s = s->hh.next)
        read_missing_references(r, &s->row);
}

/* Absence proves no deletion: the source may hide a subject, or have lost it. The source of a reverse
 * mirror may never have had it. Releases before 0.8.0 lack this list. */
static void read_deleted_subjects(const struct source_reader *r)
{
    if (!r->listing->is_flotilla) return;
    json_t *names = get(r, "/flotilla/deleted-subjects", JSON_ARRAY).body;
    for (size_t i = 0; i < json_array_size(names) && may_go_on(r); i++) {
        struct slice name = text_of(json_array_get(names, i));
        if (subject_name_problem(name) != NULL) continue;
        source_listing_add_subject(r->listing, name)->is_deleted = true;
        r->listing->has_deleted_subjects = true;
    }
    json_decref(names);
}

/* ---- settings ---- */

static void take_config(const struct source_reader *r, struct listed_subject *s,
                        const json_t *config)
{
    static const struct {
        const char *name;
        enum schema_finding_kind kind;
    } unsupported[] = {
        { "defaultRuleSet", SCHEMA_FINDING_KIND_BLOCKER },
        { "overrideRuleSet", SCHEMA_FINDING_KIND_BLOCKER },
        { "compatibilityGroup", SCHEMA_FINDING_KIND_NOTE },
        { "defaultMetadata", SCHEMA_FINDING_KIND_NOTE },
        { "overrideMetadata", SCHEMA_FINDING_KIND_NOTE },
    };
    const json_t *normalize = json_object_get(config, "normalize");
    s->row.compatibility =
        compatibility_level_parse(json_string_value(json_object_get(config, "compatibilityLevel")));
    if (json_is_boolean(normalize))
        s->row.normalization =
            json_is_true(normalize) ? SCHEMA_NORMALIZATION_ON : SCHEMA_NORMALIZATION_OFF;
    if (s->row.subject.n == 0) {
        /* The default of Confluent's API, which is laxer than this registry's. */
        if (s->row.compatibility == COMPATIBILITY_LEVEL_UNSET)
            s->row.compatibility = COMPATIBILITY_LEVEL_BACKWARD;
        r->listing->restricts_registration =
            json_is_true(json_object_get(config, SETTING_RESTRICTION));
    } else if (schema_member_is_set(config, "alias")) {
        s->has_findings |= s->alias_target.n == 0; /* keep_settings would lose it */
        add_alias(r, s->row.subject, text_of(json_object_get(config, "alias")));
    }
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++) {
        if (!schema_member_is_set(config, unsupported[i].name)) continue;
        s->has_findings = true;
        copy_report_add(r->report, unsupported[i].kind, s->row.subject, 0,
                        "the setting %s is not supported", unsupported[i].name);
    }
}

/* Some registries have no modes, or show them only to administrators. */
static void read_settings(const struct source_reader *r, struct listed_subject *s)
{
    struct reply config = get_for_subject(r, "/config", s->row.subject, "", JSON_OBJECT);
    struct reply mode = get_for_subject(r, "/mode", s->row.subject, "", JSON_OBJECT);
    s->has_config = is_readable(r, config, s->row.subject, "the compatibility level");
    s->has_findings =
        !is_readable_if_offered(r, mode, s->row.subject, "the mode") || !s->has_config;
    take_config(r, s, config.body);
    s->has_mode = mode.body != NULL || mode.status == HTTP_NOT_FOUND;
    s->row.mode = registry_mode_parse(json_string_value(json_object_get(mode.body, "mode")));
    /* Karapace reports the global mode for every subject. If that is READONLY, the subject may or
     * may not have been locked before the source was frozen, so its mode here stays. */
    if (s->row.subject.n > 0 && mode.body != NULL && !r->listing->is_flotilla &&
        s->row.mode == r->listing->subjects->row.mode) {
        s->has_mode = s->row.mode == REGISTRY_MODE_READWRITE;
        s->row.mode = REGISTRY_MODE_UNSET;
    }
    json_decref(config.body);
    json_decref(mode.body);
}

static void keep_settings(struct listed_subject *s, const struct listed_subject *before)
{
    struct slice name = s->row.subject;
    s->row = before->row;
    s->row.subject = name;
    s->has_config = before->has_config;
    s->has_mode = before->has_mode;
}

static void read_all_settings(const struct source_reader *r)
{
    size_t from = r->previous != NULL ? r->previous->settings_from : 0, position = 0;
    size_t end = from + SETTINGS_REFRESHED_MAX;
    for (struct listed_subject *s = r->listing->subjects; s != NULL; s = s->hh.next, position++) {
        const struct listed_subject *before = source_listing_subject(r->previous, s->row.subject);
        bool is_due = position == 0 || (position >= from && position < end);
        if (is_due || before == NULL || before->has_findings)
            read_settings(r, s);
        else
            keep_settings(s, before);
    }
    r->listing->settings_from = end < position ? end : 0;
}

/* Karapace has no setting for it, but always sorts the keys of JSON. Without normalization, a
 * producer would no longer find the schema that it has registered there. */
static void read_implied_normalization(const struct source_reader *r)
{
    json_t *body = get_if_offered(r, "/master_available");
    if (json_object_get(body, "master_available") != NULL)
        r->listing->subjects->row.normalization = SCHEMA_NORMALIZATION_ON;
    json_decref(body);
}

/* ---- what only some releases of Confluent's registry have ---- */

/* Without associations, serializers fall back to the subject TOPIC-key or TOPIC-value. */
static void check_associations(const struct source_reader *r, const json_t *row)
{
    const json_t *all = json_object_get(row, "associations");
    struct slice subject = text_of(json_object_get(row, "subject"));
    for (size_t i = 0; i < json_array_size(all); i++) {
        const char *topic, *part;
        char fallback[LIMIT_SUBJECT_BYTES];
        if (json_unpack(json_array_get(all, i), "{s:s, s:s}", "resourceName", &topic,
                        "associationType", &part) != 0)
            continue;
        snprintf(fallback, sizeof fallback, "%s-%s", topic, part);
        const struct listed_subject *s =
            source_listing_subject(r->listing, slice_of_text(fallback));
        if (!slice_equal_text(subject, fallback) &&
            (s == NULL || !slice_equal(s->alias_target, subject)))
            copy_report_add(r->report, SCHEMA_FINDING_KIND_BLOCKER, subject, 0,
                            "associations are not supported; at the source, make %s an alias of it",
                            fallback);
    }
}

static void read_associations(const struct source_reader *r)
{
    for (size_t offset = 0, n = 1; n > 0 && offset < HASH_COUNT(r->listing->subjects);
         offset += n) {
        char path[96];
        snprintf(path, sizeof path, "/schemas?latestOnly=true&resourceType=topic&offset=%zu",
                 offset);
        json_t *page = get(r, path, JSON_ARRAY).body;
        n = json_array_size(page);
        for (size_t i = 0; i < n; i++) check_associations(r, json_array_get(page, i));
        json_decref(page);
    }
}

static void read_release_features(const struct source_reader *r)
{
    if (r->listing->is_flotilla) return;
    json_t *body = get_if_offered(r, "/v1/metadata/version");
    char *rest;
    long major = strtol((const char *)text_of(json_object_get(body, "version")).at, &rest, 10);
    long minor = *rest == '.' ? strtol(rest + 1, NULL, 10) : 0;
    json_decref(body);
    if (major >= 8) read_associations(r);
    if (major == 7 && minor >= 4 && minor < 7)
        copy_report_add(
            r->report, SCHEMA_FINDING_KIND_NOTE, SLICE_NULL, 0,
            "Confluent's registry lists its aliases only from release 7.7; if you use any, set them again after the promotion, with flotilla schema config --alias");
}

void source_reader_run(const struct source_reader *r)
{
    read_subjects(r);
    read_contexts(r);
    read_next_id(r);
    read_all_versions(r);
    read_deleted_subjects(r);
    read_all_settings(r);
    read_implied_normalization(r);
    read_release_features(r);
}
