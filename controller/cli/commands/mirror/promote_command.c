/* flotilla mirror promote. A planned switch from a Flotilla primary to its standby has these steps:
 *
 * 1. Check the promotion on the standby, and the fence on the primary. --dry-run ends here.
 * 2. Fence the primary's topics (topic_fence.h).
 * 3. Promote the standby's, and wait for that.
 *
 * After a failure or --cancel, the fence is lifted from the topics that are still being copied. Any
 * other promotion takes only step 3. The steps use the sessions of the return. */
#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/interrupt_notice.h"
#include "controller/cli/commands/mirror/mirror_change.h"
#include "controller/cli/commands/mirror/mirror_view.h"
#include "controller/cli/commands/mirror/promotion_client.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "proto/gen/cluster_status.h"
#include "proto/mirror_selection.h"

struct promotion {
    struct mirror_return sessions; /* its fence has no topics unless the primary is fenced */
    struct alter_mirror_request request;
    enum mirror_phase before;
};

static struct promotion *promotion_of(struct mirror_return *r)
{
    return CONTAINER_OF(r, struct promotion, sessions);
}

/* The console's connections are already open, and reach only this cluster. */
static int on_standby(struct mirror_return *r, return_step step)
{
    return r->cli->opts->relay != NULL ? step(r, r->cli) : return_session(r, ON_STANDBY, step);
}

/* ---- the fence ---- */

/* It covers the matching topics in an earlier phase than `until`. No patterns match all. */
static int plan_fence(struct mirror_return *r, struct cli *cli, const struct string_array *patterns,
                      enum mirror_phase until)
{
    const struct describe_mirrors_mirror *m = &r->forward;
    struct cluster_status_response status;
    char id[UUID_TEXT_SIZE];
    r->fence.topics.n = 0;
    if (args_has(cli->args, "leave-source-writable")) return CLI_DONE;
    int result = mirror_describe(cli, r->name, MIRROR_TOPICS, &r->arena, &r->forward);
    if (result != CLI_DONE || !m->is_standby || !m->may_have_flotilla_source) return result;
    result = cli_status(cli, NULL, &status);
    if (result != CLI_DONE) return result;
    uuid_to_text(status.cluster_id, id);
    r->fence = (struct topic_fence){
        "the primary",
        m->source_cluster_id,
        arena_slice(&r->arena, slice_of_text(id)),
        .topics.at = arena_array(&r->arena, m->topics.n, sizeof(struct slice)),
        .selection = patterns->n == 0 && m->phase < until ? &m->selection : NULL,
        .spared.at = arena_array(&r->arena, m->topics.n, sizeof(struct slice)),
        .staying.at = arena_array(&r->arena, m->topics.n, sizeof(struct slice))
    };
    for (const struct describe_mirrors_topic *t = m->topics.at; t < m->topics.at + m->topics.n; t++)
        if (t->phase >= until)
            r->fence.spared.at[r->fence.spared.n++] = t->name;
        else if (patterns->n == 0 || mirror_patterns_match(patterns, t->name))
            r->fence.topics.at[r->fence.topics.n++] = t->name;
        else if (t->phase < MIRROR_PHASE_PROMOTING)
            r->fence.staying.at[r->fence.staying.n++] = t->name;
    return CLI_DONE;
}

static int plan_lifting(struct mirror_return *r, struct cli *cli)
{
    return plan_fence(r, cli, &(struct string_array){ 0 }, MIRROR_PHASE_PROMOTING);
}

/* Only the standby knows which promotions have ended or go on, so it is asked first. */
static void lift_fence(struct mirror_return *r)
{
    int result = on_standby(r, plan_lifting);
    if (result == CLI_DONE && r->fence.topics.n > 0)
        result = r->cli->opts->relay != NULL ? CLI_FAILED
                                             : return_session(r, ON_PRIMARY, return_lift_fence);
    if (result != CLI_DONE)
        cli_warn(
            r->cli,
            "the primary may still be fenced; flotilla mirror unfence there makes it writable");
}

/* ---- steps 1 and 3 ---- */

static int check(struct mirror_return *r, struct cli *cli)
{
    struct promotion *p = promotion_of(r);
    struct alter_mirror_request trial = p->request;
    struct string_array changed;
    trial.validate_only = true;
    int result = promotion_check(cli, &p->request, &p->before);
    if (result == CLI_DONE) result = mirror_alter(cli, &trial, &changed);
    if (result != CLI_DONE) return result;
    const struct string_array patterns = mirror_switched_topics(cli, &trial, &changed);
    return plan_fence(r, cli, &patterns, MIRROR_PHASE_ENDING);
}

static int complete(struct mirror_return *r, struct cli *cli)
{
    struct promotion *p = promotion_of(r);
    struct string_array changed;
    bool is_fenced = r->fence.topics.n > 0;
    if (p->request.validate_only)
        return mirror_change_preview(cli, &p->request,
                                     is_fenced
                                         ? "make the primary read-only, and promote"
                                         : "wait for the source's producers to stop, and promote",
                                     NULL);
    if (!args_has(cli->args, "wait") && !is_fenced)
        return mirror_change_run(cli, &p->request,
                                 "will be promoted once the source has been idle for 10 s");
    if (!is_fenced) interrupt_notice_set(r->cli, promotion_notice(r->cli, r->name));
    int result = promotion_complete(cli, &p->request, p->before, &changed);
    if (result != CLI_DONE) return result;
    return mirror_change_show(cli, &changed,
                              is_fenced ? "promoted, and read-only on the primary" : "promoted");
}

static int switch_from_primary(struct mirror_return *r)
{
    struct cli *cli = r->cli;
    if (cli->opts->relay != NULL)
        return cli_fail(
            cli, CLI_FAILED,
            "the console cannot make the primary read-only. Run flotilla mirror promote %s, or leave the source writable",
            r->name);
    int result = return_session(r, ON_PRIMARY, return_check_fence);
    if (result != CLI_DONE)
        return cli_fail(
            cli, CLI_FAILED,
            "no promotion was started, because the primary cannot be fenced. Give its profile with --primary, or add --leave-source-writable. For a drill, use flotilla mirror failover");
    if (promotion_of(r)->request.validate_only) return on_standby(r, complete);
    if (!confirm_pinned(
            cli, mirror_pin_given(cli),
            "Make the primary read-only, and end the copying permanently? For a drill, use flotilla mirror failover instead."))
        return CLI_FAILED;
    interrupt_notice_set(
        cli,
        arena_printf(
            &cli->arena,
            "The primary may be read-only. Run the same command again, or undo it with: flotilla mirror promote %s --cancel",
            r->name));
    result = return_session(r, ON_PRIMARY, return_raise_fence);
    if (result != CLI_DONE)
        cli_fail(
            cli, CLI_FAILED,
            "no promotion was started. For a drill, use flotilla mirror failover, which leaves the primary running");
    else
        result = on_standby(r, complete);
    if (result != CLI_DONE) lift_fence(r);
    return result;
}

static int promote(struct mirror_return *r)
{
    int result = on_standby(r, check);
    if (result != CLI_DONE) return result;
    if (r->fence.topics.n > 0) return switch_from_primary(r);
    if (!promotion_of(r)->request.validate_only &&
        !confirm_pinned(
            r->cli, mirror_pin_given(r->cli),
            "End the copying permanently, as soon as the source's producers have stopped?"))
        return CLI_FAILED;
    return on_standby(r, complete);
}

/* ---- the other forms ---- */

static int cancel(struct mirror_return *r, struct cli *cli)
{
    struct alter_mirror_request *q = &promotion_of(r)->request;
    q->action = ALTER_MIRROR_ACTION_CANCEL_PROMOTION;
    if (q->validate_only) return mirror_change_preview(cli, q, "stop promoting", NULL);
    return mirror_change_run(cli, q, "no longer promoting");
}

static int hold(struct cli *cli, struct alter_mirror_request *q)
{
    q->action = ALTER_MIRROR_ACTION_HOLD;
    if (q->validate_only) return mirror_change_preview(cli, q, "hold", NULL);
    return mirror_change_run(
        cli, q,
        "held; producers retry until flotilla mirror promote, but those with acks=0 lose their records");
}

static int take_over_groups(struct cli *cli, struct alter_mirror_request *q)
{
    if (q->topics.n > 0) return cli_fail(cli, CLI_USAGE, "--group cannot be combined with a TOPIC");
    q->action = ALTER_MIRROR_ACTION_TAKE_OVER_GROUPS;
    q->groups = mirror_option_list(cli, "group");
    if (q->groups.n == 0) return cli_fail(cli, CLI_USAGE, "--group is empty");
    int result = mirror_alter(cli, q, NULL);
    if (result != CLI_DONE) return result;
    json_t *tree = json_pack("{s:o, s:o}", "mirror", show_text(q->name), "groups",
                             mirror_view_strings(&q->groups));
    if (q->validate_only) return dry_run_done(cli, tree, "move these groups here");
    return cli_done(cli, tree, "mirror %s: these groups no longer wait for the source\n",
                    mirror_name_given(cli));
}

int run_mirror_promote(struct cli *cli, const struct args *args)
{
    struct promotion p = {
        .sessions = { .cli = cli,
                      .name = mirror_name_given(cli),
                      .primary = args_text(args, "primary", NULL) },
        .request = mirror_request_given(cli, ALTER_MIRROR_ACTION_PROMOTE),
    };
    if (args_has(args, "hold") + args_has(args, "cancel") + args_has(args, "group") +
            args_has(args, "wait") >
        1)
        return cli_fail(cli, CLI_USAGE, "--hold, --cancel, --group and --wait exclude each other");
    if (args_has(args, "primary") && args_has(args, "leave-source-writable"))
        return cli_fail(cli, CLI_USAGE, "--primary and --leave-source-writable exclude each other");
    if (args_has(args, "group")) return take_over_groups(cli, &p.request);
    if (args_has(args, "hold")) return hold(cli, &p.request);
    arena_init(&p.sessions.arena, SIZE_MAX / 2);
    int result = args_has(args, "cancel") ? on_standby(&p.sessions, cancel) : promote(&p.sessions);
    if (result == CLI_DONE && args_has(args, "cancel") && !p.request.validate_only)
        lift_fence(&p.sessions);
    interrupt_notice_clear();
    arena_close(&p.sessions.arena);
    return result;
}
