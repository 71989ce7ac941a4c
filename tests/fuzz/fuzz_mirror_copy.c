/* links: cluster_harness */
/* runs: 30 */
/* A broker that copies a misbehaving source (scripted_source.h). It must keep running, keep every
 * record that it has served unless the log start passes it, and stop cleanly.
 *
 * The input is a script. Each step has three bytes: an operation and its two arguments. */
#include "common/base/assert.h"
#include "proto/txn_marker.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/scripted_source.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { STEPS_MAX = 40, STEP_MS = 250, RECORDS_MAX = 4, READY_MS = 20000 };

enum operation {
    OP_APPEND,
    OP_APPEND_MARKER,
    OP_TRUNCATE,
    OP_SET_START,
    OP_SET_END,
    OP_SET_EPOCH,
    OP_SET_ERROR,
    OP_CORRUPT_RESPONSE,
    OP_DISCONNECT,
    OP_RESUME,
    OPERATIONS
};

/* Near the log end, or far beyond it. The longest legal holes would take too long. */
static int64_t offset_of(const struct scripted_source *s, uint8_t argument)
{
    static const int64_t distances[] = { 0, 0, 1, -1, -3, 300000000, -300000000, INT64_C(1) << 45 };
    int64_t offset = s->end_offset + distances[argument % 8];
    return offset > 0 ? offset : 0;
}

static struct buf *batch_of(uint8_t argument)
{
    struct record records[RECORDS_MAX];
    for (size_t i = 0; i < RECORDS_MAX; i++)
        records[i] = (struct record){ .timestamp_ms = argument, .value = slice_of(&argument, 1) };
    return record_batch_new(NULL, records, 1 + argument % RECORDS_MAX, RECORD_BATCH_PLAIN);
}

static void resume(struct served_cluster *target, int64_t offset, uint8_t argument)
{
    char text[512];
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME);
    q.repair = argument % 2 == 0 ? ALTER_MIRROR_REPAIR_KEEP : ALTER_MIRROR_REPAIR_SKIP;
    q.offset = offset;
    flotilla_run(target->f, 2000); /* for the leader's report */
    (void)mirror_admin_alter(target, &q, text);
}

static void step(struct served_cluster *target, struct scripted_source *s, const uint8_t bytes[3])
{
    static const int16_t apis[] = { API_FETCH, API_LIST_OFFSETS, API_OFFSET_FOR_LEADER_EPOCH };
    int64_t offset = offset_of(s, bytes[1]);
    struct txn_marker marker = { .producer_id = bytes[2], .outcome = bytes[2] % 2 };
    switch ((enum operation)(bytes[0] % OPERATIONS)) {
    case OP_APPEND: scripted_source_append(s, offset, batch_of(bytes[2])); break;
    case OP_APPEND_MARKER:
        scripted_source_append(s, offset, txn_marker_batch(NULL, &marker, 0));
        break;
    case OP_TRUNCATE: scripted_source_truncate(s, offset); break;
    case OP_SET_START: s->start_offset = offset; break;
    case OP_SET_END: s->end_offset = offset; break;
    case OP_SET_EPOCH: s->epoch = bytes[1] % 8 - 1; break;
    case OP_SET_ERROR: s->fetch_error = (int16_t)(bytes[1] % 2 == 0 ? 0 : bytes[2] - 1); break;
    case OP_CORRUPT_RESPONSE:
        s->corruption.api_key = apis[bytes[0] / OPERATIONS % 3];
        s->corruption.position = bytes[1];
        s->corruption.mask = bytes[2];
        break;
    case OP_DISCONNECT: scripted_source_disconnect(s); break;
    case OP_RESUME: resume(target, offset, bytes[2]); break;
    case OPERATIONS: break;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct served_cluster target = served_cluster_start(flotilla_new(
        1, &(struct flotilla_opts){ .controllers = 1,
                                    .brokers = 1,
                                    .controller_sets = { "default.replication.factor=1" } }));
    struct scripted_source *source = scripted_source_new(flotilla_sim(target.f));
    struct consumed_log before = { 0 };
    scripted_source_append(source, 0, batch_of(1));
    mirror_admin_create(&target, SCRIPTED_BOOTSTRAP);
    ASSERT(blocking_wait_for_end(target.client, "t", 0, source->end_offset, READY_MS));
    for (size_t i = 0; i < STEPS_MAX && 3 * i + 3 <= size; i++) {
        step(&target, source, data + 3 * i);
        flotilla_run(target.f, STEP_MS);
        struct consumed_log now = consumed_log_read(target.client, "t", 0, ISOLATION_COMMITTED);
        ASSERT(now.position >= before.position &&
               consumed_log_difference(&before, &now, now.start_offset, before.position) < 0);
        consumed_log_close(&before);
        before = now;
    }
    consumed_log_close(&before);
    flotilla_stop(target.f, BROKER(1));
    flotilla_stop(target.f, CONTROLLER(1));
    scripted_source_free(source);
    served_cluster_free(&target);
    return 0;
}
