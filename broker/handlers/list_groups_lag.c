#include "broker/handlers/list_groups_lag.h"

#include "broker/context/context.h"
#include "broker/handlers/group_view.h"
#include "broker/handlers/handlers.h"
#include "broker/lag/lag.h"
#include "broker/lag/lag_findings.h"
#include "common/rpc/authorize.h"

struct lag_listing {
    struct request *request;
    struct list_groups_response response;
    struct lag_survey *survey;
    bool has_partitions;
};

static bool report_partitions(const struct lag_topic *t, struct arena *a,
                              struct lag_report_partition_array *out)
{
    if (!lag_report_partition_array_init(out, a, t->partitions_n)) return false;
    for (uint32_t i = 0; i < t->partitions_n; i++) {
        const struct lag_partition *p = &t->partitions[i];
        out->at[i] = (struct lag_report_partition){
            .index = p->index,
            .committed_offset = p->committed_offset,
            .end_offset = p->log->end_offset,
            .records = p->wait.records,
            .age_ms = p->wait.waited_ms,
            .wait = &t->partitions[i].wait,
        };
    }
    return true;
}

/* NULL if the request's arena is full. */
static struct lag_report *report_of(const struct lag_listing *l, const struct lag_group *g)
{
    struct arena *a = &l->request->arena;
    struct lag_report *report = arena_alloc(a, sizeof *report);
    if (report == NULL || !lag_report_topic_array_init(&report->topics, a, g->topics_n))
        return NULL;
    report->summary = g->summary;
    for (uint32_t i = 0; i < g->topics_n; i++) {
        struct lag_report_topic *t = &report->topics.at[i];
        t->name = slice_of_text(g->topics[i].name);
        t->summary = g->topics[i].summary;
        t->wait = (struct wait_facts *)&g->topics[i].worst->wait; /* the survey outlives it */
        t->blocking_producer_id = g->topics[i].has[LAG_BLOCKED] ? t->wait->producer_id : -1;
        if (l->has_partitions && !report_partitions(&g->topics[i], a, &t->partitions)) return NULL;
    }
    struct problems ps = { .arena = a, .list = &report->findings };
    lag_findings_add(g, &ps);
    return ps.is_incomplete ? NULL : report;
}

static void on_surveyed(void *arg)
{
    struct lag_listing *l = arg;
    struct lag_survey *survey = l->survey;
    for (uint32_t i = 0; i < l->response.groups.n; i++) {
        struct list_groups_group *row = &l->response.groups.at[i];
        const struct lag_group *g = lag_survey_find(survey, row->group_id);
        if (g != NULL) row->lag = report_of(l, g);
    }
    REQUEST_RESPOND(l->request, list_groups, &l->response);
    lag_survey_free(survey);
}

/* The groups may change while the survey runs. */
static bool copy_texts(const struct list_groups_group_array *rows, struct arena *a)
{
    for (uint32_t i = 0; i < rows->n; i++) {
        struct list_groups_group *row = &rows->at[i];
        row->group_id = arena_slice(a, row->group_id);
        row->protocol_type = arena_slice(a, row->protocol_type);
        if (slice_is_null(row->group_id) || slice_is_null(row->protocol_type)) return false;
    }
    return true;
}

static void add_group(struct lag_listing *l, struct list_groups_group *row)
{
    struct broker *b = broker_of(l->request);
    struct group_view view;
    struct desk *d;
    row->is_denied =
        !request_may_quietly(l->request, ACL_OP_DESCRIBE, ACL_RESOURCE_GROUP, row->group_id);
    if (row->is_denied || coordinator_desk(b->coordinator, row->group_id, &d) != KAFKA_NONE ||
        !group_view(d, row->group_id, &view))
        return;
    row->members = (int32_t)view.members;
    if (!slice_equal_text(row->group_type, GROUP_TYPE_SHARE))
        lag_add_to_survey(b->lag, l->survey, row->group_id);
}

void list_groups_lag_respond(struct request *take_r, const struct list_groups_response *listed)
{
    struct lag_listing *l = arena_alloc(&take_r->arena, sizeof *l);
    if (l == NULL || !copy_texts(&listed->groups, &take_r->arena)) {
        request_hang_up(take_r, "ListGroups response exceeds the memory limit of one request");
        return;
    }
    const struct list_groups_request *q = REQUEST_DECODED(take_r, list_groups);
    *l = (struct lag_listing){ .request = take_r,
                               .response = *listed,
                               .survey = lag_new_survey(broker_of(take_r)->lag, take_r),
                               .has_partitions = !slice_is_null(q->only_group) };
    for (uint32_t i = 0; i < listed->groups.n; i++) add_group(l, &listed->groups.at[i]);
    if (lag_survey_start(l->survey, on_surveyed, l)) on_surveyed(l);
}
