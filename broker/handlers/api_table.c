#include "broker/handlers/api_table.h"

#include "broker/handlers/handlers.h"
#include "common/node/node.h"
#include "proto/gen/api.h"

#define KAFKA(key, class, handler) { key, class, LISTENER_KAFKA, NULL, handler, NULL }

const struct api_row broker_api_table[] = {
    KAFKA(API_PRODUCE, API_DATA, handle_produce),
    KAFKA(API_FETCH, API_DATA, handle_fetch),
    /* Brokers ask each other, too: for the lag of consumer groups. */
    { API_LIST_OFFSETS, API_DATA, LISTENER_KAFKA | LISTENER_CONTROL, NULL, handle_list_offsets,
      NULL },
    KAFKA(API_METADATA, API_METADATA_READ, handle_metadata),
    KAFKA(API_OFFSET_COMMIT, API_DATA, handle_offset_commit),
    KAFKA(API_OFFSET_FETCH, API_DATA, handle_offset_fetch),
    KAFKA(API_FIND_COORDINATOR, API_METADATA_READ, handle_find_coordinator),
    KAFKA(API_JOIN_GROUP, API_DATA, handle_join_group),
    KAFKA(API_HEARTBEAT, API_DATA, handle_heartbeat),
    KAFKA(API_LEAVE_GROUP, API_DATA, handle_leave_group),
    KAFKA(API_SYNC_GROUP, API_DATA, handle_sync_group),
    KAFKA(API_DESCRIBE_GROUPS, API_DATA, handle_describe_groups),
    KAFKA(API_LIST_GROUPS, API_DATA, handle_list_groups),
    KAFKA(API_API_VERSIONS, API_METADATA_READ, handle_api_versions),
    KAFKA(API_CREATE_TOPICS, API_METADATA_WRITE, handle_create_topics),
    KAFKA(API_DELETE_TOPICS, API_METADATA_WRITE, handle_delete_topics),
    KAFKA(API_DELETE_RECORDS, API_DATA, handle_delete_records),
    KAFKA(API_INIT_PRODUCER_ID, API_DATA, handle_init_producer_id),
    KAFKA(API_OFFSET_FOR_LEADER_EPOCH, API_DATA, handle_offset_for_leader_epoch),
    KAFKA(API_DESCRIBE_CONFIGS, API_METADATA_READ, handle_describe_configs),
    KAFKA(API_ALTER_CONFIGS, API_METADATA_WRITE, handle_alter_configs),
    KAFKA(API_DESCRIBE_LOG_DIRS, API_METADATA_READ, handle_describe_log_dirs),
    KAFKA(API_CREATE_PARTITIONS, API_METADATA_WRITE, handle_create_partitions),
    KAFKA(API_DELETE_GROUPS, API_DATA, handle_delete_groups),
    KAFKA(API_ELECT_LEADERS, API_METADATA_WRITE, handle_elect_leaders),
    KAFKA(API_INCREMENTAL_ALTER_CONFIGS, API_METADATA_WRITE, handle_incremental_alter_configs),
    KAFKA(API_ALTER_PARTITION_REASSIGNMENTS, API_METADATA_WRITE,
          handle_alter_partition_reassignments),
    KAFKA(API_LIST_PARTITION_REASSIGNMENTS, API_METADATA_READ, handle_list_partition_reassignments),
    KAFKA(API_OFFSET_DELETE, API_DATA, handle_offset_delete),
    KAFKA(API_DESCRIBE_QUORUM, API_METADATA_READ, handle_describe_quorum),
    KAFKA(API_DESCRIBE_CLUSTER, API_METADATA_READ, handle_describe_cluster),
    KAFKA(API_UNREGISTER_BROKER, API_METADATA_WRITE, handle_unregister_broker),
    KAFKA(API_CONSUMER_GROUP_HEARTBEAT, API_DATA, handle_consumer_group_heartbeat),
    KAFKA(API_CONSUMER_GROUP_DESCRIBE, API_DATA, handle_consumer_group_describe),
    KAFKA(API_LIST_CONFIG_RESOURCES, API_METADATA_READ, handle_list_config_resources),
    KAFKA(API_DESCRIBE_TOPIC_PARTITIONS, API_METADATA_READ, handle_describe_topic_partitions),
    { API_START_PARTITION_RAFT_GROUP, API_CONTROLLER, LISTENER_CONTROL, "start_raft_group",
      handle_start_raft_group, refuse_start },
    { API_STOP_PARTITION_RAFT_GROUP, API_CONTROLLER, LISTENER_CONTROL, "stop_raft_group",
      handle_stop_raft_group, refuse_stop },
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, "hello", node_handle_hello, NULL },
    { API_PEER_FRAME, API_INTER_BROKER, LISTENER_CONTROL, NULL, node_handle_peer_frame, NULL },
    { API_ANNOUNCE_LEADERS, API_INTER_BROKER, LISTENER_CONTROL, "announce_leaders",
      handle_announce_leaders, NULL },
    { API_READ_ENTRIES, API_INTER_BROKER, LISTENER_CONTROL, "read_entries",
      node_handle_read_entries, NULL },
    { API_CHANGE_REPLICA, API_CONTROLLER, LISTENER_CONTROL, "change_replica", handle_change_replica,
      refuse_change },
};

const size_t broker_api_table_n = sizeof broker_api_table / sizeof *broker_api_table;
