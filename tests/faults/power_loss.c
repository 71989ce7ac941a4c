/* power_loss -- the power fails: faults_power_loss --root R --journal J [--disk D] [--seed N | --all]
 * R and J as lossdisk was given them (LOSSDISK_ROOT, LOSSDISK_JOURNAL; R may end in a star: every
 * disk loses its power, or D alone). One JSON line a disk. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/c/power_loss.h"

struct order {
    const char *root, *journal, *disk;
    enum power_loss_mode mode;
    uint64_t seed;
};

static bool one_disk(const struct order *o, const char *name, const char *root)
{
    char journal[PATH_MAX], why[PATH_MAX + 200];
    struct power_loss_report report;
    snprintf(journal, sizeof journal, "%s/%s", o->journal, name);
    uint64_t seed = o->seed;
    for (const char *c = name; *c != '\0'; c++) seed = seed * 31 + (uint64_t)*c;
    if (!power_loss(root, journal, o->mode, seed, &report, why, sizeof why)) {
        fprintf(stderr, "power_loss: %s\n", why);
        return false;
    }
    printf("{\"disk\": \"%s\", \"records\": %zu, \"unsynced\": %zu, \"taken_back\": %zu, "
           "\"names_unsynced\": %zu, \"names_taken_back\": %zu, \"bytes_taken_back\": %" PRIu64
           "}\n",
           name, report.records, report.unsynced, report.taken_back, report.names_unsynced,
           report.names_taken_back, report.bytes_taken_back);
    return true;
}

/* Every disk that has a journal. */
static bool all_disks(const struct order *o, size_t root_n)
{
    struct dirent **names = NULL;
    int n = scandir(o->journal, &names, NULL, alphasort);
    bool is_fine = n >= 0;
    if (n < 0) fprintf(stderr, "power_loss: %s: %s\n", o->journal, strerror(errno));
    for (int i = 0; i < n; i++) {
        char root[PATH_MAX], *end = strstr(names[i]->d_name, ".journal");
        bool is_journal = end != NULL && end[8] == '\0';
        if (is_journal) *end = '\0';
        if (is_journal && (o->disk == NULL || strcmp(o->disk, names[i]->d_name) == 0)) {
            snprintf(root, sizeof root, "%.*s%s", (int)root_n, o->root, names[i]->d_name);
            is_fine = one_disk(o, names[i]->d_name, root) && is_fine;
        }
        free(names[i]);
    }
    free(names);
    return is_fine;
}

int main(int argc, char **argv)
{
    struct order o = { .mode = POWER_LOSS_DICE };
    bool is_clear = true;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--all") == 0)
            o.mode = POWER_LOSS_ALL;
        else if (strcmp(argv[i], "--root") == 0 && i + 1 < argc)
            o.root = argv[++i];
        else if (strcmp(argv[i], "--journal") == 0 && i + 1 < argc)
            o.journal = argv[++i];
        else if (strcmp(argv[i], "--disk") == 0 && i + 1 < argc)
            o.disk = argv[++i];
        else if (strcmp(argv[i], "--seed") == 0 && i + 1 < argc)
            o.seed = strtoull(argv[++i], NULL, 10);
        else
            is_clear = false;
    }
    if (!is_clear || o.root == NULL || o.journal == NULL) {
        fprintf(stderr, "usage: %s --root R --journal J [--disk D] [--seed N | --all]\n", argv[0]);
        return 2;
    }
    size_t n = strlen(o.root);
    bool is_many = n > 2 && strcmp(o.root + n - 2, "/*") == 0;
    return (is_many ? all_disks(&o, n - 1) : one_disk(&o, "disk", o.root)) ? 0 : 1;
}
