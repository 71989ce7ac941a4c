#include "broker/lag/lag_findings.h"

#include <inttypes.h>
#include <time.h>

#include "broker/group/core/group_id.h"
#include "common/health/duration.h"
#include "common/security/acl.h"

struct finding {
    struct problems *ps;
    enum problem_code code;
    const struct lag_group *group;
    const char *id;
    /* Not for findings about rebalances. */
    const struct lag_topic *topic;
    const char *topic_name;
    const struct lag_partition *partition; /* of those with the finding, the one that lags most */
    uint32_t partitions_n;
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

static const char *place_text(const struct finding *f)
{
    uint32_t others = f->partitions_n - 1;
    return problems_text(f->ps, "offset %" PRId64 " of topic %s, partition %d%s",
                         f->partition->history.next_offset, f->topic_name, f->partition->index,
                         others > 0 ? problems_text(f->ps, " (and in %u more)", others) : "");
}

/* An id that had to be escaped or cut would name another group in a command. */
static void remedy_on_group(const struct finding *f, struct remedy_command command)
{
    command.operands[0] = f->id;
    if (slice_equal_text(f->group->id, f->id)) remedy_run(f->ps, &command);
}

static const char *consumer_text(const struct finding *f)
{
    const struct lag_partition *p = f->partition;
    if (p->owner != NULL) return member_text(f->ps, p->owner->name);
    if (p->history.absent_ms > 0 && p->history.last_owner != NULL)
        return problems_text(f->ps, "%s has left, and",
                             member_text(f->ps, p->history.last_owner->name));
    return p->history.absent_ms > 0 ? "its consumer has left, and" : "a consumer that is no member";
}

static void remedy_show_record(const struct finding *f, const char *description, int64_t offset)
{
    const struct lag_partition *p = f->partition;
    if (offset < p->log->start_offset) offset = p->log->start_offset;
    remedy_run(f->ps,
               &(struct remedy_command){
                   description, "consume", .operands = { f->topic_name },
                   .options = { "--partition", problems_text(f->ps, "%d", p->index), "--from",
                                problems_text(f->ps, "%" PRId64, offset), "--count", "1" } });
}

static bool add_stuck(const struct finding *f)
{
    const struct lag_partition *p = f->partition;
    struct problems *ps = f->ps;
    time_t seconds = (time_t)(p->history.waiting_since_wall_ms / 1000);
    char since[32] = "";
    struct tm utc;
    if (gmtime_r(&seconds, &utc) != NULL) strftime(since, sizeof since, "%Y-%m-%dT%H:%M:%SZ", &utc);
    if (!problems_add(ps, f->code, f->id,
                      "group %s is stuck at %s, with a lag of %" PRId64 ": %s has %s since %s (%s)",
                      f->id, place_text(f), p->records, consumer_text(f),
                      p->committed_offset >= 0 ? "not advanced" : "not made its first commit",
                      since,
                      duration_of(f->group->wall_ms - p->history.waiting_since_wall_ms).text))
        return false;
    remedy_show_record(f, "show the first uncommitted record", p->history.next_offset);
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "read that consumer's log, and fix or restart it");
    return true;
}

static bool add_undecided(const struct finding *f)
{
    const struct lag_partition *p = f->partition;
    const struct lag_partition_history *h = &p->history;
    bool is_located = p->committed_offset >= 0 || h->has_first_offset;
    const char *doubt =
        !is_located
            ? "it may have started at the end"
            : "it still fetches, so it either commits rarely or never, or hangs while its library reads ahead";
    if (!problems_add(f->ps, f->code, f->id,
                      "group %s, topic %s, partition %d: %s has not committed for at least %s; %s",
                      f->id, f->topic_name, p->index, consumer_text(f),
                      duration_of(is_located ? h->waited_ms : h->age_ms).text, doubt))
        return false;
    remedy_show_record(f, "if it should have committed, show the first uncommitted record",
                       is_located ? h->next_offset : 0);
    return true;
}

static bool add_blocked(const struct finding *f)
{
    const struct lag_log *log = f->partition->log;
    if (!problems_add(f->ps, f->code, f->id,
                      "group %s waits at %s, for a transaction that producer %" PRId64
                      " has kept open for %s",
                      f->id, place_text(f), log->producer_id,
                      duration_of(f->partition->history.blocked_ms).text))
        return false;
    remedy_run(f->ps, &(struct remedy_command){
                          "fix that producer, or abort its transaction, which this lists",
                          "transaction list", .options = { "--open" } });
    return true;
}

static bool add_overtaken(const struct finding *f)
{
    int64_t missed = f->topic->summary.missed_records;
    if (!problems_add(f->ps, f->code, f->id,
                      "group %s has missed %" PRId64
                      " record%s of topic %s, which retention or a trim deleted unread",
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

static bool add_falling_behind(const struct finding *f)
{
    const struct lag_summary *s = &f->topic->summary;
    struct problems *ps = f->ps;
    const char *age = s->age_ms < 0 ? "" : problems_text(ps, " (%s)", duration_of(s->age_ms).text);
    const char *loss = s->loses_records_in_ms < 0
                           ? ""
                           : problems_text(ps, "; retention may delete unread records in %s",
                                           duration_of(s->loses_records_in_ms).text);
    if (!problems_add(ps, f->code, f->id,
                      "group %s is falling behind on topic %s: it lags by %" PRId64
                      " records%s, and reads %.1f a second while %.1f arrive%s",
                      f->id, f->topic_name, s->records, age, s->read_per_second,
                      s->written_per_second, loss))
        return false;
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "%s",
               s->read_per_second > 0
                   ? "add consumers, up to one per partition, or make them faster"
                   : "start the group's consumers");
    remedy_on_group(f, (struct remedy_command){ "see which partitions lag",
                                                .name = "group describe" });
    return true;
}

static bool add_stalled(const struct finding *f)
{
    const struct lag_group *g = f->group;
    if (!problems_add(f->ps, f->code, f->id, "a rebalance of group %s has waited %s for %s to %s",
                      f->id, duration_of(g->history.waited_ms).text,
                      member_text(f->ps, g->awaited->name), g->awaited_action))
        return false;
    remedy_act(f->ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "find out why that consumer does not poll, or restart it");
    return true;
}

static bool add_repeating(const struct finding *f)
{
    const struct lag_streak *streak = &f->group->history.streak;
    const struct rebalance_causes *c = f->group->causes;
    struct member_name name = { slice_of_text(c->member_id), slice_of_text(c->client_id),
                                slice_of_text(c->host) };
    if (!problems_add(
            f->ps, f->code, f->id,
            "group %s has rebalanced %u times in %s, because a member keeps %s; the last was %s",
            f->id, streak->rebalances, duration_of(f->group->now_ms - streak->first_ms).text,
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
            : problems_text(f->ps, "a partition of topic %s has no leader that replies",
                            f->topic_name);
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
    [LAG_STUCK] = { FINDING_GROUP_STUCK, true, add_stuck },
    [LAG_UNDECIDED] = { FINDING_GROUP_UNDECIDED, true, add_undecided },
    [LAG_BLOCKED] = { FINDING_GROUP_BLOCKED_BY_TRANSACTION, true, add_blocked },
    [LAG_OVERTAKEN] = { FINDING_GROUP_OVERTAKEN, true, add_overtaken },
    [LAG_FALLING_BEHIND] = { FINDING_GROUP_FALLING_BEHIND, true, add_falling_behind },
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
    struct finding f = { ps, kinds[kind].code, g, .topic = t };
    if (problems_omit(ps, f.code)) return;
    f.id = printable(ps, g->id);
    if (t != NULL) {
        f.topic_name = problems_text(ps, "%s", t->name);
        f.partition = lag_topic_worst(t, kind);
        for (uint32_t i = 0; i < t->partitions_n; i++) f.partitions_n += t->partitions[i].has[kind];
    }
    bool is_carried = t != NULL ? t->is_carried[kind] : g->is_carried[kind];
    if (!(is_carried ? add_carried(&f) : kinds[kind].add(&f))) return;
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
