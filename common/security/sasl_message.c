#include "common/security/sasl_message.h"

#include <strings.h>

enum { OAUTHBEARER_SEPARATOR = 0x01 };

static const char OTHER_AUTHORIZATION_ID[] = "the authorization id differs from the user";
static const char BAD_USER_NAME[] = "the user name is empty, too long or not printable UTF-8";

/* Moves the text before the first `separator` from *rest to *field. Without a separator, that is
 * all of it, and the result is false. */
static bool split(struct slice *rest, uint8_t separator, struct slice *field)
{
    const uint8_t *found = rest->n > 0 ? memchr(rest->at, separator, rest->n) : NULL;
    *field = *rest;
    if (found == NULL) {
        *rest = slice_of("", 0);
        return false;
    }
    field->n = (size_t)(found - rest->at);
    *rest = slice_of(found + 1, rest->n - field->n - 1);
    return true;
}

/* The next of SCRAM's comma-separated attributes, which must begin with `prefix`. */
static bool take_attribute(struct slice *rest, const char *prefix, struct slice *value)
{
    split(rest, ',', value);
    return slice_take_prefix(value, prefix);
}

static bool is_visible_ascii(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (text.at[i] <= ' ' || text.at[i] > '~') return false;
    }
    return text.n > 0;
}

/* Returns the size, or 0 unless the text is padded base64 of at most `room` bytes. */
static size_t decode_attribute(struct slice text, uint8_t *out, size_t room)
{
    uint8_t bytes[BASE64_SIZE(SCRAM_CLIENT_SALT_BYTES_MAX)];
    size_t n = text.n % 4 == 0 && text.n < sizeof bytes ? base64_decode(text, bytes).n : 0;
    if (n == 0 || n > room) return 0;
    memcpy(out, bytes, n);
    return n;
}

/* A name in which "=2C" and "=3D" stand for a comma and an equals sign. */
static bool parse_name(struct slice escaped, struct principal *out)
{
    uint8_t name[PRINCIPAL_NAME_MAX];
    size_t n = 0;
    for (; escaped.n > 0 && n < sizeof name; n++) {
        if (slice_take_prefix(&escaped, "=2C")) {
            name[n] = ',';
        } else if (slice_take_prefix(&escaped, "=3D")) {
            name[n] = '=';
        } else {
            if (escaped.at[0] == '=') return false;
            name[n] = escaped.at[0];
            escaped = slice_of(escaped.at + 1, escaped.n - 1);
        }
    }
    return escaped.n == 0 && principal_init(out, PRINCIPAL_USER, slice_of(name, n));
}

/* "n,," or "n,a=alice," (RFC 5801). "y" means that the client could bind to the channel but sees
 * that the server cannot. */
static const char *take_gs2_header(struct slice *rest, struct principal *authorization_id)
{
    struct slice flag, id;
    *authorization_id = (struct principal){ .kind = PRINCIPAL_ANONYMOUS };
    if (!split(rest, ',', &flag) || !split(rest, ',', &id)) return "the GS2 header is missing";
    if (!slice_equal_text(flag, "n") && !slice_equal_text(flag, "y"))
        return "channel binding is not supported";
    if (id.n > 0 && !(slice_take_prefix(&id, "a=") && parse_name(id, authorization_id)))
        return "the authorization id is malformed";
    return NULL;
}

const char *plain_message_parse(struct slice bytes, struct plain_message *out)
{
    struct slice id;
    if (!split(&bytes, '\0', &id) || !split(&bytes, '\0', &out->user) ||
        split(&bytes, '\0', &out->password))
        return "the PLAIN message does not have three fields";
    return id.n == 0 || slice_equal(id, out->user) ? NULL : OTHER_AUTHORIZATION_ID;
}

static bool strip_bearer(struct slice *value)
{
    static const char scheme[] = "bearer ";
    char first[sizeof scheme];
    slice_to_text(*value, first, sizeof first);
    if (strcasecmp(first, scheme) != 0) return false;
    *value = slice_of(value->at + strlen(scheme), value->n - strlen(scheme));
    while (slice_take_prefix(value, " ")) {
    }
    return true;
}

/* Pairs other than `auth` are Kafka's SASL extensions, which carry no meaning here. */
const char *oauthbearer_message_parse(struct slice bytes, struct oauthbearer_message *out)
{
    static const char malformed[] = "the OAUTHBEARER message is malformed";
    struct slice pair;
    const char *why = take_gs2_header(&bytes, &out->authorization_id);
    if (why != NULL) return why;
    if (!split(&bytes, OAUTHBEARER_SEPARATOR, &pair) || pair.n > 0) return malformed;
    out->token = SLICE_NULL;
    do {
        if (!split(&bytes, OAUTHBEARER_SEPARATOR, &pair)) return malformed;
        struct slice value = pair;
        if (!slice_take_prefix(&value, "auth=")) continue;
        if (!slice_is_null(out->token) || !strip_bearer(&value)) return malformed;
        out->token = value;
    } while (pair.n > 0);
    return bytes.n == 0 && is_visible_ascii(out->token) ? NULL : malformed;
}

const char *scram_client_first_parse(struct slice bytes, struct scram_client_first *out)
{
    struct slice rest = bytes, field;
    struct principal id;
    if (bytes.n > SCRAM_MESSAGE_BYTES_MAX) return "the SCRAM message is too long";
    const char *why = take_gs2_header(&rest, &id);
    if (why != NULL) return why;
    out->header = slice_of(bytes.at, bytes.n - rest.n);
    out->bare = rest;
    if (!take_attribute(&rest, "n=", &field) || !take_attribute(&rest, "r=", &out->nonce))
        return "the first SCRAM message is malformed";
    if (!parse_name(field, &out->user)) return BAD_USER_NAME;
    if (id.kind != PRINCIPAL_ANONYMOUS && !principal_equal(&id, &out->user))
        return OTHER_AUTHORIZATION_ID;
    if (!is_visible_ascii(out->nonce) || out->nonce.n > SCRAM_NONCE_BYTES_MAX)
        return "the nonce is empty, too long or not printable";
    while (rest.n > 0) {
        split(&rest, ',', &field);
        if (slice_equal_text(field, "tokenauth=true")) return "delegation tokens are not supported";
    }
    return NULL;
}

/* 0 unless the text is a number within the range that we accept. */
static uint32_t parse_iterations(struct slice text)
{
    uint32_t n = 0;
    for (size_t i = 0; i < text.n && n <= SCRAM_CLIENT_ITERATIONS_MAX; i++) {
        if (text.at[i] < '0' || text.at[i] > '9') return 0;
        n = n * 10 + (uint32_t)(text.at[i] - '0');
    }
    return n >= SCRAM_ITERATIONS_MIN && n <= SCRAM_CLIENT_ITERATIONS_MAX ? n : 0;
}

const char *scram_server_first_parse(struct slice bytes, struct scram_server_first *out)
{
    struct slice salt, iterations;
    if (bytes.n > SCRAM_MESSAGE_BYTES_MAX || !take_attribute(&bytes, "r=", &out->nonce) ||
        !take_attribute(&bytes, "s=", &salt) || !take_attribute(&bytes, "i=", &iterations) ||
        !is_visible_ascii(out->nonce))
        return "the server's SCRAM message is malformed";
    out->salt_bytes = decode_attribute(salt, out->salt, sizeof out->salt);
    out->iterations = parse_iterations(iterations);
    if (out->salt_bytes == 0) return "the server's salt is malformed";
    return out->iterations > 0 ? NULL
                               : "the server's iteration count is not within 4096 to 1000000";
}

const char *scram_client_final_parse(struct slice bytes, struct scram_client_final *out)
{
    static const char malformed[] = "the final SCRAM message is malformed";
    if (bytes.n == 0 || bytes.n > SCRAM_MESSAGE_BYTES_MAX) return malformed;
    const uint8_t *comma = memrchr(bytes.at, ',', bytes.n);
    if (comma == NULL) return malformed;
    out->without_proof = slice_of(bytes.at, (size_t)(comma - bytes.at));
    struct slice rest = out->without_proof, proof = slice_of(comma + 1, bytes.n - rest.n - 1);
    if (!take_attribute(&rest, "c=", &out->channel_binding) ||
        !take_attribute(&rest, "r=", &out->nonce) || !slice_take_prefix(&proof, "p="))
        return malformed;
    out->proof_bytes = decode_attribute(proof, out->proof, sizeof out->proof);
    return out->proof_bytes > 0 ? NULL : malformed;
}
