#include "controller/cli/commands/cluster_file/plan_outcome.h"

#include "common/config/topic.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/format/show.h"

struct outcome {
    struct plan *plan;
    const struct declarations *files;
    json_t *topics; /* maps the metric name of each present and planned topic to its name */
    size_t brokers_n;
};

/* In the names of metrics, '.' and '_' are the same, so the controllers refuse the second topic. */
static const char *metric_name(struct outcome *o, struct slice topic)
{
    char *name = arena_printf(&o->plan->arena, "%.*s", (int)topic.n, (const char *)topic.at);
    for (char *dot = name; (dot = strchr(dot, '.')) != NULL;) *dot = '_';
    return name;
}

static void add_topic(struct outcome *o, struct slice name)
{
    json_object_set_new_nocheck(o->topics, metric_name(o, name), show_text(name));
}

static void check_name(struct outcome *o, const struct declaration *d, const char *name)
{
    const char *other = tree_text(o->topics, metric_name(o, slice_of_text(name)));
    if (!topic_name_is_valid(slice_of_text(name)))
        plan_remark(o->plan, REMARK_ERROR, d->place, "%s: that is no valid name of a topic", name);
    else if (other != NULL && strcmp(other, name) != 0)
        plan_remark(o->plan, REMARK_ERROR, d->place,
                    "%s: the name collides with topic '%s' in metric names, where '.' and '_' are "
                    "the same",
                    name, other);
    else
        add_topic(o, slice_of_text(name));
}

static void check_replication(struct outcome *o, const struct declaration *d)
{
    const char *replicas = declared_text(&d->options, "replication", "0");
    if (strtoull(replicas, NULL, 10) > o->brokers_n)
        plan_remark(o->plan, REMARK_ERROR, d->place,
                    "%s: %s replicas need as many brokers, and the cluster has %zu", d->name,
                    replicas, o->brokers_n);
}

static void check_dead_letter_queue(struct outcome *o, const struct declaration *d,
                                    const char *target)
{
    const struct declaration *topic = declarations_find(o->files, DECLARED_TOPIC, target);
    if (topic != NULL && declared_find(&topic->settings, TOPIC_QUEUE_GROUP) == NULL &&
        declarations_find(o->files, DECLARED_QUEUE, target) == NULL)
        plan_remark(o->plan, REMARK_ERROR, d->place,
                    "queue %s: its dead letters need a queue, but the files declare %s as a topic",
                    d->name, target);
    else
        check_name(o, d, target);
}

static bool sets(const struct plan_step *step, const char *key)
{
    bool is_set = step->action == STEP_CREATES;
    for (size_t i = 0; i < step->changes.n; i++)
        is_set |= strcmp(step->changes.at[i].key, key) == 0;
    return is_set && declared_find(&step->object->options, key) != NULL;
}

static bool concerns_topics(const struct plan_step *step)
{
    const struct declaration *d = step->object;
    return d != NULL && (d->kind == DECLARED_TOPIC || d->kind == DECLARED_QUEUE) &&
           (step->action == STEP_CREATES || sets(step, "replication") ||
            sets(step, "dead-letters"));
}

static void check_step(struct outcome *o, const struct plan_step *step)
{
    const struct declaration *d = step->object;
    if (step->action == STEP_CREATES) check_name(o, d, d->name);
    if (sets(step, "replication")) check_replication(o, d);
    if (sets(step, "dead-letters"))
        check_dead_letter_queue(o, d, declared_text(&d->options, "dead-letters", NULL));
}

/* The dry runs that the caller may make have compared each step with the present cluster. */
static void add_present_cluster(struct outcome *o, struct cli *cli)
{
    struct cluster_status_response s;
    if (!topic_status_of_controllers(cli, NULL, &s)) return;
    o->brokers_n = 0;
    for (uint32_t i = 0; i < s.brokers.n; i++)
        o->brokers_n += !slice_equal_text(s.brokers.at[i].state, "removed");
    for (uint32_t i = 0; i < s.partitions.n; i++)
        if (s.partitions.at[i].partition == 0 && !s.partitions.at[i].is_deleting)
            add_topic(o, s.partitions.at[i].topic);
}

void plan_outcome_check(struct cli *cli, const struct declarations *files, struct plan *plan)
{
    struct outcome o = { plan, files, json_object(), SIZE_MAX };
    bool lacks_dry_runs = plan->unchecked_n > 0;
    for (size_t i = 0; i < plan->steps.n; i++)
        lacks_dry_runs |= plan->steps.at[i].depends && concerns_topics(&plan->steps.at[i]);
    if (lacks_dry_runs) add_present_cluster(&o, cli);
    for (size_t i = 0; i < plan->steps.n; i++)
        if (concerns_topics(&plan->steps.at[i])) check_step(&o, &plan->steps.at[i]);
    json_decref(o.topics);
}
