#include "controller/cli/commands/records/held_records.h"

#include "controller/cli/client/leader_question.h"
#include "controller/cli/client/scratch.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_producers.h"

static const struct exchange describe_held_producers = EXCHANGE(API_DESCRIBE_PRODUCERS, 0);

struct held_search {
    struct describe_producers_producer_array producers;
    int64_t offset;
};

static bool skip_open_record(void *arg, struct consume_range *range, const struct record *r)
{
    struct held_search *s = arg;
    for (uint32_t i = 0; i < s->producers.n; i++) {
        const struct describe_producers_producer *p = &s->producers.at[i];
        if (p->producer_id == range->producer_id && p->txn_start_offset >= 0 &&
            p->txn_start_offset <= r->offset)
            return true;
    }
    s->offset = r->offset;
    return false;
}

int held_records_find(struct offsets *topic, struct consume_range range, int64_t *offset)
{
    struct describe_producers_topic asked = { .name = slice_of_text(topic->topic),
                                              .partitions = { .at = &range.partition, .n = 1 } };
    struct describe_producers_request q = { .topics = { .at = &asked, .n = 1 } };
    struct describe_producers_response r;
    struct leader_question question = { range.partition, &describe_held_producers, .request = &q };
    struct consume_budget budget = { .plan = &FETCH_PLAN_OF_COMMAND,
                                     .bytes = SIZE_MAX,
                                     .until_ms = UINT64_MAX };
    struct held_search s = { .offset = -1 };
    struct arena outer = scratch_begin(topic->cli);
    int failed = leader_question_ask(topic, &question, &r);
    if (failed == CLI_DONE) {
        s.producers = r.topics.at[0].partitions.at[0].producers;
        failed = consume_step(topic, &range, 1, &budget, skip_open_record, &s);
    }
    scratch_end(topic->cli, outer);
    *offset = s.offset;
    return failed;
}
