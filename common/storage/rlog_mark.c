/* What a log remembers of damage that stays: the name of an empty file, which needs no room and cannot be torn. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/storage/rlog_inside.h"

#define MARK_PREFIX "damaged-"
enum { MARK_SIZE = 32 };

static const char *mark_name(uint64_t index, char out[MARK_SIZE])
{
    snprintf(out, MARK_SIZE, MARK_PREFIX "%020" PRIu64, index);
    return out;
}

uint64_t damage_mark_index(const char *name)
{
    char again[MARK_SIZE];
    if (strncmp(name, MARK_PREFIX, strlen(MARK_PREFIX)) != 0) return 0;
    uint64_t index = strtoull(name + strlen(MARK_PREFIX), NULL, 10);
    return index <= INT64_MAX && strcmp(name, mark_name(index, again)) == 0 ? index : 0;
}

static void note_mark(void *arg, const char *name, bool is_folder)
{
    if (!is_folder && damage_mark_index(name) != 0) *(uint64_t *)arg = damage_mark_index(name);
}

enum status rlog_mark_damage(struct env *env, const char *folder, uint64_t index)
{
    char name[MARK_SIZE], from[STORAGE_PATH_SIZE], to[STORAGE_PATH_SIZE];
    struct env_file *file;
    uint64_t before = 0;
    enum status s = env_path_list(env, folder, note_mark, &before);
    if (s != STATUS_OK || before == index) return s;
    path_join(from, folder, mark_name(before, name));
    path_join(to, folder, mark_name(index, name));
    if (index == 0) return env_path_unlink(env, from);
    if (before != 0) return env_path_rename(env, from, to);
    s = env_file_open(env, to, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file);
    if (s == STATUS_OK) env_file_close(file);
    return s;
}
