/* The finished dead letters of a partition, which no redrive moves again.
 *
 * The set belongs to the partition, so it outlives the groups and the settings of the topic. It gains
 * every dead letter that a redrive has moved or an operator has deleted, and what the group
 * QUEUE.sqs of a former queue has finished whenever a group is about to be added or deleted.
 *
 * Coordinators see the set as the progress of the group TOPIC.redriven, so mirrors and backups copy it
 * like that of any share group. That group has no delivery state, and holds no record back. */
#include <stdlib.h>

#include "broker/metadata/cluster_queues.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/share/redrive.h"
#include "broker/share/share_delete.h"
#include "common/base/queue_names.h"

const struct offset_set *redrive_finished(const struct share_partition *sp)
{
    static const struct offset_set none;
    return sp != NULL && sp->redrive != NULL ? &sp->redrive->finished : &none;
}

int64_t redrive_first_unfinished(const struct share_partition *sp, int64_t offset)
{
    const struct offset_set *s = redrive_finished(sp);
    for (size_t i = 0; i < s->n && (int64_t)s->at[i].first <= offset; i++)
        if ((int64_t)s->at[i].end > offset) return (int64_t)s->at[i].end;
    return offset;
}

bool redrive_alone_finishes(const struct share_partition *sp)
{
    const struct topic_config *config = &partition_spec(sp->partition)->config;
    return config->is_dead_letter_topic && config->queue_group[0] == '\0';
}

bool redrive_is_own_group(const struct partition *p, struct slice group_id)
{
    const struct partition_spec *spec = partition_spec(p);
    return queue_name_is(group_id, spec->topic, REDRIVE_GROUP_SUFFIX) &&
           !share_is_queue_group(p, group_id) && share_delivery_find(p, group_id) == NULL;
}

void redrive_write_finished(struct share_partition *sp, enum share_change_kind kind,
                            const struct offset_set *offsets)
{
    struct share_ranges ranges = share_ranges_of_finished(offsets);
    uint32_t n = (uint32_t)(ranges.n < SHARE_UNFINISHED_MAX ? ranges.n : SHARE_UNFINISHED_MAX);
    share_writer_replace(&sp->writer,
                         &(struct share_change){ .kind = kind,
                                                 .group_id = slice_of_text(""),
                                                 .ranges = { .at = ranges.at, .n = n } });
    free(ranges.at);
}

void redrive_finish(struct share_partition *sp, const struct offset_set *offsets)
{
    struct share_delivery *keeper = redrive_keeper(sp);
    enum queue_outcome unused;
    share_writer_begin_atomic(&sp->writer);
    for (size_t i = 0; keeper != NULL && i < offsets->n; i++)
        for (uint64_t offset = offsets->at[i].first; offset < offsets->at[i].end; offset++)
            (void)share_delete(keeper, (int64_t)offset, &unused);
    redrive_write_finished(sp, SHARE_CHANGE_KIND_INITIALIZE, offsets);
}

bool redrive_is_finishing(const struct share_partition *sp)
{
    return share_writer_lowest_reset_offset(&sp->writer) != UINT64_MAX;
}

/* A mirror or a restore brings the groups one by one, and so does an operator while the cleanup policy
 * is empty. In a queue, only a change of its own group matters. */
static bool may_keep_progress(const struct share_partition *sp)
{
    const struct cluster *cluster = sp->service->opts.cluster;
    const struct partition_spec *spec = partition_spec(sp->partition);
    return cluster_restore_id(cluster) == 0 &&
           partition_check_writable(sp->partition) == STATUS_OK && spec->config.is_deleted &&
           spec->config.has_queue_retention && redrive_keeper(sp) == NULL &&
           cluster_gets_dead_letters(cluster, slice_of_text(spec->topic));
}

struct offset_set redrive_keep_progress(struct share_partition *sp)
{
    const struct partition_spec *spec = partition_spec(sp->partition);
    struct offset_set unfinished = { 0 }, finished = { 0 };
    if (!may_keep_progress(sp)) return finished;
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        if (queue_name_is(d->state->group_id, spec->topic, SQS_GROUP_SUFFIX))
            share_discard_add_group(d, &unfinished);
    finished = offset_set_complement(&unfinished, partition_next_log_start(sp->partition),
                                     offset_set_end(&unfinished));
    if (finished.n > 0) redrive_write_finished(sp, SHARE_CHANGE_KIND_INITIALIZE, &finished);
    offset_set_close(&unfinished);
    return finished;
}
