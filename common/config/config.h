/* config -- what an operator decides, as typed structs: YAML text, environment and --set in, one
 * struct config_broker or struct config_controller out, or one sentence that says what is wrong
 * and where.
 * life    config_load -> config_broker / config_controller, config_print -> config_free
 * effects none: the caller reads the file and hands over its text and the environment. main uses
 *         start.h, which adds the command line.
 * rule    values stand in the table in option.c, and Kafka's names for them in kafka_names.c. */
#ifndef FLOTILLA_CONFIG_CONFIG_H
#define FLOTILLA_CONFIG_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/limits.h"
#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/base/trace.h"
#include "common/config/address.h"
#include "common/config/remote.h"
#include "common/config/security.h"

enum config_program { CONFIG_BROKER, CONFIG_CONTROLLER, CONFIG_PROGRAMS };

/* "flotilla-broker", "flotilla-controller" */
const char *config_program_name(enum config_program program);

/* Where everything listens when nobody says otherwise: one broker beside one controller. */
#define CONFIG_DEFAULT_KAFKA_ADDRESS "127.0.0.1:9092"
#define CONFIG_DEFAULT_BROKER_ADDRESS "127.0.0.1:9093"
#define CONFIG_DEFAULT_BROKER_HTTP "127.0.0.1:9644"
#define CONFIG_DEFAULT_CONTROLLER_ADDRESS "127.0.0.1:9190"
#define CONFIG_DEFAULT_CONTROLLER_HTTP "127.0.0.1:9645"

enum {
    CONFIG_NAME_SIZE = 33,           /* name of a listener */
    CONFIG_LISTENERS_MAX = 8,        /* per broker */
    CONFIG_NETWORKS_MAX = 64,        /* of one allow list */
    CONFIG_FILE_BYTES_MAX = 1 << 20, /* a configuration file; larger: refused */
};

enum config_listener_kind { CONFIG_LISTENER_KAFKA, CONFIG_LISTENER_CONTROL };

struct config_listener {
    char name[CONFIG_NAME_SIZE];
    enum config_listener_kind kind;
    struct config_address bind;
    struct config_address advertised;      /* what others are told; never a wildcard */
    char advertised_for[CONFIG_TEXT_SIZE]; /* see advertised_for.h */
    struct config_server_tls tls;
    char client_ca[CONFIG_TEXT_SIZE]; /* set exactly if authentication includes mtls */
    unsigned authentication; /* enum config_authentication, or-ed; 0 = clients are anonymous */
    bool insecure;
    bool insecure_cleartext_passwords;
};

struct config_listeners {
    size_t count;
    struct config_listener item[CONFIG_LISTENERS_MAX];
};

struct config_controllers {
    size_t count; /* 1, 3 or 5 */
    struct config_controller_address item[LIMIT_CONTROLLERS];
};

struct config_networks {
    size_t count;
    struct config_network item[CONFIG_NETWORKS_MAX];
};

/* How a group commit syncs: see common/storage. */
enum config_sync { CONFIG_SYNC_AUTO, CONFIG_SYNC_FILE, CONFIG_SYNC_FILESYSTEM };

/* A limit that is none: log.retention.ms, log.retention.bytes. */
#define CONFIG_UNLIMITED (-1)

struct config_http_api {
    struct config_address listen;
    char hosts[CONFIG_TEXT_SIZE];
    int32_t max_connections;
    unsigned authentication; /* derived: the methods of all Kafka listeners; 0 = anonymous */
};

struct config_broker {
    int32_t node_id;
    char data[CONFIG_TEXT_SIZE];
    char rack[CONFIG_TEXT_SIZE];           /* "" = none */
    char machine[CONFIG_TEXT_SIZE];        /* "" = the control listener's advertised host */
    struct config_listeners listeners;     /* one of kind control, at least one of kind kafka */
    struct config_controllers controllers; /* node ids are -1 where the list names none */
    struct config_networks allow;
    bool insecure;
    struct config_address http;
    struct config_http_api http_api;
    enum trace_level log_level;
    enum trace_format log_format;
    enum config_sync sync;
    int64_t election_timeout_ms;
    int64_t replica_lag_max_ms;
    int64_t memory_bytes;   /* the account of buffers */
    int64_t low_disk_bytes; /* Produce is refused below this much free space */
    int32_t max_connections;
    int32_t io_threads; /* -1 = by the number of cores */
    int64_t erase_grace_ms;
    bool reconnects_clients;
    /* what a topic gets that does not say otherwise, by Kafka's names */
    bool auto_create_topics;
    bool auto_create_dead_letter_topics;
    char dead_letter_prefix[CONFIG_TEXT_SIZE];
    int32_t default_partitions;
    int32_t default_replication; /* -1 = the largest odd number up to min(3, brokers) */
    int64_t message_max_bytes;
    int64_t segment_bytes;
    int64_t journal_bytes;
    int64_t segment_ms;
    int64_t retention_ms;    /* or CONFIG_UNLIMITED */
    int64_t retention_bytes; /* or CONFIG_UNLIMITED */
    int64_t retention_check_ms;
    int64_t compaction_look_ms;
    int64_t scrub_every_ms; /* 0 = never */
    /* consumer groups, by Kafka's names */
    int32_t offsets_partitions;  /* of __consumer_offsets, when it is made */
    int32_t offsets_replication; /* as default_replication */
    int32_t offsets_retention_minutes;
    int64_t group_session_min_ms, group_session_max_ms; /* that a member may ask for */
    int64_t group_consumer_session_ms;                  /* of those who cannot ask */
    int64_t group_initial_delay_ms;
    int64_t group_lag_limit_ms; /* or CONFIG_UNLIMITED */
    int32_t group_members_max;
    /* transactions, by Kafka's names */
    int32_t transaction_partitions;  /* of __transaction_state, when it is created */
    int32_t transaction_replication; /* as default_replication */
    int64_t transaction_timeout_max_ms;
    int64_t transactional_id_expiration_ms;
    struct config_security security;
    struct config_remote remote;
    struct config_mirror mirror;
};

/* The built-in schema registry, or an outside one for the console. An empty text means "not set". */
struct config_schema_registry {
    struct config_address listen;
    char url[CONFIG_TEXT_SIZE];
    char credentials_file[CONFIG_TEXT_SIZE];
    char ca[CONFIG_TEXT_SIZE];
};

struct config_controller {
    int32_t node_id;
    char data[CONFIG_TEXT_SIZE];
    struct config_address listen;
    struct config_address advertised;      /* never a wildcard */
    struct config_controllers controllers; /* every node id is given; a newcomer may be missing */
    struct config_networks allow;
    bool insecure;
    struct config_address http;
    enum trace_level log_level;
    enum trace_format log_format;
    enum config_sync sync;
    int64_t election_timeout_ms;
    int64_t memory_bytes;
    int32_t max_connections;
    int64_t command_timeout_ms;
    int64_t broker_session_timeout_ms;
    bool auto_leader_rebalance;
    bool auto_rebalance;
    bool is_development;
    int64_t evacuate_after_ms; /* 0 = never */
    int64_t replace_after_ms;  /* 0 = never */
    int64_t scrub_every_ms;    /* 0 = never */
    int32_t default_partitions;
    int32_t default_replication;
    bool console;
    char console_hosts[CONFIG_TEXT_SIZE];
    char console_token_header[CONFIG_TEXT_SIZE];
    char notify_file[CONFIG_TEXT_SIZE];
    struct config_schema_registry schema_registry;
    unsigned authentication; /* of administrators: enum config_authentication, or-ed */
    struct config_security security;
    struct config_remote remote;
    struct config_mirror mirror;
};

/* Weakest first: defaults < file < environment < set. */
struct config_sources {
    enum config_program program;
    const char *file_name;    /* for messages; NULL: there is no file */
    struct slice file_text;   /* the file's bytes */
    char *const *environment; /* "NAME=value", NULL at the end; NULL: none */
    const char *const *sets;  /* "key=value" */
    size_t sets_count;
    bool (*is_directory)(const char *path); /* NULL: no directory exists */
};

struct config;

/* INVALID, with one sentence in *err that begins with the place: "broker.yaml:3:10: ...",
 * "environment FLOTILLA_RACK: ..." or "--set: ...". */
enum status config_load(const struct config_sources *from, struct config **out, struct err *err);
void config_free(struct config *c);

/* The values; they live as long as `c`. Each asks for its own program. */
const struct config_broker *config_broker(const struct config *c);
const struct config_controller *config_controller(const struct config *c);
const struct config_security *config_security(const struct config *c);
const struct config_remote *config_remote(const struct config *c);
const struct config_mirror *config_mirror(const struct config *c);

/* Copies the options that can change while a process runs: `allow`, `tls`, `authorization`,
 * `super_users`, `deny_principals`, `log_level`, and the paths of the certificates of TLS listeners
 * and of the HTTP server. The other options that differ go into `restart_options` of struct
 * config_security. `fresh` is NULL if the configuration has become invalid. */
void config_reload(struct config *running, const struct config *fresh);

/* Log lines about input that was ignored or may be a mistake; NULL after the last one. */
const char *config_warning(const struct config *c, size_t i);
/* The variables of the environment that count here, whatever the file says: "A, B"; "" = none. */
const char *config_variables(const struct config *c);
/* The values in force as YAML that loads again, each with its source as a comment. Free it. */
char *config_print(const struct config *c);
/* configs/reference-*.yaml: every option with its help, what it allows, its default. Free it. */
char *config_reference(enum config_program program);

#endif
