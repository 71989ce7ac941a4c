/* records -- batches as a coordinator writes them, for tests of who reads them. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_GROUP_CORE_RECORDS_H
#define FLOTILLA_TESTS_UNIT_BROKER_GROUP_CORE_RECORDS_H

#include "broker/group/core/ledger.h"
#include "broker/group/core/stored.h"
#include "common/base/assert.h"
#include "proto/gen/coordinator_value.h"
#include "proto/record.h"

enum { RECORDS_MAX = 64 };

static inline struct buf *bytes_of_key(const struct coordinator_key *key)
{
    struct writer w;
    writer_init(&w, NULL);
    coordinator_key_encode(&w, 0, key);
    return writer_finish_buf(&w);
}

static inline struct buf *bytes_of_value(const struct stored *s)
{
    struct writer w;
    writer_init(&w, NULL);
    stored_value_encode(&w, s);
    return writer_finish_buf(&w);
}

static inline struct buf *batch_of(struct account *account, const struct stored *s, uint32_t n)
{
    struct record records[RECORDS_MAX] = { { 0 } };
    struct buf *keys[RECORDS_MAX], *values[RECORDS_MAX] = { 0 };
    ASSERT(n <= RECORDS_MAX);
    for (uint32_t i = 0; i < n; i++) {
        keys[i] = bytes_of_key(&s[i].key);
        records[i].key = buf_slice(keys[i]);
        if (s[i].value == NULL) continue;
        values[i] = bytes_of_value(&s[i]);
        records[i].value = buf_slice(values[i]);
    }
    struct buf *batch = record_batch_new(account, records, n, RECORD_BATCH_PLAIN);
    for (uint32_t i = 0; i < n; i++) {
        buf_unref(keys[i]);
        buf_unref(values[i]);
    }
    return batch;
}

static inline struct coordinator_key key_of_offset(const char *group, const char *topic,
                                                   int32_t partition)
{
    return (struct coordinator_key){
        .kind = COORDINATOR_KEY_OFFSET_COMMIT,
        .offset_commit = { slice_of_text(group), slice_of_text(topic), partition },
    };
}

static inline struct coordinator_key key_of_group(const char *group)
{
    return (struct coordinator_key){ .kind = COORDINATOR_KEY_GROUP_METADATA,
                                     .group_metadata = { slice_of_text(group) } };
}

/* Any bytes under the key. */
static inline void put_into_ledger(struct ledger *l, struct coordinator_key key, struct slice value)
{
    struct record_batch b;
    struct buf *key_bytes = bytes_of_key(&key);
    struct record r = { .key = buf_slice(key_bytes), .value = value };
    struct buf *bytes = record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN);
    ASSERT(record_batch_view(buf_slice(bytes), &b) == STATUS_OK);
    ASSERT(ledger_apply(l, &b) == STATUS_OK);
    buf_unref(bytes);
    buf_unref(key_bytes);
}

static inline struct buf *bytes_of_ledger(const struct ledger *l)
{
    return ledger_content.save_frozen(ledger_content.freeze(l));
}

#endif
