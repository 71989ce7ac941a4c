#include "broker/staging/staging_headers.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "common/config/staging_topic.h"
#include "common/config/unix_time.h"

#define PREFIX "flotilla-"
/* Every Unix time in milliseconds since 2020 is larger. */
#define DELAY_PLAUSIBLE_MAX_MS (INT64_C(50) * 365 * 24 * 3600 * 1000)

enum header { DELAY_MS, DELIVER_AT, HALF, COMMIT, CANCEL, PRODUCER_HEADERS };

static const char *const producer_headers[] = {
    [DELAY_MS] = HEADER_DELAY_MS, [DELIVER_AT] = HEADER_DELIVER_AT, [HALF] = HEADER_HALF,
    [COMMIT] = HEADER_COMMIT,     [CANCEL] = HEADER_CANCEL,
};

/* An application that stages a delivered record again often copies its headers. */
static bool is_added_by_broker(struct slice key)
{
    return slice_equal_text(key, HEADER_ID) || slice_equal_text(key, HEADER_CHECK_COUNT) ||
           slice_equal_text(key, HEADER_OUTCOME);
}

/* ---- parsing ---- */

/* A header that is present has a value that is not null. */
static const char *collect(const struct record *r, struct slice values[PRODUCER_HEADERS])
{
    struct reader headers = reader_of(r->headers);
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (!slice_has_prefix(h.key, PREFIX) || is_added_by_broker(h.key)) continue;
        size_t i = 0;
        while (i < PRODUCER_HEADERS && !slice_equal_text(h.key, producer_headers[i])) i++;
        if (i == PRODUCER_HEADERS) /* a misspelt header must not cause a delivery at once */
            return "A header begins with " PREFIX " but is none of " HEADER_DELAY_MS
                   ", " HEADER_DELIVER_AT ", " HEADER_HALF ", " HEADER_COMMIT " and " HEADER_CANCEL
                   ".";
        if (!slice_is_null(values[i])) return "A record has the same " PREFIX " header twice.";
        values[i] = slice_is_null(h.value) ? slice_of_text("") : h.value;
    }
    return NULL;
}

static const char *parse_due(struct slice delay, struct slice at, int64_t append_ms,
                             int64_t *due_ms)
{
    int64_t number = 0;
    *due_ms = append_ms;
    if (!slice_is_null(delay) && !slice_is_null(at))
        return "A record has both " HEADER_DELAY_MS " and " HEADER_DELIVER_AT ".";
    if (!slice_is_null(delay)) {
        if (!staging_number_parse(delay, &number) ||
            __builtin_add_overflow(append_ms, number, due_ms))
            return "The value of " HEADER_DELAY_MS " must be milliseconds in decimal digits.";
    } else if (!slice_is_null(at)) {
        if (!staging_number_parse(at, &number))
            return "The value of " HEADER_DELIVER_AT
                   " must be a Unix time in milliseconds (not nanoseconds), in decimal digits.";
        if (number > append_ms) *due_ms = number;
    }
    return NULL;
}

const char *directive_parse(const struct record *r, int64_t append_ms, struct directive *out)
{
    struct slice values[PRODUCER_HEADERS] = { { NULL, 0 } };
    *out = (struct directive){ .kind = DIRECTIVE_DELAY, .offset = (uint64_t)r->offset };
    const char *fault = collect(r, values);
    if (fault == NULL)
        fault = parse_due(values[DELAY_MS], values[DELIVER_AT], append_ms, &out->due_ms);
    if (fault != NULL) return fault;
    bool is_half = !slice_is_null(values[HALF]), is_commit = !slice_is_null(values[COMMIT]);
    bool is_cancel = !slice_is_null(values[CANCEL]);
    bool has_time = !slice_is_null(values[DELAY_MS]) || !slice_is_null(values[DELIVER_AT]);
    if (is_half + is_commit + is_cancel > 1)
        return "A record may have only one of " HEADER_HALF ", " HEADER_COMMIT " and " HEADER_CANCEL
               ".";
    if (has_time && is_half) return "A half message cannot have a delay. Put it on the commit.";
    if (has_time && is_cancel) return "A cancellation cannot have a delay.";
    if (is_half) out->kind = DIRECTIVE_HALF;
    if (is_half && values[HALF].n == 0)
        return "The value of " HEADER_HALF " must name the producer group.";
    if (!is_commit && !is_cancel) return NULL;
    out->kind = is_commit ? DIRECTIVE_COMMIT : DIRECTIVE_CANCEL;
    if (!staged_id_parse(values[is_commit ? COMMIT : CANCEL], &out->partition, &out->offset))
        return "The value of " HEADER_COMMIT " or " HEADER_CANCEL
               " must be a message id: PARTITION-OFFSET.";
    return NULL;
}

bool commit_wants_notice(const struct record *r)
{
    struct reader headers = reader_of(r->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal_text(h.key, HEADER_OUTCOME)) return false;
    return true;
}

/* ---- probable mistakes ---- */

/* Compares only letters and digits, in any case. */
static bool is_spelling_of(struct slice key, const char *name)
{
    for (size_t i = 0; i < key.n; i++) {
        if (!isalnum(key.at[i])) continue;
        if (*name == '-') name++;
        if (tolower(key.at[i]) != *name) return false;
        name++;
    }
    return *name == '\0';
}

/* HTTP gateways and other frameworks change the case and the separators of names, or put X- first. */
static bool is_respelled(struct slice key)
{
    if (slice_has_prefix(key, PREFIX)) return false;
    if (slice_has_prefix_any_case(key, PREFIX))
        return !is_spelling_of(key, HEADER_ID) && !is_spelling_of(key, HEADER_CHECK_COUNT) &&
               !is_spelling_of(key, HEADER_OUTCOME);
    if (slice_has_prefix_any_case(key, "x")) key = slice_of(key.at + 1, key.n - 1);
    for (size_t i = 0; i < PRODUCER_HEADERS; i++)
        if (is_spelling_of(key, producer_headers[i])) return true;
    return false;
}

static const char *deliver_at_mistake(int64_t number)
{
    switch (unix_time_guess(number)) {
    case UNIX_TIME_SMALL:
        if (number == 0) return NULL;
        return "The value of " HEADER_DELIVER_AT " is a time in January 1970. Give a Unix time in "
               "milliseconds, or put a duration into " HEADER_DELAY_MS ".";
    case UNIX_TIME_SECONDS:
        return "The value of " HEADER_DELIVER_AT
               " looks like seconds. It must be a Unix time in milliseconds.";
    case UNIX_TIME_MILLISECONDS: return NULL;
    case UNIX_TIME_FINER:
        return "The value of " HEADER_DELIVER_AT
               " looks like microseconds. It must be a Unix time in milliseconds.";
    }
    return NULL;
}

static const char *header_mistake(struct record_header h)
{
    int64_t number;
    if (is_respelled(h.key))
        return "A header resembles one that begins with " PREFIX ". Write its name in lower case "
               "and with hyphens, as in " HEADER_DELAY_MS ".";
    if (slice_equal_text(h.key, HEADER_DELIVER_AT) && staging_number_parse(h.value, &number))
        return deliver_at_mistake(number);
    if (slice_equal_text(h.key, HEADER_DELAY_MS) && staging_number_parse(h.value, &number) &&
        number > DELAY_PLAUSIBLE_MAX_MS)
        return "The value of " HEADER_DELAY_MS " is over 50 years. Give a duration in "
               "milliseconds, or put a Unix time into " HEADER_DELIVER_AT ".";
    return NULL;
}

const char *directive_find_mistake(const struct record *r)
{
    const char *mistake = NULL;
    struct reader headers = reader_of(r->headers);
    for (struct record_header h; mistake == NULL && record_header_next(&headers, &h);)
        mistake = header_mistake(h);
    return mistake;
}

/* ---- copies ---- */

static void add_text(struct forward_copy *copy, const char *key, const char *value)
{
    forward_copy_add_header(copy, slice_of_text(key), slice_of_text(value));
}

bool staging_compose(struct forward_copy *copy)
{
    if (copy->original == NULL) return false;
    copy->key = copy->original->key;
    copy->value = copy->original->value;
    bool is_delivery = copy->item.kind == COPY_DELIVERY;
    struct reader headers = reader_of(copy->original->headers);
    struct slice committed_id = SLICE_NULL;
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (slice_equal_text(h.key, HEADER_COMMIT)) committed_id = h.value;
        if (!slice_has_prefix(h.key, PREFIX) ||
            (!is_delivery && slice_equal_text(h.key, HEADER_HALF)))
            forward_copy_add_header(copy, h.key, h.value);
    }
    if (!slice_is_null(committed_id)) {
        /* The readers of a check topic expect a value. */
        if (slice_is_null(copy->value)) copy->value = slice_of_text("");
        forward_copy_add_header(copy, slice_of_text(HEADER_ID), committed_id);
        add_text(copy, HEADER_OUTCOME, "canceled");
        return copy->item.kind == COPY_NOTICE;
    }
    char text[STAGED_ID_SIZE];
    add_text(copy, HEADER_ID, staged_id_text(copy->partition, copy->item.offset, text));
    if (is_delivery) return true;
    snprintf(text, sizeof text, "%" PRIu32, copy->item.count);
    add_text(copy, HEADER_CHECK_COUNT, text);
    if (copy->item.kind == COPY_EXPIRY) add_text(copy, HEADER_OUTCOME, "expired");
    return true;
}
