#include "common/config/option.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/edit_distance.h"
#include "common/config/kafka_names.h"

/* ---- the table ------------------------------------------------------------------------------ */

#define SIZE_OF(type, field) sizeof(((struct type *)0)->field)
#define OF_BROKER(field)                                                                           \
    .at = { offsetof(struct config_broker, field), CONFIG_ABSENT },                                \
    .size_bytes = SIZE_OF(config_broker, field)
#define OF_CONTROLLER(field)                                                                       \
    .at = { CONFIG_ABSENT, offsetof(struct config_controller, field) },                            \
    .size_bytes = SIZE_OF(config_controller, field)
#define OF_BOTH(field)                                                                             \
    .at = { offsetof(struct config_broker, field), offsetof(struct config_controller, field) },    \
    .size_bytes = SIZE_OF(config_broker, field)
#define OF_LISTENER(field)                                                                         \
    .at = { offsetof(struct config_listener, field), CONFIG_ABSENT },                              \
    .size_bytes = SIZE_OF(config_listener, field)

#define OPTIONAL_TEXT CONFIG_TEXT, 0, CONFIG_TEXT_SIZE - 1, .preset = ""

#define SECONDS(n) ((int64_t)(n) * 1000)
#define MINUTES(n) (60 * SECONDS(n))
#define DAYS(n) (24 * 60 * MINUTES(n))

static const char *const level_names[] = { "debug", "info", "warn", "error", NULL };
static const char *const log_format_names[] = { "text", "json", NULL };
static const char *const sync_names[] = { "auto", "file", "filesystem", NULL };
static const char *const kind_names[] = { "kafka", "control", NULL };
static const char *const cluster_tls_names[] = { "off", "accept", "dial", "require", NULL };
static const char *const identity_names[] = { "none", "web_identity", "container", "instance",
                                              NULL };
static const char *const principal_names[] = { "cn", "dn", NULL };
static const char *const authorization_names[] = { "off", "audit", "enforce", NULL };
/* In the order of the bits of enum config_authentication. */
static const char *const authentication_names[] = { "mtls",  "SCRAM-SHA-256", "SCRAM-SHA-512",
                                                    "PLAIN", "OAUTHBEARER",   NULL };

static_assert(TRACE_ERROR == 3, "level_names follows enum trace_level");
static_assert(sizeof(enum trace_level) == sizeof(int), "enums are filled in as int");
static_assert(offsetof(struct config_broker, node_id) == 0 && CONFIG_BROKER == 0,
              "the order of .at is that of enum config_program");

/* What Kafka has too goes by Kafka's name, what is ours by a short one. */
const struct config_option config_options[] = {
    { "node_id", CONFIG_INT, 0, INT32_MAX, .preset = "1", OF_BOTH(node_id),
      .help = "Id of this node. It must be unique among the brokers, or among the controllers. "
              "Reuse an id only to replace a node whose data directory is lost." },
    { "data", CONFIG_TEXT, 1, CONFIG_TEXT_SIZE - 1,
      .preset_help = "./flotilla-data/broker-<node_id>", OF_BROKER(data),
      .help = "Data directory. It is created if it is missing, and only one process can use it "
              "at a time. A leading ~ and $VARIABLES are expanded." },
    { "data", CONFIG_TEXT, 1, CONFIG_TEXT_SIZE - 1,
      .preset_help = "./flotilla-data/controller-<node_id>", OF_CONTROLLER(data),
      .help = "Data directory. It is created if it is missing, and only one process can use it "
              "at a time. A leading ~ and $VARIABLES are expanded." },
    { "rack", CONFIG_TEXT, 0, 255, .preset = "", OF_BROKER(rack),
      .help = "Rack or availability zone of this broker. Replicas of a partition are spread "
              "over racks, and consumers whose client.rack matches can fetch from this broker. "
              "Empty means no rack." },
    { "machine", CONFIG_TEXT, 0, 255, .preset = "", OF_BROKER(machine),
      .help = "Name of the machine that this broker shares with others in its rack. Replicas of a "
              "partition go to different machines if there are enough. Empty means the advertised "
              "host of the control listener; set it if brokers of one machine advertise different "
              "hosts, as containers do." },

    { "listeners.*.kind", CONFIG_ENUM, .names = kind_names, .preset = "kafka", OF_LISTENER(kind),
      .help = "Traffic that this listener accepts: kafka for clients, control for controllers and "
              "other brokers. A broker needs exactly one control listener and at least one kafka "
              "listener." },
    { "listeners.*.bind", CONFIG_ADDRESS, OF_LISTENER(bind),
      .help = "Address that this listener binds to. \"[::]:9092\" accepts both IPv6 and IPv4." },
    { "listeners.*.advertised", CONFIG_ADDRESS, .preset_help = "the same as bind",
      OF_LISTENER(advertised),
      .help = "Address that clients or nodes using this listener are told to connect to. "
              "Required if bind is a wildcard address." },
    { "listeners.*.advertised_for", OPTIONAL_TEXT, OF_LISTENER(advertised_for),
      .help =
          "Comma-separated entries NETWORK=HOST:PORT. A client is told the address of the first "
          "entry whose network contains its IP address, instead of advertised. Other brokers "
          "still name advertised, so use it only with a single broker, as flotilla dev does." },
    { "listeners.*.authentication", CONFIG_FLAGS, .names = authentication_names, .preset = "",
      OF_LISTENER(authentication),
      .help =
          "Ways in which clients of this kafka listener may authenticate: mtls for a client "
          "certificate, and SASL mechanisms. If the list is empty, every client is User:ANONYMOUS." },
    { "listeners.*.tls.enabled", CONFIG_BOOL,
      .preset_help = "true if it has TLS files, or has authentication and tls.cert is set",
      OF_LISTENER(tls.enabled), .help = "Require TLS on this kafka listener." },
    { "listeners.*.tls.cert", OPTIONAL_TEXT, OF_LISTENER(tls.cert),
      .help = "PEM file with the certificate that this listener presents, followed by its "
              "intermediate certificates. Empty means the node's tls.cert." },
    { "listeners.*.tls.key", OPTIONAL_TEXT, OF_LISTENER(tls.key),
      .help =
          "PEM file with the private key of this listener's certificate. Empty means the node's tls.key." },
    { "listeners.*.tls.client_ca", OPTIONAL_TEXT, OF_LISTENER(client_ca),
      .help = "PEM file with the CAs whose client certificates this listener accepts for mtls. "
              "Empty means the node's tls.ca." },
    { "listeners.*.insecure", CONFIG_BOOL, .preset = "false", OF_LISTENER(insecure),
      .help =
          "Allow this listener to bind to an address other than loopback although it lacks TLS or authentication." },
    { "listeners.*.insecure_cleartext_passwords", CONFIG_BOOL, .preset = "false",
      OF_LISTENER(insecure_cleartext_passwords),
      .help = "Offer PLAIN on this listener although it has no TLS (SASL_PLAINTEXT). Everyone who "
              "can read its network traffic learns the passwords. Use it only until the clients "
              "have moved to TLS or SCRAM." },

    { "listen", CONFIG_ADDRESS, .preset = CONFIG_DEFAULT_CONTROLLER_ADDRESS, OF_CONTROLLER(listen),
      .help = "Address on which this controller accepts connections from brokers, other "
              "controllers, the flotilla command and Kafka admin tools." },
    { "advertised", CONFIG_ADDRESS, .preset_help = "this node's entry in controllers",
      OF_CONTROLLER(advertised),
      .help = "Address at which other nodes reach this controller. Set it on a controller that "
              "joins an existing cluster and is therefore not in its own controllers list." },
    { "controllers", CONFIG_CONTROLLERS, .preset = CONFIG_DEFAULT_CONTROLLER_ADDRESS,
      OF_BROKER(controllers),
      .help = "Addresses of all controllers (1, 3 or 5). Host names are resolved again for "
              "every connection. If an entry has a node id (1@host:port), the controller at "
              "that address must have that id." },
    { "controllers", CONFIG_CONTROLLERS, .with_node_id = true,
      .preset_help = "only this controller", OF_CONTROLLER(controllers),
      .help = "Node ids and addresses of all controllers (1, 3 or 5), including this one. Use "
              "the same list on every controller. A new cluster is bootstrapped once all of "
              "them are running. After that the list only supplies addresses: to move a "
              "controller, change its address on every node and restart the nodes." },
    { "allow", CONFIG_NETWORKS, .preset = "", OF_BOTH(allow),
      .help = "Networks from which other nodes may connect, in addition to loopback and the "
              "addresses in controllers. The node id, role and cluster id of a connecting node "
              "are checked as well. On a controller the list also applies to the flotilla "
              "command. It does not restrict Kafka clients of a broker." },
    { "insecure", CONFIG_BOOL, .preset = "false", OF_BOTH(insecure),
      .help =
          "Allow every port of this node to listen on addresses other than loopback without TLS "
          "and authentication. Any client that can reach such a port can read, write and delete data." },

    { "tls.cluster", CONFIG_ENUM, .names = cluster_tls_names,
      .preset_help = "require if tls.cert is set, otherwise off", OF_BOTH(security.tls.cluster),
      .help =
          "Mutual TLS between brokers and controllers. require uses only TLS. accept and dial are "
          "the steps by which a running cluster gets there: both accept TLS and plaintext, "
          "and dial also opens its own connections with TLS. SIGHUP reloads all tls options." },
    { "tls.ca", OPTIONAL_TEXT, OF_BOTH(security.tls.ca),
      .help =
          "PEM file with the CA certificates of this cluster. Do not share a CA between clusters: "
          "it issues the identities of nodes and administrators." },
    { "tls.cert", OPTIONAL_TEXT, OF_BOTH(security.tls.cert),
      .help =
          "PEM file with this node's certificate, as written by flotilla cert init. Certificate, "
          "key and CA files are reloaded within 10 seconds of a change." },
    { "tls.key", OPTIONAL_TEXT, OF_BOTH(security.tls.key),
      .help = "PEM file with this node's unencrypted private key. It must not be world-readable." },
    { "tls.groups", OPTIONAL_TEXT, OF_BOTH(security.tls.groups),
      .help = "Key exchange groups in OpenSSL's syntax, such as X25519:P-256. Empty follows the "
              "system's OpenSSL policy." },
    { "tls.principal", CONFIG_ENUM, .names = principal_names, .preset = "cn",
      OF_BOTH(security.tls.principal),
      .help =
          "User name of a client certificate: its common name (cn), or its whole subject in the "
          "form of Java's X500Principal.getName(), which Kafka uses by default (dn)." },
    { "authentication", CONFIG_FLAGS, .names = authentication_names,
      .preset_help = "all (OAUTHBEARER only with oauth.jwks), or none if tls.cluster is off",
      OF_CONTROLLER(authentication),
      .help = "Ways in which the flotilla command and Kafka admin tools may authenticate to this "
              "controller: mtls for a certificate, and SASL mechanisms." },
    { "authorization", CONFIG_ENUM, .names = authorization_names,
      .preset_help = "enforce if any listener has authentication, otherwise off",
      OF_BOTH(security.authorization),
      .help = "Whether ACLs are checked. enforce denies what no ACL allows. audit allows it but "
              "records it in the audit log. The cluster's mode applies instead if it is stricter. "
              "SIGHUP reloads this option." },
    { "development", CONFIG_BOOL, .preset = "false", OF_CONTROLLER(is_development),
      .help = "Accept ACLs while authorization is off, and do not report that they can be evaded. "
              "flotilla dev sets it. Never set it in production." },
    { "super_users", CONFIG_PRINCIPALS, 0, CONFIG_PRINCIPAL_SIZE - 1, .preset = "",
      OF_BOTH(security.super_users),
      .help = "Principals that may do everything, in addition to the holders of administrator "
              "certificates. An entry counts only while most brokers have it too. SIGHUP reloads "
              "this option." },
    { "deny_principals", CONFIG_PRINCIPALS, 0, CONFIG_PRINCIPAL_SIZE - 1, .preset = "",
      OF_BOTH(security.deny_principals),
      .help =
          "Principals that this node rejects regardless of ACLs, even while the controllers are "
          "down. All nodes reject those that most brokers list. SIGHUP reloads this option." },
    { "audit_file", OPTIONAL_TEXT, OF_BOTH(security.audit_file),
      .help =
          "File that receives authentications, denials and administrative changes as JSON lines. "
          "SIGHUP reopens it. Empty disables the audit log." },
    { "oauth.jwks", OPTIONAL_TEXT, OF_BOTH(security.oauth.jwks),
      .help =
          "File or https:// URL with the JSON Web Key Set that verifies OAUTHBEARER tokens. It can "
          "be set only in the configuration file." },
    { "oauth.jwks_ca", OPTIONAL_TEXT, OF_BOTH(security.oauth.jwks_ca),
      .help =
          "PEM file with the CAs that verify the server of oauth.jwks. Empty means the system's CAs." },
    { "oauth.issuer", OPTIONAL_TEXT, OF_BOTH(security.oauth.issuer),
      .help = "Value that the iss claim of a token must have." },
    { "oauth.audience", OPTIONAL_TEXT, OF_BOTH(security.oauth.audience),
      .help = "Comma-separated values, of which the aud claim of a token must contain one." },
    { "oauth.console_audience", OPTIONAL_TEXT, OF_BOTH(security.oauth.console_audience),
      .help = "Comma-separated audiences that only the console accepts, usually the client id of "
              "its sign-on proxy. Keep them out of oauth.audience, or the proxy's ID tokens may "
              "log in to Kafka too." },
    { "oauth.allow_missing_audience", CONFIG_BOOL, .preset = "false",
      OF_BOTH(security.oauth.allow_missing_audience),
      .help = "Accept tokens that have no aud claim, as Amazon Cognito issues them. Such a token "
              "logs in even if oauth.issuer issued it for another service." },
    { "oauth.principal_claim", CONFIG_TEXT, 1, 255, .preset = "sub",
      OF_BOTH(security.oauth.principal_claim),
      .help = "Claim of a token that holds the user name." },
    { "oauth.groups_claim", OPTIONAL_TEXT, OF_BOTH(security.oauth.groups_claim),
      .help =
          "Claim of a token that lists the user's groups, which ACLs name as Group:NAME. Dots select "
          "a nested claim, as in realm_access.roles. Empty means that users have no groups. Set it "
          "on every node that accepts tokens." },
    { "oauth.groups_separator", OPTIONAL_TEXT, OF_BOTH(security.oauth.groups_separator),
      .help =
          "Text between the groups of a claim that is one string, such as a comma or a space. "
          "Empty means that an Allow must name the whole string. A Deny binds any part of it." },
    { "connections.max.reauth.ms", CONFIG_DURATION, 0, DAYS(365), .plain_ms = true, .preset = "0",
      OF_BOTH(security.max_reauth_ms),
      .help =
          "Time after which a SASL client must authenticate again or is disconnected (KIP-368). "
          "0 means no limit other than the expiry of an OAUTHBEARER token." },

    { "http", CONFIG_ADDRESS, .preset = CONFIG_DEFAULT_BROKER_HTTP, OF_BROKER(http),
      .help = "Address of the HTTP server for /metrics, /healthz and /readyz." },
    { "http", CONFIG_ADDRESS, .preset = CONFIG_DEFAULT_CONTROLLER_HTTP, OF_CONTROLLER(http),
      .help = "Address of the HTTP server for /metrics, /healthz and /readyz." },
    { "http_tls", CONFIG_BOOL, .preset = "false", OF_BOTH(security.http_tls.enabled),
      .help = "Serve HTTPS instead of HTTP on the http address." },
    { "http_cert", OPTIONAL_TEXT, OF_BOTH(security.http_tls.cert),
      .help = "PEM file with the certificate for HTTPS. Empty means tls.cert." },
    { "http_key", OPTIONAL_TEXT, OF_BOTH(security.http_tls.key),
      .help = "PEM file with the private key for HTTPS. Empty means tls.key." },
    { "http_token_file", OPTIONAL_TEXT, OF_BOTH(security.http_token_file),
      .help =
          "File with the bearer token that /metrics requires. It must not be world-readable. Empty "
          "means that no token is required." },
    { "http_insecure", CONFIG_BOOL, .preset = "false", OF_BOTH(security.http_insecure),
      .help =
          "Allow the HTTP server to bind to an address other than loopback without http_tls and "
          "http_token_file. Anyone who can reach it can then read the metrics." },
    { "http_api.listen", CONFIG_ADDRESS, .preset = "", OF_BROKER(http_api.listen),
      .help = "Address on which the broker serves the REST routes and Amazon SQS's protocol, "
              "usually port 8082. It uses HTTPS if http_tls is set, and requires a login if any "
              "listener has authentication. Empty turns the server off." },
    { "http_api.hosts", OPTIONAL_TEXT, OF_BROKER(http_api.hosts),
      .help = "Comma-separated domain names under which clients may read from an HTTP API that "
              "has no authentication. IP addresses, names without a dot and advertised hosts are "
              "always accepted. Other names are rejected, to keep web pages out. It also applies "
              "to /metrics on loopback without a token." },
    { "http_api.max_connections", CONFIG_INT, 4, 20000, .preset = "2000",
      OF_BROKER(http_api.max_connections),
      .help =
          "Connections that the HTTP API keeps open. Each has a thread. Three quarters of them "
          "may wait in long polls. At the limit, the one that has been idle longest is closed." },
    { "console", CONFIG_BOOL, .preset = "true", OF_CONTROLLER(console),
      .help = "Serve the web console at /console/ on the http address." },
    { "console_hosts", OPTIONAL_TEXT, OF_CONTROLLER(console_hosts),
      .help =
          "Comma-separated host names under which browsers may reach the console, besides localhost and the hosts of http and advertised. "
          "It also applies to /metrics and the schema registry on loopback without a login. "
          "With insecure, setting it also serves a console without authentication beyond loopback, where its sign-in link can be overheard." },
    { "console_token_header", OPTIONAL_TEXT, OF_CONTROLLER(console_token_header),
      .help =
          "HTTP header in which a sign-on proxy passes the user's signed token to the console, with or "
          "without Bearer. The oauth options verify it. Empty disables single sign-on." },
    { "notify.file", OPTIONAL_TEXT, OF_CONTROLLER(notify_file),
      .help = "File with the receivers of alerts. It must not be world-readable, and is reloaded "
              "when it changes. Empty sends nothing." },
    { "schema_registry.listen", CONFIG_ADDRESS, .preset = "", OF_CONTROLLER(schema_registry.listen),
      .help =
          "Address on which the built-in schema registry serves Confluent's REST API, usually port 8081. It uses HTTPS if http_tls is set, and requires a login if authentication is set. Empty turns the server off." },
    { "schema_registry.url", OPTIONAL_TEXT, .is_private = true, OF_CONTROLLER(schema_registry.url),
      .help =
          "http:// or https:// URL of an outside schema registry with which the console decodes Avro, "
          "Protobuf and JSON Schema records. This option and the next two can be set only in "
          "the configuration file." },
    { "schema_registry.credentials_file", OPTIONAL_TEXT, .is_private = true,
      OF_CONTROLLER(schema_registry.credentials_file),
      .help = "File with one line for the schema registry: USER:PASSWORD, or Bearer TOKEN. It is "
              "read at startup." },
    { "schema_registry.ca", OPTIONAL_TEXT, .is_private = true, OF_CONTROLLER(schema_registry.ca),
      .help =
          "PEM file with the CAs that verify the schema registry. Empty means the system's CAs." },
    { "log_level", CONFIG_ENUM, .names = level_names, .preset = "info", OF_BOTH(log_level),
      .help = "Lowest severity of the log lines that are written to standard error. SIGHUP and "
              "flotilla cluster log-level change it at run time." },
    { "log_format", CONFIG_ENUM, .names = log_format_names, .preset = "text", OF_BOTH(log_format),
      .help = "Format of the log. With json, each line is an object with time, level, message "
              "and fields." },

    { "sync", CONFIG_ENUM, .names = sync_names, .preset = "auto", OF_BOTH(sync),
      .help = "How writes to several files are made durable. file calls fdatasync for each "
              "file, filesystem calls syncfs once for all of them, and auto uses syncfs only "
              "where the file system reports write errors through it." },
    { "election_timeout", CONFIG_DURATION, 300, MINUTES(1), .preset = "750ms",
      OF_BOTH(election_timeout_ms),
      .help = "Time without a message from a Raft leader after which its followers start an "
              "election. Use the same value on all nodes." },
    { "memory", CONFIG_BYTES, MIB(16), (int64_t)1 << 40, .preset = "256MiB", OF_BOTH(memory_bytes),
      .help = "Memory budget for requests and responses in flight. At the limit the node stops "
              "reading from sockets until memory is released. This does not limit the total "
              "memory of the process." },
    { "io_threads", CONFIG_INT, 0, 64, .or_minus_one = true, .preset = "-1", OF_BROKER(io_threads),
      .help =
          "Threads that read and write sockets and run TLS when the event loop has much to "
          "transfer. With 0, the event loop does all of that itself. -1 means half of the cores "
          "that the process may use, at most 8, and 0 on two cores or fewer. Lower it if "
          "several brokers share a machine without CPU limits." },
    { "low_disk", CONFIG_BYTES, MIB(1), (int64_t)1 << 50, .preset = "256MiB",
      OF_BROKER(low_disk_bytes),
      .help = "Free space on the data directory's disk below which the broker hands leadership to "
              "other replicas. A partition rejects writes if a majority of its replicas is below "
              "this limit. Reads, deletions and elections continue." },
    { "max.connections", CONFIG_INT, 16, 1000000, .preset = "10000", OF_BOTH(max_connections),
      .help = "Maximum number of open connections per listener. Further connections are closed "
              "immediately." },
    { "max.connections.per.ip", CONFIG_INT, 1, 1000000, .preset = "2000",
      OF_BOTH(security.max_connections_per_ip),
      .help = "Maximum number of open connections from one address to one listener. Further "
              "connections are closed immediately. The HTTP API closes an idle one instead." },
    { "command_timeout", CONFIG_DURATION, SECONDS(1), MINUTES(10), .preset = "30s",
      OF_CONTROLLER(command_timeout_ms),
      .help = "Time that a broker has to start or stop a partition replica before the "
              "controller sends the request again." },
    { "broker.session.timeout.ms", CONFIG_DURATION, SECONDS(1), MINUTES(10), .plain_ms = true,
      .preset = "9s", OF_CONTROLLER(broker_session_timeout_ms),
      .help = "Time without a heartbeat after which the controllers consider a broker offline." },
    { "replica.lag.time.max.ms", CONFIG_DURATION, SECONDS(1), DAYS(1), .plain_ms = true,
      .preset = "30s", OF_BROKER(replica_lag_max_ms),
      .help = "Time that a follower may be behind its leader before it leaves the in-sync replica "
              "set (ISR). A follower that disconnects or stops responding leaves sooner." },
    { "reconnect_clients", CONFIG_BOOL, .preset = "true", OF_BROKER(reconnects_clients),
      .help = "When another broker stops responding and has been replaced as a leader, tell "
              "librdkafka's clients and the CLI. This broker hides the other one in Metadata, "
              "closes producers' connections between two requests, and gives consumers a "
              "retriable error. If false, clients wait for their own timeouts." },
    { "auto.leader.rebalance.enable", CONFIG_BOOL, .preset = "true",
      OF_CONTROLLER(auto_leader_rebalance),
      .help = "Move each partition's leadership back to its preferred replica once that replica "
              "has caught up. If false, leadership stays where it is until a preferred leader "
              "election is requested, for example with flotilla partition elect." },
    { "auto_rebalance", CONFIG_BOOL, .preset = "false", OF_CONTROLLER(auto_rebalance),
      .help = "Move replicas whenever their numbers, leaders, disk use or traffic are uneven, as "
              "flotilla cluster rebalance does, and replace the replicas of a broker that stays "
              "offline. This also overrides manual reassignments. Use the same value on all "
              "controllers." },
    { "evacuate_after", CONFIG_DURATION, 0, DAYS(365), .preset = "15m",
      OF_CONTROLLER(evacuate_after_ms),
      .help = "With auto_rebalance, the time that a broker may be offline before its replicas are "
              "rebuilt on other brokers. A broker in maintenance is exempt. The time restarts "
              "when the controller leader changes. 0 disables this." },
    { "replace_after", CONFIG_DURATION, 0, DAYS(365), .preset = "10m",
      OF_CONTROLLER(replace_after_ms),
      .help =
          "Time to wait for an operator before replacing a replica whose log is lost or "
          "corrupt, or the replicas of a broker that restarted with an empty data directory. "
          "They are rebuilt from the other replicas, provided that each partition has a healthy "
          "majority without them. The time counts from when the controller leader first sees "
          "the problem, and restarts when that leader changes. 0 disables automatic replacement." },
    { "erase_grace", CONFIG_DURATION, 0, DAYS(365), .preset = "1m", OF_BROKER(erase_grace_ms),
      .help = "Time for which the files of a deleted topic stay in the trash directory before "
              "they are removed." },

    { "auto.create.topics.enable", CONFIG_BOOL, .preset = "true", OF_BROKER(auto_create_topics),
      .help = "Create a topic automatically when a client asks for one that does not exist and "
              "the client allows automatic creation." },
    { "num.partitions", CONFIG_INT, 1, LIMIT_PARTITIONS_PER_TOPIC, .preset = "1",
      OF_BOTH(default_partitions),
      .help = "Default number of partitions of a new topic. The broker's value applies to "
              "automatically created topics, and the controller's value to CreateTopics "
              "requests that give no number." },
    { "default.replication.factor", CONFIG_INT, 1, LIMIT_REPLICATION, .or_minus_one = true,
      .preset = "-1", OF_BOTH(default_replication),
      .help = "Default number of replicas of a new topic. -1 means 3, or 1 while there are "
              "fewer than 3 brokers; such a topic gains replicas as brokers join. "
              "Use an odd number: 2 replicas "
              "tolerate no broker failure, and 4 tolerate only one, as 3 do." },
    { "message.max.bytes", CONFIG_BYTES, KIB(1), LIMIT_BATCH_BYTES, .preset = "1048588",
      OF_BROKER(message_max_bytes),
      .help = "Largest record batch that the broker accepts. The topic setting "
              "max.message.bytes overrides it." },
    { "log.segment.bytes", CONFIG_BYTES, MIB(1), INT32_MAX, .preset = "1GiB",
      OF_BROKER(segment_bytes),
      .help = "Size at which a partition starts a new segment file. "
              "The topic setting segment.bytes overrides it." },
    { "journal_size", CONFIG_BYTES, 0, MIB(256), .preset = "64MiB", OF_BROKER(journal_bytes),
      .help = "Size at which the journal starts its next file. The journal makes the small "
              "appends of all partitions durable with one sync, and takes up to twice this space. "
              "0 turns it off, so that every append is synced in its own segment." },
    { "log.roll.ms", CONFIG_DURATION, 1, DAYS(36500), .plain_ms = true, .preset = "7d",
      OF_BROKER(segment_ms),
      .help = "Age at which a partition starts a new segment file. The "
              "topic setting segment.ms overrides it." },
    { "log.retention.ms", CONFIG_DURATION, 1, DAYS(36500), .or_minus_one = true, .plain_ms = true,
      .preset = "7d", OF_BROKER(retention_ms),
      .help = "Age after which records may be deleted. Whole segments are deleted at a time. -1 "
              "keeps records forever. A change applies once the brokers' files agree. The topic "
              "setting retention.ms overrides it." },
    { "log.retention.bytes", CONFIG_BYTES, 1, INT64_MAX, .or_minus_one = true, .preset = "-1",
      OF_BROKER(retention_bytes),
      .help = "Size of a partition above which its oldest segments are deleted. -1 means no "
              "limit. The topic setting retention.bytes overrides it." },
    { "log.retention.check.interval.ms", CONFIG_DURATION, 100, DAYS(1), .plain_ms = true,
      .preset = "5m", OF_BROKER(retention_check_ms),
      .help = "Interval at which each partition checks for segments that retention allows it to "
              "delete." },
    { "log.cleaner.backoff.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true, .preset = "15s",
      OF_BROKER(compaction_look_ms),
      .help = "Interval at which the broker checks for partitions to compact. It applies to "
              "topics whose cleanup.policy includes compact." },
    { "scrub_every", CONFIG_DURATION, 0, DAYS(365), .preset = "7d", OF_BOTH(scrub_every_ms),
      .help = "Period in which the background scrub reads and verifies all data on disk, at no "
              "more than 5 MB per second, to find corruption before the data is needed. 0 "
              "disables the scrub." },

    { "remote.endpoint", CONFIG_TEXT, 0, CONFIG_REMOTE_ENDPOINT_MAX, .preset = "",
      OF_BOTH(remote.endpoint),
      .help = "URL of the S3-compatible store for tiered storage, such as "
              "https://s3.eu-west-1.amazonaws.com. Use the same endpoint, bucket and prefix on all "
              "nodes. They can be set only in the configuration file." },
    { "remote.region", CONFIG_TEXT, 1, CONFIG_REMOTE_NAME_MAX, .preset = "us-east-1",
      OF_BOTH(remote.region), .help = "Region for which requests to the bucket are signed." },
    { "remote.bucket", CONFIG_TEXT, 0, CONFIG_REMOTE_NAME_MAX, .preset = "", OF_BOTH(remote.bucket),
      .help = "Name of the bucket, which must exist. Empty disables tiered storage." },
    { "remote.prefix", CONFIG_TEXT, 0, CONFIG_REMOTE_PREFIX_MAX, .preset = "",
      OF_BOTH(remote.prefix),
      .help = "Start of the keys of this cluster's objects. Clusters that share a bucket need "
              "different prefixes, none of which lies inside another." },
    { "remote.path_style", CONFIG_BOOL,
      .preset_help = "false for Amazon S3 unless the bucket's name has a dot, otherwise true",
      OF_BOTH(remote.path_style),
      .help = "Put the bucket's name into the path of the URL instead of into its host name." },
    { "remote.ca", OPTIONAL_TEXT, OF_BOTH(remote.ca),
      .help = "PEM file with the CAs that verify the store. Empty means the system's CAs." },
    { "remote.insecure", CONFIG_BOOL, .preset = "false", OF_BOTH(remote.insecure),
      .help = "Allow an http:// endpoint other than loopback. Anyone who can read that network "
              "traffic can then read the records." },
    { "remote.credentials_file", OPTIONAL_TEXT, OF_BOTH(remote.credentials_file),
      .help = "File with aws_access_key_id, aws_secret_access_key and optionally "
              "aws_session_token, one name = value on each line. It must not be world-readable. "
              "Changes take effect without a restart." },
    { "remote.identity.source", CONFIG_ENUM, .names = identity_names, .preset = "none",
      OF_BOTH(remote.identity.source),
      .help = "Where this node gets temporary credentials for the bucket, instead of "
              "remote.credentials_file. No other source is tried if it fails." },
    { "remote.identity.endpoint", OPTIONAL_TEXT, .is_private = true,
      OF_BOTH(remote.identity.endpoint),
      .help = "URL of the identity service. Empty means the platform's AWS_* variable for that "
              "source, or else Amazon's address." },
    { "remote.identity.role_arn", OPTIONAL_TEXT, OF_BOTH(remote.identity.role_arn),
      .help = "Role that web_identity assumes. Empty means $AWS_ROLE_ARN." },
    { "remote.identity.token_file", OPTIONAL_TEXT, OF_BOTH(remote.identity.token_file),
      .help = "File with the token for web_identity or container, which is read for each "
              "renewal. Empty means the platform's AWS_* variable." },
    { "remote.identity.ca", OPTIONAL_TEXT, OF_BOTH(remote.identity.ca),
      .help = "PEM file with the CAs that verify the identity service. Empty means the system's"
              " CAs." },
    { "remote.proxy", OPTIONAL_TEXT, .is_private = true, OF_BOTH(remote.proxy),
      .help = "HTTP proxy for the bucket and for web_identity, as "
              "http://[USER:PASSWORD@]HOST:PORT. Variables such as https_proxy are ignored." },
    { "remote.kms_key", OPTIONAL_TEXT, OF_BOTH(remote.kms_key),
      .help = "Id, alias or ARN of the KMS key with which the store encrypts new objects. Empty"
              " means the bucket's default." },
    { "remote.storage_class", OPTIONAL_TEXT, OF_BOTH(remote.storage_class),
      .help = "Storage class of new objects that hold records, such as STANDARD_IA. Empty means"
              " the bucket's default." },
    { "remote.backup_key_file", OPTIONAL_TEXT, OF_BOTH(remote.backup_key_file),
      .help = "File with the secret that encrypts the metadata backups in the bucket. Without it, "
              "they omit the users' credentials. Keep a copy outside the cluster." },
    { "remote.upload_rate", CONFIG_BYTES, 0, (int64_t)1 << 40, .preset = "0",
      OF_BOTH(remote.upload_rate_bytes),
      .help = "Bytes per second that this node uploads at most, on average. 0 means no limit." },
    { "remote.upload_every", CONFIG_DURATION, 100, DAYS(1), .preset = "5m",
      OF_BOTH(remote.upload_every_ms),
      .help = "Longest time for which records and metadata wait for their upload; offsets can "
              "wait twice as long, and a compacted topic an hour longer while another topic is "
              "behind. A restore loses about this much. A shorter time costs more requests." },
    { "remote.list_every", CONFIG_DURATION, SECONDS(1), DAYS(365), .preset = "24h",
      OF_BOTH(remote.list_every_ms),
      .help =
          "Interval at which a partition's leader lists its objects, to delete orphans and to "
          "find missing ones. The objects of a deleted topic are purged again after this time." },
    { "remote.object_bytes", CONFIG_BYTES, KIB(4), MIB(256), .preset = "64MiB",
      OF_BROKER(remote.object_bytes),
      .help = "Size of a partition's waiting records at which an upload starts. Each object is "
              "built in remote.memory." },
    { "remote.delete_after", CONFIG_DURATION, 100, DAYS(365), .preset = "10m",
      OF_BOTH(remote.delete_after_ms),
      .help =
          "How long an object that is no longer needed stays in the bucket for reads that are "
          "in progress. On controllers, the least time for which a deleted topic can be restored." },
    { "remote.keep_deleted_topics", CONFIG_DURATION, 100, DAYS(365),
      .preset_help = "1d, or remote.delete_after if that is set",
      OF_BOTH(remote.keep_deleted_topics_ms),
      .help =
          "How long the controllers keep a deleted topic's objects in the bucket, so that it can "
          "be restored." },
    { "remote.memory", CONFIG_BYTES, MIB(16), (int64_t)1 << 40, .preset = "256MiB",
      OF_BROKER(remote.memory_bytes),
      .help = "Memory budget for uploads and for the cache of remote records. It is allocated "
              "only when it is needed." },

    { "mirror.identity.source", CONFIG_ENUM, .names = identity_names, .preset = "none",
      OF_BOTH(mirror.identity.source),
      .help = "Where this node gets the AWS credentials with which mirrors log in to MSK "
              "(AWS_MSK_IAM). The bucket's credentials are never used for that." },
    { "mirror.identity.endpoint", OPTIONAL_TEXT, .is_private = true,
      OF_BOTH(mirror.identity.endpoint), .help = "Like remote.identity.endpoint, for mirrors." },
    { "mirror.identity.role_arn", OPTIONAL_TEXT, OF_BOTH(mirror.identity.role_arn),
      .help = "Like remote.identity.role_arn, for mirrors." },
    { "mirror.identity.token_file", OPTIONAL_TEXT, OF_BOTH(mirror.identity.token_file),
      .help = "Like remote.identity.token_file, for mirrors." },
    { "mirror.identity.ca", OPTIONAL_TEXT, OF_BOTH(mirror.identity.ca),
      .help = "Like remote.identity.ca, for mirrors." },
    { "mirror.credentials_file", OPTIONAL_TEXT, OF_BOTH(mirror.credentials_file),
      .help = "File with keys for MSK, instead of mirror.identity.source. It has the format of "
              "remote.credentials_file." },
    { "mirror.iam_hosts", OPTIONAL_TEXT, OF_BOTH(mirror.iam_hosts),
      .help = "Brokers that may receive this node's IAM login, as HOST or *.DOMAIN, separated "
              "by commas. A receiver can use the login itself for 15 minutes." },
    { "mirror.proxy", OPTIONAL_TEXT, .is_private = true, OF_BOTH(mirror.proxy),
      .help = "Like remote.proxy, for the token endpoints of mirrors. Kafka connections do not "
              "use it." },

    { "offsets.topic.num.partitions", CONFIG_INT, 1, LIMIT_PARTITIONS_PER_TOPIC, .preset = "50",
      OF_BROKER(offsets_partitions),
      .help = "Number of partitions of __consumer_offsets, over whose leaders the consumer "
              "groups are spread. The topic is created with the first consumer group, and the "
              "number cannot be changed afterwards." },
    { "offsets.topic.replication.factor", CONFIG_INT, 1, LIMIT_REPLICATION, .or_minus_one = true,
      .preset = "-1", OF_BROKER(offsets_replication),
      .help = "Number of replicas of __consumer_offsets. -1 has the same meaning as in "
              "default.replication.factor." },
    { "offsets.retention.minutes", CONFIG_INT, 1, INT32_MAX, .or_minus_one = true, .preset = "-1",
      OF_BROKER(offsets_retention_minutes),
      .help = "Minutes for which committed offsets are kept after their commit, and after the "
              "last member has left their consumer group. -1 keeps them as long as their records "
              "exist; after a week, such a group holds back no records and is not measured." },
    { "group.min.session.timeout.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true, .preset = "6s",
      OF_BROKER(group_session_min_ms),
      .help = "Smallest session.timeout.ms that a consumer may request. A member that sends no "
              "heartbeat for its session timeout is removed from its group, and its partitions "
              "are reassigned." },
    { "group.max.session.timeout.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true,
      .preset = "30m", OF_BROKER(group_session_max_ms),
      .help = "Largest session.timeout.ms that a consumer may request." },
    { "group.initial.rebalance.delay.ms", CONFIG_DURATION, 0, INT32_MAX, .plain_ms = true,
      .preset = "0", OF_BROKER(group_initial_delay_ms),
      .help = "How long an empty group of the classic protocol waits for another member before "
              "it assigns partitions. Each member that joins restarts the wait, up to the "
              "consumers' max.poll.interval.ms. With 0 it waits 20 ms after each member, and at "
              "most 300 ms. Kafka's default is 3s." },
    { "group.consumer.session.timeout.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true,
      .preset = "45s", OF_BROKER(group_consumer_session_ms),
      .help = "Session timeout of consumers that use group.protocol=consumer (KIP-848), which "
              "cannot request their own. Their heartbeat interval is 5 seconds or a third of "
              "this value, whichever is shorter." },
    { "group.lag.limit.ms", CONFIG_DURATION, 1, DAYS(36500), .or_minus_one = true, .plain_ms = true,
      .preset = "15m", OF_BROKER(group_lag_limit_ms),
      .help = "How long a record may wait for a consumer group before the status lists the group. "
              "-1 sets no limit. flotilla group config --lag-limit overrides it for one group. "
              "Give every broker the same value." },
    { "errors.deadletterqueue.topic.name.prefix", CONFIG_TEXT, 0, LIMIT_TOPIC_NAME, .preset = "",
      OF_BROKER(dead_letter_prefix),
      .help = "Prefix that the name of a share group's dead-letter topic must have. Empty allows "
              "any name." },
    { "errors.deadletterqueue.auto.create.topics.enable", CONFIG_BOOL, .preset = "false",
      OF_BROKER(auto_create_dead_letter_topics),
      .help = "Create a share group's dead-letter topic when it is needed and does not exist." },
    { "group.max.size", CONFIG_INT, 1, INT32_MAX, .preset = "10000", OF_BROKER(group_members_max),
      .help = "Maximum number of members of a consumer group. Further consumers are rejected "
              "with GROUP_MAX_SIZE_REACHED." },

    { "transaction.state.log.num.partitions", CONFIG_INT, 1, LIMIT_PARTITIONS_PER_TOPIC,
      .preset = "50", OF_BROKER(transaction_partitions),
      .help = "Number of partitions of __transaction_state, over whose leaders the transactional "
              "ids are spread. The topic is created for the first transactional producer, and the "
              "number cannot be changed afterwards." },
    { "transaction.state.log.replication.factor", CONFIG_INT, 1, LIMIT_REPLICATION,
      .or_minus_one = true, .preset = "-1", OF_BROKER(transaction_replication),
      .help = "Number of replicas of __transaction_state. -1 has the same meaning as in "
              "default.replication.factor." },
    { "transaction.max.timeout.ms", CONFIG_DURATION, 1, INT32_MAX, .plain_ms = true, .preset = "1h",
      OF_BROKER(transaction_timeout_max_ms),
      .help = "Largest transaction.timeout.ms that a producer may request. An abandoned "
              "transaction blocks read_committed consumers of its partitions until it times out." },
    { "transactional.id.expiration.ms", CONFIG_DURATION, 1, INT32_MAX, .plain_ms = true,
      .preset = "7d", OF_BROKER(transactional_id_expiration_ms),
      .help = "Time after which the coordinator forgets a transactional id that has had no "
              "transaction. A producer that still uses the id must then be restarted." },
};

const size_t config_options_count = sizeof config_options / sizeof config_options[0];

/* ---- looking things up ---------------------------------------------------------------------- */

static const char listener_prefix[] = "listeners.";

bool config_option_is_of(const struct config_option *o, enum config_program program)
{
    return o->at[program] != CONFIG_ABSENT;
}

bool config_option_is_list(const struct config_option *o)
{
    return o->type == CONFIG_CONTROLLERS || o->type == CONFIG_NETWORKS || o->type == CONFIG_FLAGS ||
           o->type == CONFIG_PRINCIPALS;
}

bool config_option_is_of_listener(const struct config_option *o)
{
    return strncmp(o->key, listener_prefix, sizeof listener_prefix - 1) == 0;
}

/* * in a pattern is one component. */
static bool matches(const char *pattern, const char *key)
{
    for (; *pattern != '\0'; pattern++) {
        size_t n = *pattern == '*' ? strcspn(key, ".") : (size_t)(*pattern == *key);
        if (n == 0) return false;
        key += n;
    }
    return *key == '\0';
}

static size_t dots(const char *text)
{
    size_t n = 0;
    for (; *text != '\0'; text++) n += *text == '.';
    return n;
}

const struct config_option *config_option_find(enum config_program program, const char *key)
{
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        if (config_option_is_of(o, program) && matches(o->key, key)) return o;
    }
    return NULL;
}

const struct config_option *config_option_resolve(enum config_program program, const char *key)
{
    const struct config_alias *alias = config_alias_find(program, key);
    return config_option_find(program, alias != NULL ? alias->option_key : key);
}

bool config_option_is_section(enum config_program program, const char *key)
{
    size_t depth = dots(key);
    if (key[0] == '\0' || key[strlen(key) - 1] == '.') return false;
    if (config_option_find(program, key) != NULL) return false; /* max.connections[.per.ip] */
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        char head[128];
        size_t n = 0, seen = 0;
        if (!config_option_is_of(o, program) || dots(o->key) <= depth) continue;
        for (; o->key[n] != '.' || seen++ < depth; n++) continue;
        snprintf(head, sizeof head, "%.*s", (int)n, o->key);
        if (matches(head, key)) return true;
    }
    return false;
}

void config_option_variable(const char *key, char *out, size_t size)
{
    size_t n = (size_t)snprintf(out, size, "FLOTILLA_");
    for (; *key != '\0' && n + 3 < size; key++) {
        out[n++] = *key == '.' ? '_' : (char)toupper((unsigned char)*key);
        if (*key == '.') out[n++] = '_';
    }
    out[n] = '\0';
}

/* ---- did you mean --------------------------------------------------------------------------- */

enum { SUGGEST_KEY_MAX = 64 };

/* People write node.id, node-id and NodeID for node_id. */
static const char *plain_form(const char *key, char out[SUGGEST_KEY_MAX])
{
    size_t n = 0;
    for (; *key != '\0' && n + 1 < SUGGEST_KEY_MAX; key++)
        if (isalnum((unsigned char)*key)) out[n++] = (char)tolower((unsigned char)*key);
    out[n] = '\0';
    return out;
}

/* How far `key` is from an option: from its whole name, or from its last words (partitions for
 * num.partitions), which counts as one edit more. */
static size_t distance_to_option(const char *key, const char *option_key)
{
    char whole[SUGGEST_KEY_MAX];
    size_t best = edit_distance(key, plain_form(option_key, whole));
    for (const char *dot = strchr(option_key, '.'); dot != NULL; dot = strchr(dot + 1, '.')) {
        size_t d = 1 + edit_distance(key, plain_form(dot + 1, whole));
        if (d < best) best = d;
    }
    return best;
}

bool config_option_is_misspelled(const char *key, const char *option_key)
{
    enum { LETTERS_PER_SLIP = 8, SLIPS_MAX = 2 };
    char typed[SUGGEST_KEY_MAX], right[SUGGEST_KEY_MAX];
    size_t n = strlen(plain_form(key, typed));
    size_t slips = edit_distance(typed, plain_form(option_key, right));
    return slips <= SLIPS_MAX && slips <= n / LETTERS_PER_SLIP;
}

/* The option's key with the listener's name that `key` has, if it has one. */
static void fill_in_name(const char *option_key, const char *key, char *out, size_t size)
{
    const char *star = strchr(option_key, '*');
    const char *dot = strchr(key, '.');
    if (star == NULL)
        snprintf(out, size, "%s", option_key);
    else if (dot == NULL)
        snprintf(out, size, "%.*s<name>%s", (int)(star - option_key), option_key, star + 1);
    else
        snprintf(out, size, "%.*s%.*s%s", (int)(star - option_key), option_key,
                 (int)strcspn(dot + 1, "."), dot + 1, star + 1);
}

bool config_option_suggest(enum config_program program, const char *key, char *out, size_t size)
{
    char mine[SUGGEST_KEY_MAX];
    char candidate[128];
    size_t n = strlen(plain_form(key, mine));
    size_t best = n / 3 + 1; /* a third of it mistyped is still a guess, half is none */
    bool found = false;
    if (n == 0 || n + 1 == SUGGEST_KEY_MAX) return false;
    for (size_t i = 0; i < config_options_count + config_aliases_count; i++) {
        const char *name = i < config_options_count ? config_options[i].key
                                                    : config_aliases[i - config_options_count].key;
        if (config_option_resolve(program, name) == NULL) continue;
        fill_in_name(name, key, candidate, sizeof candidate);
        size_t d = distance_to_option(mine, candidate);
        if (d >= best) continue;
        best = d;
        found = true;
        snprintf(out, size, "%s", candidate);
    }
    return found;
}
