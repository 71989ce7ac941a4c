// The list of mirrors.
import { link } from "../lib/dom.js";
import { LAG_COLUMNS, prose, stateBadge } from "../lib/mirrors.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { card } from "../lib/widgets.js";

/** @typedef {import("../lib/mirrors.js").Mirror} Mirror */

/** @param {import("../lib/view.js").View} view */
function render(view) {
  const list = table({
    empty: "There are no mirrors. Start one with flotilla migrate or flotilla mirror create.",
    sortBy: "Mirror",
    columns: [
      { ...textColumn("Mirror", "mirror"), cell: (/** @type {Mirror} */ m) => link(m.mirror, "mirrors", m.mirror) },
      { ...textColumn("State", "state"), cell: stateBadge },
      numberColumn("Topics", "topic_count"),
      ...LAG_COLUMNS,
      {
        title: "Source",
        cell: (/** @type {Mirror} */ m) => prose(m.source.bootstrap, m.problem),
      },
    ],
  });
  view.heading("Mirrors");
  view.append(card(null, list.node));
  view.poll(async (/** @type {Function} */ call) => list.update(await call("mirror/list")));
}

export default { path: "mirrors", nav: { label: "Mirrors", icon: "copy", order: 65 }, render };
