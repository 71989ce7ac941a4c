/* The problems of whole topics. */
#include "common/health/health.h"

enum { RENAMED_LENGTH_MAX = 200 };

static const char *id_text(struct problems *ps, struct uuid id)
{
    char text[UUID_TEXT_SIZE];
    uuid_to_text(id, text);
    return problems_text(ps, "%s", text);
}

/* A namesake without a leader may be a deleted topic that has returned. Its deletion frees the name. */
static bool is_name_in_use(const struct cluster_status_response *s,
                           const struct cluster_status_missed_topic *t)
{
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (slice_equal(p->topic, t->topic) && !uuid_equal(p->topic_id, t->topic_id) &&
            p->leader_broker_id >= 0 && !p->is_deleting)
            return true;
    }
    return t->has_namesake_on_later_page;
}

static void add_missed(struct problems *ps, const struct cluster_status_response *s,
                       const struct cluster_status_missed_topic *t)
{
    const char *id = id_text(ps, t->topic_id);
    const char *name =
        t->topic.n > 0 ? problems_copy(ps, t->topic) : problems_text(ps, "recovered-%s", id);
    if (!problems_add(ps, PROBLEM_TOPIC_NOT_ADOPTED, name,
                      "a recovery of the controllers missed partitions of topic %s",
                      t->topic.n > 0 ? name : id))
        return;
    bool renames = is_name_in_use(s, t);
    if (renames) name = problems_text(ps, "%.*s-recovered", RENAMED_LENGTH_MAX, name);
    remedy_run(ps, &(struct remedy_command){
                       t->topic.n > 0 ? "adopt them"
                                      : "adopt them, under their old name if you know it",
                       "topic adopt", .operands = { name },
                       .options = { "--id", id, renames ? "--force" : NULL } });
}

static void add_leftover(struct problems *ps, const struct cluster_status_leftover_topic *t)
{
    const char *id = id_text(ps, t->topic_id);
    const char *name = t->topic.n > 0 ? problems_copy(ps, t->topic) : id;
    if (!problems_add(
            ps, PROBLEM_REPLICA_LEFTOVER, name,
            "broker %d runs a replica of topic %s that the metadata lacks, and that cannot be adopted now",
            t->broker_id, name))
        return;
    remedy_act(ps, REMEDY_START, REMEDY_BROKER(-1),
               "if the topic should exist, start the brokers that have its other replicas");
    remedy_run(ps,
               &(struct remedy_command){ "if it was deleted, erase what is left", "topic discard",
                                         .operands = { id }, .is_lossy = true });
}

static void add_missing_subject(struct problems *ps, const struct cluster_status_missing_subject *m)
{
    const char *topic = problems_copy(ps, m->topic), *subject = problems_copy(ps, m->subject);
    if (!problems_add(
            ps, PROBLEM_TOPIC_SCHEMA_MISSING, topic,
            "topic %s rejects every record: it validates schemas, but subject %s has no version",
            topic, subject))
        return;
    const char *off = problems_text(ps, "%s=false", problems_copy(ps, m->setting));
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "register the producers' schema with flotilla schema register FILE --subject=%s",
               subject);
    remedy_run(ps, &(struct remedy_command){ "turn the validation off", "topic config",
                                             .operands = { topic }, .options = { "--set", off } });
}

void health_of_topics(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->missed_topics.n; i++) add_missed(ps, s, &s->missed_topics.at[i]);
    for (uint32_t i = 0; i < s->leftover_topics.n; i++) add_leftover(ps, &s->leftover_topics.at[i]);
    for (uint32_t i = 0; i < s->missing_subjects.n; i++)
        add_missing_subject(ps, &s->missing_subjects.at[i]);
}
