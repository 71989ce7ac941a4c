#include "controller/api/api_table.h"

#include "common/node/node.h"
#include "controller/api/handlers.h"
#include "proto/gen/api.h"

#define ROW(key, class, metric, name)                                                              \
    { key, class, LISTENER_CONTROL, metric, serve_##name, refuse_##name }

/* The class decides who may call: controller/api/authority.h. */
const struct api_row controller_api_table[] = {
    { API_API_VERSIONS, API_METADATA_READ, LISTENER_CONTROL, NULL, serve_api_versions, NULL },
    ROW(API_CREATE_TOPICS, API_METADATA_WRITE, NULL, create_topics),
    ROW(API_DELETE_TOPICS, API_METADATA_WRITE, NULL, delete_topics),
    ROW(API_DESCRIBE_CONFIGS, API_METADATA_READ, NULL, describe_configs),
    ROW(API_ALTER_CONFIGS, API_METADATA_WRITE, NULL, alter_configs),
    ROW(API_CREATE_PARTITIONS, API_METADATA_WRITE, NULL, create_partitions),
    ROW(API_ELECT_LEADERS, API_METADATA_WRITE, NULL, elect_leaders),
    ROW(API_INCREMENTAL_ALTER_CONFIGS, API_METADATA_WRITE, NULL, incremental_alter_configs),
    ROW(API_ALTER_PARTITION_REASSIGNMENTS, API_METADATA_WRITE, NULL, alter_partition_reassignments),
    ROW(API_LIST_PARTITION_REASSIGNMENTS, API_METADATA_READ, NULL, list_partition_reassignments),
    ROW(API_DESCRIBE_QUORUM, API_METADATA_READ, NULL, describe_quorum),
    ROW(API_UNREGISTER_BROKER, API_METADATA_WRITE, NULL, unregister_broker),
    ROW(API_CONTROLLER_DISCOVER, API_METADATA_READ, "controller_discover", controller_discover),
    ROW(API_CONTROLLER_VERIFY, API_METADATA_READ, "controller_verify", controller_verify),
    ROW(API_GET_TOPIC_METADATA, API_METADATA_READ, "get_topic_metadata", get_topic_metadata),
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, "hello", node_handle_hello, NULL },
    { API_PEER_FRAME, API_CONTROLLER, LISTENER_CONTROL, NULL, node_handle_peer_frame, NULL },
    ROW(API_BROKER_REGISTER, API_INTER_BROKER, "broker_register", broker_register),
    ROW(API_BROKER_HEARTBEAT, API_INTER_BROKER, "broker_heartbeat", broker_heartbeat),
    ROW(API_ALLOCATE_PRODUCER_IDS, API_INTER_BROKER, "allocate_producer_ids",
        allocate_producer_ids),
    ROW(API_GENESIS, API_CONTROLLER, "genesis", genesis),
    { API_READ_ENTRIES, API_CONTROLLER, LISTENER_CONTROL, "read_entries", node_handle_read_entries,
      NULL },
    ROW(API_CLUSTER_STATUS, API_METADATA_READ, "cluster_status", cluster_status),
    ROW(API_ADMIN_COMMAND, API_METADATA_WRITE, "admin_command", admin_command),
    ROW(API_FORWARD, API_INTER_BROKER, "forward", forward),
};

const size_t controller_api_table_n = sizeof controller_api_table / sizeof *controller_api_table;
