/* Follows a replica from host_start_replica until it is open, and a replica that was found on disk
 * until it is loaded, which is what /readyz waits for.
 *
 * 1. starting_begin puts the replica on the list.
 * 2. A replica that opens normally reports its role or state. Only that replica is checked, in the
 *    next event-loop iteration.
 * 3. A new member without a term, and a replica that waits for disk space, report nothing. The
 *    whole list is therefore also polled, less often the longer it is and the more this
 *    process lags. */
#include "broker/partition/catalog_impl.h"
#include "common/base/assert.h"
#include "common/raft/lag.h"

enum { POLL_MIN_MS = 10, POLLED_PER_MS = 10 };

static void on_poll(struct env_timer *t);
static void on_woken(struct env_timer *t);

void starting_begin(struct hosting *h)
{
    struct catalog *c = h->catalog;
    watch_feature_level(c);
    h->is_loading = !c->is_open;
    c->loading_n += h->is_loading;
    list_push_back(&c->starting, &h->starting);
    if (!env_timer_is_running(&c->starting_poll))
        env_timer_start(c->env, &c->starting_poll, POLL_MIN_MS, on_poll);
}

void starting_end(struct hosting *h)
{
    h->catalog->loading_n -= h->is_loading;
    h->is_loading = false;
    list_remove(&h->starting);
    list_remove(&h->woken);
}

void starting_wake(struct catalog *c, const struct partition *p)
{
    const struct rlog_id *id = &partition_spec(p)->id;
    struct hosting *h = hosting_find(c, id->raft_group, id->replica_id);
    if (c->is_ended || h == NULL || !list_is_linked(&h->starting) || list_is_linked(&h->woken))
        return;
    list_push_back(&c->woken, &h->woken);
    if (!env_timer_is_running(&c->woken_timer))
        env_timer_start(c->env, &c->woken_timer, 0, on_woken);
}

void starting_stop(struct catalog *c)
{
    env_timer_stop(c->env, &c->starting_poll);
    env_timer_stop(c->env, &c->woken_timer);
}

size_t catalog_loading(const struct catalog *c)
{
    return c->loading_n;
}

static bool is_sole_voter(const struct replica_facts *f)
{
    bool votes = false;
    for (size_t i = 0; i < f->members_n; i++) {
        if (f->members[i].role != MEMBER_VOTER) continue;
        if (f->members[i].replica_id != f->id.replica_id) return false;
        votes = true;
    }
    return votes;
}

/* A replica is loaded when it has done all that it can do without another process. A sole voter can
 * get as far as serving. A replica that is faulty or out of disk space can do nothing more: it is
 * repaired by others, and must not keep the broker's other partitions from clients meanwhile. */
static bool is_loaded(const struct replica_facts *f)
{
    if (f->state == REPLICA_OPENING) return false;
    bool runs = f->state == REPLICA_RUNNING || f->state == REPLICA_HOLDING;
    return !runs || f->problem != NULL || f->serving || !is_sole_voter(f);
}

static void check(struct hosting *h)
{
    struct catalog *c = h->catalog;
    struct replica_facts f = { .state = REPLICA_CLOSING };
    const struct replica *r = partition_replica(h->partition);
    c->starting_checks++;
    if (r != NULL) replica_facts(r, &f);
    if (h->is_loading && is_loaded(&f)) {
        ASSERT(c->loading_n > 0);
        c->loading_n--;
        h->is_loading = false;
    }
    if (f.state == REPLICA_OPENING || f.state == REPLICA_INSTALLING) return;
    if (!h->is_loading) starting_end(h);
    if (h->state == HOSTING_STARTING) hosting_opened(h);
}

static void on_woken(struct env_timer *t)
{
    struct catalog *c = CONTAINER_OF(t, struct catalog, woken_timer);
    for (struct list *node; (node = list_pop_front(&c->woken)) != NULL;)
        check(LIST_ENTRY(node, struct hosting, woken));
}

static void on_poll(struct env_timer *t)
{
    struct catalog *c = CONTAINER_OF(t, struct catalog, starting_poll);
    size_t polled = 0;
    LIST_FOR_EACH_SAFE(node, &c->starting)
    {
        check(LIST_ENTRY(node, struct hosting, starting));
        polled++;
    }
    uint64_t pause_ms = POLL_MIN_MS + polled / POLLED_PER_MS + lag_own_grace_ms(c->opts.host);
    if (!list_is_empty(&c->starting)) env_timer_start(c->env, t, pause_ms, on_poll);
}
