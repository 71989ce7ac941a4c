#include "common/base/assert.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/cluster_file/created_list.h"
#include "controller/cli/commands/cluster_file/inner_call.h"
#include "proto/mirror_selection.h"

/* ---- for the parts ---- */

struct draft comparer_draft(const struct comparer *c, const char *group, const char *name,
                            const char *argument)
{
    return draft_new(c->plan, c->in->groups, group, name, argument);
}

bool comparer_read(struct comparer *c, struct draft *take_d, struct file_place place,
                   int (*read)(struct cli *cli, void *arg), void *arg)
{
    struct cli offline = { .opts = &(struct cli_opts){ .in = -1 } };
    struct inner_call call;
    struct err err;
    inner_call_begin(&call, &offline, c->args, NULL);
    struct line_words words = draft_write(take_d, &offline.arena, false).words;
    int result = args_parse(c->in->groups, words.n, words.at, c->args, &err) == STATUS_OK
                     ? read(&offline, arg)
                     : cli_fail(&offline, CLI_USAGE, "%s", err.text);
    inner_call_end(&call);
    const char *last = NULL; /* the earlier ones are warnings, which the dry run repeats */
    for (const char *m; (m = inner_call_next_message(&call)) != NULL;) last = m;
    if (result != CLI_DONE && place.file != NULL && last != NULL)
        plan_remark(c->plan, REMARK_ERROR, place, "%s", last);
    inner_call_close(&call);
    draft_close(take_d);
    return result == CLI_DONE;
}

const char *comparer_title(struct comparer *c, const struct declaration *d)
{
    if (d->kind == DECLARED_CLUSTER) return "the cluster's configuration";
    if (d->kind == DECLARED_SUBSCRIPTION)
        return plan_printf(c->plan, "a subscription of queue %s", d->name);
    return plan_printf(c->plan, "%s %s", declaration_noun(d->kind), d->name);
}

bool comparer_find_live(struct comparer *c, const struct declaration *d,
                        const struct declaration **live)
{
    struct live_object found = live_cluster_find(c->in->live, d->kind, d->name);
    *live = found.state == LIVE_PRESENT ? found.declaration : NULL;
    comparer_note_holder(c, d, found.state == LIVE_PRESENT);
    if (found.state == LIVE_UNKNOWN)
        plan_remark(c->plan, REMARK_UNKNOWN, d->place, "%s is unknown: %s", comparer_title(c, d),
                    found.reason);
    else if (found.state == LIVE_CONFLICT)
        plan_remark(c->plan, REMARK_ERROR, d->place, "%s cannot be declared here: %s",
                    comparer_title(c, d), found.reason);
    return found.state == LIVE_PRESENT || found.state == LIVE_ABSENT;
}

bool comparer_creates(const struct comparer *c, enum declaration_kind kind, const char *name)
{
    return name != NULL && declarations_find(c->in->files, kind, name) != NULL &&
           live_cluster_find(c->in->live, kind, name).state == LIVE_ABSENT;
}

bool comparer_creates_topic(const struct comparer *c, const char *name)
{
    return comparer_creates(c, DECLARED_TOPIC, name) || comparer_creates(c, DECLARED_QUEUE, name);
}

void comparer_require_topic(struct comparer *c, const struct declaration *d, const char *name)
{
    if (name != NULL && !comparer_creates_topic(c, name) &&
        live_cluster_find(c->in->live, DECLARED_TOPIC, name).state == LIVE_ABSENT &&
        live_cluster_find(c->in->live, DECLARED_QUEUE, name).state != LIVE_PRESENT)
        plan_remark(c->plan, REMARK_ERROR, d->place,
                    "%s needs the topic %s, which does not exist and is in no file",
                    comparer_title(c, d), name);
}

const struct declaration *comparer_previous(const struct comparer *c, const struct declaration *d)
{
    return declarations_find(c->in->previous, d->kind, d->name);
}

void comparer_note_dropped(struct comparer *c, const struct declaration *d, const char *what,
                           const char *reason)
{
    plan_remark(c->plan, REMARK_MISMATCH, d->place,
                "the files have dropped %s of %s, which stays in force because %s", what,
                comparer_title(c, d), reason);
}

bool comparer_claim(struct comparer *c, const char *kind, const char *name, bool is_theirs,
                    bool was_declared)
{
    if (!c->in->lists_created) return true;
    const char *key = created_list_key(c->plan, kind, name);
    is_theirs |= c->in->created != NULL ? table_has(c->in->created, key) : was_declared;
    if (is_theirs) table_put(c->plan->created, key, "");
    return is_theirs;
}

void comparer_unclaim(struct comparer *c, const char *kind, const char *name)
{
    table_put(c->plan->uncreated, created_list_key(c->plan, kind, name), "");
}

void comparer_note_owner(struct comparer *c, struct plan_step *step, const char *source,
                         const char *destination)
{
    const struct live_cluster *live = c->in->live;
    bool is_anonymous = slice_equal_text(slice_of_text(live->caller), "User:ANONYMOUS");
    if ((!live->has_authorizer || is_anonymous) && !c->admits_acls) return;
    ARRAY_APPEND(
        &step->notes,
        plan_printf(c->plan,
                    "%s becomes the owner of this path, and must keep Read on %s and Write "
                    "on %s",
                    live->caller != NULL && !c->in->is_review ? live->caller
                                                              : "the user who applies this",
                    source, destination));
}

/* ---- the whole ---- */

static bool reaches_cluster(struct comparer *c)
{
    const declared_values *ids = &c->in->files->cluster_ids;
    const char *id = c->in->live->cluster_id;
    for (size_t i = 0; id != NULL && i < ids->n; i++)
        if (strcmp(ids->at[i].text, id) == 0) return true;
    if (ids->n > 0)
        plan_remark(c->plan, REMARK_ERROR, ids->at->place,
                    "this is cluster %s, which cluster-id does not list",
                    id != NULL ? id : "(unknown)");
    return ids->n == 0;
}

static void check_activity(struct comparer *c)
{
    const struct live_cluster *live = c->in->live;
    if (live->restore != NULL)
        plan_remark(c->plan, REMARK_UNKNOWN, NO_PLACE,
                    "a restore is running, and a new topic could take the name of one that "
                    "returns: %s",
                    live->restore);
    if (live->unknown_activity != NULL)
        plan_remark(c->plan, REMARK_UNKNOWN, NO_PLACE,
                    "it is unknown whether a mirror or a restore is running: %s",
                    live->unknown_activity);
}

/* The names that the files use without declaring them, and those of their topics and queues. */
static json_t *implied_names(const struct declarations *files)
{
    json_t *names = json_object();
    for (size_t kind = DECLARED_TOPIC; kind <= DECLARED_GROUP; kind++)
        for (size_t i = 0; i < files->of[kind].n; i++) {
            const struct declaration *d = files->of[kind].at[i];
            const char *target = declared_text(&d->options, "dead-letters", NULL);
            if (target != NULL) table_put(names, target, "");
            if (kind != DECLARED_GROUP) table_put(names, d->name, "");
        }
    return names;
}

static bool matches_owns(const struct declarations *files, const char *name)
{
    for (size_t i = 0; i < files->owns.n; i++)
        if (mirror_pattern_matches(slice_of_text(files->owns.at[i].text), slice_of_text(name)))
            return true;
    return false;
}

static void list_undeclared(struct comparer *c)
{
    static const enum declaration_kind kinds[] = { DECLARED_TOPIC, DECLARED_QUEUE, DECLARED_GROUP,
                                                   DECLARED_SCHEMA, DECLARED_USER };
    const struct declarations *files = c->in->files, *live = &c->in->live->set;
    json_t *implied = implied_names(files);
    for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++)
        for (size_t i = 0; i < live->of[kinds[k]].n; i++) {
            const struct declaration *d = live->of[kinds[k]].at[i];
            if (declarations_find(files, d->kind, d->name) == NULL &&
                (matches_owns(files, d->name) ||
                 (d->kind != DECLARED_USER && comparer_previous(c, d) != NULL)) &&
                !(d->kind <= DECLARED_QUEUE && table_has(implied, d->name)) &&
                live_cluster_mirror_of(c->in->live, d->kind, d->name) == NULL)
                plan_remark(c->plan, REMARK_EXTRA, NO_PLACE, "%s is in no file, and stays",
                            comparer_title(c, d));
        }
    json_decref(implied);
}

void compare_cluster(const struct compare_input *in, struct plan *out)
{
    struct comparer c = {
        .in = in, .plan = out, .args = malloc(sizeof *c.args), .withheld = json_object()
    };
    ASSERT(c.args != NULL);
    if (reaches_cluster(&c)) {
        check_activity(&c);
        compare_cluster_settings(&c); /* the others depend on its steps */
        compare_schemas(&c);
        compare_topics(&c);
        compare_queues(&c);
        compare_subscriptions(&c);
        compare_groups(&c);
        compare_users(&c);
        compare_quotas(&c);
        compare_acls(&c);
        list_undeclared(&c);
        compare_withhold_steps(&c);
        plan_sort(out);
        /* What cannot be seen may still exist. */
        if (!in->live->has_authorizer || in->live->unlisted[DECLARED_ACL] != NULL ||
            in->live->unlisted[DECLARED_USER] != NULL)
            json_object_update_missing(out->created, in->created);
    }
    json_decref(c.withheld);
    free(c.args);
}
