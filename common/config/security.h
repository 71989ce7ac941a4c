/* The security options of brokers and controllers: TLS, authentication, authorization and auditing.
 * Secrets are configured only as paths of files, and an empty path means "not set". */
#ifndef FLOTILLA_CONFIG_SECURITY_H
#define FLOTILLA_CONFIG_SECURITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    CONFIG_TEXT_SIZE = 512,      /* paths and names, with the NUL */
    CONFIG_PRINCIPALS_MAX = 32,  /* of one list */
    CONFIG_PRINCIPAL_SIZE = 264, /* "Admin:", a name of up to 255 bytes, and the NUL */
};

/* In the order of enum secure_mode (common/net/secure.h), which explains the values. */
enum config_cluster_tls {
    CONFIG_CLUSTER_TLS_OFF,
    CONFIG_CLUSTER_TLS_ACCEPT,
    CONFIG_CLUSTER_TLS_DIAL,
    CONFIG_CLUSTER_TLS_REQUIRE,
};

enum config_tls_principal { CONFIG_TLS_PRINCIPAL_CN, CONFIG_TLS_PRINCIPAL_DN };

/* Bits of an `authentication` list. */
enum config_authentication {
    CONFIG_AUTH_MTLS = 1 << 0,
    CONFIG_AUTH_SCRAM_SHA_256 = 1 << 1,
    CONFIG_AUTH_SCRAM_SHA_512 = 1 << 2,
    CONFIG_AUTH_PLAIN = 1 << 3,
    CONFIG_AUTH_OAUTHBEARER = 1 << 4,
};

enum config_authorization {
    CONFIG_AUTHORIZATION_OFF,
    CONFIG_AUTHORIZATION_AUDIT,
    CONFIG_AUTHORIZATION_ENFORCE,
};

/* The node's identity. The three files are either all set or all empty. */
struct config_node_tls {
    enum config_cluster_tls cluster;
    char ca[CONFIG_TEXT_SIZE];
    char cert[CONFIG_TEXT_SIZE];
    char key[CONFIG_TEXT_SIZE];
    char groups[CONFIG_TEXT_SIZE];
    enum config_tls_principal principal;
};

/* TLS of a Kafka listener or of the HTTP server. If it is enabled, files that were not configured
 * have been filled in from the node's. */
struct config_server_tls {
    bool enabled;
    char cert[CONFIG_TEXT_SIZE];
    char key[CONFIG_TEXT_SIZE];
};

struct config_principals {
    size_t count;
    char item[CONFIG_PRINCIPALS_MAX][CONFIG_PRINCIPAL_SIZE]; /* "User:alice", "Admin:root" */
};

/* If any listener offers OAUTHBEARER, jwks and issuer are set, and so is audience or
 * allow_missing_audience. */
struct config_oauth {
    char jwks[CONFIG_TEXT_SIZE];
    char jwks_ca[CONFIG_TEXT_SIZE];
    char issuer[CONFIG_TEXT_SIZE];
    char audience[CONFIG_TEXT_SIZE];
    char console_audience[CONFIG_TEXT_SIZE];
    char principal_claim[CONFIG_TEXT_SIZE];
    char groups_claim[CONFIG_TEXT_SIZE];
    char groups_separator[CONFIG_TEXT_SIZE];
    bool allow_missing_audience;
    bool is_offered; /* derived: some port of this process accepts tokens */
};

/* A reload overwrites the first four fields in place, on the event loop. Read them when they are
 * needed instead of keeping a copy. */
struct config_security {
    struct config_node_tls tls;
    enum config_authorization authorization;
    struct config_principals deny_principals;
    struct config_principals super_users;
    char audit_file[CONFIG_TEXT_SIZE];
    struct config_oauth oauth;
    int64_t max_reauth_ms; /* 0 = unlimited */
    int32_t max_connections_per_ip;
    struct config_server_tls http_tls;
    char http_token_file[CONFIG_TEXT_SIZE];
    bool http_insecure;
    bool requires_logins; /* derived: a broker has no Kafka listener for anonymous clients */
    /* What the last reload could not apply. It has only keys, because every peer may read it. */
    bool is_reload_invalid;
    char restart_options[128]; /* "rack,listeners" */
};

#endif
