import { STATUS_EVERY_MS, topicBadge } from "../lib/cluster.js";
import { h, link } from "../lib/dom.js";
import { bytes, number } from "../lib/format.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { clusterTraffic, pollTraffic, rateColumn, sum } from "../lib/traffic.js";
import { button, card, figures } from "../lib/widgets.js";
import { createTopic } from "../topic/dialogs.js";

const NO_TOPIC = "You may see no topic. That needs the Read, Write or Describe permission on a topic.";

const isInternal = (topic) => topic.startsWith("__") || topic.endsWith(".sqs-delayed");

function render(view) {
  let topics = null;
  let traffic = null;
  const summary = figures("Topics", "Partitions", ...(view.seesCluster ? ["Records", "Size"] : []));
  const internal = h("input", { type: "checkbox", onchange: show });
  const list = table({
    empty: "There are no topics yet.",
    search: { label: "Filter topics", text: (row) => row.topic },
    tools: h("label.check", internal, "Show internal topics"),
    sortBy: "Topic",
    columns: [
      { ...textColumn("Topic", "topic"), cell: (row) => link(row.topic, "topics", row.topic) },
      { title: "State", value: (row) => -(row.leaderless + row.blocked + row.working), cell: topicBadge },
      numberColumn("Partitions", "partitions"),
      numberColumn("Replicas", "replication"),
      view.seesCluster && [
        numberColumn("Records", "records"),
        numberColumn("Size", "size_bytes", bytes),
        rateColumn("In", "produced_bytes"),
        rateColumn("Out", "fetched_bytes"),
      ],
    ].flat().filter(Boolean),
  });

  function show() {
    if (!topics) return;
    const rows = topics.filter((row) => internal.checked || !isInternal(row.topic))
      .map((row) => ({ ...row, ...traffic?.get(row.topic) }));
    list.update(rows);
    summary.update({
      Topics: number(rows.length),
      Partitions: number(sum(rows, (row) => row.partitions)),
    });
    if (!traffic) return;
    summary.update({
      Records: number(sum(rows, (row) => row.records)),
      Size: [bytes(sum(rows, (row) => row.size_bytes)),
        `${bytes(sum(rows, (row) => row.disk_bytes))} with replicas`],
    });
  }

  view.heading("Topics", {
    actions: view.permit(button("Create topic", createTopic, { kind: "primary", iconName: "plus" }), "topic/create"),
  });
  view.append(summary.node, card(null, list.node));
  view.poll(async (call) => {
    topics = await call(view.seesCluster ? "topic/list" : "topic/visible");
    if (!view.seesCluster && topics.length === 0) throw new Error(NO_TOPIC);
    show();
  }, STATUS_EVERY_MS);
  if (!view.seesCluster) return;
  pollTraffic(view, clusterTraffic, (sample) => {
    traffic = sample.topics;
    show();
  });
}

export default { path: "topics", nav: { label: "Topics", icon: "layers", order: 30, isForAll: true }, render };
