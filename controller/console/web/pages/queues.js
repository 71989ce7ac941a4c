import { link } from "../lib/dom.js";
import { groupBadge } from "../lib/groups.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { card } from "../lib/widgets.js";

const EVERY_MS = 5000;

// A table whose rows on the screen get details, which take requests for each row.
function detailedTable(view, { key, list, describe, ...options }) {
  let rows = [];
  const details = new Map();
  const self = table({ ...options, pageSize: 10, onShow: () => refresh() });
  const show = () => self.update(rows.map((row) => ({ ...row, ...details.get(row[key]) })));
  const refresh = view.poll(async (call) => {
    rows = await list(call);
    show();
    for (const { [key]: name } of self.shown) {
      try {
        details.set(name, await describe(call, name));
      } catch (error) {
        if (error.status !== 404 && error.status !== 422) throw error; // gone, or not allowed
        details.delete(name);
      }
      show();
    }
  }, EVERY_MS);
  return self.node;
}

function shareGroups(view) {
  return detailedTable(view, {
    key: "group",
    empty: "There are no share groups yet.",
    columns: [
      { ...textColumn("Group", "group"), cell: (row) => link(row.group, "groups", row.group) },
      { ...textColumn("State", "state"), cell: groupBadge },
      numberColumn("Members", "members"),
      numberColumn("Lag", "lag"),
    ],
    async list(call) {
      const groups = await call("group/list", { options: { "no-lag": true } });
      return groups.filter((row) => row.type === "share");
    },
    async describe(call, name) {
      const group = await call("group/describe", { args: [name] });
      return { members: group.members.length, lag: group.lag };
    },
  });
}

function stagingTopics(view) {
  return detailedTable(view, {
    key: "topic",
    empty: "There are no staging topics yet.",
    columns: [
      { ...textColumn("Topic", "topic"), cell: (row) => link(row.topic, "queues", row.topic) },
      numberColumn("Partitions", "partitions"),
      numberColumn("Delayed", "delayed"),
      numberColumn("Half", "half"),
    ],
    list: async (call) => (await call("topic/list")).filter((row) => row.is_staging),
    describe: (call, name) => call("staged/list", { args: [name], options: { count: 1 } }),
  });
}

function render(view) {
  view.heading("Queues");
  view.append(card("Share groups", shareGroups(view)), card("Staging topics", stagingTopics(view)));
}

export default { path: "queues", nav: { label: "Queues", icon: "clock", order: 50 }, render };
