// The tab with the groups that read a topic.
import { findingsColumn, listGroups, waitColumn } from "../group/lag.js";
import { detailedTable } from "../lib/detailed-table.js";
import { h, link } from "../lib/dom.js";
import { sentence } from "../lib/format.js";
import { groupBadge } from "../lib/groups.js";
import { numberColumn, textColumn } from "../lib/table.js";
import { sum } from "../lib/traffic.js";
import { card } from "../lib/widgets.js";
import { subscribersCard } from "../queue/subscriptions.js";

/**
 * @typedef {{group: string}} Group
 * @typedef {{topic: string, lag: ?number}} Partition
 */

const INCOMPLETE = "Some coordinators did not respond, so groups may be missing.";

/**
 * @param {import("../lib/view.js").View} view
 * @param {string} topic
 */
export function groupsTab(view, topic) {
  const list = detailedTable(view, {
    name: "group",
    empty: "No group that you may see reads this topic.",
    search: { label: "Filter groups", text: (/** @type {Group} */ row) => row.group },
    sortBy: "Group",
    columns: [
      { ...textColumn("Group", "group"), cell: (/** @type {Group} */ row) => link(row.group, "groups", row.group) },
      { ...textColumn("State", "state"), cell: groupBadge },
      findingsColumn,
      { ...textColumn("Protocol", "type"), format: sentence },
      numberColumn("Members", "members"),
      numberColumn("Partitions", "partitions"),
      waitColumn,
      numberColumn("Lag in this topic", "lag"),
    ],
    async list(call) {
      const found = await call("topic/groups", { topic });
      view.say(INCOMPLETE, !found.is_complete && INCOMPLETE, "warn");
      const listed = new Map((found.is_complete ? await listGroups(call) : []).map((row) => [row.group, row]));
      return found.groups.filter((/** @type {Group} */ row) => !row.group.endsWith(".sqs-feed")).map((/** @type {Group} */ row) => {
        const { findings, topics } = listed.get(row.group) ?? {};
        return { ...topics?.find((each) => each.topic === topic), ...row, findings };
      });
    },
    async describe(call, name) {
      const group = await call("group/describe", { args: [name] });
      /** @type {Partition[]} */
      const partitions = group.partitions.filter((/** @type {Partition} */ p) => p.topic === topic);
      const isKnown = partitions.every((p) => p.lag !== null);
      return {
        members: group.members.length,
        partitions: partitions.length,
        lag: isKnown ? sum(partitions, (/** @type {Partition} */ p) => p.lag) : null,
      };
    },
  });
  return { node: h("div.stack", card(null, list), subscribersCard(view, topic)) };
}
