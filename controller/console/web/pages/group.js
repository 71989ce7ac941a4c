import { causeColumn, findingBadges, positionColumn, trendTable, waitColumn } from "../group/lag.js";
import { shareCards } from "../group/share.js";
import { call } from "../lib/api.js";
import { remember } from "../lib/chart.js";
import { h, leaveDialogFor, link, patch, shortName } from "../lib/dom.js";
import { findingsCard } from "../lib/findings.js";
import { compact, number, plural, sentence, text } from "../lib/format.js";
import {
  confirmDeletion, field, openDialog, optionalNumber, positionFields, select,
} from "../lib/forms.js";
import { groupBadge, topicsOf } from "../lib/groups.js";
import { historyCharts } from "../lib/history.js";
import { denial, obstruct } from "../lib/permissions.js";
import { setLagLimit } from "../lib/remedies.js";
import { numberColumn, previewTable, table, textColumn } from "../lib/table.js";
import { limitText, recordLink, waitText } from "../lib/waits.js";
import { button, card, figures, notice } from "../lib/widgets.js";

function offsetsPreview(rows) {
  const changes = rows.map((row) => ({ ...row, lag: row.end - row.offset }));
  return previewTable(changes, [
    numberColumn("Partition", "partition"),
    numberColumn("Committed", "previous_offset"),
    numberColumn("New offset", "offset"),
    numberColumn("New lag", "lag"),
  ]);
}

function resetOffsets(group) {
  const topics = topicsOf(group);
  const position = positionFields(["beginning", "end", "offset", "time"]);
  const chosen = ({ topic, partition }) =>
    ({ args: [group.group, topic], options: { to: position.value(), partition: optionalNumber(partition) } });
  openDialog({
    title: "Reset offsets",
    action: "Reset offsets",
    content: [
      h("div.fields",
        field("Topic", topics.length > 0
          ? select({ name: "topic" }, topics.map((topic) => [topic, topic]))
          : h("input", { name: "topic", required: true })),
        field("Partition", h("input", { name: "partition", type: "number", min: 0, placeholder: "All" }))),
      h("div.fields", position.nodes),
    ],
    about: ({ topic }) => ({ topic }),
    async preview(values, { dryRun }) {
      const missing = (await call("permissions", { topic: values.topic }))["group/reset"];
      if (missing) throw new Error(denial(missing));
      return offsetsPreview(await dryRun("group/reset", chosen(values)));
    },
    async submit(values, change, rows) {
      // The CLI refuses offsets of a queue below its removed jobs. Only a reset to the end could skip new ones.
      const isBackwards = group.type === "share" && rows.every((row) => row.offset < row.end || values.position === "beginning");
      const offsets = rows.map((row) => `${row.partition}=${row.offset}`).join();
      const done = await change("group/reset", { ...chosen(values), ...!isBackwards && { options: { offsets } } });
      return `Reset the offsets of ${plural(done.length, "partition")}.`;
    },
  });
}

function deleteGroup(name) {
  confirmDeletion({
    noun: "consumer group",
    name,
    consequence: "Its committed offsets are lost. The group must have no members.",
    about: {},
    async preview(_, { dryRun }) {
      await dryRun("group/delete", { args: [name] });
      const topics = topicsOf(await call("group/describe", { args: [name] }));
      return h("p", topics.length > 0 ? `It has offsets in ${topics.join(", ")}.` : "It has no offsets.");
    },
    async submit(_, change) {
      await change("group/delete", { args: [name] });
      leaveDialogFor("groups");
      return "Deleted the consumer group.";
    },
  });
}

function offsetsTable(isShareGroup) {
  return table({
    empty: "The group has committed no offsets.",
    columns: [
      { ...textColumn("Topic", "topic"), cell: (row) => link(row.topic, "topics", row.topic) },
      numberColumn("Partition", "partition"),
      numberColumn(isShareGroup ? "First unfinished" : "Committed", "committed"),
      numberColumn("End offset", "end"),
      numberColumn("Lag", "lag"),
      ...isShareGroup ? [] : [waitColumn, causeColumn, positionColumn,
        { title: "Oldest unread", cell: (row) => recordLink(row.topic, row.wait, number(row.wait?.offset)) }],
      isShareGroup ? numberColumn("Members", "members") : { ...textColumn("Member", "member_id"), format: (id) => h("span.name", shortName(text(id))) },
    ],
  });
}

function tasksTable() {
  return table({
    empty: "No task is assigned.",
    columns: [
      textColumn("Process", "process_id"),
      textColumn("Endpoint", "endpoint"),
      textColumn("Task", "task"),
      textColumn("Role", "role"),
      numberColumn("Lag", "lag"),
      numberColumn("Restore lag", "restore_lag"),
    ],
  });
}

function render(view, { group: name }) {
  let group = null;
  const points = [];
  const state = h("div.line");
  const rebalance = h("span.remark");
  const summary = figures("Longest wait", "Lag", "Members", "Partitions", "Protocol", "Coordinator");
  const lag = historyCharts(view, { group: name }, points,
    [["Lag", [{ key: "lag", label: "Records" }], { format: compact }]]);
  const members = table({
    empty: "The group has no members.",
    pageSize: 10,
    columns: [
      textColumn("Member", "member_id"),
      textColumn("Client", "client_id"),
      textColumn("Instance", "instance_id"),
      { ...textColumn("Host", "host"), format: (host) => host.replace(/^\//, "") },
      numberColumn("Partitions", "partitions"),
    ],
  });
  let offsets = null;
  let tasks = null;
  const status = h("div.stack", { hidden: true });
  const findings = findingsCard(view);
  const trends = trendTable();
  const trendCard = card("Topics", trends.node);
  trendCard.hidden = true;
  const deleter = view.permit(button("Delete", () => deleteGroup(name), { kind: "quiet-danger" }), "group/delete");
  const resetter = view.permit(button("Reset offsets", () => resetOffsets(group), { kind: "primary" }), "group/reset");
  obstruct(resetter, "The group is not loaded yet.");
  view.heading(name, {
    parent: ["Consumer groups", "groups"],
    beside: state,
    actions: [deleter, view.permit(button("Set lag limit", () => setLagLimit(name)), "group/configure"), resetter],
  });
  view.append(status, findings.node, summary.node, trendCard, lag.node, card("Members", members.node, rebalance));

  view.poll(async (load) => {
    group = await load("group/describe", { args: [name] });
    const obstacle = group.members.length > 0 ? "Stop the group's members before you reset or delete it." : "";
    for (const control of [deleter, resetter]) obstruct(control, obstacle);
    if (!offsets) {
      offsets = offsetsTable(group.type === "share");
      offsets.node.classList.add("dense");
      view.append(card("Offsets", offsets.node));
      if (group.type === "share") lag.node.after(...shareCards(view, name));
    }
    if (group.tasks && !tasks) {
      tasks = tasksTable();
      lag.node.after(card("Tasks", tasks.node));
    }
    tasks?.update(group.tasks ?? []);
    status.hidden = !group.status;
    patch(status, [group.status && notice(group.status, "warn")]);
    findings.update(group.findings);
    trendCard.hidden = !group.topics?.length;
    trends.update(group.topics ?? []);
    const knownLag = group.is_lag_complete || group.lag > 0 ? group.lag : null;
    patch(state, [groupBadge(group), ...findingBadges(group)]);
    summary.update({
      "Longest wait": [waitText(group.wait), group.wait && `limit: ${limitText(group.wait).toLowerCase()}`],
      Lag: knownLag === null ? "Unknown" : [number(knownLag), group.is_lag_complete ? "records" : "or more"],
      Members: number(group.members.length),
      Partitions: [number(group.partitions.length), `of ${plural(topicsOf(group).length, "topic")}`],
      Protocol: [sentence(group.type), group.protocol],
      Coordinator: `Broker ${group.coordinator}`,
    });
    rebalance.textContent = [obstacle, group.last_rebalance && `Last rebalance: ${group.last_rebalance}`].filter(Boolean).join(" ");
    remember(points, { lag: knownLag });
    lag.update();
    members.update(group.members);
    offsets.update(group.partitions);
  });
}

export default { path: "groups/:group", render };
