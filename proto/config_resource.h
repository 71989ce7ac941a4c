/* Kafka's numbers for the resources that have settings, as in DescribeConfigs, AlterConfigs and
 * ListConfigResources. ACLs number their resources differently; see common/security/acl.h. */
#ifndef FLOTILLA_PROTO_CONFIG_RESOURCE_H
#define FLOTILLA_PROTO_CONFIG_RESOURCE_H

enum config_resource_type {
    CONFIG_RESOURCE_TOPIC = 2,
    CONFIG_RESOURCE_BROKER = 4,
    CONFIG_RESOURCE_GROUP = 32,
};

#endif
