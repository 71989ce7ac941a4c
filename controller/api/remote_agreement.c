#include "controller/api/remote_agreement.h"

#include "common/health/problem_table.h"
#include "common/remote/backup_progress.h"
#include "common/remote/bucket_probe.h"
#include "controller/api/backup_monitor.h"
#include "controller/remote/purger.h"
#include "controller/state/query.h"
#include "controller/state/remote_purges.h"

enum { UNAVAILABLE_SHOWN_AFTER_MS = 5000 }; /* stores fail single requests all the time */

/* False, with the difference in `err`, if the broker's bucket is not this controller's. */
static bool agrees(const struct controller *c, int32_t broker_id, struct err *err)
{
    const struct broker_bucket *b = broker_buckets_find(&c->broker_buckets, broker_id);
    struct slice none = slice_of_text("no bucket");
    struct slice ours = c->node.bucket != NULL ? bucket_report(c->node.bucket).location : none;
    struct slice theirs = b != NULL ? b->report.location : none;
    if (slice_equal(ours, theirs)) return true;
    err_set(err, "broker %d has %.*s, but controller %d has %.*s", broker_id, (int)theirs.n,
            (const char *)theirs.at, c->config->node_id, (int)ours.n, (const char *)ours.at);
    return false;
}

bool remote_buckets_agree(struct controller *c, struct err *err)
{
    struct arena arena;
    struct broker_rows brokers;
    struct err why;
    bool ok = c->node.bucket != NULL;
    err_set(&why, "controller %d has no bucket", c->config->node_id);
    arena_init(&arena, SIZE_MAX);
    enum status s = query_brokers(metadata_group_store(c->metadata), &arena, &brokers);
    ASSERT(s == STATUS_OK);
    for (size_t i = 0; ok && i < brokers.n; i++)
        ok = !sessions_is_alive(c->sessions, brokers.at[i].node_id) ||
             agrees(c, brokers.at[i].node_id, &why);
    arena_close(&arena);
    if (!ok)
        err_set(err,
                "Tiered storage needs the same `remote` options in the configuration files of all "
                "nodes: %s.",
                why.text);
    return ok;
}

/* ---- findings ---- */

struct findings {
    struct arena *arena;
    struct cluster_status_remote_finding_array *out;
    enum node_role role; /* of the node that the next findings are about */
    int32_t node_id;
    bool is_full;
    bool needs_claim; /* of that node */
};

static void add(struct findings *f, enum problem_code code, const struct remote_problem *problem,
                struct slice detail)
{
    struct cluster_status_remote_finding *to = &f->out->at[f->out->n++];
    *to = (struct cluster_status_remote_finding){
        .role = f->role,
        .node_id = f->node_id,
        .topic = problem != NULL ? problem->topic : SLICE_NULL,
        .partition = problem != NULL ? problem->partition : -1,
        .detail = arena_slice(f->arena, detail),
        .code = slice_of_text(problem_row(code)->code),
        .needs_claim = f->needs_claim,
    };
    f->is_full |= slice_is_null(to->detail);
}

static void add_health(struct findings *f, const struct remote_bucket_report *r)
{
    f->needs_claim = r->needs_claim;
    if (r->health == REMOTE_HEALTH_REJECTED || r->health == REMOTE_HEALTH_FENCED ||
        (r->health == REMOTE_HEALTH_UNAVAILABLE && r->failing_ms >= UNAVAILABLE_SHOWN_AFTER_MS))
        add(f, r->health == REMOTE_HEALTH_FENCED ? PROBLEM_BUCKET_FENCED : PROBLEM_BUCKET_FAILING,
            NULL, r->message);
}

static void add_broker(struct findings *f, const struct controller *c)
{
    const struct broker_bucket *b = broker_buckets_find(&c->broker_buckets, f->node_id);
    struct err text;
    if (!agrees(c, f->node_id, &text))
        add(f, PROBLEM_BUCKET_MISMATCH, NULL, slice_of_text(text.text));
    if (b == NULL) return;
    add_health(f, &b->report);
    for (uint32_t i = 0; i < b->problems_n; i++)
        add(f, PROBLEM_TIERING_FAILING, &b->problems[i], b->problems[i].detail);
    if (b->problem_count <= b->problems_n) return;
    err_set(&text, "%u more of its replicas have errors", b->problem_count - b->problems_n);
    add(f, PROBLEM_TIERING_FAILING, NULL, slice_of_text(text.text));
}

static void add_backups(struct findings *f, const struct backup_health *h)
{
    struct err text;
    for (uint32_t i = 0; i < h->faults.n; i++)
        add(f, PROBLEM_BACKUP_UNUSABLE, NULL, h->faults.at[i]);
    for (size_t i = 0; i < BACKUP_PARTS; i++)
        if (backup_part_is_late(backup_health_part(h, i), h->age_max_ms, &text))
            add(f, PROBLEM_BACKUP_LATE, NULL, slice_of_text(text.text));
    if (h->omits_users)
        add(f, PROBLEM_BACKUP_WITHOUT_USERS, NULL,
            slice_of_text("a restore from the bucket would lose all passwords and access keys, "
                          "because the controllers have no key to encrypt them"));
}

bool status_add_remote(struct controller *c, struct arena *a,
                       struct cluster_status_response *status)
{
    enum { FINDINGS_PER_NODE_MAX = 3 + BROKER_BUCKET_PROBLEMS_MAX };
    /* Tiering can only be turned on with a bucket. If a broker still has one, it is reported below. */
    bool has_no_bucket = c->node.bucket == NULL && c->broker_buckets.brokers.n == 0;
    if (has_no_bucket && !query_tiering_is_in_force(metadata_group_store(c->metadata))) return true;
    struct remote_bucket_report own = bucket_report(c->node.bucket);
    struct findings f = { a, &status->remote_findings, NODE_ROLE_CONTROLLER,
                          .node_id = c->config->node_id };
    status->bucket = own.location;
    const struct backup_health *backups = backup_monitor_health(c->backups);
    size_t findings_max = (status->brokers.n + (size_t)1) * FINDINGS_PER_NODE_MAX +
                          (backups != NULL ? backups->faults.n + BACKUP_PARTS + 1 : 0);
    f.out->at = arena_array(a, findings_max, sizeof *f.out->at);
    if (f.out->at == NULL) return false;
    if (has_no_bucket) {
        add(&f, PROBLEM_BUCKET_MISMATCH, NULL,
            slice_of_text("topics are tiered, but no node has a bucket. Nothing is backed up, and "
                          "the records that are only in the bucket cannot be read"));
        return !f.is_full;
    }
    add_health(&f, &own);
    if (remote_purger_error(c->remote_purger)[0] != '\0')
        add(&f, PROBLEM_BUCKET_FAILING, NULL, slice_of_text(remote_purger_error(c->remote_purger)));
    if (backups != NULL) add_backups(&f, backups);
    f.role = NODE_ROLE_BROKER;
    for (uint32_t i = 0; i < status->brokers.n; i++) {
        f.node_id = status->brokers.at[i].node_id;
        if (status->brokers.at[i].is_connected) add_broker(&f, c);
    }
    return !f.is_full;
}
