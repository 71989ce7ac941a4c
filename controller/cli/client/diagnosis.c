#include "controller/cli/client/diagnosis.h"

#include <stdlib.h>

#include "common/base/text.h"
#include "controller/cli/client/admin.h"
#include "proto/gen/api.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/controller_discover.h"
#include "proto/gen/metadata.h"
#include "proto/gen/sasl_handshake.h"
#include "proto/kafka_error.h"
#include "proto/message_type.h"

enum { PROBE_MS = 3000 };

static const struct exchange api_versions = EXCHANGE(API_API_VERSIONS, 0);
static const struct exchange sasl_handshake = EXCHANGE(API_SASL_HANDSHAKE, 1);

static enum status probe(struct cli *cli, struct brokers *b, const struct exchange *x,
                         const void *request, void *response)
{
    return brokers_ask(b, BROKERS_SAME, x, request, PROBE_MS, &cli->arena, response, NULL);
}

static bool list_apis(struct cli *cli, struct brokers *b, struct api_versions_response *out)
{
    struct api_versions_request q;
    api_versions_request_init(&q);
    return probe(cli, b, &api_versions, &q, out) == STATUS_OK && out->error_code == KAFKA_NONE;
}

static const struct api_versions_api_key *find_api(const struct api_versions_response *r,
                                                   int16_t key)
{
    for (uint32_t i = 0; i < r->api_keys.n; i++)
        if (r->api_keys.at[i].key == key) return &r->api_keys.at[i];
    return NULL;
}

/* A broker that stops also closes its connections, and its name may then lead to another broker,
 * which offers SASL even to a client whose certificate has logged it in. */
static bool closes_on_metadata(struct cli *cli, struct brokers *b)
{
    static const struct exchange metadata = EXCHANGE(API_METADATA, 10);
    struct api_versions_response apis;
    struct metadata_request q = { .topics = { .n = 0 } };
    struct metadata_response r;
    return list_apis(cli, b, &apis) && probe(cli, b, &metadata, &q, &r) == STATUS_CLOSED;
}

/* A handshake for a mechanism that does not exist is answered with those that do. */
bool diagnose_missing_login(struct cli *cli, struct brokers *b, struct err *err)
{
    struct sasl_handshake_request q = { .mechanism = slice_of_text("NONE") };
    struct sasl_handshake_response r;
    struct text list = { 0 };
    bool has_scram = false;
    if (!closes_on_metadata(cli, b)) return false;
    if (probe(cli, b, &sasl_handshake, &q, &r) != STATUS_OK ||
        r.error_code != KAFKA_UNSUPPORTED_SASL_MECHANISM || r.mechanisms.n == 0)
        return false;
    for (uint32_t i = 0; i < r.mechanisms.n; i++) {
        struct slice name = r.mechanisms.at[i];
        has_scram |= name.n > 5 && memcmp(name.at, "SCRAM", 5) == 0;
        text_add(&list, "%s%.*s", i > 0 ? ", " : "", (int)name.n, (const char *)name.at);
    }
    char *offered = text_take(&list);
    err_set(
        err, "the listener at %s requires a login with %s; %s", brokers_last_address(b), offered,
        has_scram
            ? "pass --user and --password-file, or --command-config, or --token-file for OAUTHBEARER"
            : "use a listener that offers SCRAM, or --command-config for PLAIN, or --token-file");
    free(offered);
    return true;
}

static bool knows_controllers(struct cli *cli, struct brokers *b)
{
    struct controller_discover_request q = { .node_id = -1 };
    struct controller_discover_response r;
    return probe(cli, b, &admin_discover, &q, &r) == STATUS_OK;
}

bool diagnose_unsupported(struct cli *cli, struct brokers *b, const struct exchange *x,
                          const void *request, struct err *err)
{
    struct api_versions_response apis;
    if (!list_apis(cli, b, &apis)) return false;
    const char *address = brokers_last_address(b);
    if (x->api_key < API_CONTROLLER_DISCOVER) {
        const struct api_versions_api_key *api = find_api(&apis, x->api_key);
        if (api != NULL && api->version_min <= x->version && x->version <= api->version_max)
            return false;
        err_set(err, "the server at %s does not support version %d of %s", address, x->version,
                api_messages_of(x->api_key).request->name);
        return true;
    }
    /* ApiVersions does not list these. The broker may just have restarted, so ask once more. */
    void *response = arena_alloc(&cli->arena, exchange_response_bytes(x));
    if (response == NULL || probe(cli, b, x, request, response) != STATUS_CLOSED) return false;
    if (knows_controllers(cli, b)) {
        err_set(err, "the broker at %s " ADMIN_TOO_OLD, address);
        return true;
    }
    err_set(err,
            "the broker at %s speaks the Kafka protocol but is not Flotilla, and this command "
            "needs Flotilla's controllers",
            address);
    return true;
}
