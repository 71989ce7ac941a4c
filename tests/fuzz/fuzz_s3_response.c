/* links: s3 */
/* What a store may send, as a listing and as an error; and the same bytes as a credentials file. */
#include "common/cloud/aws_credentials.h"
#include "common/s3/s3_response.h"
#include "common/s3/s3_xml.h"

static void check_listing(struct slice input)
{
    struct arena arena;
    struct s3_listing listing;
    arena_init(&arena, MIB(4));
    if (s3_xml_parse_listing(input, &arena, &listing)) {
        ASSERT(listing.objects_n <= BUCKET_LIST_PAGE_MAX);
        for (size_t i = 0; i < listing.objects_n; i++)
            ASSERT(listing.objects[i].key[0] != '\0' && strlen(listing.objects[i].key) < input.n);
    }
    arena_close(&arena);
}

static void check_error(struct slice input)
{
    static const struct aws_credentials credentials = { "AKIDEXAMPLE", "examplesecret", "" };
    char failure[S3_FAILURE_SIZE], line[OBJECT_MESSAGE_SIZE];
    enum bucket_outcome outcome =
        s3_response_outcome(&(struct object_attempt){ .verb = BUCKET_PUT },
                            &(struct s3_response){ .status = 403, .body = input }, failure);
    ASSERT(outcome == BUCKET_REJECTED || outcome == BUCKET_UNAVAILABLE);
    aws_credentials_redact(&credentials, failure, line, sizeof line);
    ASSERT(strstr(line, "AKIDEXAMPLE") == NULL && strstr(line, "examplesecret") == NULL);
    for (const char *at = line; *at != '\0'; at++) ASSERT(*at >= ' ' && *at <= '~' && *at != '"');
}

static void check_credentials(struct slice input)
{
    struct aws_credentials c;
    if (!aws_credentials_parse(input, &c, NULL)) return;
    ASSERT(strpbrk(c.access_key_id, " \r\n") == NULL && strpbrk(c.session_token, " \r\n") == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_listing(slice_of(data, size));
    check_error(slice_of(data, size));
    check_credentials(slice_of(data, size));
    return 0;
}
