/* How to reach another Kafka cluster and log in to it. This is plain data, and its slices are
 * borrowed. An empty slice and a null one mean the same. */
#ifndef FLOTILLA_KAFKA_CLIENT_SOURCE_H
#define FLOTILLA_KAFKA_CLIENT_SOURCE_H

#include "common/cloud/token_settings.h"
#include "common/env/env.h"
#include "common/net/secure.h"

enum {
    KAFKA_SOURCE_ADDRESSES_MAX = 32,       /* further ones are checked, but not used */
    KAFKA_SOURCE_CA_BYTES_MAX = 512 << 10, /* a bundle of all public CAs fits */
    KAFKA_SOURCE_PEM_BYTES_MAX = 32 << 10, /* of the certificate, and of the key */
};

struct kafka_source {
    struct slice bootstrap; /* "kafka1:9092,[::1]:9092"; the port defaults to 9092 */
    bool uses_tls;
    /* PEM, and only with TLS. Without `ca`, the system's CAs apply. The other two come together, and
     * the key is not encrypted. */
    struct slice ca, certificate, key;
    /* PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. The three are set together. With a user but without a
     * mechanism, the client uses whichever SCRAM mechanism accepts the password. For OAUTHBEARER
     * and AWS_MSK_IAM, see `token`. */
    struct slice mechanism, user, password;
    struct token_settings token;
    bool allows_cleartext_password; /* PLAIN and tokens may be used without TLS */
    bool skips_host_check;          /* a broker's certificate may name any host */
};

/* OK, or INVALID with the cause, which contains no secret. It parses the PEM texts if `env` has TLS. */
enum status kafka_source_check(struct env *env, const struct kafka_source *source, struct err *err);

struct mirror_source;
/* Borrows the texts of a mirror's row. */
struct kafka_source kafka_source_of_row(const struct mirror_source *source);

/* A copy with its own bytes. */
struct kafka_source *kafka_source_copy(const struct kafka_source *source);
/* Wipes the secrets. Accepts NULL. */
void kafka_source_free(struct kafka_source *take_copy);

/* Parses `bootstrap`. Returns the number of addresses, or 0 with the cause. */
size_t kafka_source_addresses(const struct kafka_source *source,
                              struct env_address out[KAFKA_SOURCE_ADDRESSES_MAX], struct err *err);

/* Makes text from a source fit for messages and logs. It is shortened to `size`, double quotes become
 * single ones, and control characters and malformed UTF-8 become '?'. Returns `out`. */
const char *kafka_source_text(struct slice text, char *out, size_t size);

/* ---- for the client ---- */

/* Like kafka_source_check, without parsing the PEM texts. */
enum status kafka_source_check_form(const struct kafka_source *source, struct err *err);
/* Borrows the source's texts. */
struct secure_profile kafka_source_profile(const struct kafka_source *source);
struct token_login_opts kafka_source_token_login(const struct kafka_source *source);
/* Returns false if the host or the port is invalid. */
bool kafka_address_init(struct env_address *out, struct slice host, int64_t port);

#endif
