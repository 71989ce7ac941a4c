#include "common/security/scram_exchange.h"

#include <stdio.h>

#include "common/base/assert.h"

/* Returns the copy. The parsers bound each message, so there is always room. */
static struct slice append(struct scram_exchange *x, struct slice bytes)
{
    ASSERT(bytes.n <= sizeof x->messages - x->n);
    char *at = x->messages + x->n;
    memcpy(at, bytes.at, bytes.n);
    x->n += bytes.n;
    return slice_of(at, bytes.n);
}

static struct slice append_text(struct scram_exchange *x, const char *text)
{
    return append(x, slice_of_text(text));
}

static struct slice append_base64(struct scram_exchange *x, struct slice bytes)
{
    char text[BASE64_SIZE(SCRAM_SALT_BYTES_MAX)];
    ASSERT(bytes.n <= SCRAM_SALT_BYTES_MAX);
    return append_text(x, base64_encode(bytes, text));
}

static struct slice since(const struct scram_exchange *x, size_t position)
{
    return slice_of(x->messages + position, x->n - position);
}

static size_t key_bytes(const struct scram_exchange *x)
{
    return scram_key_bytes(x->credential.mechanism);
}

/* XORs `key` with ClientSignature, which turns ClientKey into ClientProof and back. Also computes
 * the server's final message, because both cover the same text. */
static void sign(struct scram_exchange *x, uint8_t key[SCRAM_KEY_BYTES_MAX])
{
    const struct scram_credential *c = &x->credential;
    struct slice text = since(x, x->signed_from);
    uint8_t signature[SCRAM_KEY_BYTES_MAX];
    scram_hmac(c->mechanism, slice_of(c->stored_key, key_bytes(x)), text, signature);
    for (size_t i = 0; i < key_bytes(x); i++) key[i] ^= signature[i];
    scram_hmac(c->mechanism, slice_of(c->server_key, key_bytes(x)), text, signature);
    x->verifier[0] = 'v';
    x->verifier[1] = '=';
    base64_encode(slice_of(signature, key_bytes(x)), x->verifier + 2);
}

/* ---- the server ---- */

void scram_server_challenge(struct scram_exchange *x, const struct scram_client_first *first,
                            const struct scram_credential *credential,
                            const uint8_t random[SCRAM_RANDOM_BYTES])
{
    char iterations[16];
    x->credential = *credential;
    x->n = 0;
    x->header = append(x, first->header);
    x->signed_from = x->n;
    append(x, first->bare);
    append_text(x, ",");
    size_t reply_from = x->n;
    append_text(x, "r=");
    size_t nonce_from = x->n;
    x->client_nonce = append(x, first->nonce);
    append_base64(x, slice_of(random, SCRAM_RANDOM_BYTES));
    x->nonce = since(x, nonce_from);
    append_text(x, ",s=");
    append_base64(x, slice_of(credential->salt, credential->salt_bytes));
    snprintf(iterations, sizeof iterations, ",i=%u", credential->iterations);
    append_text(x, iterations);
    x->reply = since(x, reply_from);
}

/* librdkafka before 2.6.1 puts its own nonce in front once more. Our random part must still be
 * there, so a recorded exchange cannot be replayed. */
static bool is_our_nonce(const struct scram_exchange *x, struct slice nonce)
{
    size_t extra = x->client_nonce.n;
    if (nonce.n == extra + x->nonce.n && slice_equal(slice_of(nonce.at, extra), x->client_nonce))
        nonce = slice_of(nonce.at + extra, x->nonce.n);
    return slice_equal(nonce, x->nonce);
}

const char *scram_server_verify(struct scram_exchange *x, struct slice client_final)
{
    struct scram_client_final final;
    char header[BASE64_SIZE(SCRAM_MESSAGE_BYTES_MAX)];
    uint8_t stored_key[SCRAM_KEY_BYTES_MAX];
    const char *why = scram_client_final_parse(client_final, &final);
    if (why != NULL) return why;
    if (!slice_equal_text(final.channel_binding, base64_encode(x->header, header)))
        return "the final SCRAM message does not repeat the GS2 header";
    if (!is_our_nonce(x, final.nonce)) return "the nonce is not that of this exchange";
    if (final.proof_bytes != key_bytes(x)) return "the proof has the wrong size";
    append_text(x, ",");
    append(x, final.without_proof);
    sign(x, final.proof);
    scram_hash(x->credential.mechanism, slice_of(final.proof, key_bytes(x)), stored_key);
    explicit_bzero(final.proof, sizeof final.proof);
    if (!secret_equal(stored_key, x->credential.stored_key, key_bytes(x)))
        return "the password is wrong";
    x->reply = slice_of_text(x->verifier);
    return NULL;
}

/* ---- the client ---- */

void scram_client_begin(struct scram_exchange *x, struct slice user,
                        const uint8_t random[SCRAM_RANDOM_BYTES])
{
    ASSERT(user.n <= PRINCIPAL_NAME_MAX);
    x->n = 0;
    x->header = append_text(x, "n,,");
    x->signed_from = x->n;
    append_text(x, "n=");
    for (size_t i = 0; i < user.n; i++) {
        if (user.at[i] == ',' || user.at[i] == '=')
            append_text(x, user.at[i] == ',' ? "=2C" : "=3D");
        else
            append(x, slice_of(user.at + i, 1));
    }
    append_text(x, ",r=");
    x->client_nonce = append_base64(x, slice_of(random, SCRAM_RANDOM_BYTES));
    x->reply = since(x, 0);
}

static void derive_keys(struct scram_exchange *x, enum scram_mechanism mechanism,
                        struct slice password, const struct scram_server_first *first,
                        uint8_t client_key[SCRAM_KEY_BYTES_MAX])
{
    uint8_t bytes[SCRAM_KEY_BYTES_MAX];
    struct slice salt = slice_of(first->salt, first->salt_bytes);
    struct slice salted = slice_of(bytes, scram_key_bytes(mechanism));
    scram_salt_password(mechanism, password, salt, first->iterations, bytes);
    scram_credential_set_keys(&x->credential, mechanism, salted);
    scram_client_key(mechanism, salted, client_key);
    explicit_bzero(bytes, sizeof bytes);
}

const char *scram_client_prove(struct scram_exchange *x, enum scram_mechanism mechanism,
                               struct slice password, struct slice server_first)
{
    struct scram_server_first first;
    uint8_t proof[SCRAM_KEY_BYTES_MAX];
    const char *why = scram_server_first_parse(server_first, &first);
    if (why != NULL) return why;
    if (first.nonce.n <= x->client_nonce.n ||
        !slice_equal(slice_of(first.nonce.at, x->client_nonce.n), x->client_nonce))
        return "the server's nonce does not extend ours";
    derive_keys(x, mechanism, password, &first, proof);
    append_text(x, ",");
    append(x, server_first);
    append_text(x, ",");
    size_t reply_from = x->n;
    append_text(x, "c=");
    append_base64(x, x->header);
    append_text(x, ",r=");
    append(x, first.nonce);
    sign(x, proof);
    append_text(x, ",p=");
    append_base64(x, slice_of(proof, key_bytes(x)));
    x->reply = since(x, reply_from);
    return NULL;
}

const char *scram_client_verify(struct scram_exchange *x, struct slice server_final)
{
    size_t n = strlen(x->verifier);
    bool has_extensions = server_final.n > n && server_final.at[n] == ',';
    bool matches =
        (server_final.n == n || has_extensions) && secret_equal(server_final.at, x->verifier, n);
    return matches ? NULL : "the server did not prove that it knows this user's credential";
}
