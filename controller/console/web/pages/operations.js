import { STATUS_EVERY_MS, unhealthyTable } from "../lib/cluster.js";
import { byteRate, bytes, dateTime, duration, number, sentence } from "../lib/format.js";
import { numberColumn, table } from "../lib/table.js";
import { sum } from "../lib/traffic.js";
import { badge, card, figures, meter, twoLines } from "../lib/widgets.js";

const TONES = { running: "info", blocked: "bad", holding: "warn", done: "good" };

const hasEnded = (operation) => operation.state === "done" || operation.state === "cancelled";

function progress(operation) {
  const total = operation.moves_done + operation.moves_running + operation.moves_waiting;
  if (total === 0) return "–";
  return meter(operation.moves_done / total,
    `${number(operation.moves_done)} of ${number(total)} moves`);
}

const COLUMNS = [
  {
    title: "Operation",
    cell: (o) => twoLines(sentence(o.description) + (o.is_automatic ? " (automatic)" : ""),
      o.detail && sentence(o.detail)),
  },
  { title: "State", cell: (o) => badge(sentence(o.state), TONES[o.state]) },
  { title: "Started", value: (o) => o.started_ms, format: (ms) => dateTime(ms).slice(0, 19) },
  { title: "Progress", cell: progress },
];

function render(view) {
  const summary = figures("In progress", "Replicas moving", "Left to copy", "Transfer limit");
  const running = table({
    empty: "No rebalance, decommission or reassignment is in progress.",
    columns: [
      ...COLUMNS,
      numberColumn("Left to copy", "bytes_left", bytes),
      numberColumn("Time left", "remaining_ms", duration),
    ],
  });
  const ended = table({ empty: "No operation has ended yet.", columns: COLUMNS, pageSize: 10 });
  const partitions = unhealthyTable(10);
  view.heading("Operations");
  view.append(summary.node, card("In progress", running.node),
    card("Partitions that are changing or blocked", partitions.node, partitions.remark),
    card("Ended recently", ended.node));

  view.poll(async (call) => {
    const status = await call("cluster");
    const { operations } = status;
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
