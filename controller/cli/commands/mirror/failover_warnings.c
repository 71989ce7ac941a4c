#include "controller/cli/commands/mirror/failover_warnings.h"

#include "common/base/feature_level.h"
#include "common/base/time_text.h"
#include "common/config/staging_topic.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/inventory/mirror_inventory.h"

/* NULL if there is nothing to say. A failed group keeps its last copy, and only repeats records. */
static const char *risk_of(const struct mirror_group_report *g)
{
    if (g->conflict == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED)
        return "was used here, but went on at the source (group_diverged)";
    bool is_uncopied =
        g->state == MIRROR_GROUP_STATE_TAKEN_OVER || g->state == MIRROR_GROUP_STATE_LOCAL;
    if (g->has_other_offsets && g->has_local_members) return NULL; /* see warn_of_groups */
    if (is_uncopied && g->has_other_offsets)
        return "was used here, and its offsets differ from the source's";
    if (is_uncopied && !g->has_local_members) return "was used here, and has not been copied since";
    if (g->state == MIRROR_GROUP_STATE_FAILED && g->offsets == 0) return "could not be copied";
    return NULL;
}

/* A standby's clients have used the group, and the mirror has copied no offset of it. */
static bool starts_over(const struct mirror_group_report *g)
{
    return g->state == MIRROR_GROUP_STATE_COPYING && g->has_other_offsets && g->offsets == 0;
}

static void warn_of_groups(struct cli *cli, const struct describe_mirrors_mirror *m,
                           struct arena *arena)
{
    for (uint32_t i = 0; i < m->groups.n; i++) {
        const char *risk = risk_of(&m->groups.at[i]);
        if (risk != NULL)
            cli_warn(
                cli,
                "group %s %s, so its consumers may skip or repeat records; check it with `flotilla group describe`, and correct it with `flotilla group reset`",
                cli_name(cli, arena_text(arena, m->groups.at[i].group_id)), risk);
        else if (m->is_standby && starts_over(&m->groups.at[i]))
            cli_warn(
                cli,
                "group %s has no offsets at the source, and starts over in the mirrored topics; to keep its progress, first run `flotilla mirror promote --group`%s",
                cli_name(cli, arena_text(arena, m->groups.at[i].group_id)),
                m->groups.at[i].is_share
                    ? ". If it was only a trial, delete it, or queue retention keeps every record for it"
                    : "");
        else if (m->is_standby && m->groups.at[i].state == MIRROR_GROUP_STATE_COPYING &&
                 m->groups.at[i].has_other_offsets && m->groups.at[i].has_local_members)
            cli_warn(
                cli,
                "group %s runs here; the switch removes its members, and they repeat what the source's group had not finished",
                cli_name(cli, arena_text(arena, m->groups.at[i].group_id)));
        else if (m->groups.at[i].has_other_offsets && m->groups.at[i].has_local_members)
            cli_warn(
                cli,
                "group %s runs here; if that is only a trial, stop it first, or the group may skip what the trial reads",
                cli_name(cli, arena_text(arena, m->groups.at[i].group_id)));
    }
}

static void warn_of_expiry(struct cli *cli, const struct describe_mirrors_mirror *m,
                           struct arena *arena)
{
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        if (t->expiring_offsets > 0)
            cli_warn(cli, "once topic %s is writable, retention deletes its oldest %lld offsets",
                     cli_name(cli, arena_text(arena, t->name)), (long long)t->expiring_offsets);
    }
}

/* The deletion may have been a mistake, so the copy keeps the messages like any other records. */
static void warn_of_deleted_staging_topics(struct cli *cli, const struct describe_mirrors_mirror *m,
                                           struct arena *arena)
{
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        if (!is_staging_topic(t->topic_id) || !mirror_topic_is_deleted(t) ||
            t->phase >= MIRROR_PHASE_ENDING)
            continue;
        const char *name = cli_name(cli, arena_text(arena, t->name));
        cli_warn(
            cli,
            "the source has deleted staging topic %s, so its copy stays paused; drop its pending messages with `flotilla topic delete %s`, or deliver them after the switch with `flotilla topic config %s --unset " STAGING_DELIVER_PAUSED
            "`",
            name, name, name);
    }
}

/* The copy of a busy topic is always a moment behind, which counts as no lag. */
static void note_stakes(struct cli *cli, const struct describe_mirrors_mirror *m)
{
    enum { MOMENT_MS = 1000, STALE_MS = 10000 };
    bool has_stopped = m->is_paused || m->reason != MIRROR_REASON_NONE, is_behind = false;
    uint64_t lag_offsets = 0;
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        if (t->phase >= MIRROR_PHASE_ENDING || mirror_topic_is_deleted(t)) continue;
        has_stopped |=
            t->state == DESCRIBE_MIRRORS_STATE_PAUSED || t->state == DESCRIBE_MIRRORS_STATE_BLOCKED;
        is_behind |= t->lag_offsets != 0 && (t->lag_ms < 0 || t->lag_ms >= MOMENT_MS);
        if (t->lag_offsets > 0) lag_offsets += (uint64_t)t->lag_offsets;
    }
    if (has_stopped)
        stakes_warn(cli, "stopped", "the copying was paused, blocked or cut off from the source");
    if (is_behind && lag_offsets > 0)
        stakes_warn(cli, "lag",
                    arena_printf(&cli->arena, "the copy lacked at least %llu offsets",
                                 (unsigned long long)lag_offsets));
    else if (is_behind || has_stopped || m->records_age_ms >= STALE_MS)
        stakes_warn(cli, "lag", "the present lag was unknown");
    if (m->records_age_ms >= STALE_MS)
        stakes_warn(cli, "age",
                    arena_printf(&cli->arena, "the copy may have lacked the records of the last %s",
                                 duration_of(m->records_age_ms).text));
}

void failover_warnings_print(struct cli *cli, const char *mirror)
{
    struct describe_mirrors_mirror_array found;
    struct arena arena;
    struct err ignored; /* the failover itself reports it */
    arena_init(&arena, MIRROR_ARENA_BYTES);
    int result = mirrors_describe_quietly(cli, mirror, MIRROR_GROUPS, &arena, &found, &ignored);
    if (result == CLI_DONE && found.at->phase < MIRROR_PHASE_ENDING)
        warn_of_groups(cli, found.at, &arena);
    if (result == CLI_DONE) warn_of_deleted_staging_topics(cli, found.at, &arena);
    if (result == CLI_DONE) warn_of_expiry(cli, found.at, &arena);
    if (result == CLI_DONE && mirror_is_below_level(cli, FEATURE_LEVEL_8))
        cli_warn(
            cli,
            "this cluster's upgrade is not finalized, so new records reuse the lost offsets, and a "
            "consumer that stores its own offsets can miss them; `flotilla cluster upgrade --finalize` before the "
            "failover prevents that");
    if (result == CLI_DONE) note_stakes(cli, found.at);
    arena_close(&arena);
}

bool failover_warnings_lack_groups(const struct cli *cli, const struct describe_mirrors_mirror *m)
{
    return !m->are_groups_complete && !m->are_groups_released &&
           m->phase < MIRROR_PHASE_PROMOTING && !args_has(cli->args, "force");
}

int failover_warnings_check_promotion(struct cli *cli, const struct describe_mirrors_mirror *m)
{
    if (m->group_problem.n > 0) cli_warn(cli, "%s", arena_text(&cli->arena, m->group_problem));
    if (m->phase < MIRROR_PHASE_ENDING) warn_of_groups(cli, m, &cli->arena);
    warn_of_deleted_staging_topics(cli, m, &cli->arena);
    if (m->phase >= MIRROR_PHASE_PROMOTING || args_has(cli->args, "force")) return CLI_DONE;
    if (failover_warnings_lack_groups(cli, m))
        return cli_fail(
            cli, CLI_FAILED,
            "some groups cannot be checked, because their coordinators are down or have not listed the source's groups; see flotilla mirror status, or accept that with --force");
    for (uint32_t i = 0; i < m->groups.n; i++) {
        const struct mirror_group_report *g = &m->groups.at[i];
        if (g->conflict == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED)
            return cli_fail(
                cli, CLI_FAILED,
                "group %s has diverged, and may skip records after the promotion; copy it again first, or accept that with --force",
                cli_name(cli, arena_text(&cli->arena, g->group_id)));
    }
    return CLI_DONE;
}
