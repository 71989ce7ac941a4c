/* The problems of nodes whose files differ from the others', or from what they run with.
 *
 * A rolling change makes the files differ for a while, and its restart loop waits for a healthy
 * cluster. A missing mechanism is therefore only a warning while brokers restart. It is an error once
 * they have stopped doing so, and at once on a new broker. */
#include <inttypes.h>

#include "common/health/health.h"

/* As long as a warning lasts before the shipped rules raise an alert. */
enum { ROLLING_PAUSE_MAX_MS = 3600 * 1000 };

static void add_overruled(struct problems *ps, int32_t broker,
                          const struct cluster_status_overruled_option *o)
{
    const char *name = problems_copy(ps, o->name);
    bool is_topic_default = strncmp(name, "log.", strlen("log.")) == 0;
    if (problems_add(ps, PROBLEM_BROKER_DEFAULT_DIFFERS, problems_text(ps, "%d", broker),
                     "the file of broker %d has %s=%" PRId64 ", but %" PRId64
                     " is in force until the brokers' files agree",
                     broker, name, o->stated, o->in_force))
        remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_BROKER(broker), "give all brokers the same %s%s",
                   name, is_topic_default ? ", or set it with flotilla cluster config set" : "");
}

/* Returns the first mechanism of `offered` that the same listener of `b` lacks, or a null slice. */
static struct slice first_lacking(const struct cluster_status_broker *b,
                                  const struct cluster_status_listener_login *offered)
{
    for (uint32_t i = 0; i < b->logins.n; i++) {
        const struct string_array *own = &b->logins.at[i].mechanisms;
        if (!slice_equal(b->logins.at[i].listener, offered->listener)) continue;
        for (uint32_t j = 0; j < offered->mechanisms.n; j++) {
            uint32_t k = 0;
            while (k < own->n && !slice_equal(own->at[k], offered->mechanisms.at[j])) k++;
            if (k == own->n) return offered->mechanisms.at[j];
        }
    }
    return SLICE_NULL;
}

static bool has_recent_start(const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->brokers.n; i++)
        if (s->wall_ms - s->brokers.at[i].registered_ms < ROLLING_PAUSE_MAX_MS) return true;
    return false;
}

/* A broker that joins during a rolling removal of the mechanism is not at fault. */
static bool is_new_and_alone(const struct cluster_status_response *s,
                             const struct cluster_status_broker *b,
                             const struct cluster_status_listener_login *offered)
{
    bool has_older = false;
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *other = &s->brokers.at[i];
        if (other->logins.n == 0 || other->registered_ms >= b->registered_ms) continue;
        if (!slice_is_null(first_lacking(other, offered))) return false;
        has_older = true;
    }
    return b->is_first_start && has_older;
}

/* Adds at most one problem. */
static void compare_logins(struct problems *ps, const struct cluster_status_response *s,
                           const struct cluster_status_broker *b)
{
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *other = &s->brokers.at[i];
        for (uint32_t j = 0; health_broker_serves(other) && j < other->logins.n; j++) {
            const struct cluster_status_listener_login *offered = &other->logins.at[j];
            struct slice lacking = first_lacking(b, offered);
            if (slice_is_null(lacking)) continue;
            const char *listener = problems_copy(ps, offered->listener);
            bool is_changing = has_recent_start(s) && !is_new_and_alone(s, b, offered);
            if (problems_add(ps,
                             is_changing ? PROBLEM_LISTENER_MECHANISMS_DIFFER
                                         : PROBLEM_LISTENER_MECHANISM_MISSING,
                             problems_text(ps, "%d", b->node_id),
                             "listener %s of broker %d does not offer %s like broker %d, so "
                             "clients that log in with it cannot reach what it leads",
                             listener, b->node_id, problems_copy(ps, lacking), other->node_id))
                remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_BROKER(b->node_id),
                           "give all brokers the same listeners.%s.authentication", listener);
            return;
        }
    }
}

static void compare_replication(struct problems *ps, const struct cluster_status_controller *c)
{
    if (c->overruled_replication != 0 &&
        problems_add(
            ps, PROBLEM_CONTROLLER_DEFAULT_DIFFERS, problems_text(ps, "%d", c->node_id),
            "the file of controller %d has default.replication.factor=%d, but %d is in force",
            c->node_id, c->overruled_replication, c->replication_in_force))
        remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_CONTROLLER(c->node_id),
                   "give all controllers the same default.replication.factor");
}

static void add_unapplied_config(struct problems *ps,
                                 const struct cluster_status_unapplied_config *c)
{
    const struct remedy_node node = { node_role_text(c->role), c->node_id };
    const char *name = problems_text(ps, "%s %d", node.role, node.id);
    if (c->is_invalid) {
        if (problems_add(ps, PROBLEM_CONFIG_NOT_APPLIED, name,
                         "%s keeps its previous options, because its configuration is invalid",
                         name))
            remedy_act(ps, REMEDY_REPAIR, node,
                       "correct the error that its log names, and send it SIGHUP again");
    } else if (problems_add(ps, PROBLEM_CONFIG_NOT_APPLIED, name,
                            "%s applies its changes of %s only at a restart", name,
                            problems_copy(ps, c->restart_options))) {
        remedy_act(ps, REMEDY_RECONFIGURE, node, "restart %s", name);
    }
}

void health_of_files(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->unapplied_configs.n; i++)
        add_unapplied_config(ps, &s->unapplied_configs.at[i]);
    for (uint32_t i = 0; i < s->controllers.n; i++) compare_replication(ps, &s->controllers.at[i]);
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        if (!health_broker_serves(b)) continue;
        for (uint32_t j = 0; j < b->overruled.n; j++)
            add_overruled(ps, b->node_id, &b->overruled.at[j]);
        compare_logins(ps, s, b);
    }
}
