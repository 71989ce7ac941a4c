/* Reads how to connect to a Kafka cluster from a client's properties file, in the form of the Java
 * client or of librdkafka (kcat). Settings that do not concern the connection are ignored.
 *
 * Parsing is pure: the paths of stores are returned, not read. No error contains a secret. */
#ifndef FLOTILLA_CONFIG_CLIENT_PROPERTIES_H
#define FLOTILLA_CONFIG_CLIENT_PROPERTIES_H

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/base/status.h"

/* Certificates or a key: in a PEM, PKCS#12 or JKS file, or as PEM text. At most one of the two is set. */
struct client_store {
    const char *setting; /* its name in the properties, for errors; NULL if there is no store */
    const char *path, *pem;
    const char *password;     /* may be NULL */
    const char *key_password; /* ssl.key.password; may be NULL */
};

/* The schema registry, in the keys of Confluent's serializers. */
struct client_registry {
    const char *urls;      /* separated by commas */
    const char *user_info; /* USER:PASSWORD */
    const char *token;
    bool inherits_login; /* from SASL */
    struct client_store trust;
};

/* A login with a token, which replaces the mechanism, user and password of the properties. */
struct client_token {
    const char *mechanism; /* OAUTHBEARER or AWS_MSK_IAM; NULL if there is no such login */
    const char *url, *client_id, *client_secret, *scope, *audience;
    char extensions[1024];     /* "name=value,name=value" */
    struct client_store trust; /* for `url` */
};

/* A text that is absent is NULL. All texts live until client_properties_close. */
struct client_properties {
    struct client_registry registry;
    struct client_token token;
    const char *bootstrap;
    bool uses_tls;
    bool skips_host_check; /* only with TLS */
    /* Only with TLS. Without `trust`, the system's CAs apply. The other two come together. */
    struct client_store trust, certificate, key;
    /* PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. The three are set together. */
    const char *mechanism, *user, *password;
    /* The mechanism, if the file asks for SASL but leaves the login to a JAAS file, which it may name. */
    const char *mechanism_without_login, *jaas_path;
    /* The token login is complete, but a JAAS file may still change its role or scope. */
    bool is_jaas_file_optional;
    bool has_secret;     /* a password or private key stands in the file */
    const char *warning; /* about a setting that has no effect, or is unsafe */
    /* private */
    char *texts, *jaas_text;
    size_t texts_bytes, jaas_bytes;
};

/* `text` has line feeds, as small_file_read returns it. After INVALID, *out is empty. */
enum status client_properties_parse(struct slice text, struct client_properties *out,
                                    struct err *err);
/* Takes the login, or the rest of it, from the text of a JAAS file. Call it at most once. */
enum status client_properties_add_jaas(struct client_properties *p, struct slice text,
                                       struct err *err);
/* Wipes the secrets. A zeroed struct is allowed. */
void client_properties_close(struct client_properties *p);

#endif
