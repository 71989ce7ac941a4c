import { detailedTable } from "../lib/detailed-table.js";
import { h, link } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { groupBadge } from "../lib/groups.js";
import { numberColumn, textColumn } from "../lib/table.js";
import { card } from "../lib/widgets.js";

const PAGE_SIZE = 10;
const RECOUNT_MS = 20000; // a count reads the whole dead-letter topic

// Resolves to {dead_letters}, or to {why_uncounted}, which is null if the group keeps none.
async function countDeadLetters(call, group) {
  try {
    return { dead_letters: (await call("dlq/list", { args: [group], options: { count: 0 } })).total };
  } catch (error) {
    if (!error.status) throw error;
    return { why_uncounted: error.status === 404 ? null : error.message };
  }
}

function deadLettersCell({ group, dead_letters: count, why_uncounted: reason }) {
  if (count > 0) return link(number(count), "groups", group);
  if (reason === undefined) return number(count);
  return h("span.remark", { title: reason }, reason === null ? "Not kept" : "Unknown");
}

function shareGroups(view) {
  const counts = new Map(); // by group: {at, result}
  return detailedTable(view, {
    name: "group",
    pageSize: PAGE_SIZE,
    empty: "There are no share groups that you may see.",
    columns: [
      { ...textColumn("Group", "group"), cell: (row) => link(row.group, "groups", row.group) },
      { ...textColumn("State", "state"), cell: groupBadge },
      numberColumn("Members", "members"),
      numberColumn("Lag", "lag"),
      { ...numberColumn("Dead letters", "dead_letters"), cell: deadLettersCell },
    ],
    async list(call) {
      const groups = await call("group/list", { options: { "no-lag": true } });
      return groups.filter((row) => row.type === "share");
    },
    async describe(call, name) {
      const group = await call("group/describe", { args: [name] });
      if (!(Date.now() - counts.get(name)?.at < RECOUNT_MS)) {
        counts.set(name, { result: await countDeadLetters(call, name), at: Date.now() });
      }
      return { members: group.members.length, lag: group.lag, ...counts.get(name).result };
    },
  });
}

function stagingTopics(view) {
  return detailedTable(view, {
    name: "topic",
    pageSize: PAGE_SIZE,
    empty: "There are no staging topics that you may see.",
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
  view.append(card("Share groups", shareGroups(view)));
  if (view.seesCluster) view.append(card("Staging topics", stagingTopics(view)));
}

export default { path: "queues", nav: { label: "Queues", icon: "clock", order: 50, isForAll: true }, render };
