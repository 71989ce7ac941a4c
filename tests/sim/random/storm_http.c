/* The HTTP workload (http_workload.h) in a randomized run. Its verbs aim at the queues' leaders. */
#include <stdio.h>

#include "common/config/internal_topic.h"
#include "common/config/sqs_queue.h"
#include "tests/sim/cluster/http_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

static void begin(struct storm *s)
{
    s->http = http_workload_new(s->f);
}

/* Calls and replies in flight are lost, so the channel repeats calls that were executed. */
static bool reset_queue_links(struct storm *s, const int32_t *a)
{
    int leader = flotilla_partition_leader(s->f, http_queue_name((enum http_queue)a[0]), 0);
    for (int n = 1; leader != 0 && n <= flotilla_brokers(s->f); n++)
        if (n != leader)
            sim_reset_streams(flotilla_process(s->f, BROKER(leader)),
                              flotilla_process(s->f, BROKER(n)));
    return leader != 0;
}

static bool stall_queue_leader(struct storm *s, const int32_t *a)
{
    int leader = flotilla_partition_leader(s->f, http_queue_name((enum http_queue)a[0]), 0);
    if (leader != 0) sim_process_stall(flotilla_process(s->f, BROKER(leader)), (uint64_t)a[1]);
    return leader != 0;
}

static bool stall_in_send(struct storm *s, const int32_t *a)
{
    return http_workload_stall_in_send(s->http, (enum http_queue)a[0], (uint64_t)a[1]);
}

static void judge(struct storm *s)
{
    bool has_lost_link = storm_lose_link(s, http_queue_name(HTTP_JOBS), http_queue_name(HTTP_DEAD));
    struct http_tally tally = http_workload_judge(s->http);
    if (has_lost_link) storm_restore_link(s);
    tally_corner(s->tally, "HTTP messages deleted", tally.deleted);
    tally_corner(s->tally, "HTTP messages redelivered", tally.redelivered);
    tally_corner(s->tally, "HTTP messages dead-lettered", tally.dead_letters);
    tally_corner(s->tally, "HTTP messages for a share consumer", tally.shared);
    tally_corner(s->tally, "HTTP requests that an ACL refused", tally.denied);
}

static void clear_away(struct storm *s)
{
    for (enum http_queue queue = 0; queue < HTTP_QUEUES; queue++) {
        char staging[64];
        snprintf(staging, sizeof staging, "%s" SQS_STAGING_SUFFIX, http_queue_name(queue));
        storm_drop(s, staging);
        storm_drop(s, http_queue_name(queue));
    }
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    http_workload_free(s->http);
}

static const struct verb verbs[] = {
    { "reset-queue-links",
      3,
      { { ARGUMENT_NUMBER, HTTP_JOBS, HTTP_MAILS } },
      reset_queue_links,
      false },
    { "stall-queue-leader",
      3,
      { { ARGUMENT_NUMBER, HTTP_JOBS, HTTP_MAILS }, { ARGUMENT_MS, 500, 3000 } },
      stall_queue_leader,
      false },
    { "stall-in-send",
      8,
      { { ARGUMENT_NUMBER, HTTP_JOBS, HTTP_MAILS }, { ARGUMENT_MS, 1500, 4000 } },
      stall_in_send,
      false },
};

const struct storm_part http_part = {
    .verbs = { .part = "http", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .broker_sets = { HTTP_WORKLOAD_BROKER_SETS },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
