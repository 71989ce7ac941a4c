#include "proto/gen/api.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/share_fetch.h"
#include "proto/gen/start_partition_raft_group.h"
#include "proto/kafka_error.h"
#include "proto/response.h"
#include "tests/lib/c/test.h"

struct codes {
    int16_t at[8];
    size_t n;
};

static void collect(void *arg, const struct response_error *e)
{
    struct codes *codes = arg;
    codes->at[codes->n++] = e->code;
}

static struct codes errors_of(int16_t api_key, int16_t version, const void *response)
{
    struct codes codes = { 0 };
    response_each_error(api_key, version, response, collect, &codes);
    return codes;
}

TEST(each_error_visits_nested_codes_and_skips_zero)
{
    struct share_fetch_partition_result partitions[] = {
        { .error_code = KAFKA_NOT_LEADER_OR_FOLLOWER },
        { .error_code = KAFKA_NONE },
        { .acknowledge_error_code = KAFKA_INVALID_RECORD_STATE },
    };
    struct share_fetch_topic_result topic = { .partitions = { .at = partitions, .n = 3 } };
    struct share_fetch_response response = { .topics = { .at = &topic, .n = 1 } };
    struct codes codes = errors_of(API_SHARE_FETCH, 1, &response);
    assert_int_equal(codes.n, 2);
    assert_int_equal(codes.at[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(codes.at[1], KAFKA_INVALID_RECORD_STATE);
}

TEST(each_error_skips_a_code_that_the_version_does_not_carry)
{
    struct offset_fetch_response response = { .error_code = KAFKA_NOT_COORDINATOR };
    assert_int_equal(errors_of(API_OFFSET_FETCH, 7, &response).n, 1);
    assert_int_equal(errors_of(API_OFFSET_FETCH, 8, &response).n, 0);
}

TEST(code_of_a_response_with_no_item_or_too_many_is_invalid_request)
{
    struct delete_groups_response response = { 0 };
    struct delete_groups_result results[] = { { .error_code = KAFKA_NON_EMPTY_GROUP },
                                              { .error_code = 0 } };
    assert_int_equal(response_code(API_DELETE_GROUPS, &response, 1), KAFKA_INVALID_REQUEST);
    response.results.at = results;
    response.results.n = 1;
    assert_int_equal(response_code(API_DELETE_GROUPS, &response, 1), KAFKA_NON_EMPTY_GROUP);
    response.results.n = 2;
    assert_int_equal(response_code(API_DELETE_GROUPS, &response, 1), KAFKA_INVALID_REQUEST);
    assert_int_equal(response_code(API_DELETE_GROUPS, &response, 2), KAFKA_NON_EMPTY_GROUP);
}

TEST(fail_sets_the_code_and_the_message)
{
    struct start_partition_raft_group_response response = { 0 };
    response_fail(API_START_PARTITION_RAFT_GROUP, &response, 7, "why");
    assert_int_equal(response_code(API_START_PARTITION_RAFT_GROUP, &response, 1), 7);
    assert_true(slice_equal_text(response.error, "why"));
}

TEST(schema_says_which_kind_of_code_an_api_has)
{
    assert_true(api_find(API_CREATE_TOPICS)->has_kafka_codes);
    assert_true(api_find(API_ACCESS_KEYS)->has_kafka_codes);
    assert_false(api_find(API_CLUSTER_STATUS)->has_kafka_codes);
}
