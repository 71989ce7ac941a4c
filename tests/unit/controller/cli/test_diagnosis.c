/* The CLI against servers that close the connection instead of responding. */
#include "proto/gen/api_versions.h"
#include "proto/gen/controller_discover.h"
#include "proto/gen/metadata.h"
#include "proto/gen/sasl_handshake.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/cli/cli_fixture.h"

enum server_kind { KAFKA, KAFKA_WITH_LOGIN, OLDER_FLOTILLA, STOPPING, LOGIN_IS_OPTIONAL };

static void answer_metadata(int16_t version, struct writer *w)
{
    int32_t broker = 1;
    struct metadata_partition_result partition = { .leader_id = broker,
                                                   .replica_nodes = { .at = &broker, .n = 1 } };
    struct metadata_topic_result topic = { .name = slice_of_text("orders"),
                                           .partitions = { .at = &partition, .n = 1 } };
    struct metadata_response r;
    metadata_response_init(&r);
    r.topics = (struct metadata_topic_result_array){ .at = &topic, .n = 1 };
    metadata_response_encode(w, version, &r);
}

static bool answer(struct fake *f, int server, int16_t api_key, int16_t version,
                   struct reader *body, struct writer *w)
{
    enum server_kind kind = *(enum server_kind *)f->user;
    if (kind == STOPPING) {
        *(enum server_kind *)f->user = LOGIN_IS_OPTIONAL;
        return false;
    }
    struct api_versions_api_key apis[] = { { API_METADATA, 0, 13 }, { API_DESCRIBE_ACLS, 1, 3 } };
    struct slice mechanism = slice_of_text("SCRAM-SHA-512");
    struct api_versions_response versions;
    api_versions_response_init(&versions);
    versions.api_keys.at = apis;
    versions.api_keys.n = 2;
    if (api_key == API_API_VERSIONS)
        api_versions_response_encode(w, version, &versions);
    else if (api_key == API_CONTROLLER_DISCOVER && kind == OLDER_FLOTILLA)
        controller_discover_response_encode(w, version,
                                            &(struct controller_discover_response){ 0 });
    else if (api_key == API_METADATA && kind != KAFKA_WITH_LOGIN)
        answer_metadata(version, w);
    else if (api_key == API_SASL_HANDSHAKE &&
             (kind == KAFKA_WITH_LOGIN || kind == LOGIN_IS_OPTIONAL))
        sasl_handshake_response_encode(w, version,
                                       &(struct sasl_handshake_response){
                                           KAFKA_UNSUPPORTED_SASL_MECHANISM,
                                           { .at = &mechanism, .n = 1 } });
    else
        return false;
    return true;
}

/* The timeout is longer than the fixture's alarm, so a command that waits for it fails the test. */
static void assert_outcome(enum server_kind kind, const char *command, int exit, const char *text)
{
    struct fake f;
    char line[256];
    fake_open(&f, answer);
    f.user = &kind;
    snprintf(line, sizeof line, "%s -t 10m -b 127.0.0.1:%u", command, fake_port(&f, 0));
    assert_int_equal(flotilla(&f, line), exit);
    assert_says(exit == CLI_DONE ? f.out : f.err, text);
    fake_close(&f);
}

TEST(a_missing_login_is_named_at_once)
{
    static const char text[] = "requires a login with SCRAM-SHA-512; pass --user";
    assert_outcome(KAFKA_WITH_LOGIN, "topic list", CLI_USAGE, text);
    assert_outcome(KAFKA_WITH_LOGIN, "produce orders", CLI_FAILED, text);
}

TEST(a_stopping_broker_is_not_taken_for_a_missing_login)
{
    assert_outcome(STOPPING, "topic list", CLI_DONE, "orders");
}

TEST(kafka_is_told_from_flotilla_at_once)
{
    assert_outcome(KAFKA, "cluster status", CLI_FAILED, "is not Flotilla");
    assert_outcome(KAFKA, "cluster rebalance", CLI_FAILED, "is not Flotilla");
    assert_outcome(KAFKA, "quota list", CLI_FAILED,
                   "does not support version 1 of describe_client");
}

TEST(release_that_lacks_a_request_is_not_taken_for_kafka)
{
    assert_outcome(OLDER_FLOTILLA, "schema list", CLI_FAILED, "too old for this command");
}

TEST(topics_are_listed_from_any_kafka_broker)
{
    assert_outcome(KAFKA, "topic list", CLI_DONE, "orders");
    assert_outcome(KAFKA, "topic describe orders", CLI_DONE, "out of sync");
}
