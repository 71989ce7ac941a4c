// The dialogs that start and cancel a rebalance or a decommission. Each start shows its plan first.
import { call } from "../lib/api.js";
import { address, h } from "../lib/dom.js";
import { bytes, number, plural } from "../lib/format.js";
import { change, field, openDialog, select } from "../lib/forms.js";
import { previewTable } from "../lib/table.js";
import { notice } from "../lib/widgets.js";

/**
 * @typedef {{id: ?number, kind: string, description: string, state: string, broker: ?number}} Operation
 * @typedef {{moves: object[], brokers: Record<string, number>[], copy_bytes: number, is_partial: boolean,
 *   blocked_by: ?string}} Plan
 */

/** @type {Record<string, string>} */
const EFFECTS_OF_CANCELLING = {
  decommission: "The broker accepts new replicas again, and those that were moved away return to it.",
  maintenance: "The maintenance ends, and leadership returns to the broker.",
  replication: "All partitions return to their original replicas.",
  leader_return: "Leadership stays where it is now.",
};

/** @param {{state: string}} operation */
export const hasEnded = ({ state }) => state === "done" || state === "cancelled";

/**
 * @param {string} title
 * @param {string} key
 * @param {(n: number) => string} format
 */
function changeColumn(title, key, format) {
  const cell = (/** @type {Record<string, number>} */ row) =>
    `${format(row[`${key}_before`])} → ${format(row[`${key}_after`])}`;
  return { title, isNumber: true, cell };
}

/** @param {Plan} plan */
function planContent(plan) {
  const more = plan.is_partial ? " More moves are planned as these finish." : "";
  return [
    h("p", plan.moves.length === 0
      ? "No partition would move."
      : `${plural(plan.moves.length, "partition")} would change, copying ${bytes(plan.copy_bytes)}.${more}`),
    plan.blocked_by && notice(`It would have to wait: ${plan.blocked_by}`, "warn"),
    previewTable(plan.brokers, [
      { title: "Broker", value: (/** @type {{node_id: number}} */ row) => row.node_id },
      changeColumn("Replicas", "replicas", number),
      changeColumn("Leaders", "leaders", number),
      changeColumn("Size", "bytes", bytes),
    ]),
  ];
}

/** @param {() => void} onStarted */
export function rebalance(onStarted) {
  openDialog({
    title: "Rebalance",
    action: "Start",
    content: h("p", "This evens out replicas and leaders among the brokers. Topics stay available."),
    preview: async () => planContent(await call("cluster/rebalance", { options: { "dry-run": true } })),
    async submit() {
      await change("cluster/rebalance", {}, "Started the rebalance.");
      onStarted();
    },
  });
}

/**
 * @param {number[]} brokers the node ids to choose from
 * @param {() => void} onStarted
 */
export function decommission(brokers, onStarted) {
  const choices = brokers.map((id) => [id, `Broker ${id}`]);
  const broker = select({ name: "broker", required: true }, brokers.length > 1 ? [["", "Choose…"], ...choices] : choices);
  openDialog({
    title: "Decommission a broker",
    action: "Decommission",
    kind: "danger",
    content: [
      h("p", "All replicas move off the broker, and it is then removed from the cluster for good. " +
        "Topics stay available. You can cancel until the broker is removed."),
      field("Broker", broker),
    ],
    preview: async () =>
      planContent(await call("broker/decommission", { args: [broker.value], options: { "dry-run": true } })),
    async submit() {
      await change("broker/decommission", { args: [broker.value] }, `Started to decommission broker ${broker.value}.`);
      location.hash = address("operations");
      onStarted();
    },
  });
}

/**
 * @param {Operation} operation
 * @param {() => void} onCancelled
 */
export function cancelOperation({ id, kind, description }, onCancelled) {
  openDialog({
    title: `Cancel: ${description}`,
    action: "Cancel the operation",
    dismissal: "Keep it",
    kind: "danger",
    content: h("p",
      EFFECTS_OF_CANCELLING[kind] ?? "Partitions that are still moving return to their original replicas."),
    async submit() {
      await change("cluster/cancel", { args: [String(id)] }, "Cancelled the operation.");
      onCancelled();
    },
  });
}
