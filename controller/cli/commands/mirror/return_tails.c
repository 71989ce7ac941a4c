/* Saves what only the primary has of a diverged topic, as `flotilla consume -o json` prints it. The
 * file's name has the topic's id, which a new copy changes, so no later return overwrites it.
 * Records that must not be replayed (return_deliveries.c) go to a second file. */
#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "common/storage/durable.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/cli/commands/mirror/staged_tail.h"
#include "controller/cli/commands/records/record_commands.h"
#include "controller/cli/records/record_view.h"

enum tail_part { TAIL_TO_REPLAY, TAIL_REPEATED, TAIL_PARTS };

struct tail_output {
    const char *path, *temporary;
    struct env_file *file;
    uint64_t size_bytes;
    int64_t records;
};

struct tail_file {
    const char *topic;
    struct tail_output parts[TAIL_PARTS];
    struct int64_array staged_ends;
    bool is_complete;
    /* By partition: the offsets from its begin offset up to here came from the standby, which has them. */
    const struct describe_mirrors_partition *partitions;
    int64_t *copied_ends;
    json_t *outcomes;   /* of a staging topic's messages; otherwise NULL */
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
    staged_tail_note(f->outcomes, tree);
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
    if (f->outcomes != NULL && !staged_tail_rewrite(f->outcomes, tree)) {
        json_decref(tree);
        return true;
    }
    char *line = json_dumps(tree, JSON_COMPACT);
    ASSERT(line != NULL);
    const struct slice pieces[] = { slice_of_text(line), slice_of_text("\n") };
    struct tail_output *o =
        &f->parts[return_is_repeated(&f->staged_ends, record) ? TAIL_REPEATED : TAIL_TO_REPLAY];
    if (f->status == STATUS_OK) f->status = env_file_writev(o->file, pieces, 2, o->size_bytes);
    o->size_bytes += pieces[0].n + 1;
    o->records++;
    free(line);
    json_decref(tree);
    return f->status == STATUS_OK;
}

/* What the reverse mirror has copied is a tail only if the standby has lost it since. */
static int compare_logs(struct mirror_return *r, const struct describe_mirrors_topic *t,
                        struct offsets *at, int64_t *starts, int64_t *copied_ends)
{
    bool ignored, has_copied = false;
    for (uint32_t i = 0; i < t->partitions.n; i++) {
        const struct mirror_partition_report *p = t->partitions.at[i].report;
        if (starts[i] > p->begin_offset) starts[i] = p->begin_offset;
        copied_ends[i] = p->log_end_offset > p->begin_offset ? p->log_end_offset : 0;
        has_copied |= copied_ends[i] > 0;
    }
    int result = return_compare_logs(r->standby, at, starts, &ignored);
    if (result != CLI_DONE || !has_copied) return result;
    return return_compare_logs(r->standby, at, copied_ends, &ignored);
}

/* The outcomes of staged messages are known by offset, so those partitions are read one at a time. */
static int write_ranges(struct offsets *at, struct consume_range *ranges, uint32_t n,
                        struct tail_file *f)
{
    int result = CLI_DONE;
    if (!is_staging_topic(at->place.id)) return consume_ranges(at, ranges, n, write_record, f);
    for (uint32_t i = 0; result == CLI_DONE && i < n; i++) {
        struct consume_range first_pass = ranges[i];
        f->outcomes = json_object();
        result = consume_ranges(at, &first_pass, 1, note_outcome, f);
        if (result == CLI_DONE) result = consume_ranges(at, &ranges[i], 1, write_record, f);
        json_decref(f->outcomes);
    }
    return result;
}

static int write_tails(struct mirror_return *r, struct cli *cli,
                       const struct describe_mirrors_topic *t, struct tail_file *f, struct err *why)
{
    enum cli_exit exit = CLI_DONE;
    struct offsets at;
    struct brokers *brokers = cli_brokers(cli, &exit);
    if (brokers == NULL) return (int)exit;
    int result = offsets_open(&at, cli, brokers, f->topic, -1);
    at.is_read_committed = true;
    int64_t *starts = result == CLI_DONE && at.place.partitions_n == t->partitions.n
                          ? return_find_tail_starts(r, &at, why)
                          : NULL;
    struct consume_range *ranges = arena_array(&r->arena, t->partitions.n, sizeof *ranges);
    uint32_t n = 0;
    f->partitions = t->partitions.at;
    f->copied_ends = arena_array(&r->arena, t->partitions.n, sizeof *f->copied_ends);
    if (starts != NULL) result = compare_logs(r, t, &at, starts, f->copied_ends);
    for (uint32_t i = 0; starts != NULL && result == CLI_DONE && i < t->partitions.n; i++) {
        const struct mirror_partition_report *p = t->partitions.at[i].report;
        int64_t first = starts[i] > p->log_start_offset ? starts[i] : p->log_start_offset;
        ranges[n++] = (struct consume_range){
            .partition = (int32_t)i,
            .position = is_copied(f, (int32_t)i, first) ? f->copied_ends[i] : first,
            .end = p->log_end_offset,
            .skips_trimmed = true,
        };
    }
    if (n > 0) result = write_ranges(&at, ranges, n, f);
    for (uint32_t i = 0; i < n; i++)
        if (ranges[i].has_skipped)
            cli_warn(cli, "the primary has deleted records of %s-%u before they could be saved",
                     f->topic, i);
    f->is_complete = starts != NULL && result == CLI_DONE;
    offsets_close(&at);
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

int return_save_tails(struct mirror_return *r, struct cli *cli,
                      const struct describe_mirrors_topic *t, bool *is_saved, struct err *why)
{
    static const char *const suffixes[TAIL_PARTS] = { "jsonl", "repeated" };
    struct env *env = cli->opts->env;
    struct tail_file f = { .topic = arena_text(&r->arena, t->name) };
    char id[UUID_TEXT_SIZE];
    uuid_to_text(t->topic_id, id);
    f.staged_ends = return_staged_ends(r, f.topic);
    int result = return_prepare_directory(r, cli);
    if (result != CLI_DONE) return result;
    for (size_t i = 0; i < TAIL_PARTS && f.status == STATUS_OK; i++) {
        struct tail_output *o = &f.parts[i];
        o->path = arena_printf(&r->arena, "%s/%.200s.%s.%s", r->tails_directory, f.topic, id,
                               suffixes[i]);
        o->temporary = arena_printf(&r->arena, "%s.tmp", o->path);
        env_path_unlink(env, o->temporary);
        f.status = env_file_open(env, o->temporary,
                                 ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_PRIVATE, &o->file);
    }
    if (f.status == STATUS_OK) result = write_tails(r, cli, t, &f, why);
    for (size_t i = 0; i < TAIL_PARTS; i++) close_part(env, r->tails_directory, &f, &f.parts[i]);
    if (f.status != STATUS_OK)
        return cli_fail(cli, CLI_FAILED, "cannot write %s: %s; topic %s keeps its records",
                        f.parts[TAIL_TO_REPLAY].path, status_text(f.status), f.topic);
    *is_saved = f.is_complete;
    for (enum tail_part part = 0; part < TAIL_PARTS && f.is_complete && result == CLI_DONE; part++)
        result = report_part(r, cli, &f, part);
    return result;
}
