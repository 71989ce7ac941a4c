/* Withholds the steps that a mirror or a fence forbids. Such an object is compared like any other, and each
 * of its steps then becomes a mismatch. So a difference never passes a check because a mirror might remove it. */
#include "common/config/mirror_settings.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"

static const char *reason_of(const struct comparer *c, const struct declaration *d)
{
    return json_string_value(json_object_getn(c->withheld, (const char *)&d, sizeof(void *)));
}

/* The first reason counts. `reason` may be NULL. */
static void withhold(struct comparer *c, const struct declaration *d, const char *reason)
{
    if (reason != NULL && reason_of(c, d) == NULL)
        json_object_setn_new_nocheck(c->withheld, (const char *)&d, sizeof(void *),
                                     json_string_nocheck(reason));
}

/* "mirror east" or "cluster ID", or NULL if the object is this cluster's own. */
static const char *holder_of(struct comparer *c, enum declaration_kind kind, const char *name)
{
    const char *mirror = live_cluster_mirror_of(c->in->live, kind, name);
    const char *owner = live_cluster_fence_of(c->in->live, kind, name);
    if (mirror != NULL) return plan_printf(c->plan, "mirror %s", mirror);
    return owner != NULL ? plan_printf(c->plan, "cluster %s since the switch", owner) : NULL;
}

/* The mirror that has a subject's topic, but does not copy schemas. */
static const char *mirror_without_schemas(const struct live_cluster *live, const char *subject)
{
    for (uint32_t i = 0; i < live->mirrors.n; i++)
        if (live_mirror_copies(&live->mirrors.at[i], DECLARED_SCHEMA)) return NULL;
    return live_cluster_mirror_of(live, DECLARED_SCHEMA, subject);
}

void comparer_note_holder(struct comparer *c, const struct declaration *d, bool exists)
{
    const char *holder = holder_of(c, d->kind, d->name);
    if (holder == NULL) return;
    const char *mirror =
        d->kind == DECLARED_SCHEMA ? mirror_without_schemas(c->in->live, d->name) : NULL;
    withhold(c, d,
             mirror == NULL
                 ? plan_printf(c->plan, "left to %s", holder)
                 : plan_printf(c->plan,
                               "mirrored records need the source's schema ids; run flotilla mirror "
                               "update %s --source-registry URL",
                               mirror));
    if (exists && mirror == NULL)
        plan_remark(c->plan, REMARK_SKIPPED, d->place, "%s is left to %s", comparer_title(c, d),
                    holder);
}

void comparer_await_target(struct comparer *c, const struct declaration *d,
                           enum declaration_kind kind, const char *name)
{
    const char *holder = name != NULL ? holder_of(c, kind, name) : NULL;
    if (holder != NULL)
        withhold(c, d,
                 plan_printf(c->plan, "waits for %s %s, which is left to %s",
                             declaration_noun(kind), name, holder));
}

void comparer_withhold_with(struct comparer *c, const struct declaration *d,
                            const struct declaration *parent)
{
    withhold(c, d, reason_of(c, parent));
}

bool comparer_is_withheld(const struct comparer *c, const struct declaration *d)
{
    return reason_of(c, d) != NULL;
}

/* A mirror also copies validation and the topic's own choice of tiering, if this cluster can have them. */
bool comparer_is_local_setting(const char *name)
{
    const struct topic_option *option = topic_option_find(slice_of_text(name));
    return option != NULL && !mirror_setting_is_copied(option) &&
           !topic_option_is_staging(option) && !topic_option_is_validation(option) &&
           strcmp(name, "remote.storage.enable") != 0;
}

/* Each cluster chooses the replicas of its copies itself, and the settings that no mirror copies. */
static bool is_local_choice(const struct plan_step *step)
{
    bool is_local = step->object->kind == DECLARED_TOPIC && step->changes.n > 0;
    for (size_t i = 0; i < step->changes.n; i++)
        is_local &= strcmp(step->changes.at[i].key, "replication") == 0 ||
                    comparer_is_local_setting(step->changes.at[i].key);
    return is_local;
}

void compare_withhold_steps(struct comparer *c)
{
    struct plan *plan = c->plan;
    size_t kept_n = 0;
    for (size_t i = 0; i < plan->steps.n; i++) {
        struct plan_step *step = &plan->steps.at[i];
        const char *reason = step->object != NULL ? reason_of(c, step->object) : NULL;
        if (reason == NULL || is_local_choice(step)) {
            plan->steps.at[kept_n++] = *step;
            continue;
        }
        plan_remark(plan, REMARK_MISMATCH, step->object->place, "%s  # %s", step->line.text,
                    reason);
        ARRAY_FREE(&step->changes);
        ARRAY_FREE(&step->notes);
    }
    plan->steps.n = kept_n;
}
