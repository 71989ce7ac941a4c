#include "controller/cli/commands/queues/redrive_client.h"

#include "proto/gen/api.h"
#include "proto/gen/api_versions.h"
#include "proto/kafka_error.h"
#include "proto/kafka_features.h"

/* REQUEST_MS is above the time for which a broker waits for a partition's leader. */
enum { REQUEST_MS = 15000, PAUSE_MS = 100 };

static const struct exchange redrive = EXCHANGE(API_REDRIVE, 0);
static const struct exchange redrive_chosen = EXCHANGE(API_REDRIVE, 1);
static const struct exchange redrive_bounded = EXCHANGE(API_REDRIVE, 2);
static const struct exchange api_versions = EXCHANGE(API_API_VERSIONS, 3);

bool redrive_client_lacks_level(struct cli *cli, struct brokers *b, int level)
{
    struct api_versions_request q = kafka_features_request();
    struct api_versions_response r;
    struct err err;
    if (brokers_ask(b, BROKERS_SAME, &api_versions, &q, REQUEST_MS, &cli->arena, &r, &err) !=
        STATUS_OK)
        return false;
    for (uint32_t i = 0; i < r.supported_features.n; i++)
        if (slice_equal_text(r.supported_features.at[i].name, FLOTILLA_FEATURE))
            return r.supported_features.at[i].version_max < level;
    return false;
}

int16_t redrive_client_ask(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                           struct redrive_response *out)
{
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    const struct exchange *x = q->end_offsets.n > 0 ? &redrive_bounded
                               : q->chosen.n > 0    ? &redrive_chosen
                                                    : &redrive;
    for (;; loop_pause(&cli->loop, PAUSE_MS)) {
        struct err err;
        if (brokers_ask(b, BROKERS_ANY, x, q, REQUEST_MS, &cli->arena, out, &err) != STATUS_OK) {
            redrive_response_init(out);
            out->error_code = KAFKA_REQUEST_TIMED_OUT;
            out->error_message = arena_slice(&cli->arena, slice_of_text(err.text));
        }
        bool is_passing = out->error_code == KAFKA_REQUEST_TIMED_OUT ||
                          out->error_code == KAFKA_COORDINATOR_NOT_AVAILABLE;
        if (!is_passing || loop_now_ms(&cli->loop) > until_ms) return out->error_code;
    }
}

int redrive_client_require(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                           struct redrive_response *out)
{
    int16_t code = redrive_client_ask(cli, b, q, out);
    if (code == KAFKA_NONE) return CLI_DONE;
    if (code == KAFKA_CONCURRENT_TRANSACTIONS) code = KAFKA_POLICY_VIOLATION; /* it is no timeout */
    return cli_fail_with(cli, failure_of_kafka(code),
                         cli_name(cli, arena_text(&cli->arena, q->name)), out->error_message);
}
