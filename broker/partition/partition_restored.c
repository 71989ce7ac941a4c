#include "broker/partition/partition_restored.h"

#include "broker/partition/partition_impl.h"
#include "common/raft/sleep.h"

void partition_mark_restored(struct partition *p)
{
    if (p->is_restored) return;
    p->is_restored = true;
    replica_mark_active(p->replica);
}

void partition_unmark_restored(struct partition *p)
{
    if (!p->is_restored) return;
    p->is_restored = false;
    if (p->replica != NULL) replica_mark_active(p->replica);
}

bool partition_is_restored(const struct partition *p)
{
    return p->is_restored;
}
