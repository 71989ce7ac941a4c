/* A high rate alone is what a broker is for. A client floods only if its load is also useless, or
 * if other clients suffer meanwhile. */
#include <inttypes.h>

#include "common/activity/client_findings.h"

enum {
    POLLS_PER_SECOND = 500,
    CONNECTS_PER_SECOND = 50,
    LOOP_COUNT = 10,
    LOOP_BYTES_PER_SECOND = 1 << 20,
    DOMINANT_BYTES_PER_SECOND = 5 << 20,
    DOMINANT_PERCENT = 75,
    SLOW_WRITES_PERCENT = 25,
    SLOW_WRITES_PER_WINDOW = 5,
};

struct search {
    const struct activity *activity;
    int32_t broker_id;
    uint64_t now_ms;
    struct problems *ps;
};

struct flood {
    const struct activity_client *client;
    const char *topic; /* that `what` names; may be NULL */
    const char *what, *advice;
    enum quota_kind quota;
    double limit;
};

static double rate(const struct search *s, const struct rate_meter *m)
{
    return rate_meter_per_second(m, s->now_ms);
}

static void suggest_quota(struct problems *ps, const struct flood *f)
{
    const struct activity_identity *id = &f->client->identity;
    struct remedy_command command = {
        "limit it with a quota", "quota set",
        .operands = { problems_text(ps, "%s=%.0f", quota_kind_name(f->quota), f->limit) }
    };
    char address[IP_TEXT_SIZE];
    size_t id_bytes = strlen(id->client_id);
    bool is_user = strncmp(id->principal, "User:", strlen("User:")) == 0;
    if (f->quota == QUOTA_CONNECTION_CREATION_RATE) {
        command.options[0] = "--ip";
        command.options[1] = problems_text(ps, "%s", ip_text(&id->ip, address));
    } else if (id_bytes > 0 && id_bytes < ACTIVITY_TEXT_MAX) {
        command.options[0] = "--for-user";
        command.options[1] =
            problems_text(ps, "%s", id->principal + (is_user ? strlen("User:") : 0));
        command.options[2] = "--client-id";
        command.options[3] = problems_text(ps, "%s", id->client_id);
    } else {
        return; /* the quota would also limit the user's other clients */
    }
    finding_remedy_for_client(ps, &command);
}

static void add_flood(const struct search *s, struct flood f)
{
    const char *who = finding_client(s->ps, &f.client->identity);
    if (!problems_add(s->ps, FINDING_CLIENT_FLOODING, who, "%s floods broker %d: %s", who,
                      s->broker_id, f.what))
        return;
    finding_set_brief(s->ps, &f.client->identity,
                      problems_text(s->ps, "load on broker %d", s->broker_id), f.what);
    if (f.topic != NULL) problems_set_topic(s->ps, problems_text(s->ps, "%s", f.topic));
    suggest_quota(s->ps, &f);
    remedy_act(s->ps, REMEDY_REPAIR, REMEDY_NO_NODE, "%s", f.advice);
}

static void find_loop(const struct search *s, const struct activity_use *use)
{
    const struct activity_sample *sample = &use->sample;
    if (sample->count < LOOP_COUNT || sample->last_ms - sample->first_ms < RATE_WINDOW_MS ||
        s->now_ms - sample->last_ms > ACTIVITY_REPEAT_GAP_MS)
        return;
    double read = rate(s, &use->bytes[ACTIVITY_READ]);
    struct flood f = { .client = recent_ref_get(use->client),
                       .topic = s->activity->topic_name(s->activity->owner, use->topic_id),
                       .advice = "make the application continue from its last offset",
                       .quota = QUOTA_CONSUMER_BYTE_RATE,
                       .limit = LOOP_BYTES_PER_SECOND / 2.0 };
    if (read < LOOP_BYTES_PER_SECOND || f.client == NULL || f.topic == NULL) return;
    f.what = problems_text(s->ps,
                           "it reads topic %s in a loop at %s, and has fetched offset %" PRId64
                           " of partition %d %" PRIu64 " times",
                           f.topic, finding_byte_rate(s->ps, read), sample->offset,
                           sample->partition, sample->count);
    add_flood(s, f);
}

static const char *busiest_topic(const struct search *s, const struct activity_client *c,
                                 enum activity_direction d)
{
    const struct activity *a = s->activity;
    const struct activity_use *use = NULL, *best = NULL;
    while ((use = recent_table_older(&a->uses, use, s->now_ms, ACTIVITY_RATES_MS)) != NULL)
        if (recent_ref_get(use->client) == c &&
            (best == NULL || rate(s, &use->bytes[d]) > rate(s, &best->bytes[d])))
            best = use;
    return best != NULL ? a->topic_name(a->owner, best->topic_id) : NULL;
}

static void find_dominance(const struct search *s, const struct activity_client *c,
                           enum activity_direction d)
{
    const struct activity_load *all = &s->activity->load;
    if (rate_meter_sustained(&c->load.bytes[d], s->now_ms) < DOMINANT_BYTES_PER_SECOND) return;
    /* A reader that only keeps up with a flooding writer is not the cause. */
    double own = rate(s, &c->load.bytes[d]);
    double total =
        d == ACTIVITY_WRITE ? rate(s, &all->bytes[d]) : activity_byte_rate(all->bytes, s->now_ms);
    double writes = rate(s, &all->writes) - rate(s, &c->load.writes);
    double slow = rate(s, &all->slow_writes) - rate(s, &c->load.slow_writes);
    bool do_others_suffer = slow * RATE_WINDOW_MS / 1000 >= SLOW_WRITES_PER_WINDOW &&
                            100 * slow >= SLOW_WRITES_PERCENT * writes;
    if (100 * own < DOMINANT_PERCENT * total || !do_others_suffer) return;
    struct flood f = {
        .client = c,
        .topic = busiest_topic(s, c, d),
        .advice = "add brokers or faster disks if this load is intended",
        .quota = d == ACTIVITY_WRITE ? QUOTA_PRODUCER_BYTE_RATE : QUOTA_CONSUMER_BYTE_RATE,
        .limit = own / 2,
    };
    if (f.topic == NULL) return;
    f.what = problems_text(
        s->ps,
        "it %s %s, mainly of topic %s, while %.0f%% of other clients' writes take over %d ms",
        d == ACTIVITY_WRITE ? "writes" : "reads", finding_byte_rate(s->ps, own), f.topic,
        100 * slow / writes, ACTIVITY_SLOW_WRITE_MS);
    add_flood(s, f);
}

static void find_useless_requests(const struct search *s, const struct activity_client *c)
{
    struct flood f = { .client = c };
    if (rate_meter_sustained(&c->connects, s->now_ms) >= CONNECTS_PER_SECOND) {
        f.what = problems_text(s->ps, "it opens %.0f connections a second", rate(s, &c->connects));
        f.advice = "make the application reuse its producer or consumer";
        f.quota = QUOTA_CONNECTION_CREATION_RATE;
        f.limit = CONNECTS_PER_SECOND / 2.0;
        /* A large deployment opens as many, but keeps them. */
        if (c->connections < c->connects.total / 2) add_flood(s, f);
    } else if (rate_meter_sustained(&c->polls, s->now_ms) >= POLLS_PER_SECOND) {
        f.what =
            problems_text(s->ps, "it sends %.0f requests a second that move no records, such as %s",
                          rate(s, &c->polls), c->poll_api);
        f.advice = "make the application pause between queries, and let its fetches wait";
        f.quota = QUOTA_REQUEST_PERCENTAGE;
        f.limit = 1;
        add_flood(s, f);
    }
}

void floods_add_findings(const struct activity *a, int32_t broker_id, uint64_t now_ms,
                         struct problems *ps)
{
    const struct search s = { a, broker_id, now_ms, ps };
    const struct activity_use *use = NULL;
    const struct activity_client *c = NULL;
    while ((use = recent_table_older(&a->uses, use, now_ms, ACTIVITY_RATES_MS)) != NULL)
        find_loop(&s, use);
    while ((c = recent_table_older(&a->clients, c, now_ms, ACTIVITY_RATES_MS)) != NULL) {
        find_dominance(&s, c, ACTIVITY_WRITE);
        find_dominance(&s, c, ACTIVITY_READ);
        find_useless_requests(&s, c);
    }
}
