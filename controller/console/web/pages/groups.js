import { causeColumn, findingsColumn, listGroups, waitColumn, worstFirst } from "../group/lag.js";
import { detailedTable } from "../lib/detailed-table.js";
import { link } from "../lib/dom.js";
import { groupBadge, topicsOf } from "../lib/groups.js";
import { sentence } from "../lib/format.js";
import { numberColumn, textColumn } from "../lib/table.js";
import { card, someLinks } from "../lib/widgets.js";

function render(view) {
  view.heading("Consumer groups");
  const list = detailedTable(view, {
    name: "group",
    empty: "There are no consumer groups that you may see.",
    search: { label: "Filter groups", text: (row) => row.group },
    columns: [
      { ...textColumn("Group", "group"), cell: (row) => link(row.group, "groups", row.group) },
      { ...textColumn("State", "state"), cell: groupBadge },
      findingsColumn,
      waitColumn,
      numberColumn("Lag", "lag"),
      causeColumn,
      { ...textColumn("Protocol", "type"), format: sentence },
      { title: "Topics", cell: (row) => someLinks(row.topics ?? [], "topics") },
      numberColumn("Members", "members"),
    ],
    list: async (call) => (await listGroups(call)).sort(worstFirst)
      .map((row) => ({ ...row, hasDetails: row.topics != null, topics: row.topics?.map((each) => each.topic) })),
    async describe(call, name) {
      const group = await call("group/describe", { args: [name] });
      return { members: group.members.length, topics: topicsOf(group) };
    },
  });
  list.classList.add("dense");
  view.append(card(null, list));
}

export default { path: "groups", nav: { label: "Consumer groups", icon: "people", order: 40, isForAll: true }, render };
