/* 1. Read the backups and the listing as the preview of a restore does, and check the older backups.
 * 2. Verify the objects of each partition's chain (chain_verifier.h).
 * 3. Report, and close the bucket.
 *
 * Without a usable backup of the metadata, step 2 is left out. It also ends at PROBLEMS_MAX, so that an
 * outage of the store does not cost a timeout for each object. */
#include "controller/recovery/bucket_verifier.h"

#include <stdarg.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/base/time_text.h"
#include "common/base/trace.h"
#include "common/config/point_in_time.h"
#include "common/remote/backup_keys.h"
#include "common/remote/bucket_node.h"
#include "common/remote/chain_verifier.h"
#include "controller/restore/history_check.h"
#include "controller/restore/restore_source.h"

enum {
    POLL_MS = 50,
    PROGRESS_EVERY_MS = 10000,
    RANGE_BYTES = 8 << 20,
    PROBLEMS_MAX = 100,
};

struct bucket_verifier {
    struct bucket_verifier_opts opts;
    struct uuid no_cluster;
    struct metrics *metrics;
    struct bucket *bucket; /* NULL if the verification could not start */
    bool has_made_directory;
    struct env_timer timer;
    struct restore_source *source;
    struct history_check history;
    struct chain_verifier chains;
    size_t intact_objects;
    uint64_t progress_ms;
    struct text report;
    unsigned problems;
};

__attribute__((format(printf, 2, 3))) static void add_problem(struct bucket_verifier *v,
                                                              const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    text_add(&v->report, "Problem: %s\n", text);
    v->problems++;
}

/* ---- step 3 ---- */

static void report_losses(struct bucket_verifier *v)
{
    const struct restore_source *s = v->source;
    char key[BUCKET_KEY_SIZE];
    for (uint32_t i = 0; i < s->preview.lost_offsets_backups.n; i++)
        add_problem(v, "%s is missing or corrupt",
                    backup_offsets_key(s->preview.lost_offsets_backups.at[i], key));
    if (s->preview.unknown_topics > 0)
        add_problem(
            v,
            "topics that are newer than the backup need `flotilla topic restore`, and were not read (%d)",
            s->preview.unknown_topics);
    for (size_t i = 0; i < s->topics_n; i++) {
        const struct restore_cluster_topic *t = &s->topics[i].summary;
        const char *name = s->topics[i].row.name;
        if (s->topics[i].has_new_gap)
            add_problem(v, "%s-%d lacks the offsets %" PRIu64 " to %" PRIu64 "%s%s", name,
                        t->gap_partition, t->gap_first_offset, t->missing_end_offset - 1,
                        t->missing_end_offset < t->gap_end_offset
                            ? "; the later ones need --on-missing skip, and were not read"
                            : "",
                        t->gaps > 1 ? "; other partitions have gaps too" : "");
        if (t->archived_objects > 0) add_problem(v, "objects of %s " BUCKET_ARE_ARCHIVED, name);
        if (t->has_unused_objects)
            add_problem(v, "%s has objects, but is not tiered in this backup", name);
        if (t->is_unfinished_copy) add_problem(v, "%s was still being restored", name);
    }
}

static void report_topic(struct bucket_verifier *v, const struct source_topic *t)
{
    if (t->row.is_internal || t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_DELETED) return;
    if (t->summary.offsets == 0)
        text_add(&v->report, "  %s: no records%s\n", t->row.name,
                 t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED
                     ? ""
                     : ", because it is not tiered");
    else
        text_add(&v->report, "  %s: %" PRIu64 " offsets, the newest of %s\n", t->row.name,
                 t->summary.offsets, time_text_of(t->summary.newest_ms).text);
}

static void report_content(struct bucket_verifier *v)
{
    const struct restore_cluster_preview *p = &v->source->preview;
    char id[UUID_TEXT_SIZE];
    uuid_to_text(p->cluster_id, id);
    text_add(&v->report, "The bucket has cluster %s, with its metadata of %s%s:\n", id,
             time_text_of(p->backup_ms).text, p->lacks_secrets ? " but without users" : "");
    for (size_t i = 0; i < v->source->topics_n; i++) report_topic(v, &v->source->topics[i]);
    text_add(&v->report, "Intact objects: %zu%s.\n", v->intact_objects,
             v->chains.next_object < v->chains.objects.n
                 ? "; the reading has stopped because of the many problems"
                 : "");
}

static void report_history(struct bucket_verifier *v)
{
    if (v->history.intact_n > 0)
        text_add(&v->report, "Intact backups of the metadata, for --backup:\n");
    for (uint32_t i = 0; i < v->history.intact_n; i++)
        text_add(&v->report, "  @%" PRId64 "  %s\n", v->history.intact_ms[i],
                 time_text_of(v->history.intact_ms[i]).text);
    if (v->history.warning.text[0] != '\0')
        text_add(&v->report, "Warning: %s\n", v->history.warning.text);
}

static void on_closed(void *verifier)
{
    struct bucket_verifier *v = verifier;
    if (v->has_made_directory) (void)env_path_remove_folder(v->opts.env, v->opts.config->data);
    text_add(
        &v->report, "%s\n",
        v->problems > 0
            ? "The verification has failed."
            : "No damage was found. The loss of a partition's newest objects leaves no gap, so check the times above.");
    char *text = text_take(&v->report);
    v->opts.on_done(v->opts.owner, v->problems == 0, text);
    free(text);
}

static void finish(struct bucket_verifier *v)
{
    if (v->source->state == SOURCE_FAILED) {
        add_problem(v, "%s", v->source->detail.text);
    } else {
        ASSERT(v->problems > 0 || v->chains.next_object == v->chains.objects.n);
        report_losses(v);
        report_content(v);
    }
    report_history(v);
    bucket_close(v->bucket, on_closed, v);
}

/* ---- step 2 ---- */

/* The listing can show that a topic is deleted after its chains were added. */
static bool is_restored(struct chain_verifier *chains, const struct chained_object *o)
{
    const struct bucket_verifier *v = CONTAINER_OF(chains, struct bucket_verifier, chains);
    const struct source_topic *t = restore_source_topic(v->source, o->partition.topic_id);
    return t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED;
}

static void on_verified(struct chain_verifier *chains, const struct chain_read *r,
                        const struct bucket_result *result)
{
    struct bucket_verifier *v = CONTAINER_OF(chains, struct bucket_verifier, chains);
    const struct remote_partition p = r->of.partition;
    const struct remote_key_text key = remote_object_key(p, &r->of.object);
    if (result->outcome == BUCKET_OK)
        v->intact_objects++;
    else
        add_problem(v, "%s-%d: %s: %s", restore_source_topic(v->source, p.topic_id)->row.name,
                    p.partition, key.text, result->message);
    if (v->problems < PROBLEMS_MAX) chain_verifier_run(chains, CHAIN_READS_MAX);
}

static void on_timer(struct env_timer *t)
{
    struct bucket_verifier *v = CONTAINER_OF(t, struct bucket_verifier, timer);
    struct env *env = v->opts.env;
    if (v->bucket == NULL) {
        on_closed(v);
        return;
    }
    if (v->source->state == SOURCE_READY && v->chains.next_object == 0)
        chain_verifier_run(&v->chains, CHAIN_READS_MAX);
    if (env_now_ms(env) - v->progress_ms >= PROGRESS_EVERY_MS) {
        v->progress_ms = env_now_ms(env);
        TRACE_INFO(env->trace,
                   "verifying the bucket listed_objects=%zu intact_objects=%zu problems=%u",
                   v->chains.objects.n, v->intact_objects, v->problems);
    }
    if (v->source->state == SOURCE_READING || v->history.is_running || v->chains.running > 0)
        env_timer_start(env, t, POLL_MS, on_timer);
    else
        finish(v);
}

/* ---- step 1 ---- */

/* The backup is unpacked there. */
static bool provide_directory(struct bucket_verifier *v)
{
    const char *path = v->opts.config->data;
    if (env_path_exists(v->opts.env, path) == STATUS_OK) return true;
    enum status s = env_path_make_folder(v->opts.env, path);
    if (s != STATUS_OK)
        add_problem(v, "cannot create %s: %s; name a writable directory with --set data=DIR", path,
                    status_text(s));
    v->has_made_directory = s == STATUS_OK;
    return s == STATUS_OK;
}

static void open_bucket(struct bucket_verifier *v)
{
    const struct config_remote *remote = &v->opts.config->remote;
    v->bucket = bucket_new(&(struct bucket_opts){ .env = v->opts.env,
                                                  .config = remote,
                                                  .metrics = v->metrics,
                                                  .cluster_id = &v->no_cluster });
    v->source =
        restore_source_new(&(struct restore_source_opts){ .env = v->opts.env,
                                                          .bucket = v->bucket,
                                                          .config = v->opts.config,
                                                          .default_retention_ms = -1,
                                                          .gaps = RESTORE_GAPS_SKIP_LEADING,
                                                          .backup_ms = v->opts.backup_ms,
                                                          .checks_offsets = true,
                                                          .scratch_name = "verified-backup.db",
                                                          .verifier = &v->chains });
    v->chains =
        (struct chain_verifier){ v->bucket, RANGE_BYTES, is_restored, .on_object = on_verified };
    history_check_start(&v->history, v->opts.env, v->bucket, remote->backup_key_file);
}

struct bucket_verifier *bucket_verifier_start(const struct bucket_verifier_opts *opts)
{
    struct bucket_verifier *v = malloc(sizeof *v);
    ASSERT(v != NULL);
    *v = (struct bucket_verifier){ .opts = *opts,
                                   .metrics = metrics_new(),
                                   .progress_ms = env_now_ms(opts->env) };
    if (!config_remote_is_set(&opts->config->remote))
        add_problem(v, "the configuration has no remote.bucket");
    else if (provide_directory(v))
        open_bucket(v);
    env_timer_start(opts->env, &v->timer, 0, on_timer);
    return v;
}

void bucket_verifier_free(struct bucket_verifier *v)
{
    if (v == NULL) return;
    restore_source_free(v->source);
    history_check_close(&v->history);
    if (v->bucket != NULL) bucket_free(v->bucket);
    metrics_free(v->metrics);
    chain_verifier_clear(&v->chains);
    free(v);
}
