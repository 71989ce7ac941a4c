#include "common/net/http_upload.h"

#include <stdlib.h>

#include "common/base/assert.h"

struct http_upload *http_upload_new(const char *target, struct http_budget *budget)
{
    struct http_upload *u = calloc(1, sizeof *u);
    ASSERT(u != NULL);
    u->target = strdup(target != NULL ? target : "");
    ASSERT(u->target != NULL);
    u->budget = budget;
    return u;
}

static void free_bytes(struct http_upload *u)
{
    if (u->bytes != NULL) explicit_bzero(u->bytes, u->n);
    free(u->bytes);
}

void http_upload_free(struct http_upload *u)
{
    if (u == NULL) return;
    atomic_fetch_sub(&u->budget->used_bytes, u->reserved_bytes);
    free_bytes(u);
    free(u->target);
    free(u);
}

bool http_upload_reserve(struct http_upload *u, size_t size_bytes)
{
    if (size_bytes <= HTTP_BODY_BYTES_MAX || size_bytes <= u->reserved_bytes) return true;
    size_t more = size_bytes - u->reserved_bytes;
    if (atomic_fetch_add(&u->budget->used_bytes, more) + more > u->budget->bytes_max) {
        atomic_fetch_sub(&u->budget->used_bytes, more);
        return false;
    }
    u->reserved_bytes = size_bytes;
    return true;
}

static bool make_room(struct http_upload *u, size_t total)
{
    if (u->bytes != NULL && total <= u->capacity) return true;
    size_t capacity = 1024;
    while (capacity < total) capacity *= 2;
    if (!http_upload_reserve(u, capacity)) return false;
    uint8_t *larger = malloc(capacity);
    ASSERT(larger != NULL);
    if (u->bytes != NULL) memcpy(larger, u->bytes, u->n);
    free_bytes(u);
    u->bytes = larger;
    u->capacity = capacity;
    return true;
}

bool http_upload_append(struct http_upload *u, struct slice bytes, size_t body_bytes_max)
{
    u->received_bytes += bytes.n;
    if (u->received_bytes > body_bytes_max) u->rejection = HTTP_CONTENT_TOO_LARGE;
    if (u->rejection == 0 && !make_room(u, u->received_bytes)) u->rejection = HTTP_UNAVAILABLE;
    if (u->rejection != 0) return u->received_bytes <= HTTP_DISCARDED_BYTES_MAX;
    memcpy(u->bytes + u->n, bytes.at, bytes.n);
    u->n += bytes.n;
    return true;
}

struct slice http_upload_body(const struct http_upload *u)
{
    return u->bytes != NULL ? slice_of(u->bytes, u->n) : slice_of("", 0);
}
