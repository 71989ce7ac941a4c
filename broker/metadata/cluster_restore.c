#include "broker/metadata/cluster_restore.h"

#include "broker/metadata/cluster_impl.h"

uint64_t cluster_restore_id(const struct cluster *c)
{
    return c->restore_id;
}

int32_t cluster_restore_offsets_partitions(const struct cluster *c)
{
    return c->restore_offsets_partitions;
}
