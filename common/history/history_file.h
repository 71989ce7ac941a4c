/* Keeps a history set in the file `history` of a data directory, as far as the disk allows.
 *
 * Owned by struct history and used only on the event loop; a job writes the file. */
#ifndef FLOTILLA_HISTORY_HISTORY_FILE_H
#define FLOTILLA_HISTORY_HISTORY_FILE_H

#include "common/env/env.h"
#include "common/history/history_set.h"

struct history_file;

/* Adds the intact entries to `set`, which outlives the result. Blocks, and cannot fail.
 * No entry is written while *feature_level is below FEATURE_LEVEL_PREVIOUS. */
struct history_file *history_file_open(struct env *env, const char *directory,
                                       struct history_set *set, const int32_t *feature_level);
/* Whether the previous process ended without history_file_close. */
bool history_file_was_left_open(const struct history_file *f);
/* Starts writing the entries that the set has gained. */
void history_file_flush(struct history_file *f);
void history_file_close(struct history_file *f, void (*on_closed)(void *arg), void *arg);
void history_file_free(struct history_file *f);

#endif
