/* What a process reports about its security settings in each Hello, for `flotilla cluster status`. */
#ifndef FLOTILLA_IDENTITY_SECURITY_STATUS_H
#define FLOTILLA_IDENTITY_SECURITY_STATUS_H

#include <stdbool.h>
#include <stdint.h>

/* How a process treats OAuth tokens. */
enum token_use { TOKEN_USE_NONE, TOKEN_USE_WITHOUT_GROUPS, TOKEN_USE_WITH_GROUPS };

struct security_status {
    bool is_configured;    /* false: it uses neither TLS nor ACLs, and all other fields are zero */
    uint8_t tls_mode;      /* enum secure_mode */
    uint8_t authorization; /* enum config_authorization */
    bool has_reload_failed;
    int32_t plaintext_node_connections;   /* accepted on the control listener */
    int32_t plaintext_client_connections; /* accepted on Kafka listeners */
    int64_t certificate_expires_ms;       /* the earliest, in wall-clock time; 0 = it has none */
    char certificate_file[256];           /* of that one; may be cut or empty */
    /* A listener that was recently at a limit of its connections, also without is_configured. */
    char full_listener[32];
    uint8_t token_use;         /* enum token_use; also without is_configured */
    uint32_t groups_claim_crc; /* the CRC-32C of oauth.groups_claim, with TOKEN_USE_WITH_GROUPS */
    /* As in struct config_security, also without is_configured. */
    bool is_config_invalid;
    char restart_options[128];
};

#endif
