import { STATUS_EVERY_MS, topicBadge } from "../lib/cluster.js";
import { h, patch } from "../lib/dom.js";
import { byteRate, bytes, number } from "../lib/format.js";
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
const TABS = { records: recordsTab, partitions: partitionsTab, groups: groupsTab, settings: settingsTab };
const LABELS = { records: "Records", partitions: "Traffic and partitions", groups: "Groups", settings: "Settings" };

function render(view, { topic, tab: wanted }) {
  const name = Object.hasOwn(TABS, wanted) ? wanted : "records";
  let partitions = 0;
  const health = h("div.line");
  const summary = figures("Partitions", "Records", "Size", "In", "Out");
  const tab = TABS[name](view, topic, () => refreshers.forEach((refresh) => refresh()));
  const parameters = () => ({ topic, ...(tab.range?.() ?? { count: 0 }) });
  view.heading(topic, {
    parent: ["Topics", "topics"],
    beside: health,
    actions: [
      view.permit(button("Delete topic", () => deleteTopic(topic), { kind: "quiet-danger" }), "topic/delete"),
      view.permit(button("Delete records", () => deleteRecords(topic, tab.onProduced), { kind: "quiet-danger" }),
        "topic/trim"),
      view.permit(button("Add partitions", () => growTopic(topic, partitions)), "topic/grow"),
      view.permit(button("Produce record", () => produceRecord(topic, tab.onProduced),
        { kind: "primary", iconName: "plus" }), "record/produce"),
    ],
  });
  view.append(summary.node, tabs(LABELS, name, "topics", topic), tab.node);

  async function loadStatus(call) {
    const status = await call("topic/partitions", parameters());
    const [row] = status.summary;
    partitions = row.partitions;
    patch(health, [topicBadge(row)]);
    summary.update({ Partitions: [number(partitions), `replication ${row.replication}`] });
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

  const refreshers = [
    view.poll(loadStatus, STATUS_EVERY_MS),
    pollTraffic(view, topicTraffic(topic), showStats, parameters),
  ];
}

export default { path: "topics/:topic/:tab?", render };
