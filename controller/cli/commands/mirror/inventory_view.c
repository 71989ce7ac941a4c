#include "controller/cli/commands/mirror/inventory_view.h"

#include "controller/cli/format/escape.h"
#include "controller/cli/views/status_view.h"

/* NULL if the item has no remedy. */
static const char *command_of(struct mirror_inventory *inv, const struct mirror_item *item)
{
    const char *command = item->remedy.n > 0 ? "flotilla" : NULL;
    for (uint32_t i = 0; i < item->remedy.n; i++) {
        char *word = escape_shell_word(item->remedy.at[i]);
        command = arena_printf(&inv->arena, "%s %s", command, word);
        free(word);
    }
    return command;
}

const char *inventory_view_advice(struct mirror_inventory *inv, const struct mirror_item *item)
{
    struct err line;
    const char *command = command_of(inv, item);
    mirror_item_line(item, &line);
    if (command == NULL) return mirror_inventory_text(inv, slice_of_text(line.text));
    return arena_printf(&inv->arena, "%s; %srun: %s", line.text,
                        item->is_lossy ? "to give up that data, " : "", command);
}

static json_t *item_tree(struct mirror_inventory *inv, const struct mirror_item *item)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(item->source_id, id);
    return json_pack("{s:s, s:o, s:s?, s:s, s:o, s:o, s:o, s:o, s:b}", "kind",
                     mirror_item_kind_text(item->kind), "name", show_nonempty(item->name),
                     "source_id", uuid_is_zero(item->source_id) ? NULL : id, "state",
                     mirror_item_state_text(item->state), "age_ms", show_id(item->age_ms), "reason",
                     show_nonempty(item->reason), "detail", show_nonempty(item->detail), "remedy",
                     show_nonempty(slice_of_text(command_of(inv, item))), "is_lossy",
                     item->is_lossy);
}

json_t *inventory_view_tree(const struct describe_mirrors_mirror *m)
{
    struct mirror_inventory inv;
    json_t *items = json_array();
    mirror_inventory_take(&inv, m);
    for (size_t i = 0; i < inv.items.n; i++)
        json_array_append_new(items, item_tree(&inv, &inv.items.at[i]));
    mirror_inventory_close(&inv);
    return items;
}

void inventory_view_add_table(struct text *t, const json_t *items)
{
    static const struct column columns[] = {
        { "FAILS THE CHECK", "kind", COLUMN_TEXT },
        { "NAME", "name", COLUMN_TEXT },
        { "REASON", "reason", COLUMN_TEXT },
        { "WHAT TO DO", "advice", COLUMN_PROSE },
        { 0 },
    };
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_array_get(items, i);
        if (json_is_null(json_object_get(item, "reason"))) continue;
        const char *remedy = tree_text(item, "remedy");
        bool is_lossy = json_is_true(json_object_get(item, "is_lossy"));
        json_t *row = json_copy(item);
        json_object_set_new(row, "advice",
                            remedy != NULL
                                ? json_sprintf("%s%s", remedy, is_lossy ? "  # gives up data" : "")
                                : json_incref(json_object_get(item, "detail")));
        json_array_append_new(rows, row);
    }
    status_add_table(t, rows, columns);
}
