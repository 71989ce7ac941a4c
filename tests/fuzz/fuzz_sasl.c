/* links: security */
/* The SASL parsers, and the server's side of SCRAM.
 *
 * The input is one message, or two that are separated by a newline. No input may pass as a proof of
 * the password, and every name that is accepted must be a valid principal. */
#include "common/base/assert.h"
#include "common/security/scram_exchange.h"

static void run_exchange(struct slice first_bytes, struct slice final_bytes)
{
    static const uint8_t random[SCRAM_RANDOM_BYTES];
    static const struct scram_credential credential = {
        SCRAM_SHA_256, 4096, 8, "12345678", "a", "b"
    };
    struct scram_client_first first;
    struct scram_server_first challenge;
    struct scram_exchange x;
    if (scram_client_first_parse(first_bytes, &first) != NULL) return;
    ASSERT(first.user.kind == PRINCIPAL_USER);
    ASSERT(principal_name_is_valid(principal_name(&first.user)));
    scram_server_challenge(&x, &first, &credential, random);
    ASSERT(scram_server_first_parse(x.reply, &challenge) == NULL);
    ASSERT(scram_server_verify(&x, final_bytes) != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice all = size > 0 ? slice_of(data, size) : slice_of("", 0);
    struct plain_message plain;
    struct oauthbearer_message bearer;
    struct scram_server_first challenge;
    struct scram_client_final final;
    if (plain_message_parse(all, &plain) == NULL)
        ASSERT(plain.user.n + plain.password.n + 2 <= size);
    if (oauthbearer_message_parse(all, &bearer) == NULL) ASSERT(bearer.token.n > 0);
    if (scram_server_first_parse(all, &challenge) == NULL)
        ASSERT(challenge.iterations <= SCRAM_CLIENT_ITERATIONS_MAX);
    if (scram_client_final_parse(all, &final) == NULL)
        ASSERT(final.proof_bytes <= SCRAM_KEY_BYTES_MAX);
    const uint8_t *newline = memchr(all.at, '\n', all.n);
    size_t n = newline != NULL ? (size_t)(newline - all.at) : all.n;
    run_exchange(slice_of(all.at, n), newline != NULL ? slice_of(newline + 1, all.n - n - 1) : all);
    return 0;
}
