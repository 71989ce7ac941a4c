#include "controller/cli/commands/mirror/preflight.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "common/config/text.h"
#include "common/security/authorizer.h"
#include "common/security/mirror_access.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "proto/gen/api.h"
#include "proto/gen/list_transactions.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum { REPLICATION_USUAL = 3, DISK_TIGHT_PERCENT = 80 };

struct inspection {
    struct cli *cli;
    struct remote *source, *local;
    const struct alter_mirror_request *creation;
    const struct describe_mirrors_mirror *resumed;
    struct preflight *out;
    struct findings *findings;
    struct arena arena;
    struct cluster_status_response status; /* of this cluster; empty if it is denied */
    struct topic_settings *topics;         /* that are copied */
    size_t topics_n;
    int64_t largest_partition_bytes;
    json_t *acl_users; /* the names in the copied ACLs' User: principals, as keys */
};

static const char *text_of(struct inspection *x, struct slice text)
{
    return arena_text(&x->arena, text);
}

/* ---- topics ---- */

static bool is_resumed(const struct inspection *x, struct slice topic)
{
    for (uint32_t i = 0; x->resumed != NULL && i < x->resumed->topics.n; i++)
        if (slice_equal(x->resumed->topics.at[i].name, topic))
            return !uuid_is_zero(x->resumed->topics.at[i].topic_id);
    return false;
}

static void check_topic(struct inspection *x, const struct metadata_topic_result *t)
{
    const char *name = text_of(x, t->name);
    if (!remote_may(t->topic_authorized_operations, ACL_OP_READ))
        findings_add(x->findings, FINDING_BLOCKER, "permissions", name,
                     "the source's user needs Read on the topic");
    if (remote_topic(x->local, t->name) != NULL && !is_resumed(x, t->name))
        findings_add(x->findings, FINDING_BLOCKER, "topics", name,
                     "exists here already; delete it here, or leave it out with --exclude");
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
    const struct metadata_topic_result_array *topics = &x->source->metadata.topics;
    for (uint32_t i = 0; i < patterns->n; i++) {
        uint32_t j = 0;
        while (j < topics->n && !mirror_pattern_matches(patterns->at[i], topics->at[j].name)) j++;
        if (j == topics->n)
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
        else if (is_staging_topic(t->topic_id) &&
                 mirror_selects_topic(x->creation->selection, t->name))
            findings_add(x->findings, FINDING_WARNING, "topics", text_of(x, t->name),
                         "staging topics and their pending messages are not copied");
    }
    x->out->topics = (int64_t)x->topics_n;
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
        bool fits = mirror_settings_plan(t->at, t->n, &defaults, &x->arena, &plan);
        ASSERT(fits);
        for (size_t i = 0; i < plan.skipped_n; i++)
            findings_add(x->findings, FINDING_WARNING, "settings", name, "%s", plan.skipped[i]);
        if (slice_equal_text(inventory_setting(t, "remote.storage.enable"), "true"))
            findings_add(x->findings, FINDING_WARNING, "disks", name,
                         "tiered records are copied too, but are missing from the size below");
    }
}

/* ---- sizes ---- */

static struct partition_offset *all_partitions(struct inspection *x)
{
    struct partition_offset *items =
        arena_array(&x->arena, (size_t)x->out->partitions, sizeof *items);
    size_t n = 0;
    for (const struct topic_settings *t = x->topics; t < x->topics + x->topics_n; t++)
        for (uint32_t i = 0; i < remote_topic(x->source, t->topic)->partitions.n; i++)
            items[n++] = (struct partition_offset){ .topic = t->topic, .partition = (int32_t)i };
    return items;
}

static void measure(struct inspection *x)
{
    struct partition_offset *sizes = all_partitions(x), *starts = all_partitions(x),
                            *ends = all_partitions(x);
    size_t n = (size_t)x->out->partitions;
    struct err err;
    if (!inventory_sizes(x->source, sizes, n, &err)) {
        findings_add(x->findings, FINDING_WARNING, "disks", NULL, "the sizes are unknown: %s",
                     err.text);
        return;
    }
    inventory_offsets(x->source, OFFSET_START, starts, n);
    inventory_offsets(x->source, OFFSET_END, ends, n);
    json_t *ratios = NULL;
    x->out->bytes = 0;
    for (size_t i = 0; i < n; i++) {
        int64_t bytes = sizes[i].offset < INT64_MAX >> 24 ? sizes[i].offset : INT64_MAX >> 24;
        bool has_offsets = starts[i].offset >= 0 && ends[i].offset > starts[i].offset;
        if (sizes[i].partition == 0) {
            ratios = json_array();
            json_object_set_new(x->out->bytes_per_offset, text_of(x, sizes[i].topic), ratios);
        }
        json_array_append_new(ratios, has_offsets
                                          ? json_real((double)bytes /
                                                      (double)(ends[i].offset - starts[i].offset))
                                          : json_null());
        x->out->bytes += bytes;
        if (bytes > x->largest_partition_bytes) x->largest_partition_bytes = bytes;
    }
}

/* The controllers tell their default when they validate a topic. */
static int32_t default_replication(struct inspection *x, int32_t brokers)
{
    struct create_topics_topic topic = { .name = slice_of_text("flotilla-migrate-dry-run"),
                                         .num_partitions = 1,
                                         .replication_factor = -1 };
    struct create_topics_request q = { .topics = { .at = &topic, .n = 1 },
                                       .timeout_ms = (int32_t)x->cli->timeout_ms,
                                       .validate_only = true };
    struct create_topics_response r;
    struct err err;
    bool has_result = admin_create_topics(cli_controllers(x->cli), &q, x->cli->timeout_ms,
                                          &x->arena, &r, &err) == STATUS_OK &&
                      r.topics.n == 1;
    if (has_result && r.topics.at[0].replication_factor > 0)
        return r.topics.at[0].replication_factor;
    if (has_result && r.topics.at[0].error_code == KAFKA_INVALID_REPLICATION_FACTOR)
        findings_add(x->findings, FINDING_BLOCKER, "topics", NULL,
                     "no topic can be created here: %s", text_of(x, r.topics.at[0].error_message));
    return brokers < REPLICATION_USUAL ? brokers : REPLICATION_USUAL;
}

static void check_disks(struct inspection *x)
{
    struct preflight *p = x->out;
    int64_t copied_bytes = 0, free_bytes = 0, usable_bytes = 0;
    int32_t brokers = 0, roomy_brokers = 0;
    for (uint32_t i = 0; x->resumed != NULL && i < x->resumed->topics.n; i++)
        copied_bytes += (int64_t)x->resumed->topics.at[i].size_bytes;
    int64_t left_bytes = p->bytes > copied_bytes ? p->bytes - copied_bytes : 0;
    for (uint32_t i = 0; i < x->status.brokers.n; i++) {
        const struct cluster_status_broker *b = &x->status.brokers.at[i];
        int64_t bytes = (int64_t)b->disk_free_bytes;
        if (!slice_equal_text(b->state, "active") || b->mode.n > 0 || b->disk_total_bytes == 0)
            continue;
        brokers++;
        roomy_brokers += bytes >= x->largest_partition_bytes - copied_bytes;
        free_bytes += bytes;
        usable_bytes += bytes < left_bytes ? bytes : left_bytes; /* it holds one replica at most */
    }
    p->replication = default_replication(x, (int32_t)x->local->metadata.brokers.n);
    p->needed_bytes = p->bytes >= 0 ? left_bytes * p->replication : -1;
    p->free_bytes = brokers > 0 ? free_bytes : -1;
    if (brokers == 0)
        findings_add(x->findings, FINDING_WARNING, "disks", NULL,
                     "the free space here is unknown; see flotilla cluster status");
    else if (p->bytes >= 0 && (usable_bytes < p->needed_bytes || roomy_brokers < p->replication))
        findings_add(
            x->findings, brokers < p->replication ? FINDING_WARNING : FINDING_BLOCKER, "disks",
            NULL,
            "the online brokers' disks are too small; add space or brokers, or leave topics "
            "out with --exclude");
    else if (p->needed_bytes > free_bytes / 100 * DISK_TIGHT_PERCENT)
        findings_add(x->findings, FINDING_WARNING, "disks", NULL,
                     "the copy takes more than %d%% of the free space", DISK_TIGHT_PERCENT);
}

/* ---- groups and transactions ---- */

static void check_groups(struct inspection *x)
{
    struct listed_groups groups;
    struct err err;
    if (!remote_may(x->source->metadata.cluster_authorized_operations, ACL_OP_DESCRIBE))
        findings_add(x->findings, FINDING_WARNING, "permissions", NULL,
                     "the source's user lacks Describe on the cluster, so groups that it may not "
                     "describe are neither seen nor copied");
    if (!inventory_groups(x->source, &x->arena, &groups, &err)) {
        findings_add(x->findings, FINDING_WARNING, "groups", NULL, "cannot list them: %s",
                     err.text);
        return;
    }
    for (const struct listed_group *g = groups.at; g < groups.at + groups.n; g++) {
        if (!mirror_selects_group(x->creation->selection, g->id)) continue;
        const char *id = text_of(x, g->id);
        json_t *offsets = inventory_group_offsets(x->source, g, &err);
        x->out->groups++;
        if (offsets == NULL)
            findings_add(x->findings, FINDING_WARNING, "groups", id,
                         "cannot read the offsets, which needs Describe on the group: %s",
                         err.text);
        json_decref(offsets);
        if (slice_equal_text(g->type, "streams"))
            findings_add(x->findings, FINDING_WARNING, "groups", id,
                         "Flotilla has no streams groups; restart the application with "
                         "group.protocol=classic");
        if (slice_equal_text(g->type, "share"))
            findings_add(
                x->findings, FINDING_WARNING, "groups", id,
                "a share group gets only its start offsets, so records that it has finished "
                "beyond those are delivered again; its settings are not copied");
    }
}

/* A source before Kafka 3.0 cannot list them, and then nothing is said. */
static void check_transactions(struct inspection *x)
{
    struct list_transactions_request request = { .duration_filter_ms = -1 };
    for (uint32_t b = 0; b < x->source->metadata.brokers.n; b++) {
        struct remote_request q = { API_LIST_TRANSACTIONS, 1,
                                    x->source->metadata.brokers.at[b].node_id,
                                    .request = &request };
        remote_start(x->source, &q, &x->arena);
        remote_wait(x->source);
        const struct list_transactions_response *r = q.response;
        for (uint32_t i = 0; r != NULL && i < r->transactions.n; i++)
            findings_add(x->findings, FINDING_WARNING, "transactions",
                         text_of(x, r->transactions.at[i].transactional_id),
                         "transactional ids start anew here; end their transactions at the source, "
                         "and stop Flink jobs with a savepoint");
    }
}

/* ---- access ---- */

static bool is_enforcing(const struct inspection *x)
{
    for (uint32_t i = 0; i < x->status.security.n; i++)
        if (x->status.security.at[i].authorization == AUTHORIZER_ENFORCE) return true;
    return false;
}

/* `mirror verify` counts these as differences, so they would stop the migration later. */
static void add_refusals(struct inspection *x, const char *area, const struct mirror_refusals *r)
{
    for (size_t i = 0; i < r->texts_n; i++)
        findings_add(x->findings, FINDING_WARNING, area, NULL, "cannot be copied: %s", r->texts[i]);
    if (r->count > 0)
        findings_add(x->findings, FINDING_WARNING, area, NULL,
                     "%zu cannot be copied; delete them at the source, or promote with --skip %s",
                     r->count, area);
}

static void check_principals(struct inspection *x, const struct stored_acl_array *acls)
{
    for (uint32_t i = 0; i < acls->n; i++) {
        const char *principal = text_of(x, acls->at[i].principal);
        if (strncmp(principal, "User:", 5) != 0 || strcmp(principal, ACL_ANY_USER) == 0 ||
            json_object_get(x->acl_users, principal + 5) != NULL)
            continue;
        bool is_distinguished = strcasestr(principal, "CN=") != NULL;
        json_object_set_new_nocheck(x->acl_users, principal + 5, json_boolean(!is_distinguished));
        if (is_distinguished)
            findings_add(x->findings, FINDING_WARNING, "acls", principal,
                         "a distinguished name matches a certificate only with tls.principal: dn");
    }
}

static void check_acls(struct inspection *x)
{
    struct describe_acls_response response;
    struct stored_acl_array acls;
    struct mirror_refusals refusals;
    struct err err;
    if (!inventory_acls(x->source, &x->arena, &response, &err)) {
        findings_add(x->findings, FINDING_BLOCKER, "permissions", NULL,
                     "cannot list the ACLs, which needs Describe on the cluster (--no-acls leaves "
                     "them out): %s",
                     err.text);
        return;
    }
    bool fits = mirror_acls_plan(x->creation->selection, &response, &x->arena, &acls, &refusals);
    ASSERT(fits);
    x->out->acls = acls.n;
    add_refusals(x, "acls", &refusals);
    check_principals(x, &acls);
    if (acls.n > 0 && !is_enforcing(x))
        findings_add(
            x->findings, FINDING_WARNING, "acls", NULL,
            "they are copied, but have no effect until this cluster has authorization: enforce");
    else if (is_enforcing(x))
        findings_add(x->findings, acls.n > 0 ? FINDING_NOTE : FINDING_WARNING, "acls", NULL,
                     "this cluster denies what no ACL allows; the source's super.users and "
                     "allow.everyone.if.no.acl.found do not carry over");
}

static void check_quotas(struct inspection *x)
{
    struct describe_client_quotas_response response;
    struct stored_quota_array quotas;
    struct mirror_refusals refusals;
    struct err err;
    if (!inventory_quotas(x->source, &x->arena, &response, &err)) {
        findings_add(x->findings, FINDING_BLOCKER, "permissions", NULL,
                     "cannot list the quotas, which needs Kafka 2.6 and DescribeConfigs on the "
                     "cluster (--no-quotas leaves them out): %s",
                     err.text);
        return;
    }
    bool fits = mirror_quotas_plan(&response, &x->arena, &quotas, &refusals);
    ASSERT(fits);
    x->out->quotas = quotas.n;
    add_refusals(x, "quotas", &refusals);
}

static void check_users(struct inspection *x)
{
    struct err err;
    json_t *source = inventory_users(x->source, &err);
    json_t *local = source != NULL ? inventory_users(x->local, &err) : NULL;
    const char *user;
    const json_t *value;
    if (local == NULL)
        findings_add(x->findings, FINDING_WARNING, "users", NULL,
                     "cannot be compared, so the promotion needs --skip users: %s", err.text);
    json_object_foreach(local != NULL ? source : NULL, user, value)
    {
        if ((json_integer_value(value) & ~json_integer_value(json_object_get(local, user))) != 0 &&
            !slice_equal_text(x->creation->source->user, user))
            findings_add(x->findings, FINDING_WARNING, "users", user,
                         "passwords are not copied; before the promotion, run flotilla user import "
                         "or flotilla user create");
    }
    json_object_foreach(local != NULL ? x->acl_users : NULL, user, value)
    {
        if (json_is_true(value) && json_object_get(source, user) == NULL &&
            json_object_get(local, user) == NULL)
            findings_add(x->findings, FINDING_WARNING, "users", user,
                         "named in ACLs, but not a SCRAM user; needs a password, certificate or "
                         "token here, as Flotilla has no Kerberos");
    }
    json_decref(source);
    json_decref(local);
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

void preflight_run(struct cli *cli, const struct preflight_opts *opts, struct preflight *out)
{
    struct inspection x = { .cli = cli,
                            .source = opts->source,
                            .local = opts->local,
                            .creation = opts->creation,
                            .resumed = opts->resumed,
                            .out = out,
                            .findings = &out->findings,
                            .acl_users = json_object() };
    struct err ignored;
    *out = (struct preflight){ .findings = findings_new(),
                               .bytes = -1,
                               .bytes_per_offset = json_object() };
    arena_init(&x.arena, SIZE_MAX / 2);
    if (admin_cluster_status(cli_controllers(cli), &(struct string_array){ 0 }, cli->timeout_ms,
                             &x.arena, &x.status, &ignored) != STATUS_OK)
        x.status = (struct cluster_status_response){ 0 };
    if (x.resumed == NULL) check_creation(&x);
    check_topics(&x);
    check_settings(&x);
    measure(&x);
    check_disks(&x);
    check_groups(&x);
    check_transactions(&x);
    if (!x.creation->skips_acls) check_acls(&x);
    if (!x.creation->skips_quotas) check_quotas(&x);
    check_users(&x);
    json_decref(x.acl_users);
    arena_close(&x.arena);
}

void preflight_close(struct preflight *p)
{
    findings_free(&p->findings);
    json_decref(p->bytes_per_offset);
}

json_t *preflight_tree(const struct preflight *p)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o, s:i, s:o, s:o, s:o}", "topics",
                     (json_int_t)p->topics, "partitions", (json_int_t)p->partitions, "groups",
                     (json_int_t)p->groups, "acls", (json_int_t)p->acls, "quotas",
                     (json_int_t)p->quotas, "bytes", show_id(p->bytes), "replication",
                     p->replication, "needed_bytes", show_id(p->needed_bytes), "free_bytes",
                     show_id(p->free_bytes), "findings", findings_tree(&p->findings));
}

static const char *size_text(int64_t bytes, char out[16])
{
    return bytes >= 0 ? show_bytes((uint64_t)bytes, out) : "unknown";
}

char *preflight_text(const struct preflight *p)
{
    struct config_text t = { 0 };
    char *findings = findings_text(&p->findings), bytes[16], needed[16], free_bytes[16];
    config_text_add(
        &t,
        "%sto copy: topics %lld, partitions %lld, groups %lld, acls %lld, quotas %lld, size %s\n",
        findings, (long long)p->topics, (long long)p->partitions, (long long)p->groups,
        (long long)p->acls, (long long)p->quotas, size_text(p->bytes, bytes));
    config_text_add(&t, "disks: %s needed with replication factor %d, %s free\n",
                    size_text(p->needed_bytes, needed), p->replication,
                    size_text(p->free_bytes, free_bytes));
    free(findings);
    return config_text_take(&t);
}
