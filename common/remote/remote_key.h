/* The keys of a partition's objects in the bucket, without the configured prefix:
 *
 *     <topic id>/<partition>/<generation>/<first>-<end>-<term>-<max timestamp>-<nonce>[-<arrival>]
 *     <topic id>/<partition>/<generation>/start-<log start offset>-<first offset of the generation>
 *     <topic id>/<partition>/gap-<end offset>
 *     <topic id>/<partition>/probe
 *
 * Generations and offsets have leading zeros, so a listing is ordered by generation and then by
 * offset, and a generation's markers follow its objects. Nothing here has effects. */
#ifndef FLOTILLA_REMOTE_REMOTE_KEY_H
#define FLOTILLA_REMOTE_REMOTE_KEY_H

#include "common/remote/bucket.h"
#include "proto/gen/remote_object.h"

/* `<topic id>/deleted` is an empty object. It says that the topic has been deleted. */
#define REMOTE_DELETION_MARKER "deleted"

struct remote_partition {
    struct uuid topic_id;
    int32_t partition;
};

/* An empty object. It says that the generation may be restored, and from which offset. */
struct remote_marker {
    uint64_t generation;
    uint64_t log_start_offset;
    uint64_t first_offset; /* earlier generations count only below it */
};

enum remote_key_kind {
    REMOTE_KEY_OBJECT,
    REMOTE_KEY_MARKER,
    REMOTE_KEY_PROBE, /* an empty object that tests whether the bucket takes writes */
    REMOTE_KEY_GAP,   /* an empty object that says where new records begin. Feature level 8. */
};

struct remote_key {
    enum remote_key_kind kind;
    union {
        struct remote_object object;
        struct remote_marker marker;
        uint64_t gap_end_offset;
    };
};

struct remote_key_text {
    char text[BUCKET_KEY_SIZE];
};

/* The time from which the object's last record ages. */
static inline int64_t remote_object_newest_ms(const struct remote_object *o)
{
    return o->arrived_ms > o->max_timestamp_ms ? o->arrived_ms : o->max_timestamp_ms;
}

/* What all keys of the partition begin with, including the last slash. */
struct remote_key_text remote_key_prefix(struct remote_partition p);
struct remote_key_text remote_key_text(struct remote_partition p, const struct remote_key *key);
struct remote_key_text remote_object_key(struct remote_partition p, const struct remote_object *o);
/* False unless the text is exactly what remote_key_text writes for this partition. The fields of
 * an object that are not part of its key become zero. */
bool remote_key_parse(struct remote_partition p, const char *text, struct remote_key *out);
/* Orders the keys of one partition, but not as a listing does. It returns 0 only for equal texts. */
int remote_key_compare(const struct remote_key *a, const struct remote_key *b);

#endif
