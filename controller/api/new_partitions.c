#include "controller/api/new_partitions.h"

#include "proto/kafka_error.h"

enum {
    /* A running broker finds a new leader within about a second. */
    REPORTS_WAIT_MS = 3000,
    /* The reason for a failure must reach the client before the client's own timeout. */
    RESPONSE_MS = 1000,
};

uint64_t new_partitions_reports_due_ms(struct controller *c, struct placement_brokers *brokers)
{
    uint64_t now_ms = env_now_ms(c->env), due_ms = c->leading_since_ms + REPORTS_WAIT_MS;
    size_t unreported = reconciler_refresh_placement(c->reconciler, brokers->at, brokers->n);
    return unreported > 0 && now_ms < due_ms ? due_ms - now_ms : 0;
}

struct admin_outcome new_partitions_check(struct new_partitions *p, struct admin_call *c,
                                          int partitions, int wish)
{
    struct placement_brokers *b = p->brokers;
    struct err err;
    enum placement_error error =
        placement_check(partitions, wish, placement_usable(b->at, b->n), &err);
    if (error != PLACEMENT_OK) return admin_fail(c, (int16_t)error, "%s", err.text);
    p->wish = wish;
    reconciler_refresh_placement(c->controller->reconciler, b->at, b->n);
    if (placement_has_majority(b->at, b->n, wish, &err)) return admin_fine();
    return admin_fail(c, KAFKA_NOT_ENOUGH_REPLICAS, "%s", err.text);
}

/* 0: the partitions can be placed. */
static uint64_t longest_wait_ms(struct new_partitions *p, struct controller *c)
{
    struct err err;
    uint64_t due_ms = new_partitions_reports_due_ms(c, p->brokers);
    if (due_ms > 0) return due_ms;
    return placement_has_majority(p->brokers->at, p->brokers->n, p->wish, &err) ? 0 : UINT64_MAX;
}

static bool can_be_placed(struct wait *w)
{
    return longest_wait_ms(CONTAINER_OF(w, struct new_partitions, wait), w->controller) == 0;
}

bool new_partitions_await_brokers(struct new_partitions *p, struct admin_call *c,
                                  struct admin_outcome checked, uint64_t until_ms)
{
    uint64_t response_ms = env_now_ms(c->controller->env) + RESPONSE_MS;
    bool is_valid = checked.code == KAFKA_NONE || checked.code == KAFKA_NOT_ENOUGH_REPLICAS;
    if (!is_valid || p->wish == 0 || until_ms <= response_ms) return false;
    uint64_t wait_ms = longest_wait_ms(p, c->controller), left_ms = until_ms - response_ms;
    if (wait_ms == 0) return false;
    p->wait.is_over = can_be_placed;
    wait_start(c->controller, &p->wait, wait_ms < left_ms ? wait_ms : left_ms);
    return true;
}
