// The transactions that are open. Consumers with read_committed wait for them.
import { detailedTable } from "../lib/detailed-table.js";
import { h, link } from "../lib/dom.js";
import { duration, number } from "../lib/format.js";
import { denial, obstruct } from "../lib/permissions.js";
import { abortTransaction } from "../lib/remedies.js";
import { actionsColumn, numberColumn, textColumn } from "../lib/table.js";
import { badge, button, card } from "../lib/widgets.js";

/** @typedef {{transactional_id: string, state: string, partitions?: string[], start_time_ms?: number,
 *   missing?: import("../lib/permissions.js").Permission}} Transaction */

const PARTITIONS_SHOWN = 4;
/** @type {Record<string, string>} */
const STATES = { Ongoing: "Ongoing", PrepareCommit: "Committing", PrepareAbort: "Aborting" };

/** @param {Transaction} transaction */
function partitionLinks({ partitions = [] }) {
  const more = partitions.length - PARTITIONS_SHOWN;
  return h("div.chips",
    partitions.slice(0, PARTITIONS_SHOWN).map((name) => link(name, "topics", name.replace(/-\d+$/, ""))),
    more > 0 && `and ${number(more)} more`);
}

/** @param {Transaction} transaction */
const stateBadge = ({ state }) => badge(STATES[state] ?? state, state === "Ongoing" ? "info" : "warn");

/** @param {Transaction} transaction */
function abortButton({ transactional_id: id, state, start_time_ms: startMs, missing }) {
  return state === "Ongoing" && obstruct(button("Abort", () => abortTransaction(id, startMs), { kind: "quiet" }), missing ? denial(missing) : "");
}

/** @param {import("../lib/view.js").View} view */
function render(view) {
  const list = detailedTable(view, {
    name: "transactional_id",
    empty: "No transaction that you may see is open.",
    search: { label: "Filter by id", text: (/** @type {Transaction} */ row) => row.transactional_id },
    sortBy: "Transactional id",
    columns: [
      {
        ...textColumn("Transactional id", "transactional_id"),
        cell: (/** @type {Transaction} */ row) => h("span.name", { title: row.transactional_id }, row.transactional_id),
      },
      { ...textColumn("State", "state"), cell: stateBadge },
      numberColumn("Open for", "open_ms", duration),
      numberColumn("Timeout", "timeout_ms", duration),
      { title: "Partitions", cell: partitionLinks },
      numberColumn("Producer id", "producer_id", String),
      numberColumn("Coordinator", "coordinator"),
      actionsColumn(abortButton),
    ],
    list: (call) => call("transaction/list", { options: { open: true } }),
    async describe(call, id) {
      const { open_ms, timeout_ms, partitions, start_time_ms } = await call("transaction/describe", { args: [id] });
      const missing = (await call("permissions", { transactional_id: id }))["transaction/abort"];
      return { open_ms, timeout_ms, partitions, start_time_ms, missing };
    },
  });
  view.heading("Open transactions");
  view.append(card(null, list), h("p.remark",
    "A read_committed consumer stops at the first open transaction of a partition. The coordinator aborts " +
    "a transaction at its timeout."));
}

export default { path: "transactions", nav: { label: "Transactions", icon: "commit", order: 52, isForAll: true }, render };
