#include "controller/cli/commands/group/group_report.h"

#include "common/health/problem_table.h"
#include "proto/gen/api.h"
#include "proto/gen/list_transactions.h"

enum { REQUEST_MS = 10000, NAME_MS = 2000 };

static const struct exchange list_groups = EXCHANGE(API_LIST_GROUPS, 5);
static const struct exchange list_transactions = EXCHANGE(API_LIST_TRANSACTIONS, 0);

/* Null if no coordinator knows the producer, or the user may not describe its transactional id. */
static struct slice transactional_id_of(struct cli *cli, struct brokers *b, int64_t producer_id)
{
    struct list_transactions_request q;
    struct list_transactions_response r;
    struct int32_array all;
    struct err err;
    list_transactions_request_init(&q);
    q.producer_id_filters = (struct int64_array){ .at = &producer_id, .n = 1 };
    if (brokers_all(b, loop_now_ms(&cli->loop) + NAME_MS, &cli->arena, &all) != CLI_DONE)
        return SLICE_NULL;
    for (uint32_t i = 0; i < all.n; i++)
        if (brokers_ask(b, all.at[i], &list_transactions, &q, NAME_MS, &cli->arena, &r, &err) ==
                STATUS_OK &&
            r.transactions.n > 0)
            return r.transactions.at[0].transactional_id;
    return SLICE_NULL;
}

/* A partition knows only the producer id of a transaction. */
static void name_producer(struct cli *cli, struct brokers *b, const struct lag_report_topic *t,
                          const struct problem_array *findings)
{
    struct slice id = transactional_id_of(cli, b, t->blocking_producer_id);
    if (t->wait != NULL) t->wait->transactional_id = id;
    const char *code = problem_row(FINDING_GROUP_BLOCKED_BY_TRANSACTION)->code;
    for (uint32_t i = 0; id.n > 0 && i < findings->n; i++) {
        struct problem *f = &findings->at[i];
        if (!slice_equal_text(f->code, code) || !slice_equal(f->topic, t->name)) continue;
        if (f->wait != NULL) f->wait->transactional_id = id;
        const char *message =
            arena_printf(&cli->arena, "%.*s; its transactional id is %.*s", (int)f->message.n,
                         (const char *)f->message.at, (int)id.n, (const char *)id.at);
        if (message != NULL) f->message = slice_of_text(message);
    }
}

const struct lag_report *group_report_get(struct cli *cli, struct brokers *b, int32_t coordinator,
                                          const char *group)
{
    struct list_groups_request q = { .wants_lag = true, .only_group = slice_of_text(group) };
    struct list_groups_response r;
    struct err err;
    if (brokers_ask(b, coordinator, &list_groups, &q, REQUEST_MS, &cli->arena, &r, &err) !=
            STATUS_OK ||
        r.groups.n != 1 || r.groups.at[0].lag == NULL)
        return NULL;
    const struct lag_report *report = r.groups.at[0].lag;
    for (uint32_t i = 0; i < report->topics.n; i++)
        if (report->topics.at[i].blocking_producer_id >= 0)
            name_producer(cli, b, &report->topics.at[i], &report->findings);
    return report;
}
