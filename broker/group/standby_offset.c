#include "broker/group/standby_offset.h"

#include "broker/metadata/cluster_mirrors.h"
#include "proto/mirror_selection.h"

/* Applications may move as soon as a promotion begins, so the drill ends there. */
struct ledger_offset standby_resolve(const struct cluster *c, struct slice id,
                                     struct ledger_offset o)
{
    if (!o.is_provisional) return o;
    const struct cluster_topic *t = cluster_topic_by_id(c, o.topic_id);
    const struct stored_mirror *goal =
        t != NULL && t->mirror != NULL ? cluster_mirror(c, t->mirror->mirror) : NULL;
    if (goal != NULL && mirror_patterns_match(&goal->forced_groups, id)) {
        o.is_provisional = false;
    } else if (goal == NULL || t->mirror->phase != MIRROR_PHASE_MIRRORING) {
        o.is_copy = true;
        if (o.offset <= o.source_offset) return o;
        o.offset = o.source_offset;
        o.leader_epoch = -1;
        o.metadata = slice_of("", 0);
        o.is_provisional = false;
    }
    return o;
}
