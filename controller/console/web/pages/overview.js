import { brokerBadge, diskColumn, STATUS_EVERY_MS, unhealthyTable } from "../lib/cluster.js";
import { h, link, patch } from "../lib/dom.js";
import { findingsCard } from "../lib/findings.js";
import { bytes, number } from "../lib/format.js";
import { historyCharts } from "../lib/history.js";
import { problemNotices } from "../lib/problems.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { clusterTraffic, pollTraffic, rateColumn, sum } from "../lib/traffic.js";
import { badge, card, figures } from "../lib/widgets.js";

const TOP_ROWS = 5;

function healthBadge(status) {
  const isDown = (broker) => !broker.is_connected && broker.state !== "unknown";
  if (status.brokers.length > 0 && status.brokers.every(isDown)) return badge("Unavailable", "bad");
  if (status.is_healthy) return badge("Healthy", "good");
  const isCritical = status.problems.some((problem) => problem.severity === "critical");
  return isCritical ? badge("Partly unavailable", "bad") : badge("Degraded", "warn");
}

function statusFigures(status) {
  const brokers = status.brokers.filter((broker) => broker.state !== "removed");
  const connected = (nodes) => nodes.filter((node) => node.is_connected).length;
  const unhealthy = status.partitions_working + status.partitions_blocked;
  return {
    Brokers: [number(connected(brokers)), `of ${brokers.length} online`],
    Controllers: [number(connected(status.controllers)), `of ${status.controllers.length} online`],
    Topics: [number(status.topic_count), "with internal ones"],
    Partitions: [number(status.partitions_settled + unhealthy),
      unhealthy ? `${number(unhealthy)} not healthy` : "all healthy"],
  };
}

function busiest(topics) {
  const load = (topic) => (topic.rates?.produced_bytes ?? 0) + (topic.rates?.fetched_bytes ?? 0);
  return [...topics].filter(([topic]) => !topic.startsWith("__"))
    .map(([topic, numbers]) => ({ topic, ...numbers }))
    .sort((a, b) => load(b) - load(a) || b.size_bytes - a.size_bytes)
    .slice(0, TOP_ROWS);
}

function render(view) {
  const health = h("div.line");
  const identity = h("span.remark");
  const problem = h("div.stack");
  const findings = findingsCard(view, { hasClients: true });
  const summary = figures("Brokers", "Controllers", "Topics", "Partitions", "Data on disk");
  const charts = historyCharts(view, {}, clusterTraffic.points);
  const unhealthy = unhealthyTable(TOP_ROWS);
  const unhealthyCard = card("Partitions that are not healthy", unhealthy.node, unhealthy.remark);
  const brokers = table({
    empty: "No broker has registered yet.",
    pageSize: TOP_ROWS,
    columns: [
      { title: "Broker", value: (b) => b.node_id, format: (id) => link(`Broker ${id}`, "brokers", id) },
      { title: "State", cell: brokerBadge },
      numberColumn("Leaders", "leaders"),
      diskColumn,
    ],
  });
  const topics = table({
    empty: "There are no topics yet.",
    columns: [
      { ...textColumn("Topic", "topic"), cell: (row) => link(row.topic, "topics", row.topic) },
      rateColumn("In", "produced_bytes"),
      rateColumn("Out", "fetched_bytes"),
      numberColumn("Size", "size_bytes", bytes),
    ],
  });
  unhealthyCard.hidden = true;
  view.heading("Overview", { beside: health, actions: identity });
  view.append(summary.node, problem, findings.node, unhealthyCard, charts.node, h("div.columns",
    card("Brokers", brokers.node, link("All brokers", "brokers")),
    card("Busiest topics", topics.node, link("All topics", "topics"))), charts.events);

  view.poll(async (call) => {
    const status = await call("cluster");
    patch(health, [healthBadge(status), ...status.findings?.length ? [badge("Applications need attention", "warn")] : []]);
    patch(problem, problemNotices(status.problems));
    findings.update(status.findings, status.brokers_without_findings);
    // The figures make room, so that the charts stay in view.
    summary.node.className = findings.node.hidden ? "figures card" : "brief-figures";
    identity.textContent = `Cluster ${status.cluster_id}`;
    summary.update(statusFigures(status));
    unhealthyCard.hidden = unhealthy.update(status) === 0;
    brokers.update(status.brokers.filter((broker) => broker.state !== "removed"));
  }, STATUS_EVERY_MS);
  pollTraffic(view, clusterTraffic, (sample, stats) => {
    summary.update({ "Data on disk": [bytes(sum(stats.brokers, (b) => b.disk_bytes)), "with replicas"] });
    topics.update(busiest(sample.topics));
    charts.update();
  });
}

export default { path: "overview", nav: { label: "Overview", icon: "overview", order: 10 }, render };
