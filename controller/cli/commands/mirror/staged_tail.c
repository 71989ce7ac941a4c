/* `outcomes` maps the id of each message to one of these. The first decision is final.
 *
 *   null      an undecided half message      a number  a committed one, and its time of delivery
 *   true      a delayed message              false     a canceled message */
#include "controller/cli/commands/mirror/staged_tail.h"

#include "common/config/staging_topic.h"
#include "controller/cli/format/show.h"

static const char *id_of(const json_t *line, char out[STAGED_ID_SIZE])
{
    return staged_id_text((int32_t)tree_number(line, "partition"),
                          (uint64_t)tree_number(line, "offset"), out);
}

static json_t *find_header(const json_t *line, const char *name)
{
    const json_t *headers = json_object_get(line, "headers");
    for (size_t i = 0; i < json_array_size(headers); i++) {
        json_t *header = json_array_get(headers, i);
        const json_t *key = json_object_get(header, "key");
        if (slice_equal_text(slice_of(json_string_value(key), json_string_length(key)), name))
            return header;
    }
    return NULL;
}

static struct slice header_value(const json_t *line, const char *name)
{
    return slice_of_text(tree_text(find_header(line, name), "value"));
}

/* The id that a command names, or NULL for a message. */
static const char *named_id(const json_t *line, char out[STAGED_ID_SIZE])
{
    int32_t partition;
    uint64_t offset;
    struct slice id = header_value(line, HEADER_COMMIT);
    if (id.n == 0) id = header_value(line, HEADER_CANCEL);
    return id.n > 0 && staged_id_parse(id, &partition, &offset)
               ? staged_id_text(partition, offset, out)
               : NULL;
}

/* The timestamps of a staging topic are append times. */
static int64_t due_ms(const json_t *line)
{
    int64_t ms;
    if (staging_number_parse(header_value(line, HEADER_DELIVER_AT), &ms)) return ms;
    if (!staging_number_parse(header_value(line, HEADER_DELAY_MS), &ms)) ms = 0;
    return tree_number(line, "timestamp_ms") + ms;
}

/* `header` may be NULL. */
static void replace_with_time(json_t *header, int64_t at_ms)
{
    if (header == NULL) return;
    json_object_clear(header);
    json_object_set_new(header, "key", json_string(HEADER_DELIVER_AT));
    json_object_set_new(header, "value", json_sprintf("%lld", (long long)at_ms));
}

void staged_tail_note(json_t *outcomes, const json_t *line)
{
    char id[STAGED_ID_SIZE];
    if (named_id(line, id) == NULL) {
        bool is_half = find_header(line, HEADER_HALF) != NULL;
        json_object_set_new(outcomes, id_of(line, id), is_half ? json_null() : json_true());
        return;
    }
    const json_t *outcome = json_object_get(outcomes, id);
    bool is_cancel = find_header(line, HEADER_CANCEL) != NULL;
    if (json_is_null(outcome) || (is_cancel && json_is_true(outcome)))
        json_object_set_new(outcomes, id, is_cancel ? json_false() : json_integer(due_ms(line)));
}

bool staged_tail_rewrite(const json_t *outcomes, json_t *line)
{
    char id[STAGED_ID_SIZE];
    replace_with_time(find_header(line, HEADER_DELAY_MS), due_ms(line));
    if (named_id(line, id) != NULL) return json_object_get(outcomes, id) == NULL;
    const json_t *outcome = json_object_get(outcomes, id_of(line, id));
    if (json_is_integer(outcome))
        replace_with_time(find_header(line, HEADER_HALF), json_integer_value(outcome));
    return !json_is_false(outcome);
}
