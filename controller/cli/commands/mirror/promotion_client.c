#include "controller/cli/commands/mirror/promotion_client.h"

#include "controller/cli/commands/mirror/failover_warnings.h"
#include "controller/cli/commands/mirror/inventory_view.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "proto/mirror_selection.h"

enum { RETRY_MS = 250 };

bool promotion_concerns(const struct string_array *topics, const struct mirror_item *item)
{
    return topics->n == 0 || item->kind == MIRROR_ITEM_KIND_SOURCE ||
           (item->kind == MIRROR_ITEM_KIND_TOPIC && mirror_patterns_match(topics, item->name));
}

/* The controllers would wait for these without end, so --force does not help. */
static bool cannot_complete(const struct mirror_item *item)
{
    return slice_equal_text(item->reason, "paused") ||
           (item->kind == MIRROR_ITEM_KIND_TOPIC && mirror_item_needs_repair(item));
}

/* After the promotion, a user can still be created, a default set, and a consumer moved. */
static bool can_follow_later(const struct mirror_item *item)
{
    return slice_equal_text(item->reason, "users_not_copied") ||
           item->kind == MIRROR_ITEM_KIND_DEFAULT_SETTING ||
           slice_equal_text(item->reason, "consumer_left_behind");
}

static int check_inventory(struct cli *cli, const struct describe_mirrors_mirror *m,
                           const struct string_array *topics)
{
    struct mirror_inventory inv;
    int result = CLI_DONE;
    bool can_be_forced = true;
    mirror_inventory_take(&inv, m);
    for (size_t i = 0; i < inv.items.n; i++) {
        const struct mirror_item *item = &inv.items.at[i];
        if (item->state != MIRROR_ITEM_STATE_NOT_COPIED || !promotion_concerns(topics, item))
            continue;
        can_be_forced &= !cannot_complete(item);
        if (cannot_complete(item) || !(can_follow_later(item) || args_has(cli->args, "force")))
            result = cli_fail(cli, CLI_FAILED, "%s", inventory_view_advice(&inv, item));
        else
            cli_warn(cli, "%s", inventory_view_advice(&inv, item));
    }
    mirror_inventory_close(&inv);
    if (result == CLI_DONE) return result;
    if (m->reason != MIRROR_REASON_NONE)
        return cli_fail(
            cli, CLI_FAILED,
            "no promotion was started. If the source is lost, run: flotilla mirror failover %s",
            arena_text(&cli->arena, m->name));
    return cli_fail(cli, CLI_FAILED, "no promotion was started%s",
                    can_be_forced ? "; --force starts it anyway" : "");
}

static enum mirror_phase earliest_phase(const struct describe_mirrors_mirror *m,
                                        const struct string_array *topics)
{
    enum mirror_phase phase = topics->n == 0 ? m->phase : MIRROR_PHASE_ENDED;
    for (uint32_t i = 0; i < m->topics.n; i++)
        if (mirror_patterns_match(topics, m->topics.at[i].name) && m->topics.at[i].phase < phase)
            phase = m->topics.at[i].phase;
    return phase;
}

/* A new controller leader has yet to find out what is missing. */
static bool is_unexamined(struct cli *cli, const struct describe_mirrors_mirror *m)
{
    if (m->reason != MIRROR_REASON_NONE || m->is_paused || m->phase >= MIRROR_PHASE_PROMOTING ||
        args_has(cli->args, "force"))
        return false;
    return m->access_compared_ms_ago < 0 || failover_warnings_lack_groups(cli, m);
}

/* A partition whose leader has just moved at the source fails for a moment. */
static bool may_pass_soon(const struct describe_mirrors_mirror *m)
{
    struct mirror_inventory inv;
    bool is_found = false;
    mirror_inventory_take(&inv, m);
    for (size_t i = 0; i < inv.items.n; i++)
        is_found |= inv.items.at[i].kind == MIRROR_ITEM_KIND_TOPIC &&
                    slice_equal_text(inv.items.at[i].reason, "source_unreachable");
    mirror_inventory_close(&inv);
    return is_found && m->reason == MIRROR_REASON_NONE;
}

int promotion_check(struct cli *cli, const struct alter_mirror_request *q,
                    enum mirror_phase *before)
{
    const char *name = arena_text(&cli->arena, q->name);
    enum { PASSING_MS = 15000 };
    uint64_t begun_ms = loop_now_ms(&cli->loop);
    struct describe_mirrors_mirror m;
    struct arena arena;
    int result;
    for (;; loop_pause(&cli->loop, RETRY_MS)) {
        arena_init(&arena, MIRROR_ARENA_BYTES);
        result = mirror_describe(cli, name, MIRROR_GROUPS, &arena, &m);
        uint64_t waited_ms = loop_now_ms(&cli->loop) - begun_ms;
        if (result != CLI_DONE || waited_ms >= cli->timeout_ms) break;
        if (!is_unexamined(cli, &m) && (waited_ms >= PASSING_MS || !may_pass_soon(&m))) break;
        arena_close(&arena);
    }
    if (result == CLI_DONE) *before = earliest_phase(&m, &q->topics);
    if (result == CLI_DONE && *before < MIRROR_PHASE_PROMOTING)
        result = check_inventory(cli, &m, &q->topics);
    if (result == CLI_DONE) result = failover_warnings_check_promotion(cli, &m);
    if (result == CLI_DONE && is_unexamined(cli, &m))
        result =
            cli_fail(cli, CLI_FAILED,
                     "the controllers have not compared the source yet; no promotion was started");
    arena_close(&arena);
    return result;
}

/* Producers that have moved to held topics would fail after a cancellation, so those stay held. */
static bool take_back(struct cli *cli, const struct alter_mirror_request *promotion,
                      enum mirror_phase before)
{
    bool was_held = before == MIRROR_PHASE_HOLDING;
    struct alter_mirror_request q = mirror_request(cli,
                                                   was_held ? ALTER_MIRROR_ACTION_WITHDRAW_PROMOTION
                                                            : ALTER_MIRROR_ACTION_CANCEL_PROMOTION,
                                                   arena_text(&cli->arena, promotion->name));
    if (before > MIRROR_PHASE_HOLDING) return false;
    q.topics = promotion->topics;
    return mirror_alter(cli, &q, NULL) == CLI_DONE;
}

const char *promotion_notice(struct cli *cli, const char *mirror)
{
    return arena_printf(
        &cli->arena, "The promotion goes on. To stop it, run: flotilla mirror promote %s --cancel",
        mirror);
}

int promotion_complete(struct cli *cli, const struct alter_mirror_request *q,
                       enum mirror_phase before, struct string_array *changed)
{
    const char *name = arena_text(&cli->arena, q->name);
    struct string_array steered = { 0 };
    int result = mirror_alter(cli, q, &steered);
    if (changed != NULL) *changed = steered;
    /* A request whose response was lost may have taken effect. */
    bool may_be_armed = result == CLI_DONE || result == CLI_TIMED_OUT;
    if (result == CLI_DONE)
        result =
            mirror_wait(cli, name, MIRROR_PROMOTED,
                        &(struct progress){ .topics = mirror_switched_topics(cli, q, &steered) });
    if (result != CLI_DONE && may_be_armed) {
        if (take_back(cli, q, before))
            cli_fail(cli, CLI_FAILED, "the promotion was cancelled, and the topics are %s again",
                     before == MIRROR_PHASE_HOLDING ? "held" : "mirroring");
        else
            cli_fail(cli, CLI_FAILED, "%s", promotion_notice(cli, name));
    }
    return result;
}
