#include "broker/handlers/api_table.h"

#include "broker/handlers/forward.h"
#include "broker/handlers/handlers.h"
#include "common/node/node.h"
#include "common/node/node_inspect.h"
#include "common/rpc/gate.h"
#include "common/rpc/relayed.h"
#include "proto/gen/api.h"

#define KAFKA(key, class, handler, text)                                                           \
    { key, class, LISTENER_KAFKA, NULL, handler, NULL, .rule = text }
#define FORWARDED(key, class, api, text)                                                           \
    { key, class, LISTENER_KAFKA, NULL, forward_handle, NULL, text, .context = &(api) }

extern const struct forward_api forward_alter_client_quotas;
extern const struct forward_api forward_alter_configs;
extern const struct forward_api forward_alter_partition_reassignments;
extern const struct forward_api forward_alter_user_scram_credentials;
extern const struct forward_api forward_create_acls;
extern const struct forward_api forward_create_partitions;
extern const struct forward_api forward_create_topics;
extern const struct forward_api forward_delete_acls;
extern const struct forward_api forward_delete_topics;
extern const struct forward_api forward_describe_quorum;
extern const struct forward_api forward_elect_leaders;
extern const struct forward_api forward_incremental_alter_configs;
extern const struct forward_api forward_list_partition_reassignments;
extern const struct forward_api forward_schema_registry;
extern const struct forward_api forward_unregister_broker;
extern const struct forward_api forward_update_features;

const struct api_row broker_api_table[] = {
    KAFKA(API_PRODUCE, API_DATA, handle_produce,
          "Write on Topic; Write on TransactionalId if transactional"),
    KAFKA(API_FETCH, API_DATA, handle_fetch, "Read on Topic"),
    /* Brokers ask each other, too: for the lag of consumer groups. */
    { API_LIST_OFFSETS, API_DATA, LISTENER_KAFKA | LISTENER_CONTROL, NULL, handle_list_offsets,
      NULL, .rule = "Describe on Topic" },
    KAFKA(API_METADATA, API_METADATA_READ, handle_metadata,
          "Describe on Topic (filter); Create on Cluster or Topic to create it automatically"),
    KAFKA(API_OFFSET_COMMIT, API_DATA, handle_offset_commit, "Read on Group; Read on Topic"),
    KAFKA(API_OFFSET_FETCH, API_DATA, handle_offset_fetch,
          "Describe on Group; Describe on Topic (filter)"),
    KAFKA(API_FIND_COORDINATOR, API_METADATA_READ, handle_find_coordinator,
          "Describe on Group or TransactionalId"),
    KAFKA(API_JOIN_GROUP, API_DATA, handle_join_group, "Read on Group"),
    KAFKA(API_HEARTBEAT, API_DATA, handle_heartbeat, "Read on Group"),
    KAFKA(API_LEAVE_GROUP, API_DATA, handle_leave_group, "Read on Group"),
    KAFKA(API_SYNC_GROUP, API_DATA, handle_sync_group, "Read on Group"),
    KAFKA(API_DESCRIBE_GROUPS, API_DATA, handle_describe_groups, "Describe on Group"),
    KAFKA(API_LIST_GROUPS, API_DATA, handle_list_groups,
          "Describe on Cluster, or Describe on Group (filter)"),
    KAFKA(API_SASL_HANDSHAKE, API_METADATA_READ, gate_handle_sasl_handshake, "Nothing"),
    KAFKA(API_API_VERSIONS, API_METADATA_READ, handle_api_versions, "Nothing"),
    FORWARDED(API_CREATE_TOPICS, API_METADATA_WRITE, forward_create_topics,
              "Create on Cluster or Topic; DescribeConfigs on Topic to see its settings; Read on a "
              "staging Topic, and Write on its target and check Topic"),
    FORWARDED(API_DELETE_TOPICS, API_METADATA_WRITE, forward_delete_topics,
              "Delete on Cluster or Topic"),
    KAFKA(API_DELETE_RECORDS, API_DATA, handle_delete_records, "Delete on Topic"),
    KAFKA(
        API_INIT_PRODUCER_ID, API_DATA, handle_init_producer_id,
        "Write on TransactionalId; without one, IdempotentWrite on Cluster or Write on any Topic"),
    KAFKA(API_OFFSET_FOR_LEADER_EPOCH, API_DATA, handle_offset_for_leader_epoch,
          "Describe on Topic"),
    KAFKA(API_ADD_PARTITIONS_TO_TXN, API_DATA, handle_add_partitions_to_txn,
          "Write on TransactionalId; Write on Topic"),
    KAFKA(API_ADD_OFFSETS_TO_TXN, API_DATA, handle_add_offsets_to_txn,
          "Write on TransactionalId; Read on Group"),
    KAFKA(API_END_TXN, API_DATA, handle_end_txn, "Write on TransactionalId"),
    KAFKA(API_WRITE_TXN_MARKERS, API_METADATA_WRITE, handle_write_txn_markers,
          "Alter or ClusterAction on Cluster"),
    KAFKA(API_TXN_OFFSET_COMMIT, API_DATA, handle_txn_offset_commit,
          "Write on TransactionalId; Read on Group; Read on Topic"),
    KAFKA(API_DESCRIBE_ACLS, API_METADATA_READ, handle_describe_acls, "Describe on Cluster"),
    FORWARDED(API_CREATE_ACLS, API_METADATA_WRITE, forward_create_acls, "Alter on Cluster"),
    FORWARDED(API_DELETE_ACLS, API_METADATA_WRITE, forward_delete_acls, "Alter on Cluster"),
    KAFKA(API_DESCRIBE_CONFIGS, API_METADATA_READ, handle_describe_configs,
          "DescribeConfigs on Topic, Group or Cluster"),
    FORWARDED(API_ALTER_CONFIGS, API_METADATA_WRITE, forward_alter_configs,
              "AlterConfigs on Topic, Group or Cluster"),
    KAFKA(API_ALTER_REPLICA_LOG_DIRS, API_METADATA_WRITE, handle_alter_replica_log_dirs,
          "Alter on Cluster"),
    KAFKA(API_DESCRIBE_LOG_DIRS, API_METADATA_READ, handle_describe_log_dirs,
          "Describe on Cluster"),
    KAFKA(API_SASL_AUTHENTICATE, API_METADATA_READ, gate_handle_sasl_authenticate, "Nothing"),
    FORWARDED(API_CREATE_PARTITIONS, API_METADATA_WRITE, forward_create_partitions,
              "Alter on Topic"),
    KAFKA(API_CREATE_DELEGATION_TOKEN, API_METADATA_WRITE, handle_create_delegation_token,
          "Authentication"),
    KAFKA(API_RENEW_DELEGATION_TOKEN, API_METADATA_WRITE, handle_renew_delegation_token,
          "Authentication"),
    KAFKA(API_EXPIRE_DELEGATION_TOKEN, API_METADATA_WRITE, handle_expire_delegation_token,
          "Authentication"),
    KAFKA(API_DESCRIBE_DELEGATION_TOKEN, API_METADATA_READ, handle_describe_delegation_token,
          "Authentication"),
    KAFKA(API_DELETE_GROUPS, API_DATA, handle_delete_groups, "Delete on Group"),
    FORWARDED(API_ELECT_LEADERS, API_METADATA_WRITE, forward_elect_leaders, "Alter on Cluster"),
    FORWARDED(API_INCREMENTAL_ALTER_CONFIGS, API_METADATA_WRITE, forward_incremental_alter_configs,
              "AlterConfigs on Topic, Group or Cluster"),
    FORWARDED(API_ALTER_PARTITION_REASSIGNMENTS, API_METADATA_WRITE,
              forward_alter_partition_reassignments, "Alter on Cluster"),
    FORWARDED(API_LIST_PARTITION_REASSIGNMENTS, API_METADATA_READ,
              forward_list_partition_reassignments, "Describe on Cluster"),
    KAFKA(API_OFFSET_DELETE, API_DATA, handle_offset_delete, "Delete on Group; Read on Topic"),
    KAFKA(API_DESCRIBE_CLIENT_QUOTAS, API_METADATA_READ, handle_describe_client_quotas,
          "DescribeConfigs on Cluster"),
    FORWARDED(API_ALTER_CLIENT_QUOTAS, API_METADATA_WRITE, forward_alter_client_quotas,
              "AlterConfigs on Cluster"),
    KAFKA(API_DESCRIBE_USER_SCRAM_CREDENTIALS, API_METADATA_READ,
          handle_describe_user_scram_credentials, "Describe on Cluster"),
    FORWARDED(API_ALTER_USER_SCRAM_CREDENTIALS, API_METADATA_WRITE,
              forward_alter_user_scram_credentials, "Alter on Cluster"),
    FORWARDED(API_DESCRIBE_QUORUM, API_METADATA_READ, forward_describe_quorum,
              "Describe on Cluster"),
    FORWARDED(API_UPDATE_FEATURES, API_METADATA_WRITE, forward_update_features, "Alter on Cluster"),
    KAFKA(API_DESCRIBE_CLUSTER, API_METADATA_READ, handle_describe_cluster,
          "Authentication; Describe on Cluster to see authorized operations"),
    KAFKA(API_DESCRIBE_PRODUCERS, API_DATA, handle_describe_producers, "Read on Topic"),
    FORWARDED(API_UNREGISTER_BROKER, API_METADATA_WRITE, forward_unregister_broker,
              "Alter on Cluster"),
    KAFKA(API_DESCRIBE_TRANSACTIONS, API_DATA, handle_describe_transactions,
          "Describe on TransactionalId; Describe on Topic (filter)"),
    KAFKA(API_LIST_TRANSACTIONS, API_DATA, handle_list_transactions,
          "Describe on TransactionalId (filter)"),
    KAFKA(API_CONSUMER_GROUP_HEARTBEAT, API_DATA, handle_consumer_group_heartbeat,
          "Read on Group; Describe on Topic (filter for patterns)"),
    KAFKA(API_CONSUMER_GROUP_DESCRIBE, API_DATA, handle_consumer_group_describe,
          "Describe on Group; Describe on each assigned Topic"),
    KAFKA(API_LIST_CONFIG_RESOURCES, API_METADATA_READ, handle_list_config_resources,
          "DescribeConfigs on Cluster"),
    KAFKA(API_DESCRIBE_TOPIC_PARTITIONS, API_METADATA_READ, handle_describe_topic_partitions,
          "Describe on Topic (filter)"),
    KAFKA(API_SHARE_GROUP_HEARTBEAT, API_DATA, handle_share_group_heartbeat,
          "Read on Group; Describe on Topic"),
    KAFKA(API_SHARE_GROUP_DESCRIBE, API_DATA, handle_share_group_describe,
          "Describe on Group; Describe on each assigned Topic"),
    KAFKA(API_SHARE_FETCH, API_DATA, handle_share_fetch, "Read on Group; Read on Topic"),
    KAFKA(API_SHARE_ACKNOWLEDGE, API_DATA, handle_share_acknowledge,
          "Read on Group; Read on Topic"),
    KAFKA(API_STREAMS_GROUP_HEARTBEAT, API_DATA, handle_streams_group_heartbeat,
          "Read on Group; Describe on each Topic of the topology"),
    KAFKA(API_STREAMS_GROUP_DESCRIBE, API_DATA, handle_streams_group_describe,
          "Describe on Group; Describe on each Topic of the topology"),
    KAFKA(API_DESCRIBE_SHARE_GROUP_OFFSETS, API_DATA, handle_describe_share_group_offsets,
          "Describe on Group; Describe on Topic (filter)"),
    KAFKA(API_ALTER_SHARE_GROUP_OFFSETS, API_DATA, handle_alter_share_group_offsets,
          "Read on Group; Read on Topic"),
    KAFKA(API_DELETE_SHARE_GROUP_OFFSETS, API_DATA, handle_delete_share_group_offsets,
          "Delete on Group; Read on Topic"),
    KAFKA(API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, API_DATA,
          handle_streams_group_topology_description_update, "Read on Group"),
    KAFKA(API_CONTROLLER_DISCOVER, API_METADATA_READ, handle_controller_discover, "Authentication"),
    { API_START_PARTITION_RAFT_GROUP, API_CONTROLLER, LISTENER_CONTROL, "start_raft_group",
      handle_start_raft_group, refuse_start, .rule = "A controller" },
    { API_STOP_PARTITION_RAFT_GROUP, API_CONTROLLER, LISTENER_CONTROL, "stop_raft_group",
      handle_stop_raft_group, refuse_stop, .rule = "A controller" },
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, "hello", node_handle_hello, NULL,
      .rule = "A broker or a controller" },
    { API_PEER_FRAME, API_INTER_BROKER, LISTENER_CONTROL, NULL, node_handle_peer_frame, NULL,
      .is_raw = true, .rule = "A broker" },
    { API_ANNOUNCE_LEADERS, API_INTER_BROKER, LISTENER_CONTROL, "announce_leaders",
      handle_announce_leaders, NULL, .rule = "A broker" },
    { API_READ_ENTRIES, API_INTER_BROKER, LISTENER_CONTROL, "read_entries",
      node_handle_read_entries, NULL, .rule = "A broker" },
    { API_CHANGE_REPLICA, API_CONTROLLER, LISTENER_CONTROL, "change_replica", handle_change_replica,
      refuse_change, .rule = "A controller" },
    KAFKA(API_CLUSTER_STATUS, API_METADATA_READ, handle_cluster_status, "Describe on Cluster"),
    { API_LEADER_CALLS, API_INTER_BROKER, LISTENER_CONTROL, NULL, handle_leader_calls, NULL,
      .is_raw = true, .rule = "A broker" },
    KAFKA(API_STAGED_MESSAGES, API_DATA, handle_staged_messages,
          "Read on Topic to list; Write on Topic to commit or cancel"),
    { API_RELAY, API_CONTROLLER, LISTENER_CONTROL, "relay", handle_relay, refuse_relay,
      .rule = "A controller" },
    { API_TOPIC_STATS, API_METADATA_READ, LISTENER_CONTROL, NULL, handle_topic_stats,
      refuse_topic_stats, .rule = "Describe on Cluster" },
    KAFKA(API_DESCRIBE_NODE, API_METADATA_READ, node_handle_describe_node,
          "Alter on Cluster; Describe on Cluster for connections"),
    KAFKA(API_LOG_LEVEL, API_METADATA_WRITE, node_handle_log_level,
          "AlterConfigs on Cluster; DescribeConfigs on Cluster to read"),
    { API_GET_CACHED_METADATA, API_CONTROLLER, LISTENER_CONTROL, "get_cached_metadata",
      handle_get_cached_metadata, NULL, .rule = "A controller" },
    KAFKA(API_SHARE_RECORDS, API_DATA, handle_share_records,
          "Describe on Group; Describe on Topic; Read on both to replay"),
    { API_START_PARTITION_RAFT_GROUPS, API_CONTROLLER, LISTENER_CONTROL, "start_raft_group",
      handle_start_raft_groups, refuse_starts, .rule = "A controller" },
    { API_STOP_PARTITION_RAFT_GROUPS, API_CONTROLLER, LISTENER_CONTROL, "stop_raft_group",
      handle_stop_raft_groups, refuse_stops, .rule = "A controller" },
    KAFKA(API_QUEUE, API_DATA, handle_queue,
          "Read on Topic; Read on its Group; Describe on both to count"),
    KAFKA(API_DESCRIBE_MIRRORS, API_METADATA_READ, handle_cluster_status, "Describe on Cluster"),
    { API_MIRROR_REPORT, API_CONTROLLER, LISTENER_CONTROL, "mirror_report", handle_mirror_report,
      NULL, .rule = "A controller" },
    { API_REMOTE_REPORT, API_CONTROLLER, LISTENER_CONTROL, "remote_report", handle_remote_report,
      NULL, .rule = "A controller" },
    KAFKA(API_DESCRIBE_REMOTE, API_METADATA_READ, handle_cluster_status, "Describe on Cluster"),
    FORWARDED(
        API_SCHEMA_REGISTRY, API_METADATA_WRITE, forward_schema_registry,
        "Read, Write, Delete or AlterConfigs on the subject's Topic; AlterConfigs on Cluster for global settings and imports"),
};

const size_t broker_api_table_n = sizeof broker_api_table / sizeof *broker_api_table;
