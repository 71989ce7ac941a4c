#include "controller/cli/commands/mirror/preflight.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/inventory_view.h"
#include "controller/cli/commands/mirror/left_behind.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/mirror/preflight_impl.h"
#include "controller/cli/commands/mirror/source_activity.h"
#include "controller/cli/commands/mirror/source_registry.h"
#include "proto/mirror_selection.h"

/* ---- topics ---- */

bool preflight_is_resumed(const struct inspection *x, struct slice topic)
{
    for (uint32_t i = 0; x->resumed != NULL && i < x->resumed->topics.n; i++)
        if (slice_equal(x->resumed->topics.at[i].name, topic))
            return !uuid_is_zero(x->resumed->topics.at[i].topic_id);
    return false;
}

static void check_topic(struct inspection *x, const struct metadata_topic_result *t)
{
    const char *name = text_of(x, t->name);
    if (remote_denies(t->topic_authorized_operations, ACL_OP_READ))
        findings_add(x->findings, FINDING_BLOCKER, "permissions", name,
                     "the source's user needs Read on the topic");
    if (remote_topic(x->local, t->name) != NULL && !preflight_is_resumed(x, t->name))
        findings_add(x->findings, FINDING_BLOCKER, "topics", name,
                     "exists here already; delete it here, or leave it out with --exclude-topic");
    if (t->partitions.n > LIMIT_PARTITIONS_PER_TOPIC)
        findings_add(x->findings, FINDING_BLOCKER, "topics", name,
                     "has more than the %d partitions that a topic may have",
                     LIMIT_PARTITIONS_PER_TOPIC);
    for (uint32_t i = 0; i < t->partitions.n; i++) {
        if (t->partitions.at[i].leader_id >= 0) continue;
        findings_add(x->findings, FINDING_WARNING, "topics", name,
                     "a partition has no leader at the source, and cannot be copied until it has");
        break;
    }
    x->topics[x->topics_n++].topic = arena_slice(&x->arena, t->name);
    x->out->partitions += t->partitions.n;
}

static void check_patterns(struct inspection *x)
{
    const struct string_array *patterns = &x->creation->selection->topics;
    for (uint32_t i = 0; i < patterns->n; i++) {
        if (!pattern_matches_a_topic(patterns->at[i], x->source))
            findings_add(x->findings, FINDING_BLOCKER, "topics", text_of(x, patterns->at[i]),
                         "matches no topic that the source's user may describe; a pattern is a "
                         "name, or a prefix followed by *");
    }
    if (x->topics_n == 0 && findings_count(x->findings, FINDING_BLOCKER) == 0)
        findings_add(x->findings, FINDING_BLOCKER, "topics", NULL,
                     "there is nothing to copy; the source shows only the topics that its user may "
                     "describe");
}

static void check_topics(struct inspection *x)
{
    const struct metadata_topic_result_array *topics = &x->source->metadata.topics;
    x->topics = arena_array(&x->arena, topics->n, sizeof *x->topics);
    for (uint32_t i = 0; i < topics->n; i++) {
        const struct metadata_topic_result *t = &topics->at[i];
        if (inventory_is_copied(x->creation->selection, t))
            check_topic(x, t);
        else if (mirror_leaves_provider_topic(x->creation->selection, t->name))
            findings_add(
                x->findings, FINDING_NOTE, "topics", text_of(x, t->name),
                "belongs to the source's provider, and stays behind unless --topic names it");
        else if (!mirror_topic_is_internal(t->name, t->is_internal))
            findings_add(x->findings, FINDING_NOTE, "topics", text_of(x, t->name),
                         "is not selected, and stays behind");
        if (is_staging_topic(t->topic_id) && inventory_is_copied(x->creation->selection, t))
            findings_add(
                x->findings, FINDING_WARNING, "topics", text_of(x, t->name),
                "a staging topic needs feature level 5 on both clusters; before a promotion, set " STAGING_DELIVER_PAUSED
                "=true on it at the source");
    }
    x->out->topics = (int64_t)x->topics_n;
    left_behind_hidden_topics(x->source, x->creation->selection, FINDING_BLOCKER, x->findings);
    left_behind_staging_topics(x->source, x->creation->selection, FINDING_BLOCKER, x->findings);
    check_patterns(x);
}

static void check_settings(struct inspection *x)
{
    struct topic_config defaults = topic_config_default();
    inventory_settings(x->source, x->topics, x->topics_n, &x->arena);
    for (const struct topic_settings *t = x->topics; t < x->topics + x->topics_n; t++) {
        struct mirror_settings plan;
        const char *name = text_of(x, t->topic);
        if (t->failure != NULL) {
            findings_add(x->findings, FINDING_BLOCKER, "permissions", name,
                         "cannot read the settings, which needs DescribeConfigs on the topic: %s",
                         t->failure);
            continue;
        }
        struct settings_source from = { remote_is_flotilla(x->source),
                                        preflight_copies_schemas(x) };
        bool fits = mirror_settings_plan(t->at, t->n, &defaults, from, &x->arena, &plan);
        ASSERT(fits);
        for (size_t i = 0; i < plan.skipped_n; i++)
            findings_add(x->findings, FINDING_WARNING, "settings", name, "%s", plan.skipped[i]);
    }
}

static void check_replication(struct inspection *x)
{
    for (const struct topic_settings *t = x->topics; t < x->topics + x->topics_n; t++) {
        const struct metadata_topic_result *there = remote_topic(x->source, t->topic);
        uint32_t replicas =
            there != NULL && there->partitions.n > 0 ? there->partitions.at[0].replica_nodes.n : 0;
        int64_t min_insync = inventory_config(t).min_insync_replicas;
        if (x->out->replication > 2 && min_insync >= x->out->replication && min_insync < replicas)
            findings_add(
                x->findings, FINDING_WARNING, "settings", text_of(x, t->topic),
                "if it keeps min.insync.replicas=%d, its %d replicas here tolerate no failure; see --replication",
                (int)min_insync, x->out->replication);
        if (replicas > (uint32_t)x->out->replication && !preflight_is_resumed(x, t->topic))
            findings_add(x->findings, FINDING_WARNING, "topics", text_of(x, t->topic),
                         "%u replicas at the source, but %d here; see --replication", replicas,
                         x->out->replication);
    }
}

/* ---- the whole ---- */

/* The controllers check the request, and that they too can log in to the source. */
static void check_creation(struct inspection *x)
{
    struct alter_mirror_request q = *x->creation;
    struct err err;
    q.validate_only = true;
    if (mirror_alter_quietly(x->cli, &q, NULL, &err) != CLI_DONE)
        findings_add(x->findings, FINDING_BLOCKER, "mirror", NULL, "cannot be created: %s",
                     err.text);
}

static void check_earlier_run(struct inspection *x)
{
    struct mirror_inventory inv;
    mirror_inventory_take(&inv, x->resumed);
    for (size_t i = 0; i < inv.items.n; i++) {
        const struct mirror_item *item = &inv.items.at[i];
        if (mirror_item_needs_repair(item) || slice_equal_text(item->reason, "paused"))
            findings_add(x->findings, FINDING_BLOCKER, "mirror", NULL, "%s",
                         inventory_view_advice(&inv, item));
    }
    mirror_inventory_close(&inv);
}

/* This cannot wait for the verification. Resuming updates the mirror's source, and the brokers then
 * forget that they have seen a group move there. */
static void check_diverged_groups(struct inspection *x)
{
    for (uint32_t i = 0; i < x->resumed->groups.n && !x->verify->skips[VERIFY_GROUPS]; i++) {
        const struct mirror_group_report *g = &x->resumed->groups.at[i];
        if (g->conflict == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED)
            findings_add(x->findings, FINDING_BLOCKER, "groups", text_of(x, g->group_id), "%s",
                         text_of(x, g->detail));
    }
}

void preflight_run(struct cli *cli, const struct preflight_opts *opts, struct preflight *out)
{
    struct inspection x = { .cli = cli,
                            .source = opts->source,
                            .local = opts->local,
                            .creation = opts->creation,
                            .resumed = opts->resumed,
                            .verify = opts->verify,
                            .is_dry_run = opts->is_dry_run,
                            .out = out,
                            .findings = &out->findings,
                            .acl_users = json_object() };
    struct err ignored;
    *out = (struct preflight){ .findings = findings_new(),
                               .bytes = -1,
                               .schema_versions = -1,
                               .bytes_per_offset = json_object() };
    arena_init(&x.arena, SIZE_MAX / 2);
    if (admin_cluster_status(cli_controllers(cli), &(struct string_array){ 0 }, cli->timeout_ms,
                             &x.arena, &x.status, &ignored) != STATUS_OK)
        x.status = (struct cluster_status_response){ 0 };
    if (x.resumed == NULL) check_creation(&x);
    if (x.resumed != NULL && opts->is_dry_run) check_earlier_run(&x);
    if (x.resumed != NULL) check_diverged_groups(&x);
    check_topics(&x);
    check_settings(&x);
    preflight_check_disks(&x);
    check_replication(&x);
    preflight_check_target(&x);
    preflight_check_formats(&x);
    preflight_check_tombstones(&x);
    preflight_check_expiry(&x);
    preflight_check_groups(&x);
    preflight_check_transactions(&x);
    if (opts->is_dry_run) source_activity_note(x.source, x.creation->selection, x.findings);
    preflight_check_broker_settings(&x);
    preflight_check_access(&x);
    preflight_check_schemas(&x);
    json_decref(x.acl_users);
    arena_close(&x.arena);
}

void preflight_close(struct preflight *p)
{
    findings_free(&p->findings);
    json_decref(p->bytes_per_offset);
}

static const struct {
    const char *name, *text;
} disk_verdicts[] = {
    [DISKS_UNKNOWN] = { "unknown", "not checked" },
    [DISKS_LARGE_ENOUGH] = { "large_enough", "large enough" },
    [DISKS_TOO_SMALL] = { "too_small", "too small" },
};

json_t *preflight_tree(const struct preflight *p)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o, s:i, s:o, s:o, s:s, s:o, s:o}", "topics",
                     (json_int_t)p->topics, "partitions", (json_int_t)p->partitions, "groups",
                     (json_int_t)p->groups, "acls", (json_int_t)p->acls, "quotas",
                     (json_int_t)p->quotas, "bytes", show_id(p->bytes), "replication",
                     p->replication, "needed_bytes", show_id(p->needed_bytes), "free_bytes",
                     show_id(p->free_bytes), "disks", disk_verdicts[p->disks].name, "findings",
                     findings_tree(&p->findings), "schema_versions", show_id(p->schema_versions));
}

static const char *size_text(int64_t bytes, char out[16])
{
    return bytes >= 0 ? show_bytes((uint64_t)bytes, out) : "unknown";
}

char *preflight_text(const struct preflight *p)
{
    struct text t = { 0 };
    char *findings = findings_text(&p->findings), bytes[16], needed[16], free_bytes[16];
    text_add(
        &t,
        "%sto copy: topics %lld, partitions %lld, groups %lld, acls %lld, quotas %lld, size %s\n",
        findings, (long long)p->topics, (long long)p->partitions, (long long)p->groups,
        (long long)p->acls, (long long)p->quotas, size_text(p->bytes, bytes));
    if (p->schema_versions >= 0)
        text_add(&t, "schemas: versions %lld\n", (long long)p->schema_versions);
    text_add(&t, "disks: %s; %s needed with replication factor %d, %s free\n",
             disk_verdicts[p->disks].text, size_text(p->needed_bytes, needed), p->replication,
             size_text(p->free_bytes, free_bytes));
    free(findings);
    return text_take(&t);
}
