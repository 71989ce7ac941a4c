// Tiered storage: the tiered topics and each node's access to the bucket, or one topic's partitions.
import { STATUS_EVERY_MS } from "../lib/cluster.js";
import { h, link, patch } from "../lib/dom.js";
import { bytes, number, plural, sentence } from "../lib/format.js";
import { uploadLag, USAGE_COLUMNS } from "../lib/remote.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { badge, card, figures, notice } from "../lib/widgets.js";

/** @typedef {import("../lib/remote.js").RemoteNode} RemoteNode */
/** @typedef {import("../lib/remote.js").RemoteStatus} RemoteStatus */
/** @typedef {import("../lib/remote.js").RemoteTopic} RemoteTopic */
/** @typedef {import("../lib/view.js").View} View */

/** @param {RemoteNode} node */
function stateBadge({ state }) {
  if (state === "ok") return badge("Working", "good");
  return badge(sentence(state.replaceAll("_", " ")), state === "unknown" ? "plain" : "bad");
}

/** @param {RemoteTopic} topic */
const partitionCount = ({ partition_count: all, reported_partitions: reported }) =>
  (reported < all ? `${number(reported)} of ${number(all)}` : number(all));

/** @param {import("../lib/remote.js").Backup} backup */
const backupAges = ({ records, offsets, metadata }) => ({
  "Age of records": [uploadLag(records.age_ms), `a restore returns ${bytes(records.size_bytes)} of tiered topics`],
  "Age of offsets": [uploadLag(offsets.age_ms), `a restore returns ${plural(offsets.groups, "group")}`],
  "Age of metadata": [uploadLag(metadata.age_ms), `the bucket has ${plural(metadata.backups, "backup")}`],
});

/** @param {View} view */
function renderAll(view) {
  const ages = figures("Age of records", "Age of offsets", "Age of metadata");
  const bucket = h("span.remark");
  const notices = h("div.stack");
  const topics = table({
    empty: "No broker reports a tiered partition.",
    sortBy: "Topic",
    columns: [
      { ...textColumn("Topic", "topic"), cell: (/** @type {RemoteTopic} */ t) => link(t.topic, "remote", t.topic) },
      { title: "Partitions", isNumber: true, cell: partitionCount },
      ...USAGE_COLUMNS,
    ],
  });
  const nodes = table({
    empty: "No node has reported.",
    columns: [textColumn("Node", "node"), { title: "State", cell: stateBadge }, textColumn("Detail", "detail")],
  });
  const nodesCard = card("Access to the bucket", nodes.node);
  view.heading("Tiered storage", { actions: bucket });
  view.append(notices, ages.node, card("Topics", topics.node), nodesCard);
  view.poll(async (/** @type {Function} */ call) => {
    /** @type {RemoteStatus} */
    const status = await call("remote/status");
    bucket.textContent = status.bucket ?? "No bucket is configured";
    ages.node.hidden = !status.backup;
    if (status.backup) ages.update(backupAges(status.backup));
    const problems = (status.backup?.problems ?? []).map((problem) => notice(`Backup: ${problem}`, "bad"));
    patch(notices, [...problems, status.purge_count > 0 &&
      notice(`The objects of ${plural(status.purge_count, "deleted topic")} are still to be removed.`, "info")]);
    topics.update(status.topics);
    nodes.update(status.nodes);
    nodesCard.hidden = status.nodes.every((node) => node.state === "no_bucket");
  }, STATUS_EVERY_MS);
}

/**
 * @param {View} view
 * @param {string} name
 */
function renderTopic(view, name) {
  const summary = figures("Partitions", "Local", "Remote", "Upload lag");
  const partitions = table({
    empty: "The topic is not tiered.",
    columns: [
      numberColumn("Partition", "partition"),
      numberColumn("Local start", "local_start_offset"),
      numberColumn("Uploaded to", "uploaded_end_offset"),
      ...USAGE_COLUMNS,
    ],
  });
  view.heading(name, { parent: ["Tiered storage", "remote"], actions: link("Records and settings", "topics", name) });
  view.append(summary.node, card("Partitions", partitions.node));
  view.poll(async (/** @type {Function} */ call) => {
    /** @type {RemoteTopic | undefined} */
    const topic = (await call("remote/status", { args: [name] })).topics[0];
    summary.update({
      Partitions: topic ? partitionCount(topic) : number(null),
      Local: [bytes(topic?.local_bytes), "on the leaders' disks"],
      Remote: [bytes(topic?.remote_bytes), "in the bucket"],
      "Upload lag": uploadLag(topic?.upload_lag_ms ?? null),
    });
    partitions.update(topic?.partitions ?? []);
  }, STATUS_EVERY_MS);
}

/**
 * @param {View} view
 * @param {{topic?: string}} parameters
 */
const render = (view, { topic }) => (topic ? renderTopic(view, topic) : renderAll(view));

export default { path: "remote/:topic?", nav: { label: "Tiered storage", icon: "bucket", order: 67 }, render };
