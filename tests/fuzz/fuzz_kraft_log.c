/* links: cli_security */
/* fuzz_kraft_log -- batches of Kafka's metadata log, read as a snapshot and as a segment. Their CRCs
 * are not checked, so that changed bytes reach the records. */
#include "common/base/assert.h"
#include "controller/cli/commands/security/kraft_log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (enum kraft_file file = KRAFT_SNAPSHOT; file <= KRAFT_SEGMENT; file++) {
        struct kraft_log log;
        struct record_batch batch;
        size_t used = 0;
        kraft_log_init(&log);
        while (used < size &&
               record_batch_view(slice_of(data + used, size - used), &batch) == STATUS_OK &&
               kraft_log_apply(&log, file, &batch, NULL))
            used += batch.bytes.n;
        kraft_log_finish(&log);
        for (size_t i = 0; i < log.changes.n; i++) {
            const struct kraft_change *c = &log.changes.at[i];
            ASSERT(!c->is_removal);
            ASSERT(i == 0 || slice_compare(c[-1].credential.user, c->credential.user) <= 0);
        }
        kraft_log_close(&log);
    }
    return 0;
}
