#include "common/s3/s3_response.h"
#include "common/s3/s3_xml.h"
#include "tests/lib/c/test.h"

#define ERROR(code) "<Error><Code>" code "</Code><Message>Why.</Message></Error>"
#define LISTING(contents) "<ListBucketResult>" contents "</ListBucketResult>"
#define COMPLETE "<IsTruncated>false</IsTruncated>"

static char failure[S3_FAILURE_SIZE];

TEST(errors_are_classified_by_status_and_code)
{
    static const struct {
        enum bucket_verb verb;
        int status;
        const char *body;
        enum bucket_outcome outcome;
    } cases[] = {
        { BUCKET_GET, 404, ERROR("NoSuchKey"), BUCKET_NOT_FOUND },
        { BUCKET_GET, 404, ERROR("NoSuchBucket"), BUCKET_REJECTED },
        { BUCKET_GET, 404, "<html>no route</html>", BUCKET_REJECTED },
        { BUCKET_DELETE, 404, ERROR("NoSuchKey"), BUCKET_OK },
        { BUCKET_DELETE, 404, "", BUCKET_REJECTED },
        { BUCKET_PUT, 412, ERROR("PreconditionFailed"), BUCKET_EXISTS },
        { BUCKET_PUT, 409, ERROR("ConditionalRequestConflict"), BUCKET_UNAVAILABLE },
        { BUCKET_PUT, 400, ERROR("BadDigest"), BUCKET_UNAVAILABLE },
        { BUCKET_PUT, 400, ERROR("ExpiredToken"), BUCKET_REJECTED },
        { BUCKET_PUT, 400, ERROR("KMS.ThrottlingException"), BUCKET_UNAVAILABLE },
        { BUCKET_PUT, 500, "", BUCKET_UNAVAILABLE },
        { BUCKET_PUT, 503, ERROR("SlowDown"), BUCKET_UNAVAILABLE },
        { BUCKET_PUT, 200, "<html>welcome</html>", BUCKET_UNAVAILABLE },
        { BUCKET_LIST, 301, ERROR("PermanentRedirect"), BUCKET_REJECTED },
        { BUCKET_LIST, 403, ERROR("RequestTimeTooSkewed"), BUCKET_REJECTED },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct object_attempt a = { .verb = cases[i].verb,
                                    .if_absent = cases[i].verb == BUCKET_PUT };
        struct s3_response r = { .status = cases[i].status, .body = slice_of_text(cases[i].body) };
        if (s3_response_outcome(&a, &r, failure) != cases[i].outcome)
            fail_msg("%zu: %s", i, failure);
    }
    assert_string_equal(failure, "HTTP 403 RequestTimeTooSkewed: Why.");
}

static enum bucket_outcome ranged(long status, const char *range, const char *body)
{
    struct object_attempt a = { .verb = BUCKET_GET, .position = 2, .size_bytes = 3 };
    struct s3_response r = { .status = status,
                             .content_range = range,
                             .body = slice_of_text(body) };
    return s3_response_outcome(&a, &r, failure);
}

TEST(ranged_get_accepts_only_its_range)
{
    assert_int_equal(ranged(206, "bytes 2-4/9", "abc"), BUCKET_OK);
    assert_int_equal(ranged(200, "bytes 2-4/9", "abc"), BUCKET_OK);
    assert_int_equal(ranged(206, "bytes 2-4/*", "abc"), BUCKET_OK);
    assert_int_equal(ranged(200, NULL, "abc"), BUCKET_UNAVAILABLE);
    assert_int_equal(ranged(200, "bytes 0-2/9", "abc"), BUCKET_UNAVAILABLE);
    assert_int_equal(ranged(206, "bytes 2-3/4", "ab"), BUCKET_NOT_FOUND);
    assert_int_equal(ranged(416, NULL, ERROR("InvalidRange")), BUCKET_NOT_FOUND);
    assert_int_equal(ranged(206, "bytes 0-2/9", "abc"), BUCKET_UNAVAILABLE);
    assert_int_equal(ranged(206, "bytes 2-4/9", "ab"), BUCKET_UNAVAILABLE);
    assert_int_equal(ranged(206, NULL, "abc"), BUCKET_UNAVAILABLE);
}

TEST(listing_yields_keys_sizes_and_the_token)
{
    struct arena arena;
    struct s3_listing l;
    arena_init(&arena, MIB(1));
    assert_true(s3_xml_parse_listing(
        slice_of_text(
            LISTING("<IsTruncated>true</IsTruncated>"
                    "<NextContinuationToken>t</NextContinuationToken>"
                    "<Contents><Size>7</Size><Key>a&amp;b</Key><Owner><Key>x</Key></Owner>"
                    "</Contents>\n<Contents><Key>c</Key><Size>0</Size></Contents>")),
        &arena, &l));
    assert_int_equal(l.objects_n, 2);
    assert_string_equal(l.objects[0].key, "a&b");
    assert_int_equal(l.objects[0].size_bytes, 7);
    assert_true(l.is_truncated);
    assert_string_equal(l.continuation_token, "t");
    arena_close(&arena);
}

TEST(incomplete_listing_is_not_taken_for_an_empty_one)
{
    static const char *const texts[] = {
        "",
        "<html></html>",
        LISTING(""),
        "<ListBucketResult>" COMPLETE,
        LISTING(COMPLETE "<Contents><Key>a</Key></Contents>"),
        LISTING(COMPLETE "<Contents><Size>1</Size></Contents>"),
        LISTING(COMPLETE "<Contents><Key>a</Key><Size>-1</Size></Contents>"),
        "<!DOCTYPE x [<!ENTITY y 'z'>]>" LISTING(COMPLETE),
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct arena arena;
        struct s3_listing l;
        arena_init(&arena, MIB(1));
        if (s3_xml_parse_listing(slice_of_text(texts[i]), &arena, &l)) fail_msg("%s", texts[i]);
        arena_close(&arena);
    }
}

TEST(condition_is_dropped_only_if_the_store_says_that_it_lacks_it)
{
    static const char *const others[] = { "", ERROR("ThrottlingException"), ERROR("ExpiredToken"),
                                          ERROR("InvalidArgument") };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(s3_response_refuses_condition(400, slice_of_text(others[i])));
    assert_true(s3_response_refuses_condition(501, slice_of_text("")));
    assert_true(s3_response_refuses_condition(400, slice_of_text(ERROR("NotImplemented"))));
    assert_true(s3_response_refuses_condition(
        400,
        slice_of_text(
            "<Error><Code>InvalidArgument</Code><Message>if-none-match is not supported</Message></Error>")));
}
