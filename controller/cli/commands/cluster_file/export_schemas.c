#include "controller/cli/commands/cluster_file/export_schemas.h"

#include "common/base/crc32c.h"
#include "controller/cli/client/builtin_registry.h"
#include "controller/cli/client/profiles.h"
#include "controller/cli/files/output_file.h"

/* With a checksum, an extension and a temporary suffix, this stays below a file name's 255 bytes. */
enum { STEM_BYTES_MAX = 200 };

static const char *extension_of(const json_t *version)
{
    struct slice type = slice_of_text(tree_text(version, "schemaType"));
    if (slice_equal_text(type, "PROTOBUF")) return "proto";
    return slice_equal_text(type, "JSON") ? "json" : "avsc";
}

/* A subject may have any character, so it is percent-coded. */
static const char *path_of(struct cli *cli, struct arena *a, const char *directory,
                           const char *subject, const json_t *version)
{
    const char *stem = builtin_registry_escape(cli, slice_of_text(subject));
    if (strlen(stem) > STEM_BYTES_MAX)
        stem = arena_printf(a, "%.*s-%08x", STEM_BYTES_MAX, stem, crc32c(0, stem, strlen(stem)));
    return arena_printf(a, "%s%s%s.%s", directory,
                        slice_has_suffix(slice_of_text(directory), "/") ? "" : "/", stem,
                        extension_of(version));
}

/* Another cluster numbers the versions otherwise, so the latest one is not named by its number. */
static void put_reference(struct live_cluster *live, struct declaration *d, const json_t *reference)
{
    const char *subject = tree_text(reference, "subject");
    json_int_t version = tree_number(reference, "version");
    const char *suffix = strchr(subject, ':') != NULL ? ":latest" : "";
    if (version != tree_number(json_object_get(live->latest_schemas, subject), "version")) {
        suffix = arena_printf(&live->set.arena, ":%lld", version);
        live_cluster_remark(
            live, DECLARED_SCHEMA,
            "%s: version %lld of %s, which it refers to and which is not the latest", d->name,
            version, subject);
    }
    const char *text =
        arena_printf(&live->set.arena, "%s=%s%s", tree_text(reference, "name"), subject, suffix);
    declarations_append(&live->set, &d->options,
                        (struct declared_value){ "reference", .text = text });
}

int export_schemas(struct cli *cli, struct live_cluster *live, const char *directory)
{
    struct arena *a = &live->set.arena;
    struct err err;
    if (json_object_size(live->latest_schemas) > 0 &&
        !profiles_make_directories(arena_printf(a, "%s/", directory), &err))
        return cli_fail(cli, CLI_FAILED, "%s", err.text);
    for (size_t i = 0; i < live->set.of[DECLARED_SCHEMA].n; i++) {
        struct declaration *d = live->set.of[DECLARED_SCHEMA].at[i];
        const json_t *version = json_object_get(live->latest_schemas, d->name);
        const json_t *references = json_object_get(version, "references");
        if (version == NULL) continue;
        const char *path = path_of(cli, a, directory, d->name, version);
        if (output_file_replace(cli->opts->env, path,
                                show_string(json_object_get(version, "schema")), &err) != STATUS_OK)
            return cli_fail(cli, CLI_FAILED, "%s", err.text);
        declarations_append(&live->set, &d->options,
                            (struct declared_value){ "file", .text = path });
        for (size_t k = 0; k < json_array_size(references); k++)
            put_reference(live, d, json_array_get(references, k));
    }
    return CLI_DONE;
}
