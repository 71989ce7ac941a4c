#include "common/remote/remote_key.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MARKER_NAME "start-"
#define GAP_NAME "gap-"
#define PROBE_NAME "probe"

struct remote_key_text remote_key_prefix(struct remote_partition p)
{
    struct remote_key_text out;
    char topic_id[UUID_TEXT_SIZE];
    uuid_to_text(p.topic_id, topic_id);
    snprintf(out.text, sizeof out.text, "%s/%" PRId32 "/", topic_id, p.partition);
    return out;
}

struct remote_key_text remote_key_text(struct remote_partition p, const struct remote_key *key)
{
    struct remote_key_text out = remote_key_prefix(p);
    char *at = out.text + strlen(out.text);
    size_t room = sizeof out.text - strlen(out.text);
    const struct remote_object *o = &key->object;
    const struct remote_marker *m = &key->marker;
    switch (key->kind) {
    case REMOTE_KEY_OBJECT:
        snprintf(at, room,
                 "%016" PRIu64 "/%020" PRIu64 "-%020" PRIu64 "-%" PRIu32 "-%" PRId64 "-%016" PRIx64,
                 o->generation, o->first_offset, o->end_offset, o->term, o->max_timestamp_ms,
                 o->nonce);
        if (o->arrived_ms != 0)
            snprintf(at + strlen(at), room - strlen(at), "-%" PRId64, o->arrived_ms);
        break;
    case REMOTE_KEY_MARKER:
        snprintf(at, room, "%016" PRIu64 "/" MARKER_NAME "%020" PRIu64 "-%020" PRIu64,
                 m->generation, m->log_start_offset, m->first_offset);
        break;
    case REMOTE_KEY_PROBE: snprintf(at, room, PROBE_NAME); break;
    case REMOTE_KEY_GAP: snprintf(at, room, GAP_NAME "%020" PRIu64, key->gap_end_offset); break;
    }
    return out;
}

struct remote_key_text remote_object_key(struct remote_partition p, const struct remote_object *o)
{
    return remote_key_text(p, &(struct remote_key){ .kind = REMOTE_KEY_OBJECT, .object = *o });
}

/* Skips one separator after the number. Nothing is checked here, because the caller writes the key
 * again and compares it. */
static uint64_t take_number(const char **at, int base)
{
    char *end;
    uint64_t number = strtoull(*at, &end, base);
    *at = *end != '\0' ? end + 1 : end;
    return number;
}

static struct remote_key read_name(const char *at)
{
    struct remote_key key = { .kind = REMOTE_KEY_PROBE };
    if (strcmp(at, PROBE_NAME) == 0) return key;
    if (strncmp(at, GAP_NAME, strlen(GAP_NAME)) == 0) {
        at += strlen(GAP_NAME);
        return (struct remote_key){ REMOTE_KEY_GAP, .gap_end_offset = take_number(&at, 10) };
    }
    uint64_t generation = take_number(&at, 10);
    if (strncmp(at, MARKER_NAME, strlen(MARKER_NAME)) == 0) {
        at += strlen(MARKER_NAME);
        key.kind = REMOTE_KEY_MARKER;
        key.marker.generation = generation;
        key.marker.log_start_offset = take_number(&at, 10);
        key.marker.first_offset = take_number(&at, 10);
        return key;
    }
    key.kind = REMOTE_KEY_OBJECT;
    key.object.generation = generation;
    key.object.first_offset = take_number(&at, 10);
    key.object.end_offset = take_number(&at, 10);
    key.object.term = (uint32_t)take_number(&at, 10);
    key.object.max_timestamp_ms = (int64_t)take_number(&at, 10);
    key.object.nonce = take_number(&at, 16);
    key.object.arrived_ms = (int64_t)take_number(&at, 10);
    return key;
}

static bool has_valid_numbers(const struct remote_key *key)
{
    const struct remote_object *o = &key->object;
    const struct remote_marker *m = &key->marker;
    if (key->kind == REMOTE_KEY_MARKER)
        return m->generation != 0 && m->log_start_offset <= INT64_MAX &&
               m->first_offset <= INT64_MAX;
    if (key->kind == REMOTE_KEY_GAP) return key->gap_end_offset <= INT64_MAX;
    return key->kind == REMOTE_KEY_PROBE ||
           (o->generation != 0 && o->first_offset < o->end_offset && o->end_offset <= INT64_MAX &&
            o->max_timestamp_ms >= 0 && o->arrived_ms >= 0);
}

bool remote_key_parse(struct remote_partition p, const char *text, struct remote_key *out)
{
    struct remote_key_text prefix = remote_key_prefix(p);
    if (strncmp(text, prefix.text, strlen(prefix.text)) != 0) return false;
    *out = read_name(text + strlen(prefix.text));
    struct remote_key_text again = remote_key_text(p, out);
    return has_valid_numbers(out) && strcmp(text, again.text) == 0;
}

enum { KEY_NUMBERS = 8 };

struct key_numbers {
    uint64_t at[KEY_NUMBERS];
};

static struct key_numbers numbers_of(const struct remote_key *key)
{
    const struct remote_object *o = &key->object;
    const struct remote_marker *m = &key->marker;
    if (key->kind == REMOTE_KEY_OBJECT)
        return (struct key_numbers){ { key->kind, o->generation, o->first_offset, o->end_offset,
                                       o->term, (uint64_t)o->max_timestamp_ms, o->nonce,
                                       (uint64_t)o->arrived_ms } };
    if (key->kind == REMOTE_KEY_MARKER)
        return (struct key_numbers){ { key->kind, m->generation, m->log_start_offset,
                                       m->first_offset } };
    return (
        struct key_numbers){ { key->kind, key->kind == REMOTE_KEY_GAP ? key->gap_end_offset : 0 } };
}

int remote_key_compare(const struct remote_key *a, const struct remote_key *b)
{
    struct key_numbers left = numbers_of(a), right = numbers_of(b);
    return memcmp(left.at, right.at, sizeof left.at);
}
