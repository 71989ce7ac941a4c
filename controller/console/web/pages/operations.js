import { STATUS_EVERY_MS, unhealthyTable } from "../lib/cluster.js";
import { byteRate, bytes, dateTimeSeconds, duration, number, sentence } from "../lib/format.js";
import { actionsColumn, numberColumn, table } from "../lib/table.js";
import { sum } from "../lib/traffic.js";
import { badge, button, card, figures, meter, twoLines } from "../lib/widgets.js";
import { cancelOperation, decommission, hasEnded, rebalance } from "../operation/dialogs.js";

const TONES = { running: "info", blocked: "bad", holding: "warn", done: "good" };

function progress(operation) {
  const total = operation.moves_done + operation.moves_running + operation.moves_waiting;
  if (total === 0) return "–";
  return meter(operation.moves_done / total,
    `${number(operation.moves_done)} of ${number(total)} moves`);
}

const COLUMNS = [
  { title: "Operation", cell: (o) => twoLines(sentence(o.description), o.detail) },
  { title: "State", cell: (o) => badge(sentence(o.state), TONES[o.state]) },
  { title: "Started", value: (o) => o.started_ms, format: dateTimeSeconds },
  { title: "Progress", cell: progress },
];

function render(view) {
  let brokers = null; // the node ids of those that can be decommissioned
  const summary = figures("In progress", "Replicas moving", "Left to copy", "Transfer limit");
  const running = table({
    empty: "No rebalance, decommission or reassignment is in progress.",
    key: (o) => o.id,
    columns: [
      ...COLUMNS,
      numberColumn("Left to copy", "bytes_left", bytes),
      numberColumn("Time left", "remaining_ms", duration),
      // Reassignments that belong to no operation have no id.
      actionsColumn((o) => o.id !== null &&
        view.permit(button("Cancel", () => cancelOperation(o), { kind: "quiet" }), "cluster/cancel")),
    ],
  });
  const ended = table({ empty: "No operation has ended yet.", columns: COLUMNS, pageSize: 10 });
  const partitions = unhealthyTable(10);
  view.heading("Operations", {
    actions: [
      view.permit(button("Decommission a broker", () => brokers && decommission(brokers)),
        "broker/decommission"),
      view.permit(button("Rebalance", () => rebalance(), { kind: "primary" }), "cluster/rebalance"),
    ],
  });
  view.append(summary.node, card("In progress", running.node),
    card("Partitions that are changing or degraded", partitions.node, partitions.remark),
    card("Ended recently", ended.node));

  view.poll(async (call) => {
    const status = await call("cluster");
    const { operations } = status;
    brokers = status.brokers.filter((broker) => broker.state !== "removed").map((broker) => broker.node_id);
    const active = operations.filter((operation) => !hasEnded(operation));
    const limit = status.transfer_bytes_per_second;
    summary.update({
      "In progress": number(active.length),
      "Replicas moving": [number(sum(active, (o) => o.moves_running)),
        `${number(sum(active, (o) => o.moves_waiting))} waiting`],
      "Left to copy": bytes(sum(active, (o) => o.bytes_left)),
      "Transfer limit": limit == null ? "None" : byteRate(limit),
    });
    running.update(active);
    ended.update(operations.filter(hasEnded).reverse());
    partitions.update(status);
  }, STATUS_EVERY_MS);
}

export default { path: "operations", nav: { label: "Operations", icon: "arrows", order: 60 }, render };
