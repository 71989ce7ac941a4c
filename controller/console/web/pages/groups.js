import { h, link } from "../lib/dom.js";
import { groupBadge, topicsOf } from "../lib/groups.js";
import { number, sentence } from "../lib/format.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { card } from "../lib/widgets.js";

const EVERY_MS = 5000;
const TOPICS_SHOWN = 3;

function topicLinks(topics = []) {
  const more = topics.length - TOPICS_SHOWN;
  return h("div.chips", topics.slice(0, TOPICS_SHOWN).map((topic) => link(topic, "topics", topic)),
    more > 0 && `and ${number(more)} more`);
}

function render(view) {
  let groups = [];
  const details = new Map();
  const list = table({
    empty: "There are no consumer groups yet.",
    search: { label: "Filter groups", text: (row) => row.group },
    sortBy: "Group",
    onShow: () => refresh(),
    columns: [
      { ...textColumn("Group", "group"), cell: (row) => link(row.group, "groups", row.group) },
      { ...textColumn("State", "state"), cell: groupBadge },
      { ...textColumn("Protocol", "type"), format: sentence },
      { title: "Topics", cell: (row) => topicLinks(row.topics) },
      numberColumn("Coordinator", "coordinator"),
      numberColumn("Members", "members"),
      numberColumn("Lag", "lag"),
    ],
  });
  const show = () => list.update(groups.map((row) => ({ ...row, ...details.get(row.group) })));

  // A group may have gone since it was listed, or the user may not be allowed to describe it.
  async function describe(call, name) {
    try {
      const group = await call("group/describe", { args: [name] });
      details.set(name, { members: group.members.length, lag: group.lag, topics: topicsOf(group) });
    } catch (error) {
      if (error.status !== 404 && error.status !== 422) throw error;
      details.delete(name);
    }
  }

  view.heading("Consumer groups");
  view.append(card(null, list.node));
  const refresh = view.poll(async (call) => {
    // The lag takes requests for each group, so only the rows on the screen get it.
    groups = await call("group/list", { options: { "no-lag": true } });
    show();
    for (const row of list.shown) {
      await describe(call, row.group);
      show();
    }
  }, EVERY_MS);
}

export default { path: "groups", nav: { label: "Consumer groups", icon: "people", order: 40 }, render };
