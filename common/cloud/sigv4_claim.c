#include "common/cloud/sigv4_claim.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/base/percent.h"

#define SCHEME "AWS4-HMAC-SHA256 "

struct authorization {
    struct slice credential, signed_headers, signature;
};

bool sigv4_is_scheme_of(const char *authorization)
{
    return authorization != NULL && strncmp(authorization, "AWS", 3) == 0;
}

/* Removes the first field from `rest`, which becomes null after the last one. */
static struct slice take_field(struct slice *rest, char separator)
{
    struct slice field = *rest;
    const uint8_t *end = field.n > 0 ? memchr(field.at, separator, field.n) : NULL;
    if (end != NULL) field.n = (size_t)(end - field.at);
    *rest = end != NULL ? slice_of(end + 1, rest->n - field.n - 1) : SLICE_NULL;
    return field;
}

/* ---- the parts of a request; each function returns NULL, or what is wrong ---- */

static const char *parse_authorization(const char *header, struct authorization *out)
{
    static const char expected[] =
        "The Authorization header must have one Credential, one SignedHeaders and one Signature.";
    if (header == NULL || strncmp(header, SCHEME, strlen(SCHEME)) != 0)
        return "The signature's algorithm must be AWS4-HMAC-SHA256.";
    for (struct slice rest = slice_of_text(header + strlen(SCHEME)); !slice_is_null(rest);) {
        struct slice value = slice_trim(take_field(&rest, ','));
        struct slice name = take_field(&value, '=');
        struct slice *field = slice_equal_text(name, "Credential")      ? &out->credential
                              : slice_equal_text(name, "SignedHeaders") ? &out->signed_headers
                              : slice_equal_text(name, "Signature")     ? &out->signature
                                                                        : NULL;
        if (field == NULL || field->n > 0 || value.n == 0) return expected;
        *field = value;
    }
    return out->credential.n > 0 && out->signed_headers.n > 0 && out->signature.n > 0 ? NULL
                                                                                      : expected;
}

static const char *parse_time(struct arena *arena, const char *header, struct sigv4_claim *claim)
{
    static const char expected[] =
        "The header X-Amz-Date must have a time such as 20260131T120000Z.";
    struct tm fields = { 0 };
    if (!slice_to_text(slice_of_text(header), claim->time, sizeof claim->time) ||
        strptime(claim->time, "%Y%m%dT%H%M%SZ", &fields) == NULL)
        return expected;
    claim->time_ms = (int64_t)timegm(&fields) * 1000;
    return strcmp(sigv4_time(arena, claim->time_ms), claim->time) == 0 ? NULL : expected;
}

static const char *parse_credential(struct slice rest, struct sigv4_claim *claim)
{
    struct slice key_id = take_field(&rest, '/');
    struct slice date = take_field(&rest, '/');
    struct slice region = take_field(&rest, '/');
    struct slice service = take_field(&rest, '/');
    if ((!slice_equal_text(service, "sqs") && !slice_equal_text(service, "sns")) ||
        !slice_equal_text(rest, "aws4_request") ||
        !slice_to_text(service, claim->service, sizeof claim->service) ||
        !slice_to_text(key_id, claim->key_id, sizeof claim->key_id) ||
        !slice_to_text(region, claim->region, sizeof claim->region))
        return "The signature's Credential must be KEY_ID/DATE/REGION/sqs/aws4_request, or the "
               "same with sns.";
    if (!slice_equal(date, slice_of(claim->time, SIGV4_DATE_LENGTH)))
        return "The date in the signature's Credential differs from X-Amz-Date.";
    return NULL;
}

/* A signer drops outer blanks, and turns each inner run of them into one space. */
static const char *canonical_value(struct arena *arena, const char *value)
{
    char *canonical = arena_alloc(arena, strlen(value) + 1);
    size_t n = 0;
    for (value += strspn(value, " \t"); *value != '\0'; value += strspn(value, " \t")) {
        if (n > 0) canonical[n++] = ' ';
        for (size_t word = strcspn(value, " \t"); word > 0; word--) canonical[n++] = *value++;
    }
    return canonical;
}

static bool must_be_signed(const char *name)
{
    return strcmp(name, "host") == 0 || strcmp(name, "x-amz-date") == 0 ||
           strcmp(name, "x-amz-target") == 0;
}

static const char *collect_headers(struct arena *arena, const struct sigv4_received *request,
                                   struct slice names, struct sigv4_request *out)
{
    struct sigv4_header *headers = arena_array(arena, SIGV4_SIGNED_HEADERS_MAX, sizeof *headers);
    size_t n = 0, required = 0;
    while (!slice_is_null(names)) {
        const char *name = arena_text(arena, take_field(&names, ';'));
        if (n == SIGV4_SIGNED_HEADERS_MAX) return "A signature may cover at most 32 headers.";
        if (strpbrk(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != NULL ||
            strcmp(n > 0 ? headers[n - 1].name : "", name) >= 0)
            return "The names in SignedHeaders must be distinct, sorted and in lower case.";
        const char *value = request->header(request->owner, name);
        if (value == NULL)
            return "A header in SignedHeaders is missing. A proxy may have removed it.";
        headers[n++] = (struct sigv4_header){ name, canonical_value(arena, value) };
        required += must_be_signed(name);
    }
    out->headers = headers;
    out->headers_n = n;
    /* The Query protocol names the operation in the body or the query, which are always signed. */
    bool has_target = request->header(request->owner, "x-amz-target") != NULL;
    return required == (has_target ? 3 : 2)
               ? NULL
               : "The signature must cover Host, X-Amz-Date and, if it is sent, X-Amz-Target.";
}

/* Spells a name or a value as a signer does. As in a form, a plus sign is a space. */
static const char *canonical_part(struct arena *arena, struct slice text)
{
    char *canonical = arena_alloc(arena, PERCENT_SIZE(text.n));
    struct slice bytes = percent_decode(text, PERCENT_FORM, arena_alloc(arena, text.n + 1));
    percent_encode(bytes, PERCENT_FORM, canonical);
    return canonical;
}

struct parameter {
    const char *name, *value;
};

static int compare_parameters(const void *a, const void *b)
{
    const struct parameter *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    return order != 0 ? order : strcmp(x->value, y->value);
}

static const char *canonical_query(struct arena *arena, struct slice query)
{
    /* With its separator, a parameter has at least two bytes, and at most triples. */
    struct parameter *all = arena_array(arena, query.n / 2 + 1, sizeof *all);
    size_t size = 3 * query.n + 3, length = 0;
    char *canonical = arena_alloc(arena, size);
    size_t n = 0;
    while (!slice_is_null(query)) {
        struct slice value = take_field(&query, '&'), name = take_field(&value, '=');
        if (name.n > 0)
            all[n++] =
                (struct parameter){ canonical_part(arena, name), canonical_part(arena, value) };
    }
    qsort(all, n, sizeof *all, compare_parameters);
    for (size_t i = 0; i < n; i++)
        length += (size_t)snprintf(canonical + length, size - length, "%s%s=%s", i > 0 ? "&" : "",
                                   all[i].name, all[i].value);
    return canonical;
}

static const char *parse(struct arena *arena, const struct sigv4_received *request,
                         struct sigv4_claim *claim)
{
    struct authorization fields = { 0 };
    char body_hash[SIGV4_HASH_TEXT_SIZE];
    struct sigv4_request canonical = { .method = request->method,
                                       .query = "",
                                       .payload_hash = body_hash };
    const char *why =
        parse_authorization(request->header(request->owner, "authorization"), &fields);
    if (why == NULL) why = parse_time(arena, request->header(request->owner, "x-amz-date"), claim);
    if (why == NULL) why = parse_credential(fields.credential, claim);
    if (why == NULL) why = collect_headers(arena, request, fields.signed_headers, &canonical);
    if (why != NULL) return why;
    if (fields.signature.n != SIGV4_HASH_TEXT_SIZE - 1)
        return "The Signature must have 64 hexadecimal digits.";
    slice_to_text(fields.signature, claim->signature, sizeof claim->signature);
    struct slice query = slice_of_text(request->target), path = take_field(&query, '?');
    /* Except for S3, signers encode the encoded path once more. */
    canonical.path = sigv4_encode(arena, arena_text(arena, path), SIGV4_PATH);
    if (query.n > 0) canonical.query = canonical_query(arena, query);
    /* X-Amz-Content-Sha256 is never trusted, so no request can leave its body unsigned. */
    sigv4_hash(request->body, body_hash);
    sigv4_request_hash(arena, &canonical, claim->request_hash);
    return NULL;
}

void sigv4_claim_parse(const struct sigv4_received *request, struct sigv4_claim *out)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* the server's limit on headers bounds it */
    *out = (struct sigv4_claim){ 0 };
    const char *why = parse(&arena, request, out);
    if (why != NULL) *out = (struct sigv4_claim){ .malformed = why };
    arena_close(&arena);
}

bool sigv4_claim_is_timely(const struct sigv4_claim *claim, int64_t wall_ms)
{
    return claim->time_ms >= wall_ms - SIGV4_SKEW_MS_MAX &&
           claim->time_ms <= wall_ms + SIGV4_SKEW_MS_MAX;
}
