// How the parts of the cluster status look, wherever they are shown.
import { h, link } from "./dom.js";
import { bytes, duration, number, sentence } from "./format.js";
import { numberColumn, table, textColumn } from "./table.js";
import { badge, meter, twoLines } from "./widgets.js";

export const STATUS_EVERY_MS = 3000;

export function brokerBadge(broker) {
  if (broker.state === "silent") return badge("Offline", "bad");
  if (broker.state === "unknown") return badge("Not reported yet");
  if (broker.state === "held") return badge("Awaiting replacement", "bad");
  if (broker.state === "removed") return badge("Removed");
  if (!broker.is_connected) return badge("Not connected", "bad");
  if (broker.is_shutting_down) return badge("Shutting down", "warn");
  if (broker.slow_reason) return badge(`Slow (${broker.slow_reason})`, "warn");
  return broker.mode ? badge(sentence(broker.mode), "warn") : badge("Online", "good");
}

export const diskColumn = {
  title: "Disk",
  value: (b) => (b.disk_total_bytes ? 1 - b.disk_free_bytes / b.disk_total_bytes : null),
  cell(broker) {
    const used = this.value(broker);
    if (used === null) return "–";
    const tone = used > 0.9 ? "bad" : used > 0.8 ? "warn" : "info";
    return meter(used, `${bytes(broker.disk_free_bytes)} free`, tone);
  },
};

export function partitionBadge(partition) {
  const isUnknown = partition.replicas.some((replica) => replica.state === "unknown");
  if (partition.leader === null) return isUnknown ? badge("Not reported yet") : badge("No leader", "bad");
  // The verdict "blocked" is about the repair. The partition has a leader, and serves.
  if (partition.verdict === "blocked") return badge("Degraded", "warn");
  return partition.verdict === "working" ? badge("Working", "warn") : badge("Healthy", "good");
}

// For a row of `flotilla topic list`.
export function topicBadge(topic) {
  if (topic.state === "deleting") return badge("Deleting");
  if (topic.leaderless) return badge(`${number(topic.leaderless)} without leader`, "bad");
  if (topic.blocked) return badge(`${number(topic.blocked)} degraded`, "warn");
  return topic.working ? badge(`${number(topic.working)} working`, "warn") : badge("Healthy", "good");
}

function replicaKind(replica, isLeader) {
  if (isLeader) return "info";
  return replica.state === "running" ? "plain" : "warn.absent";
}

export function replicaChips(partition) {
  return h("div.chips", partition.replicas.map((replica) => {
    const isLeader = replica.broker === partition.leader;
    const kind = replica.problem ? "bad" : replicaKind(replica, isLeader);
    const facts = [isLeader ? "leader" : replica.role, replica.state, replica.problem];
    return h(`span.chip.${kind}`, { title: facts.filter(Boolean).join(", ") }, replica.broker);
  }));
}

// What keeps a partition from being healthy, and what the controllers do next.
export function partitionProblem(partition) {
  if (partition.verdict === "settled") return null;
  const when = partition.next_try_ms > 0 ? `, in ${duration(partition.next_try_ms)}` : "";
  return twoLines(partition.blocked_by ?? partition.actual,
    partition.next_action && `Next: ${partition.next_action}${when}`);
}

// update(status) shows the partitions that are not healthy. The status holds the most urgent ones.
export function unhealthyTable(pageSize) {
  const rows = table({
    empty: "All partitions are healthy.",
    pageSize,
    columns: [
      { ...textColumn("Topic", "topic"), cell: (p) => link(p.topic, "topics", p.topic, "partitions") },
      numberColumn("Partition", "partition"),
      { title: "State", cell: partitionBadge },
      { title: "Replicas", cell: replicaChips },
      { title: "Cause", cell: partitionProblem },
    ],
  });
  const remark = h("span.remark");
  function update(status) {
    const listed = status.topics.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ ...partition, topic })));
    const total = status.partitions_working + status.partitions_blocked;
    remark.textContent = [
      total > 0 && status.partitions_leaderless === 0 && !status.brokers.some((b) => b.state === "unknown") &&
        "All have a leader and serve clients.",
      total > listed.length && `These are the ${listed.length} most urgent of ${number(total)}. Each topic's page has all of its own.`,
    ].filter(Boolean).join(" ");
    rows.update(listed);
    return total;
  }
  return { node: rows.node, remark, update };
}
