#include "common/cloud/identity_response.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/base64.h"
#include "common/cloud/xml_walk.h"

enum {
    TIME_TEXT_SIZE = 48,
    UNSTATED_LIFETIME_S = 120, /* expires_in is optional */
    LIFETIME_MAX_S = 24 * 3600,
};

bool identity_is_token(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.at[i] <= ' ' || text.at[i] > '~') return false;
    return text.n > 0;
}

/* Leaves `out` empty unless the text is a token that fits. */
static void copy_token(const char *text, char *out, size_t size)
{
    struct slice token = slice_of_text(text);
    if (!identity_is_token(token) || !slice_to_text(token, out, size)) out[0] = '\0';
}

static json_t *load_json(struct slice text)
{
    return json_loadb((const char *)text.at, text.n, 0, NULL);
}

static const char *string_of(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* ---- AWS credentials ---- */

/* A 0 in the pattern stands for any digit. */
static bool starts_like(const char *text, const char *pattern)
{
    for (; *pattern != '\0'; text++, pattern++)
        if (*pattern == '0' ? !isdigit((unsigned char)*text) : *text != *pattern) return false;
    return true;
}

static int number_at(const char *text)
{
    return (int)strtol(text, NULL, 10);
}

/* RFC 3339. Fractions of a second are dropped. */
static bool parse_time(const char *text, int64_t *wall_ms)
{
    static const char pattern[] = "0000-00-00T00:00:00";
    if (!starts_like(text, pattern)) return false;
    const char *zone = text + strlen(pattern);
    if (*zone == '.') zone += 1 + strspn(zone + 1, "0123456789");
    bool has_offset =
        strlen(zone) == 6 && (starts_like(zone, "+00:00") || starts_like(zone, "-00:00"));
    if (!has_offset && strcmp(zone, "Z") != 0) return false;
    int offset_minutes = has_offset ? 60 * number_at(zone + 1) + number_at(zone + 4) : 0;
    struct tm t = { .tm_year = number_at(text) - 1900,
                    .tm_mon = number_at(text + 5) - 1,
                    .tm_mday = number_at(text + 8),
                    .tm_hour = number_at(text + 11),
                    .tm_min =
                        number_at(text + 14) + (*zone == '-' ? offset_minutes : -offset_minutes),
                    .tm_sec = number_at(text + 17) };
    *wall_ms = (int64_t)timegm(&t) * 1000;
    return true;
}

struct aws_fields {
    struct cloud_credential *out;
    char expiration[TIME_TEXT_SIZE];
};

static void set_field(struct aws_fields *f, const char *name, const char *text)
{
    struct aws_credentials *c = &f->out->aws;
    if (strcmp(name, "AccessKeyId") == 0)
        copy_token(text, c->access_key_id, sizeof c->access_key_id);
    else if (strcmp(name, "SecretAccessKey") == 0)
        copy_token(text, c->secret_access_key, sizeof c->secret_access_key);
    else if (strcmp(name, "SessionToken") == 0 || strcmp(name, "Token") == 0)
        copy_token(text, c->session_token, sizeof c->session_token);
    else if (strcmp(name, "Expiration") == 0)
        copy_token(text, f->expiration, sizeof f->expiration);
}

static bool check_fields(const struct aws_fields *f, int64_t wall_ms, struct err *err)
{
    const struct aws_credentials *c = &f->out->aws;
    int64_t expiration_ms = 0;
    const char *missing = c->access_key_id[0] == '\0'                  ? "AccessKeyId"
                          : c->secret_access_key[0] == '\0'            ? "SecretAccessKey"
                          : c->session_token[0] == '\0'                ? "session token"
                          : !parse_time(f->expiration, &expiration_ms) ? "Expiration"
                                                                       : NULL;
    if (missing != NULL) err_set(err, "the response has no valid %s", missing);
    int64_t left_ms = expiration_ms - wall_ms, max_ms = (int64_t)LIFETIME_MAX_S * 1000;
    f->out->lifetime_ms = left_ms < max_ms ? left_ms : max_ms;
    return missing == NULL;
}

struct sts_walk {
    struct xml_walk walk;
    struct aws_fields fields;
};

static bool on_sts_element(struct xml_walk *w)
{
    static const char parent[] =
        "/AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/";
    if (strncmp(w->path, parent, strlen(parent)) == 0 && !w->is_text_cut)
        set_field(&CONTAINER_OF(w, struct sts_walk, walk)->fields, w->path + strlen(parent),
                  w->text);
    return true;
}

bool identity_parse_sts(struct slice xml, int64_t wall_ms, struct cloud_credential *out,
                        struct err *err)
{
    struct sts_walk w = { .walk.on_element = on_sts_element, .fields.out = out };
    memset(&out->aws, 0, sizeof out->aws);
    if (xml_walk_document(&w.walk, xml)) return check_fields(&w.fields, wall_ms, err);
    err_set(err, "the response is not valid XML");
    return false;
}

bool identity_parse_role(struct slice json, int64_t wall_ms, struct cloud_credential *out,
                         struct err *err)
{
    struct aws_fields fields = { .out = out };
    json_t *object = load_json(json), *value;
    const char *name;
    memset(&out->aws, 0, sizeof out->aws);
    json_object_foreach(object, name, value) set_field(&fields, name, json_string_value(value));
    bool ok = check_fields(&fields, wall_ms, err);
    /* The instance metadata service reports a role that it cannot assume with status 200. */
    const char *code = string_of(object, "Code"), *message = string_of(object, "Message");
    if (!ok && code != NULL && message != NULL) err_set(err, "%s: %s", code, message);
    json_decref(object);
    return ok;
}

/* ---- OAuth ---- */

double identity_token_expiry_s(const char *token)
{
    const char *dot = strchr(token, '.');
    if (dot == NULL) return 0;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    char *base64 = arena_text(&arena, slice_of(dot + 1, strcspn(dot + 1, ".")));
    base64_swap_alphabet(base64);
    struct slice decoded = base64_decode_in(&arena, slice_of_text(base64));
    json_t *claims = decoded.n > 0 ? load_json(decoded) : NULL;
    double expiry_s = json_number_value(json_object_get(claims, "exp"));
    json_decref(claims);
    arena_close(&arena);
    return expiry_s;
}

/* Some providers send the number as a string, and some send 0 for a token that never expires. A cache
 * in front of a provider repeats the original expires_in, so the token's own expiry limits it. */
static int64_t lifetime_ms_of(const json_t *expires_in, const char *token, int64_t wall_ms)
{
    double stated_s = json_is_string(expires_in) ? strtod(json_string_value(expires_in), NULL)
                                                 : json_number_value(expires_in);
    double left_s = identity_token_expiry_s(token) - (double)wall_ms / 1000;
    bool is_stated = stated_s >= 1;
    double seconds = is_stated ? stated_s : UNSTATED_LIFETIME_S;
    if (left_s > 0 && (!is_stated || left_s < stated_s)) seconds = left_s > 1 ? left_s : 1;
    return (int64_t)(1000 * (seconds < LIFETIME_MAX_S ? seconds : LIFETIME_MAX_S));
}

bool identity_parse_oauth(struct slice json, int64_t wall_ms, struct cloud_credential *out,
                          struct err *err)
{
    json_t *object = load_json(json);
    copy_token(string_of(object, "access_token"), out->access_token, sizeof out->access_token);
    out->lifetime_ms =
        lifetime_ms_of(json_object_get(object, "expires_in"), out->access_token, wall_ms);
    bool ok = out->access_token[0] != '\0';
    const char *code = string_of(object, "error"),
               *message = string_of(object, "error_description");
    if (!ok && code != NULL)
        err_set(err, "%s: %s", code, message != NULL ? message : "no token was issued");
    else if (!ok)
        err_set(err, "the response has no valid access_token of at most %d bytes",
                LIMIT_IDENTITY_TOKEN_BYTES);
    json_decref(object);
    return ok;
}

/* ---- errors ---- */

struct error_walk {
    struct xml_walk walk;
    struct identity_error *out;
};

static void set_error_field(struct identity_error *e, const char *name, const char *text)
{
    static const char *const names[][2] = { { "Code", "Message" },
                                            { "code", "message" },
                                            { "error", "error_description" },
                                            { "errorCode", "errorSummary" } };
    for (size_t i = 0; text != NULL && i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i][0]) == 0)
            slice_to_text(slice_of_text(text), e->code, sizeof e->code);
        if (strcmp(name, names[i][1]) == 0)
            slice_to_text(slice_of_text(text), e->message, sizeof e->message);
    }
}

static bool on_error_element(struct xml_walk *w)
{
    set_error_field(CONTAINER_OF(w, struct error_walk, walk)->out, strrchr(w->path, '/') + 1,
                    w->text);
    return true;
}

void identity_parse_error(struct slice body, struct identity_error *out)
{
    struct error_walk w = { .walk.on_element = on_error_element, .out = out };
    json_t *object = load_json(body), *value;
    const char *name;
    out->code[0] = out->message[0] = '\0';
    json_object_foreach(object, name, value) set_error_field(out, name, json_string_value(value));
    json_decref(object);
    (void)xml_walk_document(&w.walk, body);
    if (body.n > 0 && (isalnum(body.at[0]) || body.at[0] == '['))
        slice_to_text(body, out->message, sizeof out->message);
}
