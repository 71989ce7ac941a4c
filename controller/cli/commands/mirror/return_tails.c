/* Saves what only the primary has of a diverged topic, as `flotilla consume -o json` prints it. The
 * file's name has the topic's id, which a new copy changes, so no later return overwrites it.
 * Records that must not be replayed (return_deliveries.c) go to a second file. */
#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/config/staging_topic.h"
#include "common/storage/durable.h"
#include "controller/cli/commands/mirror/remote_read.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/cli/commands/mirror/staged_tail.h"
#include "controller/cli/records/record_view.h"

enum tail_part { TAIL_TO_REPLAY, TAIL_REPEATED, TAIL_PARTS };

struct tail_output {
    const char *path, *temporary;
    struct env_file *file;
    uint64_t size_bytes;
    int64_t records;
};

struct tail_file {
    const struct mirror_return *r;
    const char *topic;
    struct tail_output parts[TAIL_PARTS];
    struct int64_array staged_ends;
    struct slice subscriptions;
    bool is_complete;
    /* By partition: the offsets from its begin offset up to here came from the standby, which has them. */
    const struct describe_mirrors_partition *partitions;
    int64_t *copied_ends;
    json_t *outcomes;   /* of a staging topic's messages, by partition; otherwise NULL */
    enum status status; /* of the first operation that failed */
};

int return_prepare_directory(struct mirror_return *r, struct cli *cli)
{
    char parent[STORAGE_PATH_SIZE];
    enum status s = env_path_make_folder(cli->opts->env, r->tails_directory);
    path_parent(parent, r->tails_directory);
    if (s == STATUS_OK) s = env_path_sync_folder(cli->opts->env, parent);
    if (s == STATUS_OK) s = env_path_sync_folder(cli->opts->env, r->tails_directory);
    if (s == STATUS_OK) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED,
                    "cannot create the directory %s: %s; name another with --tails",
                    r->tails_directory, status_text(s));
}

int return_try_directory(struct mirror_return *r, struct cli *cli)
{
    bool is_new = env_path_sync_folder(cli->opts->env, r->tails_directory) == STATUS_NOT_FOUND;
    int result = return_prepare_directory(r, cli);
    if (is_new) env_path_remove_folder(cli->opts->env, r->tails_directory);
    return result;
}

static bool note_outcome(void *arg, struct consume_range *range, const struct record *record)
{
    struct tail_file *f = arg;
    json_t *tree = record_tree(f->topic, range->partition, record);
    staged_tail_note(json_array_get(f->outcomes, (size_t)range->partition), tree);
    json_decref(tree);
    return true;
}

static bool is_copied(const struct tail_file *f, int32_t partition, int64_t offset)
{
    return offset >= f->partitions[partition].report->begin_offset &&
           offset < f->copied_ends[partition];
}

static bool write_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct tail_file *f = arg;
    if (is_copied(f, range->partition, record->offset)) return true;
    json_t *tree = record_tree(f->topic, range->partition, record);
    if (f->outcomes != NULL &&
        !staged_tail_rewrite(json_array_get(f->outcomes, (size_t)range->partition), tree)) {
        json_decref(tree);
        return true;
    }
    char *line = json_dumps(tree, JSON_COMPACT);
    ASSERT(line != NULL);
    const struct slice pieces[] = { slice_of_text(line), slice_of_text("\n") };
    bool is_repeated = return_is_forwarded(f->r, f->subscriptions, range->producer_id, record) ||
                       return_is_repeated(&f->staged_ends, record);
    struct tail_output *o = &f->parts[is_repeated ? TAIL_REPEATED : TAIL_TO_REPLAY];
    if (f->status == STATUS_OK) f->status = env_file_writev(o->file, pieces, 2, o->size_bytes);
    o->size_bytes += pieces[0].n + 1;
    o->records++;
    free(line);
    json_decref(tree);
    return f->status == STATUS_OK;
}

struct saving {
    struct mirror_return *r;
    struct remote primary;
    const struct return_topics *topics;
    /* The rest is parallel to the topics. */
    struct tail_file files[RETURN_TOPICS_AT_ONCE];
    struct log_pair starts[RETURN_TOPICS_AT_ONCE];
    struct err why[RETURN_TOPICS_AT_ONCE];
};

/* What the reverse mirror has copied is a tail only if the standby has lost it since. */
static int compare_logs(struct saving *s)
{
    struct log_pair copied[RETURN_TOPICS_AT_ONCE];
    for (size_t i = 0; i < s->topics->n; i++) {
        const struct describe_mirrors_topic *t = s->topics->at[i];
        const struct metadata_topic_result *ours = remote_topic(&s->primary, t->name);
        if (ours == NULL || !uuid_equal(ours->topic_id, t->topic_id)) s->starts[i].offsets = NULL;
        copied[i] = s->starts[i];
        if (copied[i].offsets == NULL) continue;
        copied[i].offsets = s->files[i].copied_ends =
            arena_array(&s->r->arena, t->partitions.n, sizeof(int64_t));
        for (uint32_t k = 0; k < t->partitions.n; k++) {
            const struct mirror_partition_report *p = t->partitions.at[k].report;
            s->starts[i].offsets[k] = min_i64(s->starts[i].offsets[k], p->begin_offset);
            if (p->log_end_offset > p->begin_offset) copied[i].offsets[k] = p->log_end_offset;
        }
    }
    int result = log_fork_find(&s->primary, s->r->standby, s->starts, s->topics->n);
    return result == CLI_DONE ? log_fork_find(&s->primary, s->r->standby, copied, s->topics->n)
                              : result;
}

static struct remote_range tail_of(struct tail_file *f, int32_t partition, int64_t start)
{
    const struct mirror_partition_report *p = f->partitions[partition].report;
    int64_t first = max_i64(start, p->log_start_offset);
    return (struct remote_range){
        f->topic,
        { partition, .position = is_copied(f, partition, first) ? f->copied_ends[partition] : first,
          .end = p->log_end_offset },
        .arg = f
    };
}

/* The tail of a staging topic is read twice, first for the outcomes of its messages. */
static int write_tails(struct saving *s)
{
    ARRAY_OF(struct remote_range) tails = { 0 }, staged = { 0 };
    for (size_t i = 0; i < s->topics->n; i++) {
        struct tail_file *f = &s->files[i];
        if (is_staging_topic(s->topics->at[i]->topic_id)) f->outcomes = json_array();
        for (uint32_t k = 0; s->starts[i].offsets != NULL && k < s->starts[i].partitions_n; k++) {
            ARRAY_APPEND(&tails, tail_of(f, (int32_t)k, s->starts[i].offsets[k]));
            if (f->outcomes == NULL) continue;
            json_array_append_new(f->outcomes, json_object());
            ARRAY_APPEND(&staged, tails.at[tails.n - 1]);
        }
    }
    int result = remote_read_ranges(&s->primary, staged.at, staged.n, note_outcome);
    if (result == CLI_DONE)
        result = remote_read_ranges(&s->primary, tails.at, tails.n, write_record);
    for (size_t i = 0; i < tails.n; i++)
        if (tails.at[i].range.has_skipped)
            cli_warn(s->primary.cli,
                     "the primary has deleted records of %s-%d before they could be saved",
                     tails.at[i].topic, tails.at[i].range.partition);
    for (size_t i = 0; i < s->topics->n; i++) {
        json_decref(s->files[i].outcomes);
        s->files[i].is_complete = s->starts[i].offsets != NULL && result == CLI_DONE;
    }
    ARRAY_FREE(&tails);
    ARRAY_FREE(&staged);
    return result;
}

static int read_primary(struct saving *s, struct cli *cli)
{
    int result = remote_open_local(&s->primary, cli);
    s->primary.name = "the primary";
    if (result == CLI_DONE)
        result = return_find_tail_starts(s->r, &s->primary, s->r->standby, s->starts, s->topics->n,
                                         s->why);
    if (result == CLI_DONE) result = compare_logs(s);
    if (result == CLI_DONE) result = write_tails(s);
    remote_close(&s->primary);
    return result;
}

/* The request to copy the topic again can fail, and its file is then written once more. */
static bool is_listed(const json_t *saved, const char *path)
{
    json_t *file = show_text(slice_of_text(path));
    bool is_found = false;
    for (size_t i = 0; i < json_array_size(saved); i++)
        is_found |= json_equal(json_object_get(json_array_get(saved, i), "file"), file);
    json_decref(file);
    return is_found;
}

static int report_part(struct mirror_return *r, struct cli *cli, const struct tail_file *f,
                       enum tail_part part)
{
    const struct tail_output *o = &f->parts[part];
    json_t *saved = part == TAIL_TO_REPLAY ? r->saved_tails : r->saved_repeats;
    if (o->records == 0 || is_listed(saved, o->path)) return CLI_DONE;
    json_array_append_new(saved, json_pack("{s:s, s:I, s:o}", "topic", f->topic, "records",
                                           (json_int_t)o->records, "file",
                                           show_text(slice_of_text(o->path))));
    cli_progress(cli, NULL);
    if (cli->is_json) return CLI_DONE;
    return cli_done(cli, NULL, "saved %lld record%s of topic %s in %s%s\n", (long long)o->records,
                    o->records == 1 ? "" : "s", f->topic, o->path,
                    part == TAIL_REPEATED ? "; do not replay that file" : "");
}

/* Publishes the file if it is complete and has records. */
static void close_part(struct env *env, const char *directory, struct tail_file *f,
                       const struct tail_output *o)
{
    if (o->file == NULL) return;
    bool is_kept = f->is_complete && o->records > 0;
    if (is_kept && f->status == STATUS_OK) f->status = env_file_datasync(o->file);
    env_file_close(o->file);
    if (is_kept && f->status == STATUS_OK) f->status = env_path_rename(env, o->temporary, o->path);
    if (is_kept && f->status == STATUS_OK) f->status = env_path_sync_folder(env, directory);
    env_path_unlink(env, o->temporary);
}

static void open_file(struct mirror_return *r, struct env *env,
                      const struct describe_mirrors_topic *t, struct tail_file *f)
{
    static const char *const suffixes[TAIL_PARTS] = { "jsonl", "repeated" };
    char id[UUID_TEXT_SIZE];
    uuid_to_text(t->topic_id, id);
    *f = (struct tail_file){ .r = r,
                             .topic = arena_text(&r->arena, t->name),
                             .partitions = t->partitions.at };
    f->staged_ends = return_staged_ends(r, f->topic);
    for (size_t i = 0; i < TAIL_PARTS && f->status == STATUS_OK; i++) {
        struct tail_output *o = &f->parts[i];
        o->path = arena_printf(&r->arena, "%s/%.200s.%s.%s", r->tails_directory, f->topic, id,
                               suffixes[i]);
        o->temporary = arena_printf(&r->arena, "%s.tmp", o->path);
        env_path_unlink(env, o->temporary);
        f->status = env_file_open(env, o->temporary,
                                  ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_PRIVATE, &o->file);
    }
}

static int close_file(struct mirror_return *r, struct cli *cli, struct tail_file *f)
{
    int result = CLI_DONE;
    for (size_t i = 0; i < TAIL_PARTS; i++)
        close_part(cli->opts->env, r->tails_directory, f, &f->parts[i]);
    if (f->status != STATUS_OK)
        return cli_fail(cli, CLI_FAILED, "cannot write %s: %s; topic %s keeps its records",
                        f->parts[TAIL_TO_REPLAY].path, status_text(f->status), f->topic);
    for (enum tail_part part = 0; part < TAIL_PARTS && f->is_complete && result == CLI_DONE; part++)
        result = report_part(r, cli, f, part);
    return result;
}

int return_save_tails(struct mirror_return *r, struct cli *cli, struct return_topics *topics,
                      struct err *why)
{
    struct slice subscriptions[RETURN_TOPICS_AT_ONCE] = { 0 };
    int result = return_prepare_directory(r, cli);
    if (result == CLI_DONE) result = return_read_subscriptions(r, cli, topics, subscriptions);
    if (result != CLI_DONE) return result;
    struct saving *s = calloc(1, sizeof *s);
    size_t saved_n = 0;
    ASSERT(s != NULL);
    s->r = r;
    s->topics = topics;
    for (size_t i = 0; i < topics->n; i++) {
        open_file(r, cli->opts->env, topics->at[i], &s->files[i]);
        s->files[i].subscriptions = subscriptions[i];
        s->starts[i] =
            (struct log_pair){ s->files[i].topic, .partitions_n = topics->at[i]->partitions.n };
    }
    result = read_primary(s, cli);
    for (size_t i = 0; i < topics->n; i++) {
        int closed = close_file(r, cli, &s->files[i]);
        if (result == CLI_DONE) result = closed;
        if (s->files[i].is_complete)
            topics->at[saved_n++] = topics->at[i];
        else
            err_set(why, "topic %s: %.400s", s->files[i].topic, s->why[i].text);
    }
    topics->n = saved_n;
    free(s);
    return result;
}
