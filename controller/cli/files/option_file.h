/* The options in a YAML file, whether they are a broker's or a controller's. `cluster init` reads
 * common.yaml and the files of an earlier run with it.
 *
 * Plain data in its owner's arena. Values are not checked, and nothing here does I/O. */
#ifndef FLOTILLA_CLI_OPTION_FILE_H
#define FLOTILLA_CLI_OPTION_FILE_H

#include "common/base/arena.h"
#include "common/base/text.h"
#include "common/config/config.h"

struct option_file_value {
    const char *text;
    struct option_file_value *next;
};

struct option_file_entry {
    const char *key; /* with dots, however the file nests it */
    int line;
    bool is_list;
    const char *section; /* the outermost section that it was written in, or NULL */
    struct option_file_value *values;
    struct option_file_entry *next;
};

struct option_file {
    struct option_file_entry *entries; /* in the order of the file */
};

/* If it returns false, `err` begins with the name and the line. */
bool option_file_parse(const char *name, struct slice text, struct arena *arena,
                       struct option_file *out, struct err *err);
/* NULL if the file does not set the option. */
const struct option_file_entry *option_file_find(const struct option_file *file, const char *key);
/* Appends the options that `program` has to `text`, which already holds the options of `before`. */
void option_file_append(const struct option_file *file, enum config_program program,
                        const struct option_file *before, struct text *text);

#endif
