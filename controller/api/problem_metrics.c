/* Evaluating every partition of a large cluster at once would stall the event loop:
 *
 * 1. A scrape evaluates the first page, which has the nodes and, in most clusters, all partitions.
 * 2. If there are more pages, it starts a sweep over them, one page at a time.
 * 3. Later scrapes add the counts of the last complete sweep.
 *
 * Until a sweep is complete, or if a page cannot be evaluated, zeros are absent instead of guessed. */
#include "controller/api/problem_metrics.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/metrics.h"
#include "common/health/problems.h"
#include "controller/api/history_collector.h"
#include "controller/api/status.h"
#include "controller/notify/alerter.h"

enum { PAGE_PARTITIONS = 4000, PAGE_PAUSE_MS = 100 };

struct problem_counts {
    size_t of[PROBLEM_CODES];
    bool has_all_findings;
};

struct problem_metrics {
    struct controller *controller;
    struct env_timer timer;
    int32_t next_partition; /* of the running sweep; -1 if there is none */
    struct problem_counts sweeping, swept;
    struct problem_counts scraped; /* the first page, for both metrics of one scrape */
    bool has_swept;
};

static void count_list(const struct problem_array *list, struct problem_counts *counts)
{
    for (uint32_t i = 0; i < list->n; i++) {
        enum problem_code code = problem_code_of(list->at[i].code);
        ASSERT(code < PROBLEM_CODES);
        counts->of[code] += 1 + (size_t)list->at[i].omitted;
    }
}

/* Advances *partition to the next page, or to -1. */
static bool count_page(struct controller *c, int32_t *partition, struct problem_counts *counts)
{
    struct arena arena;
    struct cluster_status_response s;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    bool is_known =
        status_page(c, *partition, PAGE_PARTITIONS, &arena, &s) &&
        (*partition > 0 || history_collector_carry(c->history_collector, NULL, &arena, &s));
    if (is_known) {
        count_list(&s.problems, counts);
        count_list(&s.findings, counts);
        counts->has_all_findings = s.brokers_without_findings.n == 0;
    }
    *partition = is_known ? s.next_partition : -1;
    arena_close(&arena);
    return is_known;
}

static void on_page_due(struct env_timer *t)
{
    struct problem_metrics *m = CONTAINER_OF(t, struct problem_metrics, timer);
    if (!count_page(m->controller, &m->next_partition, &m->sweeping)) {
        problem_metrics_reset(m);
    } else if (m->next_partition >= 0) {
        env_timer_start(m->controller->env, t, PAGE_PAUSE_MS, on_page_due);
    } else {
        m->swept = m->sweeping;
        m->has_swept = true;
    }
}

static void start_sweep(struct problem_metrics *m, int32_t first_partition)
{
    if (m->next_partition >= 0) return;
    m->next_partition = first_partition;
    m->sweeping = (struct problem_counts){ 0 };
    env_timer_start(m->controller->env, &m->timer, PAGE_PAUSE_MS, on_page_due);
}

static void emit(struct controller *c, struct metrics_reading *into, enum problem_code code,
                 size_t count)
{
    int32_t level = store_feature_level(metadata_group_store(c->metadata));
    const char *labels[] = { problem_row(code)->code,
                             problem_severity_text(problem_severity_at(code, level)) };
    metrics_emit(into, labels, (double)count);
}

static void read_problems(void *arg, struct metrics_reading *into)
{
    struct problem_metrics *m = arg;
    struct controller *c = m->controller;
    int32_t next = 0;
    m->scraped = (struct problem_counts){ 0 };
    if (c->is_stopping) return;
    if (!count_page(c, &next, &m->scraped)) {
        int32_t leader = controller_leader(c);
        emit(c, into, PROBLEM_CONTROLLERS_UNAVAILABLE, leader < 0 || leader == c->config->node_id);
        return;
    }
    if (next >= 0)
        start_sweep(m, next);
    else
        problem_metrics_reset(m);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        size_t count = m->scraped.of[code] + m->swept.of[code];
        if (problem_row(code)->is_finding) continue;
        if (!problem_row(code)->is_seen_by_client && (count > 0 || next < 0 || m->has_swept))
            emit(c, into, code, count);
    }
}

/* A scrape reads the metrics in the order of their registration, so read_problems has just run. */
static void read_findings(void *arg, struct metrics_reading *into)
{
    const struct problem_counts *counts = &((const struct problem_metrics *)arg)->scraped;
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
        if (problem_row(code)->is_finding && (counts->of[code] > 0 || counts->has_all_findings))
            metrics_emit(into, &problem_row(code)->code, (double)counts->of[code]);
}

static void read_alerts(void *arg, struct metrics_reading *into)
{
    const struct alerts *alerts = alerter_alerts(((struct controller *)arg)->alerter);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        const char *labels[] = { problem_row(code)->code,
                                 problem_urgency_text(problem_alerting_of(code).urgency) };
        if (alerts->of[code].state == ALERT_OPEN) metrics_emit(into, labels, 1);
    }
}

struct problem_metrics *problem_metrics_new(struct controller *c)
{
    static const char *const alert_labels[] = { "code", "urgency" };
    static const char *const labels[] = { "code", "severity" };
    struct problem_metrics *m = malloc(sizeof *m);
    ASSERT(m != NULL);
    *m = (struct problem_metrics){ .controller = c, .next_partition = -1 };
    metrics_read(c->node.metrics, METRIC_GAUGE, "cluster_problems",
                 "Problems with this code in flotilla cluster status. A follower has only "
                 "controllers_unavailable, which is 1 while it knows no leader.",
                 labels, 2, read_problems, m);
    metrics_read(c->node.metrics, METRIC_GAUGE, "cluster_findings",
                 "Findings about applications with this code in flotilla cluster status. Only the "
                 "leader has it, and it omits zeros while a broker has not reported.",
                 labels, 1, read_findings, m);
    metrics_read(c->node.metrics, METRIC_GAUGE, "cluster_alerts",
                 "1 for each open alert, with the urgency page or ticket. Only the leader has it.",
                 alert_labels, 2, read_alerts, c);
    return m;
}

void problem_metrics_reset(struct problem_metrics *m)
{
    env_timer_stop(m->controller->env, &m->timer);
    m->next_partition = -1;
    m->swept = (struct problem_counts){ 0 };
    m->has_swept = false;
}

void problem_metrics_free(struct problem_metrics *m)
{
    free(m);
}
