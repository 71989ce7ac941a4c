/* Everything here is computed from texts. No test has an HTTP client, so none sends a request. */
#include "common/cloud/identity_exchange.h"
#include "tests/lib/c/test.h"

#define NOON_MS INT64_C(1893499200000) /* 2030-01-01T12:00:00Z */
#define ROLE(token, expiration)                                                                    \
    "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Token\":\"" token                          \
    "\",\"Expiration\":\"" expiration "\"}"
/* Its claim `exp` is 5 minutes after noon, or 5 minutes before. */
#define JWT "\"access_token\":\"h.eyJleHAiOjE4OTM0OTk1MDAsImEiOiI_Pz8ifQ.s\""
#define PAST_JWT "\"access_token\":\"h.eyJleHAiOjE4OTM0OTg5MDAsImEiOiI_Pz8ifQ.s\""
#define WEB "AWS_WEB_IDENTITY_TOKEN_FILE=/t", "AWS_ROLE_ARN=r"

TEST(only_the_named_source_reads_its_variables)
{
    static const struct {
        enum config_identity_source source;
        const char *expected, *environment[4];
    } cases[] = {
        { CONFIG_IDENTITY_WEB_IDENTITY,
          "https://sts.cn-north-1.amazonaws.com.cn",
          { WEB, "AWS_REGION=cn-north-1" } },
        { CONFIG_IDENTITY_WEB_IDENTITY, "needs $AWS_REGION", { WEB, "AWS_REGION=other.test/" } },
        { CONFIG_IDENTITY_WEB_IDENTITY,
          "unencrypted",
          { WEB, "AWS_ENDPOINT_URL_STS=http://sts.test" } },
        { CONFIG_IDENTITY_WEB_IDENTITY,
          "needs $AWS_WEB_IDENTITY_TOKEN_FILE",
          { "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://localhost/" } },
        { CONFIG_IDENTITY_CONTAINER, "needs $AWS_CONTAINER", { WEB } },
        { CONFIG_IDENTITY_CONTAINER,
          "needs $AWS_CONTAINER",
          { "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=.other.test/" } },
        { CONFIG_IDENTITY_CONTAINER,
          "without a user",
          { "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://localhost:1@other.test/" } },
        { CONFIG_IDENTITY_INSTANCE,
          "http://[::1]:1",
          { "AWS_EC2_METADATA_SERVICE_ENDPOINT=http://[::1]:1/" } },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct config_identity config = { .source = cases[i].source };
        const struct aws_identity_opts opts = { .config = &config,
                                                .environment =
                                                    (char *const *)cases[i].environment };
        struct err err;
        struct cloud_identity *id = aws_identity_new(&opts, &err);
        if (id != NULL) assert_string_equal(id->url, cases[i].expected);
        if (id == NULL && strstr(err.text, cases[i].expected) == NULL)
            fail_msg("case %zu: %s", i, err.text);
        cloud_identity_free(id);
    }
}

TEST(token_for_another_store_does_not_go_to_amazon_by_default)
{
    const struct config_identity config = { CONFIG_IDENTITY_WEB_IDENTITY, .token_file = "/t" };
    const struct aws_identity_opts opts = { .config = &config,
                                            .section = "remote.identity",
                                            .region = "us-east-1",
                                            .is_outside_amazon = true };
    struct err err;
    assert_null(aws_identity_new(&opts, &err));
    assert_non_null(strstr(err.text, "needs remote.identity.endpoint"));
}

TEST(response_gives_a_lifetime_or_a_failure_without_secrets)
{
    static const struct {
        enum cloud_identity_kind kind;
        int status;
        const char *body, *expected;
    } cases[] = {
        { CLOUD_CONTAINER, 200, ROLE("c", "2030-01-01T13:00:00.123456Z"), "lasts 3600 s" },
        { CLOUD_CONTAINER, 200, ROLE("c", "2030-01-01T11:00:00-01:30"), "lasts 1800 s" },
        { CLOUD_CONTAINER, 200, ROLE("c", "9999-01-01T00:00:00Z"), "lasts 86400 s" },
        { CLOUD_CONTAINER, 200, ROLE("c", "2030-01-01T12:00:00Z"), "check this machine's clock" },
        { CLOUD_CONTAINER, 200, ROLE("c", "2030-01-01T13:00:00"), "no valid Expiration" },
        { CLOUD_CONTAINER, 200, ROLE("c\\r\\nHost: x", "2030-01-01T13:00:00Z"),
          "no valid session token" },
        { CLOUD_CONTAINER, 302, "<html>", "HTTP 302 (redirects are not followed)" },
        { CLOUD_INSTANCE, 200, ROLE("c", "2030-01-01T11:00:00Z"), "lasts 600 s" },
        { CLOUD_INSTANCE, 200, "{\"Code\":\"Denied\",\"Message\":\"No trust\"}",
          "Denied: No trust" },
        { CLOUD_WEB_IDENTITY, 200, "<html></html>", "no valid AccessKeyId" },
        { CLOUD_WEB_IDENTITY, 403,
          "<R><Error><Code>Denied</Code><Message>a+secret\na%2Bsecret</Message></Error></R>",
          "HTTP 403 Denied: [redacted] [redacted]" },
        { CLOUD_OAUTH, 200, "{\"access_token\":\"t\",\"expires_in\":\"3599\"}", "lasts 3599 s" },
        { CLOUD_OAUTH, 200, "{\"access_token\":\"t\"}", "lasts 120 s" },
        { CLOUD_OAUTH, 200, "{\"access_token\":\"t\\u0001x=y\"}", "no valid access_token" },
        { CLOUD_OAUTH, 400, "{\"error\":\"invalid_scope\",\"error_description\":\"OmErc2VjcmV0\"}",
          "invalid_scope: [redacted]" },
        { CLOUD_OAUTH, 200, "{" JWT ",\"expires_in\":3600}", "lasts 300 s" },
        { CLOUD_OAUTH, 200, "{" JWT ",\"expires_in\":60}", "lasts 60 s" },
        { CLOUD_OAUTH, 200, "{" JWT "}", "lasts 300 s" },
        { CLOUD_OAUTH, 200, "{" PAST_JWT ",\"expires_in\":60}", "lasts 60 s" },
        { CLOUD_OAUTH, 200, "{\"access_token\":\"a.b\"}", "lasts 120 s" },
        { CLOUD_OAUTH, 200, "{\"error\":\"locked\",\"error_description\":\"a+secret\"}",
          "locked: [redacted]" },
        { CLOUD_CONTAINER, 404, "No credentials for 5f1c9a7e-0b2d",
          "No credentials for [redacted]" },
        { CLOUD_OAUTH, 400, "{\"error\":\"unauthorized_client\"}", "&client_secret=a%2Bsecret" },
        { CLOUD_OAUTH, 401, "", "&client_secret=a%2Bsecret" },
    };
    static struct identity_exchange x;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct cloud_identity *id = cloud_identity_new(cases[i].kind);
        id->url = "https://identity.test/5f1c9a7e-0b2d";
        struct http_call_result response = { .status = 200, .body = slice_of_text("name\n") };
        assert_int_equal(identity_exchange_begin(&x, id, "a+secret\n"), IDENTITY_SEND);
        for (int step = 0; id->kind == CLOUD_INSTANCE && step < 2; step++)
            assert_int_equal(identity_exchange_receive(&x, &response, NOON_MS), IDENTITY_SEND);
        response = (struct http_call_result){ .status = cases[i].status,
                                              .body = slice_of_text(cases[i].body) };
        enum identity_result result = identity_exchange_receive(&x, &response, NOON_MS);
        struct err seen = x.failure;
        if (result == IDENTITY_OBTAINED)
            err_set(&seen, "lasts %d s", (int)(x.credential.lifetime_ms / 1000));
        if (result == IDENTITY_SEND) err_set(&seen, "%s", x.request.body);
        if (strstr(seen.text, cases[i].expected) == NULL) fail_msg("case %zu: %s", i, seen.text);
        identity_exchange_close(&x);
        cloud_identity_free(id);
    }
}

TEST(failed_retry_with_the_form_keeps_the_first_message)
{
    static struct identity_exchange x;
    const struct http_call_result first = { .status = 401, .body = slice_of_text("Expired") };
    const struct http_call_result second = { .status = 401, .body = slice_of_text("Use Basic") };
    struct cloud_identity *id = cloud_identity_new(CLOUD_OAUTH);
    assert_int_equal(identity_exchange_begin(&x, id, "hunter2"), IDENTITY_SEND);
    assert_int_equal(identity_exchange_receive(&x, &first, NOON_MS), IDENTITY_SEND);
    assert_int_equal(identity_exchange_receive(&x, &second, NOON_MS), IDENTITY_REJECTED);
    assert_string_equal(x.failure.text,
                        "HTTP 401: Expired; with the secret in the form: HTTP 401: Use Basic");
    identity_exchange_close(&x);
    cloud_identity_free(id);
}
