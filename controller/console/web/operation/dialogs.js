// The dialogs that start and cancel a rebalance or a decommission. Each start shows its plan first.
import { h, leaveDialogFor } from "../lib/dom.js";
import { bytes, number, plural } from "../lib/format.js";
import { field, openDialog, select } from "../lib/forms.js";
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

/** A request that leaves nothing to do starts no operation. @type {(result: {operation: ?number, message: string}, started: string) => string} */
const resultText = ({ operation, message }, started) => (operation === null && message ? message : started);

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

export function rebalance() {
  openDialog({
    title: "Rebalance",
    action: "Start",
    content: h("p", "This evens out replicas and leaders among the brokers. Topics stay available."),
    about: {},
    preview: async (_, { dryRun }) => planContent(await dryRun("cluster/rebalance")),
    submit: async (_, change) => resultText(await change("cluster/rebalance"), "Started the rebalance."),
  });
}

/** @param {number[]} brokers the node ids to choose from */
export function decommission(brokers) {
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
    about: {},
    preview: async (values, { dryRun }) => planContent(await dryRun("broker/decommission", { args: [values.broker] })),
    async submit(values, change) {
      const result = await change("broker/decommission", { args: [values.broker] });
      leaveDialogFor("operations");
      return resultText(result, `Started to decommission broker ${values.broker}.`);
    },
  });
}

/** @param {Operation} operation */
export function cancelOperation({ id, kind, description }) {
  openDialog({
    title: `Cancel: ${description}`,
    action: "Cancel the operation",
    dismissal: "Keep it",
    kind: "danger",
    content: h("p",
      EFFECTS_OF_CANCELLING[kind] ?? "Partitions that are still moving return to their original replicas."),
    about: {},
    submit: async (_, change) => (await change("cluster/cancel", { args: [String(id)] })).message || "Cancelled the operation.",
  });
}
