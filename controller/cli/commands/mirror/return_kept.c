/* Keeps the standby's copies of deleted topics out of a return, unless they were written to after the
 * switch. The reverse mirror excludes them, and the standby's mirror keeps them when it restarts. */
#include "common/base/feature_level.h"
#include "common/base/kept_name.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/inventory/mirror_inventory.h"
#include "proto/mirror_selection.h"

static int fail_unserved(struct cli *cli, struct slice topic)
{
    return cli_fail(cli, CLI_FAILED,
                    "the standby does not serve topic %s; see flotilla cluster status there",
                    arena_text(&cli->arena, topic));
}

int return_exclude_kept_copies(struct mirror_return *r, struct cli *cli)
{
    const struct describe_mirrors_topic_array *topics = &r->forward.topics;
    struct string_array *excludes = &r->forward.selection.topic_excludes;
    struct slice *names = arena_array(&r->arena, excludes->n + topics->n, sizeof *names);
    for (uint32_t i = 0; i < excludes->n; i++) names[i] = excludes->at[i];
    excludes->at = names;
    r->kept_ids.at = arena_array(&r->arena, topics->n, sizeof *r->kept_ids.at);
    for (uint32_t i = 0; i < topics->n; i++) {
        const struct describe_mirrors_topic *t = &topics->at[i];
        const char *name = arena_text(&r->arena, t->name);
        if (t->kept == DESCRIBE_MIRRORS_KEPT_NO ||
            mirror_excludes_topic(&r->forward.selection, t->name))
            continue;
        if (t->kept == DESCRIBE_MIRRORS_KEPT_UNKNOWN) return fail_unserved(cli, t->name);
        if (excludes->n == MIRROR_PATTERNS_MAX) {
            findings_add(&r->plan, FINDING_WARNING, "topics", name,
                         "the primary had deleted it, but a return leaves out at most %d topics. "
                         "To keep it from returning, delete it on the standby",
                         MIRROR_PATTERNS_MAX);
            continue;
        }
        excludes->at[excludes->n++] = t->name;
        r->kept_ids.at[r->kept_ids.n++] = t->topic_id;
        findings_add(&r->plan, FINDING_NOTE, "topics", name,
                     "the primary had deleted it, so its copy stays on the standby");
    }
    return CLI_DONE;
}

int return_check_kept_copies(struct mirror_return *r, struct cli *cli)
{
    struct describe_mirrors_mirror m;
    if (r->kept_ids.n == 0) return CLI_DONE;
    int result = mirror_describe(cli, r->name, MIRROR_TOPICS, &r->arena, &m);
    for (uint32_t i = 0; result == CLI_DONE && i < m.topics.n; i++) {
        const struct describe_mirrors_topic *t = &m.topics.at[i];
        const struct describe_mirrors_topic *planned = return_topic_in(&r->forward, t->name);
        if (planned == NULL || planned->kept != DESCRIBE_MIRRORS_KEPT_YES) continue;
        if (t->kept == DESCRIBE_MIRRORS_KEPT_UNKNOWN) result = fail_unserved(cli, t->name);
        if (t->kept == DESCRIBE_MIRRORS_KEPT_NO)
            result = cli_fail(cli, CLI_FAILED,
                              "topic %s was written to on the standby after the plan had left it "
                              "out, so the next run copies it",
                              arena_text(&r->arena, t->name));
    }
    return result;
}

bool return_renames(const struct mirror_return *r, const struct remote *primary, struct slice topic)
{
    const struct metadata_topic_result *ours = remote_topic(primary, topic);
    return r->primary_feature_level >= FEATURE_LEVEL_7 && ours != NULL &&
           topic.n + KEPT_NAME_HEAD_BYTES <= LIMIT_TOPIC_NAME &&
           mirror_has_deleted_copy(&r->forward, ours->topic_id);
}
