/* The expected signatures are those of the four examples in Amazon's S3 API reference, "Signature
 * Calculations for the Authorization Header: Transferring Payload in a Single Chunk". */
#include "common/cloud/sigv4.h"
#include "common/s3/s3_request.h"
#include "tests/lib/c/test.h"

#define EMPTY_HASH "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define WELCOME_HASH "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"
#define HOST "examplebucket.s3.amazonaws.com"
#define TIME "20130524T000000Z"

static const struct aws_credentials example = { "AKIAIOSFODNN7EXAMPLE",
                                                "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "" };
static const struct config_remote amazon = { .endpoint = "https://s3.amazonaws.com",
                                             .region = "us-east-1",
                                             .bucket = "examplebucket" };
static struct arena arena;

static struct s3_request build(struct s3_request_input in)
{
    in.wall_ms = INT64_C(1369353600000);
    return s3_request_build(&arena, &in);
}

static const char *header(const struct s3_request *r, const char *name)
{
    for (size_t i = 0; i < r->headers_n; i++)
        if (strncmp(r->headers[i], name, strlen(name)) == 0)
            return r->headers[i] + strlen(name) + 2;
    return "";
}

static const char *signature(struct sigv4_request r)
{
    r.time = TIME;
    r.region = "us-east-1";
    return strrchr(sigv4_authorization(&arena, &r, &example), '=') + 1;
}

TEST(ranged_get_is_signed_as_in_amazons_example)
{
    struct object_attempt get = { .verb = BUCKET_GET, .key = "test.txt", .size_bytes = 10 };
    struct s3_request r = build(
        (struct s3_request_input){ .config = &amazon, .credentials = &example, .attempt = &get });
    assert_string_equal(r.url, "https://" HOST "/test.txt");
    assert_string_equal(
        header(&r, "authorization"),
        "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,"
        "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,"
        "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
}

TEST(put_is_signed_as_in_amazons_example)
{
    const struct sigv4_header headers[] = { { "date", "Fri, 24 May 2013 00:00:00 GMT" },
                                            { "host", HOST },
                                            { "x-amz-content-sha256", WELCOME_HASH },
                                            { "x-amz-date", TIME },
                                            { "x-amz-storage-class", "REDUCED_REDUNDANCY" } };
    assert_string_equal(signature((struct sigv4_request){
                            .method = "PUT",
                            .path = sigv4_encode(&arena, "/test$file.text", SIGV4_PATH),
                            .query = "",
                            .headers = headers,
                            .headers_n = 5,
                            .payload_hash = WELCOME_HASH }),
                        "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd");
}

TEST(queries_are_signed_as_in_amazons_examples)
{
    const struct sigv4_header headers[] = { { "host", HOST },
                                            { "x-amz-content-sha256", EMPTY_HASH },
                                            { "x-amz-date", TIME } };
    struct sigv4_request r = {
        .method = "GET", .path = "/", .headers = headers, .headers_n = 3, .payload_hash = EMPTY_HASH
    };
    r.query = "lifecycle=";
    assert_string_equal(signature(r),
                        "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
    r.query = "max-keys=2&prefix=J";
    assert_string_equal(signature(r),
                        "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

TEST(put_hashes_all_pieces_and_signs_its_condition_and_token)
{
    const struct piece pieces[] = { { .slice = slice_of_text("Welcome to ") },
                                    { .slice = slice_of_text("Amazon S3.") } };
    struct object_attempt put = {
        .verb = BUCKET_PUT, .key = "k", .pieces = pieces, .pieces_n = 2, .if_absent = true
    };
    struct aws_credentials temporary = { "a", "b", "token" };
    struct s3_request r = build(
        (struct s3_request_input){ .config = &amazon, .credentials = &temporary, .attempt = &put });
    assert_string_equal(header(&r, "x-amz-content-sha256"), WELCOME_HASH);
    assert_string_equal(header(&r, "content-md5"), "1EfQ6PKJ8WoS/2AnznfCWA==");
    assert_string_equal(header(&r, "x-amz-security-token"), "token");
    assert_non_null(strstr(header(&r, "authorization"),
                           "=content-md5;host;if-none-match;x-amz-content-sha256;x-amz-date;"
                           "x-amz-security-token,"));
}

TEST(listing_encodes_its_query_in_sorted_order)
{
    struct config_remote local = {
        .endpoint = "http://[::1]:9", .region = "r", .bucket = "b", .path_style = true
    };
    struct object_attempt list = { .verb = BUCKET_LIST, .key = "p/", .start_after = "p/a b" };
    struct s3_request_input in = { .config = &local, .credentials = &example, .attempt = &list };
    assert_string_equal(
        build(in).url,
        "http://[::1]:9/b?list-type=2&max-keys=1000&prefix=p%2F&start-after=p%2Fa%20b");
    in.continuation_token = "a+b=";
    assert_string_equal(
        build(in).url,
        "http://[::1]:9/b?continuation-token=a%2Bb%3D&list-type=2&max-keys=1000&prefix=p%2F");
}

int main(int argc, char **argv)
{
    arena_init(&arena, SIZE_MAX);
    int failures = test_main(argc, argv);
    arena_close(&arena);
    return failures;
}
