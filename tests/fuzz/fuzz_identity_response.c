/* links: cloud */
/* The input is the body of a response to each request of each identity, as a success and as an error.
 * Nothing from it may break out of a header or a log line, and no failure may repeat the secret. */
#include "common/cloud/identity_exchange.h"
#include "common/cloud/identity_response.h"

#define SECRET "examplesecret"
#define URL "https://identity.test/"
#define WALL_MS INT64_C(1700000000000)

static void check_request(const struct http_call_request *r)
{
    ASSERT(strncmp(r->url, URL, strlen(URL)) == 0 && identity_is_token(slice_of_text(r->url)));
    for (size_t i = 0; i < HTTP_CALL_HEADERS_MAX && r->headers[i] != NULL; i++)
        ASSERT(strpbrk(r->headers[i], "\r\n") == NULL);
}

static void check_credential(enum cloud_identity_kind kind, const struct cloud_credential *c)
{
    ASSERT(c->lifetime_ms > 0);
    if (kind == CLOUD_OAUTH)
        ASSERT(identity_is_token(slice_of_text(c->access_token)));
    else
        ASSERT(identity_is_token(slice_of_text(c->aws.access_key_id)) &&
               identity_is_token(slice_of_text(c->aws.session_token)));
}

static void check_failure(const char *text)
{
    ASSERT(text[0] != '\0' && strstr(text, SECRET) == NULL);
    for (; *text != '\0'; text++) ASSERT(*text >= ' ' && *text <= '~' && *text != '"');
}

static void check_step(enum cloud_identity_kind kind, int step,
                       const struct http_call_result *response)
{
    static struct identity_exchange x;
    const struct http_call_result earlier = { .status = 200, .body = slice_of_text(SECRET) };
    struct cloud_identity *id = cloud_identity_new(kind);
    id->url = URL;
    enum identity_result result = identity_exchange_begin(&x, id, SECRET);
    for (int i = 0; i <= step; i++) {
        ASSERT(result == IDENTITY_SEND);
        result = identity_exchange_receive(&x, i < step ? &earlier : response, WALL_MS);
    }
    if (result == IDENTITY_SEND)
        check_request(&x.request);
    else if (result == IDENTITY_OBTAINED)
        check_credential(kind, &x.credential);
    else
        check_failure(x.failure.text);
    identity_exchange_close(&x);
    cloud_identity_free(id);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (long status = 200; status <= 400; status += 200) {
        const struct http_call_result response = { .status = status, .body = slice_of(data, size) };
        check_step(CLOUD_WEB_IDENTITY, 0, &response);
        check_step(CLOUD_CONTAINER, 0, &response);
        check_step(CLOUD_OAUTH, 0, &response);
        for (int step = 0; step < 3; step++) check_step(CLOUD_INSTANCE, step, &response);
    }
    return 0;
}
