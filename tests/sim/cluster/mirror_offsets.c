#include "tests/sim/cluster/mirror_offsets.h"

#include "proto/gen/delete_groups.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/kafka_error.h"

enum { RETRY_MS = 100, ROUNDS = 600, FIND_VERSION = 3, COMMIT_VERSION = 8, FETCH_VERSION = 7 };

struct position {
    struct slice group, topic;
    int32_t partition;
    int64_t offset;
};

static bool try_commit(struct kafka *k, int broker, struct position *p, struct arena *arena)
{
    struct offset_commit_partition row = { .partition_index = p->partition,
                                           .committed_offset = p->offset,
                                           .committed_leader_epoch = -1 };
    struct offset_commit_topic topic = { .name = p->topic, .partitions = { .at = &row, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    struct blocking_call call;
    offset_commit_request_init(&q);
    q.group_id = p->group;
    q.topics = (struct offset_commit_topic_array){ .at = &topic, .n = 1 };
    struct writer *w = blocking_call_begin(&call, k, broker, API_OFFSET_COMMIT, COMMIT_VERSION);
    offset_commit_request_encode(w, COMMIT_VERSION, &q);
    if (!blocking_call_run(&call, arena)) return false;
    offset_commit_response_decode(&call.body, COMMIT_VERSION, arena, &a);
    return a.topics.at->partitions.at->error_code == 0;
}

static bool try_read(struct kafka *k, int broker, struct position *p, struct arena *arena)
{
    struct offset_fetch_request q = { .group_id = p->group, .topics.is_null = true };
    struct offset_fetch_response a;
    struct blocking_call call;
    struct writer *w = blocking_call_begin(&call, k, broker, API_OFFSET_FETCH, FETCH_VERSION);
    offset_fetch_request_encode(w, FETCH_VERSION, &q);
    if (!blocking_call_run(&call, arena)) return false;
    offset_fetch_response_decode(&call.body, FETCH_VERSION, arena, &a);
    for (uint32_t i = 0; i < a.topics.n; i++) {
        const struct offset_fetch_topic_result *t = &a.topics.at[i];
        for (uint32_t n = 0; slice_equal(t->name, p->topic) && n < t->partitions.n; n++)
            if (t->partitions.at[n].partition_index == p->partition)
                p->offset = t->partitions.at[n].committed_offset;
    }
    return a.error_code == 0;
}

static bool try_delete(struct kafka *k, int broker, struct position *p, struct arena *arena)
{
    struct delete_groups_request q = { .groups_names = { .at = &p->group, .n = 1 } };
    struct delete_groups_response a;
    struct blocking_call call;
    delete_groups_request_encode(blocking_call_begin(&call, k, broker, API_DELETE_GROUPS, 0), 0,
                                 &q);
    if (!blocking_call_run(&call, arena)) return false;
    delete_groups_response_decode(&call.body, 0, arena, &a);
    return a.results.at->error_code == 0 || a.results.at->error_code == KAFKA_GROUP_ID_NOT_FOUND;
}

static void create_offsets_topic(struct kafka *k, struct slice group, struct arena *arena)
{
    struct blocking_call call;
    struct writer *w = blocking_call_begin(&call, k, 1, API_FIND_COORDINATOR, FIND_VERSION);
    find_coordinator_request_encode(w, FIND_VERSION,
                                    &(struct find_coordinator_request){ .key = group });
    blocking_call_run(&call, arena);
}

static void retry(struct served_cluster *c, struct position *p,
                  bool (*attempt)(struct kafka *k, int broker, struct position *p,
                                  struct arena *arena))
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    for (int round = 0; round < ROUNDS; round++) {
        for (int broker = 1; broker <= flotilla_brokers(c->f); broker++) {
            if (!attempt(c->client, broker, p, &arena)) continue;
            arena_close(&arena);
            return;
        }
        create_offsets_topic(c->client, p->group, &arena);
        flotilla_run(c->f, RETRY_MS);
    }
    kafka_fail(c->client, "no coordinator serves group %s", arena_text(&arena, p->group));
}

void mirror_offsets_commit(struct served_cluster *c, const char *group, const char *topic,
                           int32_t partition, int64_t offset)
{
    retry(c, &(struct position){ slice_of_text(group), slice_of_text(topic), partition, offset },
          try_commit);
}

int64_t mirror_offsets_read(struct served_cluster *c, const char *group, const char *topic,
                            int32_t partition)
{
    struct position p = { slice_of_text(group), slice_of_text(topic), partition, -1 };
    retry(c, &p, try_read);
    return p.offset;
}

void mirror_offsets_delete_group(struct served_cluster *c, const char *group)
{
    retry(c, &(struct position){ .group = slice_of_text(group) }, try_delete);
}
