/* links: cloud */
/* Fuzzes the parser of signed HTTP requests.
 *
 * The input is a line with the target, lines "name:value", an empty line and the body. An accepted
 * claim must verify only with the secret that signed it, and must depend on the body. */
#include "common/base/assert.h"
#include "common/cloud/sigv4_keys.h"

enum { LINES_MAX = 64 };

struct headers {
    const char *lines[LINES_MAX];
    size_t n;
};

static const char *find_header(const void *owner, const char *name)
{
    const struct headers *h = owner;
    size_t length = strlen(name);
    for (size_t i = 0; i < h->n; i++)
        if (strncmp(h->lines[i], name, length) == 0 && h->lines[i][length] == ':')
            return h->lines[i] + length + 1;
    return NULL;
}

static void check_accepted(struct arena *arena, struct sigv4_received request,
                           struct sigv4_claim claim)
{
    const struct slice secret = slice_of_text("secret");
    struct sigv4_claim other;
    ASSERT(find_header(request.owner, "host") != NULL);
    ASSERT(find_header(request.owner, "x-amz-target") == NULL ||
           strstr(find_header(request.owner, "authorization"), "x-amz-target") != NULL);
    ASSERT(strcmp(sigv4_time(arena, claim.time_ms), find_header(request.owner, "x-amz-date")) == 0);
    sigv4_sign(&(struct sigv4_scope){ claim.time, claim.region, claim.service }, secret,
               claim.request_hash, claim.signature);
    struct sigv4_keys *keys = sigv4_keys_new();
    ASSERT(sigv4_keys_verify(keys, &claim, secret));
    ASSERT(!sigv4_keys_verify(keys, &claim, slice_of_text("another")));
    sigv4_keys_free(keys);
    request.body = slice_of_text(request.body.n > 0 ? "" : "{}");
    sigv4_claim_parse(&request, &other);
    ASSERT(other.malformed == NULL && strcmp(other.request_hash, claim.request_hash) != 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    struct headers headers = { .n = 0 };
    struct sigv4_claim claim;
    arena_init(&arena, SIZE_MAX);
    char *rest = arena_alloc(&arena, size + 1);
    slice_to_text(slice_of(data, size), rest, size + 1);
    struct sigv4_received request = {
        .method = "POST", .target = strsep(&rest, "\n"), .header = find_header, .owner = &headers
    };
    for (const char *line;
         headers.n < LINES_MAX && (line = strsep(&rest, "\n")) != NULL && line[0] != '\0';)
        headers.lines[headers.n++] = line;
    request.body = slice_of_text(rest);
    sigv4_claim_parse(&request, &claim);
    if (claim.malformed == NULL)
        check_accepted(&arena, request, claim);
    else
        ASSERT(claim.key_id[0] == '\0');
    arena_close(&arena);
    return 0;
}
