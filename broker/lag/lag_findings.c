#include "broker/lag/lag_findings.h"

#include <inttypes.h>

#include "broker/group/core/group_id.h"
#include "common/base/time_text.h"
#include "common/security/acl.h"

struct finding {
    struct problems *ps;
    enum problem_code code;
    const struct lag_group *group;
    const char *id;
    /* Not for findings about rebalances. */
    const struct lag_topic *topic;
    const char *topic_name;
    const struct lag_partition *partition; /* the worst one that has the finding */
    struct wait_facts *wait;
};

static const char *printable(struct problems *ps, struct slice text)
{
    char label[GROUP_ID_LABEL_SIZE];
    group_id_label(text, label);
    return problems_text(ps, "%s", label);
}

static const char *member_text(struct problems *ps, struct member_name name)
{
    return problems_text(ps, "member %s (client %s, host %s)", printable(ps, name.id),
                         printable(ps, name.client_id), printable(ps, member_name_address(name)));
}

/* An id that had to be escaped or cut would name another group in a command. */
static bool may_name_group(const struct finding *f)
{
    return slice_equal_text(f->group->id, f->id);
}

static void remedy_on_group(const struct finding *f, struct remedy_command command)
{
    command.operands[0] = f->id;
    if (may_name_group(f)) remedy_run(f->ps, &command);
}

/* Nothing tells the group of a departed pod from that of a dead consumer, so the operator decides.
 * The prefix ends before the first part of the id that looks generated, as in "gateway-7d9f8". */
static void remedy_prefix(const struct finding *f)
{
    enum { GENERATED_BYTES_MIN = 4 };
    if (f->group->has_members || !may_name_group(f)) return;
    for (const char *part = f->id; (part = strpbrk(part, "-._")) != NULL;) {
        size_t n = strcspn(++part, "-._");
        if (n < GENERATED_BYTES_MIN || strcspn(part, "0123456789") >= n) continue;
        const char *prefix = problems_text(f->ps, "%.*s*", (int)(part - f->id), f->id);
        remedy_run(f->ps, &(struct remedy_command){
                              "if each instance has a group of its own, turn the limit off for all",
                              "group config", .operands = { prefix },
                              .options = { "--lag-limit", "off" } });
        return;
    }
}

static void remedy_cause(const struct finding *f)
{
    static const char *const actions[WAIT_CAUSES] = {
        [WAIT_NO_MEMBER] = "start the group's consumers",
        [WAIT_NO_COMMIT] = "start the group's consumers, or find out why they do not commit",
        [WAIT_UNASSIGNED] = "restart a consumer, so that the group learns of all partitions",
        [WAIT_UNSUBSCRIBED] = "start the consumers that read this topic",
        [WAIT_REBALANCE] = "find the consumer that crashes or delays the rebalance",
        [WAIT_NO_PROGRESS] = "read that consumer's log, and fix or restart it",
        [WAIT_READING] = "add consumers, up to one per partition, or make them faster",
    };
    if (f->wait->cause == WAIT_TRANSACTION)
        remedy_run(f->ps, &(struct remedy_command){
                              "fix that producer, or find its open transaction and abort it",
                              "transaction list", .options = { "--open" } });
    else if (f->wait->cause == WAIT_READING && f->topic->summary.trend == LAG_TREND_SHRINKING)
        remedy_act(f->ps, REMEDY_REPAIR, REMEDY_NO_NODE, "wait, because it is catching up");
    else
        remedy_act(f->ps, REMEDY_REPAIR, REMEDY_NO_NODE, "%s", actions[f->wait->cause]);
}

static const char *detail_text(const struct finding *f)
{
    const struct lag_summary *s = &f->topic->summary;
    struct problems *ps = f->ps;
    const char *text = "";
    if (f->wait->cause == WAIT_TRANSACTION)
        text =
            problems_text(ps,
                          " (producer %" PRId64 "; flotilla transaction list --open has its name)",
                          f->wait->producer_id);
    else if (f->wait->cause == WAIT_NO_PROGRESS && f->partition->owner != NULL)
        text = problems_text(ps, " by %s", member_text(ps, f->partition->owner->name));
    if (f->wait->position != WAIT_POSITION_COMMIT)
        text = problems_text(ps, "%s; without a commit, this counts from its %s", text,
                             f->wait->position == WAIT_POSITION_FETCH ? "latest fetch"
                                                                      : "subscription");
    if (s->loses_records_in_ms < 0) return text;
    return problems_text(ps, "%s; retention may delete unread records %s", text,
                         wait_forecast_text(s->loses_records_in_ms).text);
}

static bool has_commits(const struct lag_group *g)
{
    for (uint32_t i = 0; i < g->topics_n; i++)
        if (g->topics[i].has_commits) return true;
    return false;
}

/* It names no record. A client may commit a record before it has processed it, and a hang in one
 * partition stops all others of that consumer, so the oldest unread record is no evidence. */
static bool add_over_limit(const struct finding *f)
{
    const struct lag_topic *t = f->topic;
    uint32_t n = 0;
    for (uint32_t i = 0; i < t->partitions_n; i++) n += wait_is_over_limit(&t->partitions[i].wait);
    const char *place = n > 1 ? problems_text(f->ps, "%u partitions", n)
                              : problems_text(f->ps, "partition %d", f->partition->index);
    f->wait->records = t->summary.records;
    f->wait->loses_records_in_ms = t->summary.loses_records_in_ms;
    if (!problems_add(f->ps, f->code, f->id,
                      "group %s %s in %s of topic %s, with a lag of %" PRId64
                      ": records have waited %s; %s%s",
                      f->id, f->code == FINDING_GROUP_STUCK ? "is stuck" : "is behind", place,
                      f->topic_name, t->summary.records, wait_measure_text(f->wait).text,
                      wait_cause_text(f->wait).text, detail_text(f)))
        return false;
    remedy_cause(f);
    if (may_name_group(f)) remedy_raise_limit(f->ps, f->id, f->wait->waited_ms, t->limit_max_ms);
    remedy_prefix(f);
    if ((f->group->has_members && !t->is_unsubscribed) || f->wait->cause == WAIT_READING)
        return true;
    if (t->has_commits)
        remedy_on_group(f, (struct remedy_command){
                               "delete its offsets, if it no longer reads this topic",
                               "group delete-offsets", .operands = { [1] = f->topic_name } });
    else if (!has_commits(f->group))
        remedy_on_group(f, (struct remedy_command){ "remove its own limit, if it is no longer used",
                                                    "group config",
                                                    .options = { "--lag-limit", "default" } });
    return true;
}

static bool add_overtaken(const struct finding *f)
{
    int64_t missed = f->wait->missed_records = f->topic->summary.missed_records;
    f->wait->cause_since_ms = -1;
    if (!problems_add(f->ps, f->code, f->id,
                      "group %s has missed %" PRId64
                      " record%s of topic %s, because retention or a trim overtook it",
                      f->id, missed, missed == 1 ? "" : "s", f->topic_name))
        return false;
    remedy_run(f->ps, &(struct remedy_command){ "check that the retention is long enough",
                                                "topic config", .operands = { f->topic_name } });
    if (f->partition->owner == NULL)
        remedy_on_group(f, (struct remedy_command){
                               "delete its offsets, if it no longer reads this topic",
                               "group delete-offsets", .operands = { [1] = f->topic_name } });
    return true;
}

static void date_rebalance(const struct finding *f, int64_t lasted_ms)
{
    f->wait->cause = WAIT_REBALANCE;
    f->wait->waited_ms = lasted_ms;
    f->wait->since_ms = f->group->wall_ms - lasted_ms;
}

static bool add_stalled(const struct finding *f)
{
    const struct lag_rebalances *g = &f->group->rebalances;
    date_rebalance(f, f->group->history.rebalances.waited_ms);
    if (!problems_add(f->ps, f->code, f->id, "a rebalance of group %s has waited %s for %s to %s",
                      f->id, duration_of(f->wait->waited_ms).text,
                      member_text(f->ps, g->awaited->name), g->awaited_action))
        return false;
    remedy_act(f->ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "find out why that consumer does not poll, or restart it");
    return true;
}

static bool add_repeating(const struct finding *f)
{
    const struct lag_repeats *recent = &f->group->history.rebalances.recent;
    const struct rebalance_causes *c = f->group->rebalances.causes;
    date_rebalance(f, f->group->now_ms - recent->first_ms);
    struct member_name name = { slice_of_text(c->member_id), slice_of_text(c->client_id),
                                slice_of_text(c->host) };
    if (!problems_add(
            f->ps, f->code, f->id,
            "group %s has rebalanced %u times in %s, because a member keeps %s; the last was %s",
            f->id, recent->rebalances, duration_of(f->wait->waited_ms).text,
            c->has_left ? "joining and leaving" : "requesting it", member_text(f->ps, name)))
        return false;
    remedy_act(f->ps, REMEDY_REPAIR, REMEDY_NO_NODE, "check whether that consumer %s",
               c->has_left ? "crashes, or exceeds max.poll.interval.ms or its session timeout"
                           : "keeps changing its subscription");
    return true;
}

static bool add_carried(const struct finding *f)
{
    const char *reason =
        f->topic == NULL
            ? "its new coordinator is still watching its rebalances"
            : problems_text(f->ps, "a partition of topic %s could not be measured", f->topic_name);
    if (!problems_add(f->ps, f->code, f->id, "group %s has not been seen to recover; %s", f->id,
                      reason))
        return false;
    remedy_wait(f->ps);
    return true;
}

static const struct {
    enum problem_code code;
    bool is_per_topic;
    bool (*add)(const struct finding *f); /* returns whether it is listed */
} kinds[LAG_FINDINGS] = {
    [LAG_STUCK] = { FINDING_GROUP_STUCK, true, add_over_limit },
    [LAG_BLOCKED] = { FINDING_GROUP_BLOCKED_BY_TRANSACTION, true, add_over_limit },
    [LAG_OVERTAKEN] = { FINDING_GROUP_OVERTAKEN, true, add_overtaken },
    [LAG_FALLING_BEHIND] = { FINDING_GROUP_FALLING_BEHIND, true, add_over_limit },
    [LAG_REBALANCE_STALLED] = { FINDING_GROUP_REBALANCE_STALLED, false, add_stalled },
    [LAG_REBALANCE_REPEATING] = { FINDING_GROUP_REBALANCE_REPEATING, false, add_repeating },
};

enum problem_code lag_findings_code(enum lag_finding finding)
{
    return kinds[finding].code;
}

/* `t` may be NULL. */
static void add_finding(const struct lag_group *g, const struct lag_topic *t, enum lag_finding kind,
                        struct problems *ps)
{
    struct wait_facts wait;
    struct finding f = { ps, kinds[kind].code, g, .topic = t, .wait = &wait };
    wait_facts_init(&wait);
    if (t != NULL) {
        f.partition = t->worst;
        for (uint32_t i = 0; !f.partition->has[kind] && i < t->partitions_n; i++)
            f.partition = &t->partitions[i];
        if (f.partition->has[kind]) wait = f.partition->wait;
        if (kind == LAG_OVERTAKEN) wait.since_ms = f.partition->history.lost_wall_ms;
    }
    if (problems_omit_least_urgent(ps, f.code, t != NULL ? &wait : NULL)) return;
    f.id = printable(ps, g->id);
    if (t != NULL) f.topic_name = problems_text(ps, "%s", t->name);
    bool is_carried = t != NULL ? t->is_carried[kind] : g->is_carried[kind];
    if (!(is_carried ? add_carried(&f) : kinds[kind].add(&f))) return;
    if (!is_carried) problems_set_wait(ps, &wait);
    if (t != NULL) problems_set_topic(ps, f.topic_name);
    /* ACLs match the id, not its printable form. Bytes beyond the longest ACL change no decision. */
    size_t id_bytes = g->id.n > ACL_NAME_BYTES_MAX ? ACL_NAME_BYTES_MAX + 1 : g->id.n;
    struct slice id = arena_slice(ps->arena, slice_of(g->id.at, id_bytes));
    ps->is_incomplete |= slice_is_null(id);
    ps->list->at[ps->list->n - 1].group = id;
}

void lag_findings_add(const struct lag_group *g, struct problems *ps)
{
    for (enum lag_finding kind = 0; kind < LAG_FINDINGS; kind++) {
        if (!g->has[kind]) continue;
        if (!kinds[kind].is_per_topic) add_finding(g, NULL, kind, ps);
        for (uint32_t i = 0; i < g->topics_n; i++)
            if (g->topics[i].has[kind]) add_finding(g, &g->topics[i], kind, ps);
    }
}
