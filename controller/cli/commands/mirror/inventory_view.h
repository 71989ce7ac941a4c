/* Shows a mirror's inventory as JSON and as text. Pure. */
#ifndef FLOTILLA_CLI_MIRROR_INVENTORY_VIEW_H
#define FLOTILLA_CLI_MIRROR_INVENTORY_VIEW_H

#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "controller/inventory/mirror_inventory.h"

/* What is wrong with the item, and the command that resolves it. The text is in the inventory. */
const char *inventory_view_advice(struct mirror_inventory *inv, const struct mirror_item *item);
/* An array with an object for each item. */
json_t *inventory_view_tree(const struct describe_mirrors_mirror *m);
/* A table of the items in that array that are not copied. */
void inventory_view_add_table(struct text *t, const json_t *items);

#endif
