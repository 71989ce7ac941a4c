/* A round has these steps:
 *
 * 1. A job reads the source, and has the helper describe the schemas that are new.
 * 2. Raise the next id above the source's highest, also if some schemas cannot be stored.
 * 3. Compare the source's versions, references first, then its settings, and then the versions and
 *    aliases that are here. A slice of them is compared in each iteration of the event loop, and its
 *    changes are committed as one command before the next slice.
 *
 * If a command is rejected, its versions are tried one by one, so that one cannot block the others.
 * Any other failure ends the round. The next round starts from what is stored by then. */
#include "controller/schema_copy/copy_round.h"

#include "common/base/assert.h"
#include "controller/registry/schema_registry.h"
#include "controller/schema_copy/source_reader.h"
#include "controller/state/schema_aliases.h"

enum { SLICE_ITEMS = 500, SLICE_BYTES = 256 << 10, REJECTIONS_MAX = 100 };

struct copy_round {
    struct copy_host *host;
    struct copy_round_opts opts;
    enum { ROUND_READING, ROUND_COMPARING, ROUND_PROPOSING } state;
    atomic_bool is_canceled;
    struct env_job job;
    struct source_reader reader;
    const struct schema_checker *checker;
    struct copy_result result;
    struct copy_plan plan;
    /* Positions in the listing's order. The command under way has [slice_from, next_version). */
    size_t slice_from, next_version, singly_until;
    size_t rejections;
    const struct listed_subject *next_subject;
    struct stored_version last_local;
    uint8_t last_local_subject[LIMIT_SUBJECT_BYTES];
    struct stored_alias last_alias;
    bool has_compared_versions, has_compared_all;
    struct env_timer timer;
    struct command_op op;
};

static void on_next_slice(struct env_timer *t);

static void round_free(struct copy_round *r)
{
    copy_plan_reset(&r->plan);
    free(r);
}

static void discard(struct copy_round *take_r)
{
    copy_report_clear(&take_r->result.report);
    source_listing_free(take_r->result.listing);
    round_free(take_r);
}

static void finish(struct copy_round *take_r)
{
    struct copy_report *report = &take_r->result.report;
    struct err error = report->error;
    if (error.text[0] != '\0') copy_report_clear(report);
    report->error = error;
    take_r->opts.cb(take_r->opts.arg, &take_r->result);
    round_free(take_r);
}

static void continue_later(struct copy_round *r)
{
    r->state = ROUND_COMPARING;
    env_timer_start(r->host->env, &r->timer, 1, on_next_slice);
}

/* ---- commands ---- */

/* Returns false if the round cannot go on. */
static bool take_rejection(struct copy_round *r, const struct apply_result *applied)
{
    size_t versions = r->next_version - r->slice_from;
    if (versions == 0 || applied->status == STATUS_FENCED || ++r->rejections > REJECTIONS_MAX)
        return false;
    if (versions > 1) {
        r->singly_until = r->next_version;
        r->next_version = r->slice_from;
        return true;
    }
    struct listed_version *v = r->result.listing->order.at[r->slice_from];
    v->is_refused = true;
    copy_report_add(&r->result.report, SCHEMA_FINDING_KIND_BLOCKER, v->row.subject, v->row.version,
                    "%s", applied->text);
    return true;
}

static void on_applied(struct command_op *op, enum status result)
{
    struct copy_round *r = CONTAINER_OF(op, struct copy_round, op);
    bool is_stored = result == STATUS_OK && op->applied.status == STATUS_OK;
    if (is_stored)
        r->result.stored_changes += r->plan.versions.n + r->plan.subjects.n + r->plan.aliases.n;
    if (is_stored || (result == STATUS_OK && take_rejection(r, &op->applied))) {
        continue_later(r);
        return;
    }
    err_set(&r->result.report.error, "the schemas cannot be stored: %s",
            result == STATUS_OK ? op->applied.text : status_text(result));
    finish(r);
}

static void propose(struct copy_round *r)
{
    struct metadata_command command = copy_plan_command(&r->plan);
    if (r->plan.versions.n > 0 && schemas_endanger_backup(r->plan.store)) {
        err_set(&r->result.report.error,
                "more schemas would make the metadata too large for a backup");
        finish(r);
        return;
    }
    command.change_schemas.mirror_source_version = r->opts.source_version;
    r->state = ROUND_PROPOSING;
    r->op = (struct command_op){ .cb = on_applied };
    command_start_as(r->host->metadata, &r->op, &command, slice_of_text(r->opts.principal));
}

/* ---- comparing ---- */

static bool has_room(const struct copy_round *r, size_t items)
{
    return items < SLICE_ITEMS && r->plan.change_bytes < SLICE_BYTES;
}

static void compare_versions(struct copy_round *r)
{
    const struct source_listing *l = r->result.listing;
    size_t end = r->next_version < r->singly_until ? r->next_version + 1 : l->order.n;
    for (size_t i = 0; r->next_version < end && has_room(r, i); i++)
        copy_plan_version(&r->plan, l->order.at[r->next_version++]);
}

static void compare_settings(struct copy_round *r)
{
    for (size_t i = 0; r->next_subject != NULL && has_room(r, i); i++) {
        copy_plan_settings(&r->plan, r->next_subject);
        r->next_subject = r->next_subject->hh.next;
    }
}

static void compare_local_versions(struct copy_round *r)
{
    struct stored_version *v = &r->last_local;
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX);
    for (size_t i = 0; has_room(r, i); i++) {
        r->has_compared_versions = !schemas_next_version(r->plan.store, &scratch, v);
        if (r->has_compared_versions) break;
        ASSERT(v->subject.n <= sizeof r->last_local_subject);
        v->subject.at = memcpy(r->last_local_subject, v->subject.at, v->subject.n);
        copy_plan_local_version(&r->plan, *v);
    }
    arena_close(&scratch);
}

static void compare_local_aliases(struct copy_round *r)
{
    struct slice *name = &r->last_alias.subject;
    for (size_t i = 0; has_room(r, i); i++) {
        r->has_compared_all = !schema_alias_next(r->plan.store, &r->plan.arena, &r->last_alias);
        if (r->has_compared_all) break;
        ASSERT(name->n <= sizeof r->last_local_subject);
        name->at = memcpy(r->last_local_subject, name->at, name->n);
        copy_plan_local_alias(&r->plan, r->last_alias);
    }
}

static void on_next_slice(struct env_timer *t)
{
    struct copy_round *r = CONTAINER_OF(t, struct copy_round, timer);
    const struct source_listing *l = r->result.listing;
    copy_plan_reset(&r->plan);
    r->plan.store = metadata_group_store(r->host->metadata);
    r->slice_from = r->next_version;
    if (r->plan.purpose == COPY_TO_STORE && schemas_state(r->plan.store).next_id <= l->highest_id) {
        propose(r);
        return;
    }
    if (r->has_compared_all) {
        copy_plan_finish(&r->plan);
        finish(r);
        return;
    }
    if (r->next_version < l->order.n)
        compare_versions(r);
    else if (r->next_subject != NULL)
        compare_settings(r);
    else if (!r->has_compared_versions)
        compare_local_versions(r);
    else
        compare_local_aliases(r);
    (r->plan.change_bytes > 0 ? propose : continue_later)(r);
}

/* ---- reading ---- */

static void read_source(struct env_job *job)
{
    struct copy_round *r = CONTAINER_OF(job, struct copy_round, job);
    struct source_listing *fresh = r->reader.listing = source_listing_new();
    struct err *error = &r->result.report.error;
    source_reader_run(&r->reader);
    if (error->text[0] != '\0')
        err_wrap(error, "the source's schema registry cannot be read");
    else
        source_listing_prepare(fresh, r->checker, &r->is_canceled, &r->result.report);
    bool is_complete = error->text[0] == '\0';
    r->result.listing = is_complete ? fresh : r->opts.take_previous;
    source_listing_free(is_complete ? r->opts.take_previous : fresh);
}

static void on_read(struct env_job *job)
{
    struct copy_round *r = CONTAINER_OF(job, struct copy_round, job);
    struct copy_host *host = r->host;
    r->reader.transport->close(r->reader.connection);
    if (atomic_load(&r->is_canceled)) {
        discard(r);
    } else if (r->result.report.error.text[0] != '\0') {
        finish(r);
    } else {
        r->plan.source = r->result.listing;
        r->next_subject = r->result.listing->subjects;
        continue_later(r);
    }
    host->jobs--;
    host->on_job_ended(host->owner);
}

struct copy_round *copy_round_start(struct copy_host *host, const struct copy_round_opts *opts)
{
    struct copy_round *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->host = host;
    r->opts = *opts;
    r->checker = schema_registry_checker(host->registry);
    r->reader = (struct source_reader){
        .transport = host->transport,
        .connection = host->transport->open(opts->source, &r->is_canceled),
        .is_canceled = &r->is_canceled,
        .previous = opts->take_previous,
        .report = &r->result.report,
    };
    uuid_to_text(store_facts(metadata_group_store(host->metadata))->cluster_id,
                 r->reader.own_cluster_id);
    r->plan = (struct copy_plan){ .purpose = opts->purpose,
                                  .first_copied_id = opts->first_copied_id,
                                  .is_reverse = opts->is_reverse,
                                  .report = &r->result.report };
    host->jobs++;
    env_spawn(host->env, &r->job, ENV_JOB_REMOTE, read_source, on_read);
    return r;
}

void copy_round_cancel(struct copy_round *take_r)
{
    if (take_r == NULL) return;
    atomic_store(&take_r->is_canceled, true);
    if (take_r->state == ROUND_READING) return; /* on_read discards it */
    if (take_r->state == ROUND_PROPOSING) command_forget(&take_r->op);
    env_timer_stop(take_r->host->env, &take_r->timer);
    discard(take_r);
}
