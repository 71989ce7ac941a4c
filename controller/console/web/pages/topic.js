import { clientsPanel } from "../lib/clients.js";
import { STATUS_EVERY_MS, topicBadge } from "../lib/cluster.js";
import { fill, h, patch } from "../lib/dom.js";
import { byteRate, bytes, number } from "../lib/format.js";
import { menu } from "../lib/menu.js";
import { obstruct } from "../lib/permissions.js";
import { pollTraffic, topicTraffic } from "../lib/traffic.js";
import { button, figures, tabs } from "../lib/widgets.js";
import { deleteTopic, growTopic } from "../topic/dialogs.js";
import { groupsTab } from "../topic/groups.js";
import { partitionsTab } from "../topic/partitions.js";
import { produceRecord } from "../topic/produce.js";
import { recordsTab } from "../topic/records.js";
import { settingsTab } from "../topic/settings.js";
import { deleteRecords } from "../topic/trim.js";

// A tab is a function (view, topic, refresh) that returns its `node`, and optionally:
//   range()               the {first, count} of the partitions that it shows
//   onStatus(status)      the result of topic/partitions for that range
//   onStats(stats)        the result of stats for that range
//   onProduced()          the user has produced a record, or deleted some
const TABS = {
  records: recordsTab, partitions: partitionsTab, clients: clientsPanel, groups: groupsTab, settings: settingsTab,
};
const LABELS = {
  records: "Records", partitions: "Traffic and partitions", clients: "Clients", groups: "Groups", settings: "Settings",
};

const RESTRICTIONS_EVERY_MS = 10000;

function render(view, { topic, tab: wanted }) {
  const name = Object.hasOwn(TABS, wanted) ? wanted : "records";
  let partitions = 0;
  const health = h("div.line");
  const summary = figures("Partitions", ...(view.seesCluster ? ["Records", "Size", "In", "Out"] : []));
  summary.node.className = "brief-figures";
  const lacking = h("p.remark");
  // A user who comes to read records is not greeted with what else is forbidden.
  if (name === "records") view.explainPermissions = (text) => fill(lacking, text);
  const tab = TABS[name](view, topic, () => refreshers.forEach((refresh) => refresh()));
  const parameters = () => ({ topic, ...(tab.range?.() ?? { count: 0 }) });
  const controls = {
    "record/produce": button("Produce record", () => produceRecord(topic, tab.onProduced), { iconName: "plus" }),
    "topic/grow": button("Add partitions", () => growTopic(topic, partitions)),
    "topic/trim": button("Delete records", () => deleteRecords(topic, tab.onProduced), { kind: "quiet-danger" }),
    "topic/delete": button("Delete topic", () => deleteTopic(topic), { kind: "quiet-danger" }),
  };
  const [produce, ...others] = Object.entries(controls).map(([action, control]) => view.permit(control, action));
  const restricted = h("p.remark");
  view.heading(topic, {
    parent: ["Topics", "topics"],
    beside: health,
    actions: [produce, menu("More actions", [...others, restricted, lacking])],
  });
  // A failure leaves the controls as they are. The page's other requests report its cause.
  view.poll(async (call) => {
    const reasons = await call("topic/restrictions", { topic }).catch(() => null);
    if (!reasons) return;
    const inWords = (reason) => (reason ? `${reason.replace(/^t/, "T")}.` : "");
    for (const [action, control] of Object.entries(controls)) obstruct(control, inWords(reasons[action]));
    restricted.textContent = inWords(reasons["topic/trim"]);
  }, RESTRICTIONS_EVERY_MS);
  const labels = { ...LABELS };
  if (!view.seesCluster) for (const hidden of ["partitions", "clients"]) delete labels[hidden];
  view.append(summary.node, tabs(labels, name, "topics", topic), tab.node);

  function showRow(row) {
    partitions = row.partitions;
    patch(health, [topicBadge(row)]);
    summary.update({ Partitions: [number(partitions), `replication ${row.replication}`] });
  }

  async function loadMetadata(call) {
    const [row] = await call("topic/visible", { topic });
    if (!row) throw new Error(`Topic ${topic} does not exist.`);
    showRow(row);
  }

  async function loadStatus(call) {
    const status = await call("topic/partitions", parameters());
    showRow(status.summary[0]);
    tab.onStatus?.(status);
  }

  function showStats(sample, stats) {
    const numbers = sample.topics.get(topic);
    summary.update({
      Records: number(numbers?.records),
      Size: [bytes(numbers?.size_bytes), numbers && `${bytes(numbers.disk_bytes)} with replicas`],
      In: byteRate(numbers?.rates?.produced_bytes),
      Out: byteRate(numbers?.rates?.fetched_bytes),
    });
    tab.onStats?.(stats);
  }

  const refreshers = view.seesCluster || tab.onStatus
    ? [view.poll(loadStatus, STATUS_EVERY_MS), pollTraffic(view, topicTraffic(topic), showStats, parameters)]
    : [view.poll(loadMetadata, STATUS_EVERY_MS)];
}

export default { path: "topics/:topic/:tab?", render };
