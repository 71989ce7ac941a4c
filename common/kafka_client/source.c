#include "common/kafka_client/source.h"

#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "common/cloud/token_login.h"
#include "common/net/secure.h"
#include "common/security/principal.h"
#include "common/security/sasl_message.h"
#include "proto/gen/mirror_tables.h"

enum { DEFAULT_PORT = 9092, TEXTS = 13 };

const char *kafka_source_text(struct slice text, char *out, size_t size)
{
    size_t n = 0;
    for (size_t i = 0; i < text.n;) {
        size_t printable = utf8_printable_bytes(slice_of(text.at + i, text.n - i));
        size_t bytes = printable > 0 ? printable : 1;
        if (n + bytes >= size) break;
        memcpy(out + n, text.at + i, bytes);
        if (printable == 0) out[n] = '?';
        if (out[n] == '"') out[n] = '\'';
        n += bytes;
        i += bytes;
    }
    out[n] = '\0';
    return out;
}

/* ---- addresses ---- */

bool kafka_address_init(struct env_address *out, struct slice host, int64_t port)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789.-_:%";
    if (host.n > 2 && host.at[0] == '[' && host.at[host.n - 1] == ']')
        host = slice_of(host.at + 1, host.n - 2);
    out->port = (uint16_t)port;
    return host.n > 0 && port > 0 && port <= UINT16_MAX &&
           slice_to_text(host, out->host, sizeof out->host) && strspn(out->host, allowed) == host.n;
}

/* Kafka's clients ignore a listener name in front of an address, as in SASL_SSL://kafka1:9093. */
static bool parse_address(struct slice text, struct env_address *out)
{
    const uint8_t *scheme_end = memmem(text.at, text.n, "://", 3), *end = text.at + text.n;
    const uint8_t *host = scheme_end != NULL ? scheme_end + 3 : text.at;
    if (host == end) return false;
    const uint8_t *bracket = host[0] == '[' ? memchr(host, ']', (size_t)(end - host)) : host;
    if (bracket == NULL) return false;
    const uint8_t *colon = memchr(bracket, ':', (size_t)(end - bracket));
    if (colon == NULL)
        return kafka_address_init(out, slice_of(host, (size_t)(end - host)), DEFAULT_PORT);
    int64_t port = 0;
    for (const uint8_t *digit = colon + 1; digit < end; digit++) {
        if (*digit < '0' || *digit > '9' || port > UINT16_MAX) return false;
        port = port * 10 + (*digit - '0');
    }
    return kafka_address_init(out, slice_of(host, (size_t)(colon - host)), port);
}

static bool is_separator(uint8_t c)
{
    return c == ',' || c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

size_t kafka_source_addresses(const struct kafka_source *source,
                              struct env_address out[KAFKA_SOURCE_ADDRESSES_MAX], struct err *err)
{
    struct slice list = source->bootstrap;
    char shown[128];
    size_t n = 0;
    for (size_t from = 0, to = 0; from < list.n; from = ++to) {
        while (to < list.n && !is_separator(list.at[to])) to++;
        struct slice text = slice_of(list.at + from, to - from);
        if (text.n == 0) continue;
        struct env_address surplus;
        if (parse_address(text, n < KAFKA_SOURCE_ADDRESSES_MAX ? &out[n++] : &surplus)) continue;
        if (memchr(text.at, '@', text.n) != NULL)
            err_set(err, "the source's address must not contain a user or a password");
        else
            err_set(err, "the source's address '%s' is not HOST:PORT (IPv6 goes in brackets)",
                    kafka_source_text(text, shown, sizeof shown));
        return 0;
    }
    if (n == 0) err_set(err, "the source has no address");
    return n;
}

/* ---- checks ---- */

struct token_login_opts kafka_source_token_login(const struct kafka_source *source)
{
    return (struct token_login_opts){ .mechanism = source->mechanism,
                                      .client_id = source->user,
                                      .client_secret = source->password,
                                      .settings = source->token,
                                      .allows_cleartext = source->allows_cleartext_password };
}

static const char *token_problem(const struct kafka_source *s)
{
    struct token_login_opts login = kafka_source_token_login(s);
    if (slice_equal_text(s->mechanism, MECHANISM_MSK_IAM) && !s->uses_tls)
        return "AWS_MSK_IAM needs TLS; add --source-tls";
    if (mechanism_uses_token(s->mechanism) && !s->uses_tls && !s->allows_cleartext_password)
        return "OAUTHBEARER without TLS sends the token unencrypted; add --source-ca FILE or "
               "--source-tls, or accept the risk with --source-insecure-cleartext-password";
    return token_login_problem(&login);
}

static const char *login_problem(const struct kafka_source *s)
{
    if (slice_equal_text(s->mechanism, MECHANISM_MSK_IAM)) return NULL;
    enum auth_method method = auth_method_of(s->mechanism);
    if (s->mechanism.n > 0 && method != AUTH_PLAIN && method != AUTH_SCRAM_SHA_256 &&
        method != AUTH_SCRAM_SHA_512 && method != AUTH_OAUTHBEARER)
        return "the source's SASL mechanism must be SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER or AWS_MSK_IAM";
    if (s->mechanism.n == 0 && s->user.n == 0 && s->password.n == 0) return NULL;
    if (s->user.n == 0 || s->password.n == 0)
        return "a login at the source needs both a user and a password";
    if (!principal_name_is_valid(s->user))
        return "the source's user must have at most 255 bytes of UTF-8 without control characters";
    if (s->password.n > SASL_CLIENT_PASSWORD_BYTES_MAX ||
        memchr(s->password.at, 0, s->password.n) != NULL)
        return "the source's password must have at most 16 KiB, and no NUL byte";
    if (method == AUTH_PLAIN && !s->uses_tls && !s->allows_cleartext_password)
        return "PLAIN without TLS would send the source's password in clear text; use TLS or "
               "SCRAM, or allow it explicitly";
    return NULL;
}

static const char *tls_problem(const struct kafka_source *s)
{
    if (!s->uses_tls && s->ca.n + s->certificate.n + s->key.n > 0)
        return "the source has a CA, a certificate or a key, but does not use TLS";
    if ((s->certificate.n == 0) != (s->key.n == 0))
        return "a client certificate for the source needs both the certificate and its key";
    if (s->ca.n > KAFKA_SOURCE_CA_BYTES_MAX) return "the source's CAs are larger than 512 KiB";
    if (s->certificate.n > KAFKA_SOURCE_PEM_BYTES_MAX || s->key.n > KAFKA_SOURCE_PEM_BYTES_MAX)
        return "the client certificate or key for the source is larger than 32 KiB";
    return NULL;
}

/* Whether any address has a prefix that contains the word, as EXTERNAL_SSL:// does. */
static bool has_prefix_with(struct slice list, const char *word)
{
    size_t n = strlen(word);
    bool has_word = false;
    for (size_t i = 0; i < list.n; i++) {
        const char *at = (const char *)list.at + i;
        if (has_word && list.n - i >= 3 && memcmp(at, "://", 3) == 0) return true;
        if (is_separator(list.at[i])) has_word = false;
        has_word |= list.n - i >= n && strncasecmp(at, word, n) == 0;
    }
    return false;
}

/* A listener's name selects nothing, but one that names a protocol shows what the operator expects. */
static const char *scheme_problem(const struct kafka_source *s)
{
    bool names_tls = has_prefix_with(s->bootstrap, "ssl") || has_prefix_with(s->bootstrap, "tls") ||
                     has_prefix_with(s->bootstrap, "https");
    if (names_tls && !s->uses_tls)
        return "the prefix of the source's address names TLS, but does not turn it on; add "
               "--source-ca FILE or --source-tls, or remove the prefix";
    if (has_prefix_with(s->bootstrap, "sasl") && s->user.n + s->mechanism.n == 0)
        return "the prefix of the source's address names SASL, but there is no login; add "
               "--source-user and --source-password-file, or remove the prefix";
    return NULL;
}

enum status kafka_source_check_form(const struct kafka_source *source, struct err *err)
{
    struct env_address addresses[KAFKA_SOURCE_ADDRESSES_MAX];
    if (kafka_source_addresses(source, addresses, err) == 0) return STATUS_INVALID;
    const char *problem = token_problem(source);
    if (problem == NULL) problem = login_problem(source);
    if (problem == NULL) problem = tls_problem(source);
    if (problem == NULL) problem = scheme_problem(source);
    if (problem == NULL) return STATUS_OK;
    err_set(err, "%s", problem);
    return STATUS_INVALID;
}

struct secure_profile kafka_source_profile(const struct kafka_source *source)
{
    return (struct secure_profile){ .ca = source->ca,
                                    .certificate = source->certificate,
                                    .key = source->key,
                                    .skips_host_check = source->skips_host_check };
}

enum status kafka_source_check(struct env *env, const struct kafka_source *source, struct err *err)
{
    struct secure_profile profile = kafka_source_profile(source);
    if (kafka_source_check_form(source, err) != STATUS_OK) return STATUS_INVALID;
    if (profile.ca.n + profile.certificate.n == 0 || env->secure == NULL) return STATUS_OK;
    return env->secure->ops->check_profile(env->secure, &profile, err) ? STATUS_OK : STATUS_INVALID;
}

/* ---- copies ---- */

struct kafka_source kafka_source_of_row(const struct mirror_source *source)
{
    return (struct kafka_source){
        .bootstrap = source->bootstrap,
        .uses_tls = source->uses_tls,
        .ca = source->ca_pem,
        .certificate = source->certificate_pem,
        .key = source->key_pem,
        .mechanism = source->mechanism,
        .user = source->user,
        .password = source->password,
        .token = { .url = source->token_url,
                   .scope = source->token_scope,
                   .audience = source->token_audience,
                   .ca = source->token_ca_pem,
                   .extensions = source->token_extensions,
                   .region = source->token_region },
        .allows_cleartext_password = source->allows_cleartext_password,
        .skips_host_check = source->skips_host_check,
    };
}

struct texts {
    struct slice *at[TEXTS];
    size_t size_bytes;
};

static struct texts texts_of(struct kafka_source *s)
{
    struct texts texts = { .at = { &s->bootstrap, &s->ca, &s->certificate, &s->key, &s->mechanism,
                                   &s->user, &s->password, &s->token.url, &s->token.scope,
                                   &s->token.audience, &s->token.ca, &s->token.extensions,
                                   &s->token.region } };
    for (size_t i = 0; i < TEXTS; i++) texts.size_bytes += texts.at[i]->n;
    return texts;
}

struct kafka_source *kafka_source_copy(const struct kafka_source *source)
{
    struct kafka_source moved = *source;
    struct texts texts = texts_of(&moved);
    struct kafka_source *copy = malloc(sizeof *copy + texts.size_bytes);
    ASSERT(copy != NULL);
    uint8_t *bytes = (uint8_t *)(copy + 1);
    for (size_t i = 0; i < TEXTS; i++) {
        struct slice *text = texts.at[i];
        if (text->n > 0) memcpy(bytes, text->at, text->n);
        text->at = bytes;
        bytes += text->n;
    }
    *copy = moved;
    return copy;
}

void kafka_source_free(struct kafka_source *take_copy)
{
    if (take_copy == NULL) return;
    explicit_bzero(take_copy + 1, texts_of(take_copy).size_bytes);
    free(take_copy);
}
