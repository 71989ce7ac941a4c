#include "controller/cli/commands/mirror/source_activity.h"

#include <inttypes.h>

#include "common/base/array.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/mirror_wait.h"

enum {
    RECENT_MINUTES = 5,
    /* Kafka aborts a transaction after 60 s by default, and looks for those every 10 s. */
    TRANSACTION_PATIENCE_MS = 75000,
    POLL_MS = 500,
};

/* Partitions of the source, in the order that inventory_offsets needs. */
struct partitions {
    ARRAY_OF(struct partition_offset) items;
    ARRAY_OF(int64_t) end_offsets; /* of each item, when its transaction was first seen */
    struct arena names;
};

static void partitions_init(struct partitions *p, const struct remote *source,
                            const struct mirror_selection *selection)
{
    const struct metadata_topic_result_array *topics = &source->metadata.topics;
    *p = (struct partitions){ 0 };
    arena_init(&p->names, SIZE_MAX / 2);
    for (size_t j = 0; j < topics->n; j++) {
        const struct metadata_topic_result *t = &topics->at[j];
        if (!inventory_is_copied(selection, t)) continue;
        struct slice name = arena_slice(&p->names, t->name);
        for (uint32_t i = 0; i < t->partitions.n; i++)
            if (t->partitions.at[i].leader_id >= 0)
                ARRAY_APPEND(&p->items,
                             (struct partition_offset){ .topic = name, .partition = (int32_t)i });
    }
}

static void partitions_close(struct partitions *p)
{
    ARRAY_FREE(&p->items);
    ARRAY_FREE(&p->end_offsets);
    arena_close(&p->names);
}

/* Keeps the partitions whose last stable offset is below the end that was first seen, or unknown. */
static void drop_finished(struct partitions *p, struct remote *source)
{
    size_t kept = 0;
    inventory_offsets(source, OFFSET_STABLE, p->items.at, p->items.n);
    for (size_t i = 0; i < p->items.n; i++) {
        if (p->items.at[i].offset >= 0 && p->items.at[i].offset >= p->end_offsets.at[i]) continue;
        p->end_offsets.at[kept] = p->end_offsets.at[i];
        p->items.at[kept++] = p->items.at[i];
    }
    p->items.n = p->end_offsets.n = kept;
}

static void keep_open_transactions(struct partitions *p, struct remote *source)
{
    inventory_offsets(source, OFFSET_END, p->items.at, p->items.n);
    for (size_t i = 0; i < p->items.n; i++) ARRAY_APPEND(&p->end_offsets, p->items.at[i].offset);
    drop_finished(p, source);
}

static void note_topics(struct partitions *p, struct findings *out, const char *area,
                        const char *detail)
{
    struct slice noted = SLICE_NULL;
    for (size_t i = 0; i < p->items.n; i++) {
        const struct partition_offset *item = &p->items.at[i];
        if (item->offset < 0 || slice_equal(item->topic, noted)) continue;
        noted = item->topic;
        findings_add(out, FINDING_NOTE, area, arena_text(&p->names, noted), "%s", detail);
    }
}

void source_activity_note(struct remote *source, const struct mirror_selection *selection,
                          struct findings *out)
{
    struct partitions p;
    int64_t since_ms = env_wall_ms(source->cli->opts->env) - (int64_t)RECENT_MINUTES * 60000;
    partitions_init(&p, source, selection);
    inventory_offsets_since(source, since_ms, p.items.at, p.items.n);
    note_topics(&p, out, "producers",
                arena_printf(&p.names,
                             "written in the last %d minutes; no topic is promoted until all these "
                             "producers have moved or stopped",
                             RECENT_MINUTES));
    keep_open_transactions(&p, source);
    note_topics(&p, out, "transactions",
                "a transaction is open, and must end before the promotion");
    partitions_close(&p);
}

static void describe_wait(const struct partitions *p, struct err *out)
{
    const struct partition_offset *first = p->items.at;
    char others[48] = "";
    if (p->items.n > 1) snprintf(others, sizeof others, " (and %zu more)", p->items.n - 1);
    if (first->offset < 0)
        err_set(out, "the source gives no last stable offset for partition %.*s/%d%s",
                (int)first->topic.n, (const char *)first->topic.at, first->partition, others);
    else
        err_set(out,
                "a transaction is open at the source in partition %.*s/%d%s, from offset %" PRId64,
                (int)first->topic.n, (const char *)first->topic.at, first->partition, others,
                first->offset);
}

int source_activity_await_transactions(struct remote *source,
                                       const struct mirror_selection *selection)
{
    struct cli *cli = source->cli;
    struct ticker ticker = { 0 };
    struct partitions p;
    struct err line;
    uint64_t patience_ms =
        args_has(cli->args, "timeout") ? cli->timeout_ms : TRANSACTION_PATIENCE_MS;
    uint64_t until_ms = loop_now_ms(&cli->loop) + patience_ms;
    partitions_init(&p, source, selection);
    for (keep_open_transactions(&p, source); p.items.n > 0; drop_finished(&p, source)) {
        describe_wait(&p, &line);
        if (loop_now_ms(&cli->loop) >= until_ms) break;
        err_wrap(&line, "waiting");
        ticker_show(cli, &ticker, line.text);
        loop_pause(&cli->loop, POLL_MS);
    }
    bool is_open = p.items.n > 0;
    partitions_close(&p);
    cli_progress(cli, NULL);
    if (!is_open) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED,
                    "%s. It has not ended in %g s, and producers that move would wait for it. Let "
                    "its producer end it, or abort it at the source with kafka-transactions.sh "
                    "(find-hanging, abort); --force goes on regardless",
                    line.text, (double)patience_ms / 1000);
}
