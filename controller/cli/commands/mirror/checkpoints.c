#include "controller/cli/commands/mirror/checkpoints.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/base/assert.h"
#include "controller/cli/files/output_file.h"

enum { KEY_SIZE = 2 * UUID_TEXT_SIZE + 16 };

/* NULL if the user has no home directory. */
static char *path_of(struct cli *cli, struct slice cluster_id,
                     const struct describe_mirrors_mirror *m)
{
    struct arena *a = &cli->arena;
    const char *base = cli_variable(cli, "XDG_CACHE_HOME"), *home = cli_variable(cli, "HOME");
    if (base == NULL || base[0] != '/') {
        if (home == NULL || home[0] == '\0') return NULL;
        base = arena_printf(a, "%s/.cache", home);
    }
    const char *identity =
        arena_printf(a, "%.*s %s %s %" PRId64, (int)cluster_id.n, (const char *)cluster_id.at,
                     arena_text(a, m->source_cluster_id), arena_text(a, m->name), m->created_ms);
    struct fingerprint print = siphash(&(struct siphash_secret){ 0 }, slice_of_text(identity));
    return arena_printf(a, "%s/flotilla/verified/%016" PRIx64 "%016" PRIx64 ".json", base,
                        print.high, print.low);
}

void checkpoints_open(struct checkpoints *c, struct cli *cli, struct slice cluster_id,
                      const struct describe_mirrors_mirror *mirror, enum checkpoint_use use)
{
    *c = (struct checkpoints){ .cli = cli, .path = path_of(cli, cluster_id, mirror) };
    json_t *file = c->path != NULL ? json_load_file(c->path, 0, NULL) : NULL;
    json_t *partitions = json_object_get(file, "partitions");
    c->is_finished = c->was_finished = !json_is_false(json_object_get(file, "is_finished"));
    bool is_wanted =
        use == CHECKPOINTS_ALL || (use == CHECKPOINTS_OF_UNFINISHED && !c->is_finished);
    c->partitions =
        is_wanted && json_is_object(partitions) ? json_incref(partitions) : json_object();
    c->has_changed = !is_wanted && partitions != NULL;
    json_decref(file);
}

static const char *key_text(struct checkpoint_key key, char out[KEY_SIZE])
{
    char source[UUID_TEXT_SIZE], local[UUID_TEXT_SIZE];
    uuid_to_text(key.topic_ids[SIDE_SOURCE], source);
    uuid_to_text(key.topic_ids[SIDE_LOCAL], local);
    snprintf(out, KEY_SIZE, "%s %s %d", source, local, key.partition);
    return out;
}

bool checkpoints_get(const struct checkpoints *c, struct checkpoint_key key, struct checkpoint *out)
{
    char text[KEY_SIZE];
    json_int_t offset, records, end_offset, time_ms;
    if (json_unpack(json_object_get(c->partitions, key_text(key, text)), "[IIII!]", &offset,
                    &records, &end_offset, &time_ms) != 0)
        return false;
    *out = (struct checkpoint){ { offset, records }, end_offset, time_ms };
    return records >= 0 && records <= offset && time_ms >= 0;
}

void checkpoints_put(struct checkpoints *c, struct checkpoint_key key, struct checkpoint value)
{
    char text[KEY_SIZE];
    json_object_set_new(c->partitions, key_text(key, text),
                        json_pack("[IIII]", (json_int_t)value.resume.offset,
                                  (json_int_t)value.resume.records, (json_int_t)value.end_offset,
                                  (json_int_t)value.time_ms));
    c->has_changed = true;
}

void checkpoints_forget(struct checkpoints *c, struct checkpoint_key key)
{
    char text[KEY_SIZE];
    c->has_changed |= json_object_del(c->partitions, key_text(key, text)) == 0;
}

void checkpoints_save(struct checkpoints *c)
{
    struct err err;
    if (c->path == NULL || (!c->has_changed && c->is_finished == c->was_finished)) return;
    for (char *slash = c->path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        (void)mkdir(c->path, 0700); /* writing the file reports a failure */
    }
    json_t *file =
        json_pack("{s:b, s:O}", "is_finished", c->is_finished, "partitions", c->partitions);
    char *text = json_dumps(file, JSON_COMPACT);
    ASSERT(text != NULL);
    if (output_file_replace(c->cli->opts->env, c->path, slice_of_text(text), &err) != STATUS_OK) {
        cli_warn(
            c->cli,
            "a later run cannot resume this verification: %s; set XDG_CACHE_HOME to a writable directory",
            err.text);
        c->path = NULL;
    }
    c->has_changed = false;
    c->was_finished = c->is_finished;
    free(text);
    json_decref(file);
}

void checkpoints_close(struct checkpoints *c)
{
    checkpoints_save(c);
    json_decref(c->partitions);
}
