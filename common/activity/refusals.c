#include "common/activity/refusals.h"

#include <stdio.h>

#include "common/base/java_hash.h"
#include "common/base/order.h"
#include "common/config/internal_topic.h"

enum {
    ONGOING_COUNT = 3,
    ONGOING_MS = 10000,
    THROTTLE_GAP_MS = 5000, /* the longest pause within a series */
    SILENT_PAUSES = 3,      /* a client has recovered after so many of its longest pauses */
};

void refusals_init(struct refusals *all, const struct authorizer *authorizer)
{
    all->authorizer = authorizer;
    recent_table_init(&all->table, sizeof(struct refusal), REFUSALS_MAX, REFUSALS_KEEP_MS);
}

void refusals_close(struct refusals *all)
{
    recent_table_close(&all->table);
}

struct cause {
    enum refusal_kind kind;
    uint32_t numbers[3];
    struct slice name;
    uint64_t gap_ms;
};

static struct refusal *count(struct refusals *all, const struct authorizer_client *client,
                             struct cause cause, uint64_t now_ms)
{
    enum { IP_POSITION = 1 + sizeof cause.numbers };
    char key[IP_POSITION + sizeof *client->ip + PRINCIPAL_TEXT_SIZE + ACL_NAME_BYTES_MAX + 1];
    key[0] = (char)cause.kind;
    memcpy(key + 1, cause.numbers, sizeof cause.numbers);
    memcpy(key + IP_POSITION, client->ip, sizeof *client->ip);
    char *principal = key + IP_POSITION + sizeof *client->ip;
    char *name = stpcpy(principal, principal_text(client->principal)) + 1;
    slice_to_text(cause.name, name, ACL_NAME_BYTES_MAX + 1);
    struct slice used = slice_of(key, (size_t)(name - key) + strlen(name));
    struct refusal *r = (struct refusal *)recent_table_use(&all->table, used, now_ms).row;
    r->kind = cause.kind;
    r->principal = *client->principal;
    r->ip = *client->ip;
    slice_to_text(client->client_id, r->client_id, sizeof r->client_id);
    slice_to_text(cause.name, r->name, sizeof r->name);
    if (now_ms >= r->series.until_ms) r->series = (struct refusal_series){ .first_ms = now_ms };
    if (r->series.count > 0)
        r->series.longest_pause_ms =
            max_u64(r->series.longest_pause_ms, now_ms - r->series.last_ms);
    r->series.last_ms = now_ms;
    r->series.until_ms = now_ms + cause.gap_ms;
    r->series.count++;
    r->count++;
    return r;
}

/* The CLI tries Describe on the cluster and on __consumer_offsets, and can do without both. An open
 * page of the console repeats its requests. Neither is an application in trouble. */
static bool is_probe(const struct authorizer_client *client, const struct authorizer_action *action)
{
    bool is_optional = action->resource_type == ACL_RESOURCE_CLUSTER ||
                       slice_equal_text(action->resource_name, CONSUMER_OFFSETS_TOPIC);
    return slice_equal_text(client->client_id, "flotilla-console") ||
           (slice_equal_text(client->client_id, "flotilla") && is_optional &&
            action->operation == ACL_OP_DESCRIBE);
}

void refusals_add_denial(struct refusals *all, const struct authorizer_client *client,
                         const struct authorizer_action *action, uint64_t now_ms)
{
    if (is_probe(client, action)) return;
    struct cause cause = { REFUSAL_DENIED,
                           { (uint8_t)action->resource_type, (uint8_t)action->operation,
                             action->is_name_from_client },
                           action->is_any_resource ? SLICE_NULL : action->resource_name,
                           ACTIVITY_RESTART_GAP_MS };
    struct refusal *r = count(all, client, cause, now_ms);
    /* A client that asks for the group "*" must not get the operator to grant it every group. */
    r->is_exact = cause.name.n > 0 && slice_equal_text(cause.name, r->name) &&
                  strcmp(r->name, ACL_WILDCARD) != 0;
    r->denial.action = *action;
    r->denial.action.resource_name = slice_of_text(r->name);
    r->denial.origin = client->origin;
    r->denial.is_locked_out = client->is_locked_out;
}

void refusals_add_login(struct refusals *all, const struct authorizer_client *client,
                        const char *mechanism, const char *reason, uint64_t now_ms)
{
    struct cause cause = { REFUSAL_LOGIN_FAILED, .name = slice_of_text(mechanism),
                           ACTIVITY_RESTART_GAP_MS };
    struct refusal *r = count(all, client, cause, now_ms);
    slice_to_text(slice_of_text(reason), r->login_reason, sizeof r->login_reason);
}

void refusals_add_throttle(struct refusals *all, const struct authorizer_client *client,
                           const struct quota_usage *usage, uint64_t delay_ms, uint64_t now_ms)
{
    struct cause cause = {
        REFUSAL_THROTTLED, { (uint8_t)usage->kind }, usage->client_id, delay_ms + THROTTLE_GAP_MS
    };
    struct refusal *r = count(all, client, cause, now_ms);
    r->quota.kind = usage->kind;
    r->quota.limit = (struct quota){
        .value = usage->kind == QUOTA_REQUEST_PERCENTAGE ? usage->rate / 1e4 : usage->rate,
        .is_per_user = !slice_is_null(usage->user),
        .is_per_client_id = !slice_is_null(usage->client_id),
    };
    r->is_exact = !r->quota.limit.is_per_client_id ||
                  (usage->client_id.n > 0 && slice_equal_text(usage->client_id, r->client_id));
}

void refusals_add_rejection(struct refusals *all, const struct authorizer_client *client,
                            const struct client_error *e, uint64_t now_ms)
{
    enum acl_resource_type type = e->group.n > 0 ? ACL_RESOURCE_GROUP : ACL_RESOURCE_TOPIC;
    struct cause cause = { REFUSAL_REJECTED,
                           { java_hash(slice_of_text(e->cause)) + type, java_hash(e->subject) },
                           e->group.n > 0 ? e->group : e->topic,
                           ACTIVITY_RESTART_GAP_MS };
    struct refusal *r = count(all, client, cause, now_ms);
    r->rejection.resource_type = type;
    slice_to_text(slice_of_text(e->cause), r->rejection.cause, sizeof r->rejection.cause);
    r->rejection.advice = e->advice;
    r->rejection.precedes_login = e->precedes_login;
    r->rejection.is_of_queue = e->is_of_queue;
    r->rejection.is_handshake = e->is_handshake;
    /* Other messages may name a second resource, which the reader may not be allowed to describe. */
    bool shows_message = e->precedes_login || (e->group.n == 0 && e->topic.n > 0);
    slice_to_text(shows_message ? e->message : SLICE_NULL, r->rejection.reason,
                  sizeof r->rejection.reason);
    if (r->rejection.reason[0] == '\0' && !e->is_rejection)
        snprintf(r->rejection.reason, sizeof r->rejection.reason,
                 "its %s requests have had this error for minutes", e->request);
}

struct authorizer_decision refusal_review(const struct refusals *all, const struct refusal *r)
{
    ASSERT(r->kind == REFUSAL_DENIED);
    struct authorizer_client client = { .principal = &r->principal,
                                        .ip = &r->ip,
                                        .origin = r->denial.origin,
                                        .is_locked_out = r->denial.is_locked_out };
    return authorizer_decide(all->authorizer, &client, &r->denial.action);
}

static bool has_fallen_silent(const struct refusal_series *s, uint64_t now_ms)
{
    return now_ms - s->last_ms >=
           max_u64(ACTIVITY_ERROR_GAP_MS, SILENT_PAUSES * s->longest_pause_ms);
}

/* Such as the fencing that two deployments cause. */
static bool is_two_bursts(const struct refusal_series *s)
{
    return s->longest_pause_ms > ACTIVITY_ERROR_GAP_MS &&
           s->last_ms - s->first_ms < s->longest_pause_ms + ACTIVITY_ERROR_GAP_MS;
}

bool refusal_is_ongoing(const struct refusals *all, const struct refusal *r, uint64_t now_ms)
{
    const struct refusal_series *s = &r->series;
    if (now_ms >= s->until_ms) return false;
    /* One large request can mute its connection for a long time. */
    if (r->kind == REFUSAL_THROTTLED) return now_ms >= s->first_ms + ONGOING_MS + THROTTLE_GAP_MS;
    if (s->count < ONGOING_COUNT || r->row.used_ms < s->first_ms + ONGOING_MS) return false;
    /* The ACLs show when a denial is repaired. For the rest, only the client's silence does. */
    if (r->kind != REFUSAL_DENIED && (has_fallen_silent(s, now_ms) || is_two_bursts(s)))
        return false;
    return r->kind != REFUSAL_DENIED || refusal_review(all, r).verdict == AUTHORIZER_DENIED;
}
