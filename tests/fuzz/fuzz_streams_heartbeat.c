/* links: broker_group_streams */
/* runs: 500 */
/* The input is a script of three-byte steps: an action, a member and an argument. Members send right and
 * wrong heartbeats while time passes, stores fail, topics grow and the coordinator changes. The group's
 * assertions must hold, it must stay describable, and its memory must all return. */
#include "tests/unit/broker/group/streams/streams_fixture.h"

enum { MEMBERS = 8, STEPS_MAX = 300 };
enum action {
    JOIN,
    LOSE_RESPONSE,
    LEAVE,
    SHIFT_EPOCH,
    CLAIM_TASK,
    OMIT_TASKS,
    CATCH_UP,
    CHANGE_PROCESS,
    WAIT,
    FAIL_OVER,
    GROW,
    BEAT,
    ACTIONS = 20
};

static const char *const names[MEMBERS] = { "a", "b", "c", "d", "e", "f", "g", "h" };

static void join(struct fixture *f, struct streams_group_heartbeat_request *q, uint8_t x)
{
    *q = fixture_join(f, (const char *)q->member_id.at);
    q->process_id = slice_of_text(names[x & 3]);
    if (x & 4) q->instance_id = slice_of_text(names[x >> 3 & 1]);
    if (x >= 240) q->topology->subtopologies.at[0].state_changelog_topics.n = 0;
    q->user_endpoint = arena_alloc(&f->arena, sizeof *q->user_endpoint);
    q->user_endpoint->host = q->process_id;
    fixture_beat(f, q);
}

static void send_changed(struct fixture *f, struct streams_group_heartbeat_request q,
                         enum action action, uint8_t x)
{
    int32_t partition = x % 8 - 1;
    struct streams_task_ids task = { slice_of_text(x < 240 ? "0" : "1"),
                                     { .at = &partition, .n = 1 } };
    struct streams_task_offset end = { task.subtopology_id, partition, x & 8 ? INT64_MIN : x };
    if (action == LEAVE) q.member_epoch = -1 - (x & 1);
    if (action == SHIFT_EPOCH) q.member_epoch += x % 5 - 3;
    if (action == CLAIM_TASK)
        *(x & 8 ? &q.active_tasks : &q.warmup_tasks) =
            (struct streams_task_ids_array){ .at = &task, .n = 1 };
    if (action == OMIT_TASKS)
        q.active_tasks = q.standby_tasks = q.warmup_tasks =
            (struct streams_task_ids_array){ .is_null = true };
    if (action == CATCH_UP)
        q.task_offsets = q.task_end_offsets =
            (struct streams_task_offset_array){ .at = &end, .n = 1 };
    if (action == CHANGE_PROCESS) q.process_id = slice_of_text(names[x & 3]);
    q.shutdown_application = x % 16 == 15;
    fixture_send(f, &q);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct streams_group_heartbeat_request members[MEMBERS];
    struct fixture f;
    int growths = 0;
    fixture_init(&f, 4);
    for (int i = 0; i < MEMBERS; i++) members[i] = fixture_join(&f, names[i]);
    for (size_t i = 0; i + 3 <= size && i / 3 < STEPS_MAX; i += 3) {
        enum action action = data[i] % ACTIONS;
        struct streams_group_heartbeat_request *q = &members[data[i + 1] % MEMBERS];
        struct streams_group_describe_group description;
        f.fails_stores = data[i + 1] >= 240;
        fixture_wait(&f, action == WAIT ? 100U * data[i + 2] : 200);
        if (action == JOIN) join(&f, q, data[i + 2]);
        if (action > JOIN && action < WAIT) send_changed(&f, *q, action, data[i + 2]);
        if (action == FAIL_OVER) fixture_fail_over(&f);
        if (action == GROW) {
            fixture_topic(&f, "in", 1, 4 + ++growths);
            if (data[i + 2] < 200) fixture_topic(&f, "log", 2, 4 + growths);
        }
        if (action >= BEAT && fixture_beat(&f, q).error_code != KAFKA_NONE)
            join(&f, q, data[i + 2]);
        bool fits = streams_group_describe(streams_group_of(f.g), &f.arena, &description);
        ASSERT(fits);
    }
    fixture_close(&f);
    return 0;
}
