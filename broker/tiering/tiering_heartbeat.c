#include "broker/tiering/tiering_heartbeat.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/tiering/tiering_status.h"
#include "common/remote/bucket_probe.h"

enum {
    EXAMPLES_MAX = 3,
    SCAN_INTERVAL_MS = 2000, /* and a millisecond more for each replica */
};

struct example {
    char topic[LIMIT_TOPIC_NAME + 1];
    int32_t partition;
    char detail[512];
};

struct tiering_heartbeat {
    struct env *env;
    const struct bucket *bucket;
    const struct catalog *catalog;
    uint64_t next_scan_ms;
    uint32_t problems_n; /* replicas that had an error in the last scan */
    struct example examples[EXAMPLES_MAX];
};

struct tiering_heartbeat *tiering_heartbeat_new(struct env *env, const struct bucket *bucket,
                                                const struct catalog *catalog)
{
    if (bucket == NULL) return NULL;
    struct tiering_heartbeat *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    *h = (struct tiering_heartbeat){ .env = env, .bucket = bucket, .catalog = catalog };
    return h;
}

void tiering_heartbeat_free(struct tiering_heartbeat *h)
{
    free(h);
}

static void examine(void *arg, struct partition *p)
{
    struct tiering_heartbeat *h = arg;
    const char *error = tiering_status(p).error;
    if (error[0] == '\0' || h->problems_n++ >= EXAMPLES_MAX) return;
    struct example *e = &h->examples[h->problems_n - 1];
    memcpy(e->topic, partition_spec(p)->topic, sizeof e->topic);
    e->partition = partition_spec(p)->id.partition;
    snprintf(e->detail, sizeof e->detail, "%s", error);
}

static struct slice copy_of(struct arena *arena, struct slice text)
{
    struct slice copy = arena_slice(arena, text);
    ASSERT(!slice_is_null(copy));
    return copy;
}

void tiering_heartbeat_fill(struct tiering_heartbeat *h, struct arena *arena,
                            struct broker_heartbeat_request *q)
{
    if (h == NULL) return;
    if (env_now_ms(h->env) >= h->next_scan_ms) {
        h->next_scan_ms = env_now_ms(h->env) + SCAN_INTERVAL_MS + catalog_count(h->catalog);
        h->problems_n = 0;
        catalog_each(h->catalog, examine, h);
    }
    uint32_t examples_n = h->problems_n < EXAMPLES_MAX ? h->problems_n : EXAMPLES_MAX;
    q->bucket = arena_alloc(arena, sizeof *q->bucket);
    bool fits = remote_problem_array_init(&q->remote_problems, arena, examples_n);
    ASSERT(fits && q->bucket != NULL);
    *q->bucket = bucket_report(h->bucket);
    q->bucket->message = copy_of(arena, q->bucket->message);
    q->remote_problem_count = h->problems_n;
    for (uint32_t i = 0; i < examples_n; i++)
        q->remote_problems.at[i] = (struct remote_problem){
            .topic = copy_of(arena, slice_of_text(h->examples[i].topic)),
            .partition = h->examples[i].partition,
            .detail = copy_of(arena, slice_of_text(h->examples[i].detail)),
        };
}
