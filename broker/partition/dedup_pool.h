/* Divides a limit on memory among tables of deduplication ids. A table may take what the others leave,
 * and may always grow to its equal share. Empty tables have no share, so idle topics cost nothing.
 *
 * A member is owned by partition_dedup.c. Nothing here has effects but allocation. */
#ifndef FLOTILLA_BROKER_PARTITION_DEDUP_POOL_H
#define FLOTILLA_BROKER_PARTITION_DEDUP_POOL_H

#include "broker/partition/dedup_table.h"
#include "broker/partition/partition.h"

/* Zeroed at first. */
struct dedup_member {
    struct dedup_table table;
    /* private */
    struct dedup_pool *pool; /* NULL while the table has no memory */
    size_t counted_bytes;
    struct list node;
};

/* What a pool does when a table within its share needs memory that the others have. */
enum dedup_shortage {
    DEDUP_EXCEED_LIMIT,  /* for leaders, who must keep every id */
    DEDUP_EVICT_LARGEST, /* for followers */
};

struct dedup_budget {
    struct dedup_pool *pool;
    size_t limit_bytes;
    enum dedup_shortage shortage;
};

/* Counts the table's present size in this pool, and no longer in any other. It may be evicted. */
void dedup_pool_count(const struct dedup_budget *b, struct dedup_member *m, int64_t now_ms);
/* As dedup_table_reserve, for a member that was last counted in this pool. */
bool dedup_pool_reserve(const struct dedup_budget *b, struct dedup_member *m, size_t n,
                        int64_t now_ms);
/* Closes the table. */
void dedup_member_close(struct dedup_member *m);

#endif
