/* A redrive writes like a producer, but does not stop with the applications. The promotion would wait
 * for one on the standby, and the return would remove the jobs that one on the primary moves. */
#include "common/config/staging_topic.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "proto/gen/api.h"
#include "proto/gen/redrive.h"
#include "proto/mirror_selection.h"

/* A broker would wait for a missing leader. */
static bool can_list_redrives(const struct metadata_topic_result *t)
{
    for (uint32_t i = 0; i < t->partitions.n; i++)
        if (t->partitions.at[i].leader_id < 0) return false;
    return !t->is_internal && !is_staging_topic(t->topic_id);
}

static void note_task(struct mirror_return *r, enum return_side side, struct slice topic,
                      const struct redrive_task *task)
{
    const struct mirror_selection *selection = &r->forward.selection;
    struct slice target = task->destination.n > 0 ? task->destination : task->source;
    bool may_change_copies = (target.n > 0 && mirror_selects_topic(selection, target)) ||
                             mirror_selects_topic(selection, topic);
    if (task->status != REDRIVE_STATUS_RUNNING || !may_change_copies) return;
    struct slice name = task->source.n > 0 ? task->source : task->group_id;
    const char *words = name.n > 0
                            ? arena_text(&r->arena, name)
                            : arena_printf(&r->arena, "--from %s", arena_text(&r->arena, topic));
    struct running_redrive *found = arena_alloc(&r->arena, sizeof *found);
    *found = (struct running_redrive){
        .topic = arena_text(&r->arena, topic), .name = words, .side = side, .next = r->redrives
    };
    r->redrives = found;
}

struct listing {
    struct redrive_request request;
    struct broker_request call;
};

/* Returns whether a broker has responded. A response with an error, such as a denial, has no tasks. */
static bool take_listing(struct mirror_return *r, enum return_side side, struct remote *cluster,
                         struct listing *l)
{
    if (l->call.status != STATUS_OK &&
        remote_ask(cluster, &l->call, &cluster->cli->arena) != STATUS_OK) {
        cli_warn(cluster->cli, "cannot list the running redrives: %s", l->call.err.text);
        return false;
    }
    const struct redrive_response *a = l->call.response;
    for (uint32_t i = 0; i < a->tasks.n; i++) note_task(r, side, l->request.name, &a->tasks.at[i]);
    return true;
}

/* A request names one topic, so many are sent before the first response is awaited. */
int return_find_redrives(struct mirror_return *r, enum return_side side, struct remote *cluster)
{
    struct cli *cli = cluster->cli;
    const struct metadata_topic_result_array *topics = &cluster->metadata.topics;
    bool has_responded = true;
    for (uint32_t i = 0; has_responded && i < topics->n;) {
        struct arena outer = scratch_begin(cli);
        struct listing *all = arena_array(&cli->arena, RETURN_TOPICS_AT_ONCE, sizeof *all),
                       *l = all;
        for (; i < topics->n && l < all + RETURN_TOPICS_AT_ONCE; i++) {
            if (!can_list_redrives(&topics->at[i])) continue;
            *l = (struct listing){ { .action = REDRIVE_ACTION_LIST,
                                     .name = topics->at[i].name,
                                     .name_kind = REDRIVE_NAME_KIND_DEAD_LETTER_TOPIC,
                                     .destination = slice_of_text("") },
                                   { API_REDRIVE, 0, BROKERS_ANY, .request = &l->request } };
            remote_start(cluster, &l++->call, &cli->arena);
        }
        brokers_wait(cluster->brokers);
        for (struct listing *done = all; has_responded && done < l; done++)
            has_responded = take_listing(r, side, cluster, done);
        scratch_end(cli, outer);
    }
    return CLI_DONE;
}

void return_plan_redrives(struct mirror_return *r)
{
    for (const struct running_redrive *d = r->redrives; d != NULL; d = d->next) {
        bool may_go_on = d->side == ON_STANDBY && args_has(r->cli->args, "no-promote");
        findings_add(
            &r->plan, may_go_on ? FINDING_WARNING : return_blocker_unless_forced(r), "producers",
            d->topic,
            "a redrive still moves its dead letters on the %s. Let it finish, or run flotilla queue redrive %s --cancel there. After the return, a new redrive moves the rest",
            d->side == ON_STANDBY ? "standby" : "primary", d->name);
    }
}
