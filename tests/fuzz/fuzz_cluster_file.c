/* links: cli */
/* The input is up to four cluster files, with a form feed between them. A refusal must name one of
 * them, and accepted files must give declarations as file_reader.h promises. */
#include <stdint.h>

#include "common/base/assert.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/commands/cluster_file/file_reader.h"

enum { FILES_MAX = 4 };

static void check_declaration(const struct declarations *set, const struct declaration *d)
{
    ASSERT(d->place.file != NULL && d->place.line > 0);
    if (d->kind == DECLARED_SUBSCRIPTION)
        ASSERT(declarations_find(set, DECLARED_QUEUE, d->name) != NULL);
    else if (d->kind != DECLARED_ACL && d->kind != DECLARED_QUOTA)
        ASSERT(declarations_find(set, d->kind, d->name) == d);
    for (size_t i = 0; i < d->options.n; i++) {
        const struct declared_value *v = &d->options.at[i];
        const struct option *o = cluster_file_option(command_groups, d->kind, v->key);
        int64_t number;
        ASSERT(o != NULL && args_check_value(o, v->text, &number, NULL));
        ASSERT(o->is_repeatable || declared_find(&d->options, v->key) == v);
    }
    for (size_t i = 0; i < d->settings.n; i++)
        ASSERT(declared_find(&d->settings, d->settings.at[i].key) == &d->settings.at[i]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cluster_file files[FILES_MAX];
    struct declarations set;
    struct err err = { "" };
    size_t n = 0;
    for (struct slice rest = slice_of(data, size); rest.n > 0 && n < FILES_MAX;) {
        const uint8_t *end = memchr(rest.at, '\f', rest.n);
        size_t file_bytes = end != NULL ? (size_t)(end - rest.at) : rest.n;
        files[n++] = (struct cluster_file){ "dir/file", slice_take(&rest, file_bytes) };
        slice_take(&rest, end != NULL);
    }
    declarations_init(&set);
    if (cluster_files_parse(command_groups, files, n, &set, &err) != STATUS_OK)
        ASSERT(slice_has_prefix(slice_of_text(err.text), "dir/file"));
    for (size_t kind = 0; err.text[0] == '\0' && kind < DECLARED_KINDS_N; kind++)
        for (size_t i = 0; i < set.of[kind].n; i++) check_declaration(&set, set.of[kind].at[i]);
    declarations_close(&set);
    return 0;
}
