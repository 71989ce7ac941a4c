#include "broker/share/dead_letter.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/partition/forwarded_batch.h"
#include "broker/share/share_limits.h"
#include "common/base/decimal.h"
#include "common/base/queue_names.h"

#define ERROR_HEADER_PREFIX "__dlq.errors."
/* Topic names with commas between them. The last is the topic that the dead letter was written to. */
#define PATH_HEADER ERROR_HEADER_PREFIX "path"
/* Followed by the rest of the name of an error header that the original had, as a dead letter itself. */
#define EARLIER "earlier."

enum { PATH_BYTES_MAX = SHARE_DEAD_LETTER_PATH_MAX * (LIMIT_TOPIC_NAME + 1) };
/* A cycle of queues must not let the headers grow without end. */
enum { EARLIER_ORIGINS_MAX = 4, EARLIER_KEY_BYTES_MAX = 128 };

static bool is_error_header(struct slice key)
{
    struct slice prefix = slice_of_text(ERROR_HEADER_PREFIX);
    return key.n >= prefix.n && slice_equal(slice_of(key.at, prefix.n), prefix);
}

/* ---- the path ---- */

static bool path_ends_with(struct slice path, struct slice topic)
{
    if (path.n <= topic.n) return false;
    const uint8_t *last = path.at + path.n - topic.n;
    return last[-1] == ',' && slice_equal(slice_of(last, topic.n), topic);
}

/* The topics that the original has passed through, up to its own. Null if it is no dead letter.
 *
 * A path that ends elsewhere was copied by an application that submitted the record again. Such a
 * record starts a new path, so that its next failure is reported. */
static struct slice path_of_original(const struct forward_copy *copy)
{
    struct slice topic = slice_of_text(copy->topic), path = SLICE_NULL;
    if (copy->original == NULL) return path;
    struct reader headers = reader_of(copy->original->headers);
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (slice_equal_text(h.key, PATH_HEADER) && h.value.n < PATH_BYTES_MAX &&
            path_ends_with(h.value, topic))
            return h.value;
        if (is_error_header(h.key) && !slice_equal_text(h.key, REDRIVEN_HEADER)) path = topic;
    }
    return path;
}

static bool path_may_continue_to(struct slice path, struct slice target)
{
    size_t topics = 0, start = 0;
    for (size_t end = 0; end <= path.n; end++) {
        if (end < path.n && path.at[end] != ',') continue;
        if (slice_equal(slice_of(path.at + start, end - start), target)) return false;
        start = end + 1;
        topics++;
    }
    return topics < SHARE_DEAD_LETTER_PATH_MAX;
}

/* Drops the oldest topics, so that one more fits. The path is then full, which stops other groups. */
static struct slice path_with_room(struct slice path)
{
    size_t topics = 0;
    for (size_t start = path.n; start > 0; start--)
        if (path.at[start - 1] == ',' && ++topics == SHARE_DEAD_LETTER_PATH_MAX - 1)
            return slice_of(path.at + start, path.n - start);
    return path;
}

/* ---- headers ---- */

static void add_text(struct forward_copy *copy, const char *key, const char *text)
{
    forward_copy_add_header(copy, slice_of_text(key), slice_of_text(text));
}

static void add_number(struct forward_copy *copy, const char *key, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    add_text(copy, key, text);
}

static void add_path(struct forward_copy *copy, struct slice path)
{
    char text[PATH_BYTES_MAX + LIMIT_TOPIC_NAME + 1];
    snprintf(text, sizeof text, "%.*s,%.*s", (int)path.n, (const char *)path.at,
             (int)copy->target.n, (const char *)copy->target.at);
    add_text(copy, PATH_HEADER, text);
}

/* A record that was a dead letter before keeps only the new error headers, so that a producer cannot
 * choose the target of a redrive. */
static void copy_original(struct forward_copy *copy)
{
    struct reader headers = reader_of(copy->original->headers);
    copy->key = copy->original->key;
    copy->value = copy->original->value;
    for (struct record_header h; record_header_next(&headers, &h);)
        if (!is_error_header(h.key)) forward_copy_add_header(copy, h.key, h.value);
}

static void add_renamed(struct forward_copy *copy, const char *prefix, struct slice rest,
                        struct slice value)
{
    char key[EARLIER_KEY_BYTES_MAX];
    snprintf(key, sizeof key, "%s%.*s", prefix, (int)rest.n, (const char *)rest.at);
    forward_copy_add_header(copy, slice_of_text(key), value);
}

/* A job that moves along a chain of queues remembers the earlier ones, so that one redrive after the
 * other brings it back. A redrive trusts these headers, so only those that a broker wrote are kept. */
static void keep_earlier_origins(struct forward_copy *copy)
{
    if (!copy->is_original_forwarded || !dead_letter_origin_of(copy->original).is_genuine) return;
    struct reader headers = reader_of(copy->original->headers);
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (!slice_take_prefix(&h.key, ERROR_HEADER_PREFIX)) continue;
        struct slice field = h.key;
        int origins = 1;
        while (slice_take_prefix(&field, EARLIER)) origins++;
        if (origins <= EARLIER_ORIGINS_MAX && !slice_equal_text(field, "delivery.count") &&
            !slice_equal_text(field, "path") && !slice_equal_text(field, "redriven"))
            add_renamed(copy, ERROR_HEADER_PREFIX EARLIER, h.key, h.value);
    }
}

bool dead_letter_compose(struct forward_copy *copy, const struct share_dead_letters *context)
{
    struct slice path = path_of_original(copy);
    bool is_moved = slice_equal(context->group_id, copy->queue_group);
    /* The operator has deleted the job, and a dead letter without it could not be worked on. */
    if ((copy->is_move || is_moved) && copy->original == NULL) return false;
    if (!is_moved && !slice_is_null(path) && !path_may_continue_to(path, copy->target))
        return false;
    if ((context->is_copied || copy->is_move) && copy->original != NULL) copy_original(copy);
    if (is_moved) keep_earlier_origins(copy);
    add_text(copy, ERROR_HEADER_PREFIX "topic", copy->topic);
    add_number(copy, ERROR_HEADER_PREFIX "partition", (uint64_t)copy->partition);
    add_number(copy, ERROR_HEADER_PREFIX "offset", copy->item.offset);
    forward_copy_add_header(copy, slice_of_text(ERROR_HEADER_PREFIX "group"), context->group_id);
    add_number(copy, ERROR_HEADER_PREFIX "delivery.count", copy->item.count);
    add_text(copy, ERROR_HEADER_PREFIX "message",
             copy->item.kind == SHARE_OUTCOME_REJECTED
                 ? "Offset rejected by client."
                 : "Offset delivery count exceeded the threshold.");
    if (copy->is_move) add_text(copy, ERROR_HEADER_PREFIX "moved", "true");
    /* Version 0 is that of feature levels below 6. */
    if (is_moved && context->version > 0) add_text(copy, ERROR_HEADER_PREFIX "queue", "true");
    if (!slice_is_null(path)) add_path(copy, path_with_room(path));
    return true;
}

/* ---- the way back ---- */

struct dead_letter_origin dead_letter_origin_of(const struct record *r)
{
    struct dead_letter_origin o = { .partition = -1,
                                    .offset = -1,
                                    .is_copy = !slice_is_null(r->key) || !slice_is_null(r->value) };
    struct reader headers = reader_of(r->headers);
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (slice_equal_text(h.key, ERROR_HEADER_PREFIX "topic")) o.topic = h.value;
        if (slice_equal_text(h.key, ERROR_HEADER_PREFIX "group")) o.group_id = h.value;
        if (slice_equal_text(h.key, ERROR_HEADER_PREFIX "partition"))
            o.partition = (int32_t)slice_decimal(h.value, INT32_MAX);
        if (slice_equal_text(h.key, ERROR_HEADER_PREFIX "offset"))
            o.offset = slice_decimal(h.value, INT64_MAX / 2);
        o.is_of_queue |= slice_equal_text(h.key, ERROR_HEADER_PREFIX "queue");
        /* A staging topic forwards a client's headers too, but always puts its own last. */
        o.is_genuine = is_error_header(h.key);
        o.is_copy |=
            !is_error_header(h.key) || slice_equal_text(h.key, ERROR_HEADER_PREFIX "moved");
    }
    /* Below feature level 6, brokers do not write that header. */
    o.is_of_queue |= slice_equal(queue_name_before(o.group_id, SQS_GROUP_SUFFIX), o.topic);
    if (topic_name_is_valid(o.topic) && o.partition >= 0 && o.group_id.n > 0 &&
        o.group_id.n <= INT16_MAX)
        return o;
    return (struct dead_letter_origin){ .offset = -1, .is_copy = true };
}

/* They come last, as in any dead letter that a broker has written. */
static void restore_earlier_origins(struct forward_copy *copy)
{
    if (!copy->is_original_forwarded || !dead_letter_origin_of(copy->original).is_genuine) return;
    struct reader headers = reader_of(copy->original->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_take_prefix(&h.key, ERROR_HEADER_PREFIX EARLIER))
            add_renamed(copy, ERROR_HEADER_PREFIX, h.key, h.value);
}

/* As in SQS, it is a new message, so it gets another id and time. */
bool dead_letter_compose_return(struct forward_copy *copy, struct slice addressee)
{
    if (copy->original == NULL) return false;
    struct reader headers = reader_of(copy->original->headers);
    copy->key = copy->original->key;
    copy->value = copy->original->value;
    forward_copy_add_header(copy, slice_of_text(REDRIVEN_HEADER), addressee);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (!is_error_header(h.key) && !slice_equal_text(h.key, "sqs:id") &&
            !slice_equal_text(h.key, "sqs:sent"))
            forward_copy_add_header(copy, h.key, h.value);
    if (addressee.n > 0) restore_earlier_origins(copy);
    return true;
}
