/* Reads a partition's log for one share group, and keeps the last few chunks. All members of the
 * group are served from those, so they do not each read the same batches.
 *
 * Owned by struct share_delivery and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_READER_H
#define FLOTILLA_BROKER_SHARE_SHARE_READER_H

#include "broker/partition/partition.h"
#include "broker/share/share_chunk.h"
#include "broker/share/share_jobs.h"

/* One for new records, and the others for retries and for records that their key had blocked. */
enum { SHARE_READER_CHUNKS = 3 };

struct share_load;

/* The owner sets the first four fields, and zeroes the rest. */
struct share_reader {
    struct share_jobs *jobs;
    struct partition *partition;
    struct slice group_id;
    void (*on_loaded)(struct share_reader *r);
    /* private */
    struct share_chunk *chunks[SHARE_READER_CHUNKS]; /* the most recently used first */
    struct share_load *load;
    enum status failure; /* of the last load, until it is reported */
    bool was_used;
    struct env_timer idle_timer;
};

/* A load that is running ends by itself, without on_loaded. */
void share_reader_close(struct share_reader *r);
void share_reader_drop_chunks(struct share_reader *r);

struct share_read {
    int64_t offset;
    size_t bytes_max; /* 0: the usual size of a chunk */
    bool is_read_committed, wants_keys;
    bool may_read_disk, may_download;
};

/* With OK, *out holds the offset, and is valid until the next call. NOT_READY: on_loaded follows.
 * BUSY: the chunk cannot be read now, so try again soon. Otherwise the error of partition_read. */
enum status share_reader_get(struct share_reader *r, struct share_read read,
                             const struct share_chunk **out);

/* The running load waits for the bucket, which may take long. */
bool share_reader_is_downloading(const struct share_reader *r);

static inline bool share_reader_is_loading(const struct share_reader *r)
{
    return r->load != NULL;
}

/* The addressee of a redriven record that is for the topic's queue group, whatever its name is. */
#define SHARE_ADDRESSEE_QUEUE TOPIC_QUEUE_GROUP
/* The group that a redriven record is for. It is empty if that is the queue group of no queue. */
struct slice share_reader_group_of(const struct partition *p, struct slice addressee);

#endif
