#include "tests/sim/cluster/lost_tail.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/storage/journal_inside.h"

struct sim_disk *lost_tail_mark(struct flotilla *f, int node)
{
    struct sim_disk *mark = sim_disk_new(flotilla_sim(f), NULL);
    sim_disk_copy(mark, "data", flotilla_disk(f, node), "data");
    return mark;
}

static void restore(struct sim_disk *disk, const struct sim_disk *mark, const char *path)
{
    sim_disk_remove(disk, path);
    sim_disk_copy(disk, path, mark, path);
}

static void restore_journal(struct sim_disk *disk, const struct sim_disk *mark)
{
    for (int file = 0; file < JOURNAL_FILES; file++) {
        char path[STORAGE_PATH_SIZE];
        size_t size_bytes;
        journal_path(path, "data", file);
        uint8_t *bytes = sim_disk_read(mark, path, &size_bytes);
        sim_disk_remove(disk, path);
        if (bytes != NULL) sim_disk_put(disk, path, bytes, size_bytes);
        free(bytes);
    }
}

void lost_tail_roll_back(struct flotilla *f, int node, const struct sim_disk *mark,
                         enum lost_tail_extent extent)
{
    struct sim_disk *disk = flotilla_disk(f, node);
    ASSERT(!flotilla_is_alive(f, node));
    if (extent == LOST_TAIL_DIRECTORY) {
        restore(disk, mark, "data");
        return;
    }
    restore(disk, mark, node >= BROKER(1) ? "data/partitions" : "data/metadata");
    restore(disk, mark, "data/hard-state");
    restore_journal(disk, mark);
}
