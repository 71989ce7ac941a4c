#include "controller/cli/client/await.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/health/problems.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/views/leadership_view.h"
#include "controller/cli/views/operation_view.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"

enum { PAUSE_MS = 300 };
/* The time that a return of leadership may take once it is due. */
enum { LEADER_RETURN_MS = 2000 };

/* ---- what is missing ---- */

static bool is_meant(const struct await *a, const struct cluster_status_partition *p)
{
    if (a->topic != NULL && !slice_equal_text(p->topic, a->topic)) return false;
    if (a->partition >= 0 && p->partition != a->partition) return false;
    if (a->broker < 0) return true;
    for (uint32_t i = 0; i < p->replicas.n; i++)
        if (p->replicas.at[i].broker_id == a->broker) return true;
    return false;
}

/* "3 of 6 partitions healthy; orders-2: broker 3 is not connected" */
static void say_missing(const struct cluster_status_partition *p, size_t settled, size_t all,
                        char line[AWAIT_LINE_SIZE])
{
    bool is_blocked = p->blocked_by.n > 0, has_next = !is_blocked && p->next_action.n > 0;
    struct slice why = is_blocked ? p->blocked_by : has_next ? p->next_action : p->actual;
    snprintf(line, AWAIT_LINE_SIZE, "%zu of %zu partitions healthy; %.*s-%d: %s%.*s", settled, all,
             (int)p->topic.n, (const char *)p->topic.at, p->partition, has_next ? "next: " : "",
             (int)why.n, (const char *)why.at);
}

/* "5 of 6 partitions healthy; 1 partition moving, 1.5 GiB left, about 3 min" */
static void say_moving(const struct cluster_status_response *s,
                       const struct cluster_status_partition *p, size_t settled, size_t all,
                       char line[AWAIT_LINE_SIZE])
{
    const struct cluster_status_operation *o = operation_find(s, p->move->operation_id);
    char progress[OPERATION_LINE_SIZE];
    if (o != NULL && o->bytes_left > 0)
        snprintf(line, AWAIT_LINE_SIZE, "%zu of %zu partitions healthy; %s", settled, all,
                 operation_progress_line(o, progress));
}

static bool say_problem(const struct problem *p, char line[AWAIT_LINE_SIZE])
{
    if (p != NULL) slice_to_text(p->message, line, AWAIT_LINE_SIZE);
    return p != NULL;
}

static bool has_broker(const struct cluster_status_response *s, char line[AWAIT_LINE_SIZE])
{
    for (uint32_t i = 0; i < s->brokers.n; i++)
        if (slice_equal_text(s->brokers.at[i].state, "active")) return true;
    if (!say_problem(problems_worst(&s->problems), line))
        snprintf(line, AWAIT_LINE_SIZE, "no broker is active yet");
    return false;
}

static bool partitions_are_settled(const struct await *a, const struct cluster_status_response *s,
                                   char line[AWAIT_LINE_SIZE])
{
    const struct cluster_status_partition *missing = NULL;
    size_t all = 0, settled = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (!is_meant(a, p)) continue;
        bool is_settled = p->verdict == CLUSTER_STATUS_VERDICT_SETTLED && !p->is_deleting;
        all++;
        settled += is_settled;
        /* What is blocked is worth more words than what is on its way. */
        if (!is_settled && (missing == NULL || (p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED &&
                                                missing->verdict != p->verdict)))
            missing = p;
    }
    if (missing != NULL) say_missing(missing, settled, all, line);
    if (missing != NULL && missing->move != NULL && missing->move->bytes_left > 0 &&
        missing->blocked_by.n == 0)
        say_moving(s, missing, settled, all, line);
    if (all == 0 && a->topic != NULL)
        snprintf(line, AWAIT_LINE_SIZE, "topic %s does not exist yet", a->topic);
    if (a->needs_broker && !has_broker(s, line)) return false;
    return missing == NULL && (all > 0 || a->topic == NULL);
}

/* A topic can be created again, for example by a producer, only once the deleted one is gone. */
static bool is_created_again(const struct await *a, const struct cluster_status_response *s)
{
    bool is_found = false;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        if (uuid_equal(s->partitions.at[i].topic_id, a->deleted_id)) return false;
        is_found |= is_meant(a, &s->partitions.at[i]) && !s->partitions.at[i].is_deleting;
    }
    return is_found && !uuid_is_zero(a->deleted_id);
}

static bool topic_is_gone(const struct await *a, const struct cluster_status_response *s,
                          char line[AWAIT_LINE_SIZE])
{
    size_t left = 0;
    const struct cluster_status_partition *last = NULL;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        if (!is_meant(a, &s->partitions.at[i])) continue;
        last = &s->partitions.at[i];
        left++;
    }
    if (last != NULL)
        snprintf(line, AWAIT_LINE_SIZE, "%zu partition%s left; %s-%d: %.*s", left,
                 left == 1 ? "" : "s", a->topic, last->partition,
                 (int)(last->blocked_by.n > 0 ? last->blocked_by.n : last->actual.n),
                 (const char *)(last->blocked_by.n > 0 ? last->blocked_by.at : last->actual.at));
    return left == 0;
}

/* Its node id may stand twice for a while: the lost one goes, the new one comes. */
static bool controller_votes(const struct await *a, const struct cluster_status_response *s,
                             char line[AWAIT_LINE_SIZE])
{
    size_t members = 0, well = 0;
    for (uint32_t i = 0; i < s->controllers.n; i++) {
        const struct cluster_status_controller *c = &s->controllers.at[i];
        if (c->node_id != a->controller) continue;
        bool is_well = c->role == GROUP_ROLE_VOTER && c->is_connected && c->problem.n == 0;
        members++;
        well += is_well;
        if (!is_well)
            snprintf(line, AWAIT_LINE_SIZE, "controller %d: %s, %s%s%.*s", c->node_id,
                     group_role_text(c->role), c->is_connected ? "connected" : "not connected",
                     c->problem.n > 0 ? ", " : "", (int)c->problem.n, (const char *)c->problem.at);
    }
    if (members == 0)
        snprintf(line, AWAIT_LINE_SIZE, "controller %d is not a member yet", a->controller);
    return members > 0 && well == members;
}

static bool await_is_met(const struct await *a, const struct cluster_status_response *s,
                         char line[AWAIT_LINE_SIZE])
{
    line[0] = '\0';
    if (a->controller >= 0) return controller_votes(a, s, line);
    if (a->until_gone) return is_created_again(a, s) || topic_is_gone(a, s, line);
    if (!partitions_are_settled(a, s, line)) return false;
    return !a->prefers_health || !say_problem(problems_worst(&s->problems), line);
}

/* ---- asking until it is so ---- */

/* A broker forgets a deleted topic at once, so a trial creation must show that its name is free. */
static enum status look_at_name(struct cli *cli, const char *name, uint64_t timeout_ms,
                                struct arena *arena, bool *is_free, struct err *err)
{
    struct create_topics_topic topic = { .name = slice_of_text(name),
                                         .num_partitions = 1,
                                         .replication_factor = -1 };
    struct create_topics_request q = { .topics = { .at = &topic, .n = 1 },
                                       .timeout_ms = (int32_t)timeout_ms,
                                       .validate_only = true };
    struct create_topics_response r;
    enum status s = admin_create_topics(cli_controllers(cli), &q, timeout_ms, arena, &r, err);
    if (s != STATUS_OK || r.topics.n != 1) return s;
    *is_free = r.topics.at[0].error_code != KAFKA_TOPIC_ALREADY_EXISTS &&
               !failure_is_passing(r.topics.at[0].error_code);
    return r.topics.at[0].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED ? STATUS_DENIED : s;
}

/* For a user without Describe on the cluster. The change itself has succeeded, so the command does
 * not fail if the user may not watch the topic either. */
static enum status look_as_client(struct cli *cli, const struct await *a, uint64_t timeout_ms,
                                  bool *is_met, char line[AWAIT_LINE_SIZE], struct err *err)
{
    struct arena arena;
    struct cluster_status_response s;
    enum status status;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    if (a->until_gone) {
        snprintf(line, AWAIT_LINE_SIZE, "topic %s is still being deleted", a->topic);
        status = look_at_name(cli, a->topic, timeout_ms, &arena, is_met, err);
        if (status == STATUS_OK && !*is_met &&
            topic_status_of_broker(cli, a->topic, timeout_ms, &arena, &s, err) == STATUS_OK)
            *is_met = is_created_again(a, &s);
    } else {
        status = topic_status_of_broker(cli, a->topic, timeout_ms, &arena, &s, err);
        *is_met = status == STATUS_OK && partitions_are_settled(a, &s, line);
        if (*is_met && s.partitions.n < a->partitions_min) {
            snprintf(line, AWAIT_LINE_SIZE, "the brokers do not list the new partitions yet");
            *is_met = false;
        }
    }
    arena_close(&arena);
    if (status != STATUS_DENIED) return status;
    cli_warn(cli, "not waiting, because that needs %s on topic %s",
             a->until_gone ? "Create" : "Describe", a->topic);
    *is_met = true;
    return STATUS_OK;
}

static enum status look(struct cli *cli, struct awaited *all, size_t n, uint64_t timeout_ms,
                        struct err *err)
{
    struct arena arena;
    struct cluster_status_response s;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    struct string_array names = { .at = arena_array(&arena, n, sizeof *names.at) };
    ASSERT(names.at != NULL);
    for (const struct awaited *w = all; w < all + n; w++)
        if (!w->is_met && w->goal.topic != NULL) names.at[names.n++] = slice_of_text(w->goal.topic);
    enum status status = admin_cluster_status(cli_controllers(cli), names.n > 0 ? &names : NULL,
                                              timeout_ms, &arena, &s, err);
    if (status == STATUS_OK && s.error_code != 0 &&
        status_of_code(s.error_code) != STATUS_NOT_FOUND) {
        err_set(err, "%.*s", (int)s.error_message.n, (const char *)s.error_message.at);
        status = status_of_code(s.error_code);
    }
    for (struct awaited *w = all; status == STATUS_OK && w < all + n; w++) {
        if (w->is_met) continue;
        w->is_met = await_is_met(&w->goal, &s, w->missing);
        if (w->is_met && w->goal.awaits_leader_returns && timeout_ms > LEADER_RETURN_MS)
            w->is_met = !leadership_view_returns_within(&s, timeout_ms - LEADER_RETURN_MS,
                                                        w->missing, AWAIT_LINE_SIZE);
    }
    arena_close(&arena);
    return status;
}

static const struct awaited *first_unmet(const struct awaited *all, size_t n)
{
    for (const struct awaited *w = all; w < all + n; w++)
        if (!w->is_met) return w;
    return NULL;
}

static bool is_met_without_preferences(struct cli *cli, const struct await *a)
{
    struct awaited required = { .goal = *a };
    struct err err = { { 0 } };
    required.goal.prefers_health = required.goal.awaits_leader_returns = false;
    (void)look(cli, &required, 1, cli->timeout_ms, &err);
    return required.is_met;
}

int await_all(struct cli *cli, struct awaited *all, size_t n, uint64_t until)
{
    char said[AWAIT_LINE_SIZE] = "";
    const struct awaited *unmet = first_unmet(all, n);
    if (unmet == NULL) return CLI_DONE;
    bool is_client = unmet->goal.topic != NULL && topic_status_is_restricted(cli);
    for (uint64_t now; (now = loop_now_ms(&cli->loop)) < until; loop_pause(&cli->loop, PAUSE_MS)) {
        struct err err = { { 0 } };
        enum status status = is_client ? STATUS_DENIED : look(cli, all, n, until - now, &err);
        is_client = status == STATUS_DENIED && unmet->goal.topic != NULL;
        if (is_client) status = STATUS_OK;
        for (struct awaited *w = all; is_client && status == STATUS_OK && w < all + n; w++)
            if (!w->is_met)
                status = look_as_client(cli, &w->goal, until - now, &w->is_met, w->missing, &err);
        if (status != STATUS_OK) return cli_fail_unanswered(cli, status, &err);
        if ((unmet = first_unmet(all, n)) == NULL) break;
        if (strcmp(unmet->missing, said) != 0) cli_progress(cli, unmet->missing);
        memcpy(said, unmet->missing, sizeof said);
    }
    int failed = CLI_DONE;
    for (struct awaited *w = all; w < all + n; w++) {
        if (!w->is_met && w->goal.prefers_health)
            w->is_met = is_met_without_preferences(cli, &w->goal);
        if (!w->is_met)
            failed = cli_fail(cli, CLI_TIMED_OUT,
                              "stopped waiting after %g s, which cancels nothing: %s",
                              (double)cli->timeout_ms / 1000, w->missing);
    }
    cli_progress(cli, NULL);
    return failed;
}

int await_cluster(struct cli *cli, const struct await *a)
{
    return await_cluster_until(cli, a, loop_now_ms(&cli->loop) + cli->timeout_ms);
}

int await_cluster_until(struct cli *cli, const struct await *a, uint64_t until)
{
    return await_all(cli, &(struct awaited){ .goal = *a }, 1, until);
}
