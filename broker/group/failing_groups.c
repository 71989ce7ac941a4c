#include "broker/group/failing_groups.h"

#include "broker/group/coordinator_impl.h"

enum { LISTED_MS = 5 * 60 * 1000 };

/* Returns f->n if the group is not listed. */
static uint32_t find(const struct failing_groups *f, struct slice group_id)
{
    uint32_t i = 0;
    while (i < f->n && !slice_equal(buf_slice(f->at[i].group_id), group_id)) i++;
    return i;
}

static void remove_at(struct failing_groups *f, uint32_t i)
{
    buf_unref(f->at[i].group_id);
    f->at[i] = f->at[--f->n];
}

void failing_groups_note(struct coordinator *c, struct slice group_id, enum group_failure failure,
                         const char *reason)
{
    struct failing_groups *f = &c->failing;
    char name[TRACE_ESCAPED_SIZE];
    uint32_t i = find(f, group_id);
    if (i == LIMIT_FAILING_GROUPS || group_id.n == 0) return;
    f->at[i].failure = failure;
    f->at[i].noted_ms = env_now_ms(c->opts.env);
    err_set(&f->at[i].reason, "%s", reason);
    /* The controllers' errors can quote a setting from the topology. */
    for (char *at = f->at[i].reason.text; *at != '\0'; at++)
        if (*at < ' ' || *at > '~' || *at == '"') *at = '?';
    if (i < f->n) return;
    f->at[f->n++].group_id = buf_copy(NULL, group_id);
    TRACE_WARN(c->opts.env->trace, "streams group needs a repair consumer_group=%s reason=\"%s\"",
               trace_escape(group_id, name), f->at[i].reason.text);
}

void failing_groups_note_ready(struct coordinator *c, struct slice group_id, const char *risk)
{
    uint32_t i = find(&c->failing, group_id);
    if (i < c->failing.n && c->failing.at[i].failure != FAILURE_NOT_READY) return;
    if (risk != NULL)
        failing_groups_note(c, group_id, FAILURE_NOT_READY, risk);
    else if (i < c->failing.n)
        remove_at(&c->failing, i);
}

void failing_groups_forget(struct coordinator *c, struct slice group_id)
{
    uint32_t i = find(&c->failing, group_id);
    if (i < c->failing.n) remove_at(&c->failing, i);
}

void failing_groups_report(struct coordinator *c, struct arena *a, struct failing_group_array *out)
{
    struct failing_groups *f = &c->failing;
    char name[TRACE_ESCAPED_SIZE];
    struct desk *desk;
    for (uint32_t i = f->n; i-- > 0;)
        if (env_now_ms(c->opts.env) - f->at[i].noted_ms > LISTED_MS ||
            coordinator_desk(c, buf_slice(f->at[i].group_id), &desk) != KAFKA_NONE)
            remove_at(f, i);
    if (f->n == 0 || !failing_group_array_init(out, a, f->n)) return;
    for (out->n = 0; out->n < f->n; out->n++) {
        const struct failing_groups_entry *entry = &f->at[out->n];
        struct failing_group *row = &out->at[out->n];
        row->group_id =
            arena_slice(a, slice_of_text(trace_escape(buf_slice(entry->group_id), name)));
        row->reason = arena_slice(a, slice_of_text(entry->reason.text));
        if (slice_is_null(row->group_id) || slice_is_null(row->reason)) return;
    }
}

void failing_groups_close(struct failing_groups *f)
{
    while (f->n > 0) remove_at(f, 0);
}
