/* links: inventor controller sim */
/* runs: 20 */
/* fuzz_metadata -- the controllers' state machine: whatever commands are committed, in whatever order, each is
 * applied or rejected, alike on every controller, and what comes of it can be planned from and told to
 * brokers.
 * input   a script: names of commands */
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/state/apply.h"
#include "controller/state/image.h"
#include "controller/state/query_wanted.h"
#include "proto/gen/metadata_commands.h"
#include "tests/fuzz/codec_check.h"
#include "tests/fuzz/inventor.h"
#include "tests/fuzz/script.h"
#include "tests/sim/env/env_sim.h"

enum { ACTIONS_MAX = 64 };

struct controller_alone {
    struct sim_single s;
    struct store *store;
};

static void begin_call(void *arg)
{
    struct controller_alone *c = arg;
    struct err err;
    ASSERT(env_path_make_folder(c->s.env, "data") == STATUS_OK);
    ASSERT(store_open(c->s.env, "data/metadata.db", &c->store, &err) == STATUS_OK);
}

/* Their numbers count from 1. */
const char *script_verb(size_t i)
{
    const char *name = metadata_command_kind_text((enum metadata_command_kind)(i + 1));
    return strcmp(name, "unknown") != 0 ? name : NULL;
}

static struct buf *entry_of(struct inventor *v, const struct script_line *line)
{
    const struct message_type *type = message_type_find("metadata_command");
    inventor_begin(v, line->seed, 0);
    const struct metadata_command *command =
        inventor_make(v, type, type->version_max, (int)line->verb + 1);
    inventor_print(type, type->version_max, command);
    return codec_encode(message_type_find("metadata_entry"), type->version_max,
                        &(struct metadata_entry){ .command = *command });
}

static void apply_all(struct store *s, const struct script *script)
{
    struct inventor *v = inventor_new();
    for (size_t i = 0; i < script->n; i++) {
        struct buf *entry = entry_of(v, &script->lines[i]);
        struct apply_result result;
        enum status status = apply_command(s, i + 1, 1, buf_slice(entry), &result);
        buf_unref(entry);
        if (status == STATUS_UNSUPPORTED_VERSION) break; /* a feature level of later programs */
        ASSERT(status == STATUS_OK);
        ASSERT((result.status == STATUS_OK) == (result.text[0] == '\0'));
    }
    inventor_free(v);
}

static void look(struct store *s)
{
    static struct action actions[ACTIONS_MAX];
    struct arena a;
    struct wanted wanted;
    struct cluster_image image;
    struct attempts attempts;
    const struct seen nobody = { 0 };
    const struct image_live live = { 0 };
    arena_init(&a, MIB(64));
    ASSERT(image_build(s, &a, -1, NULL, &live, &image) == STATUS_OK);
    ASSERT(query_wanted(s, &a, &wanted) == STATUS_OK);
    attempts_init(&attempts);
    reconcile_plan(&wanted, &nobody, &attempts, 1000, actions, ACTIONS_MAX);
    attempts_close(&attempts);
    arena_close(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t hashes[2];
    struct script script;
    script_read(&script, slice_of(data, size));
    for (uint64_t i = 0; i < 2; i++) {
        struct controller_alone c = { .s = sim_single_new(i + 1, NULL, NULL) };
        ASSERT(sim_process_call(c.s.process, begin_call, &c));
        apply_all(c.store, &script);
        hashes[i] = store_hash(c.store);
        if (i == 0) look(c.store);
        store_close(c.store);
        sim_single_free(&c.s);
    }
    ASSERT(hashes[0] == hashes[1]);
    return 0;
}
