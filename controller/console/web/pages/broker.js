// One broker: its load and its settings.
import { brokerBadge, STATUS_EVERY_MS } from "../lib/cluster.js";
import { h, patch } from "../lib/dom.js";
import { bytes, number, text } from "../lib/format.js";
import { historyCharts } from "../lib/history.js";
import { settingsTable } from "../lib/settings.js";
import { button, card, figures } from "../lib/widgets.js";
import { cancelOperation, decommission, hasEnded } from "../operation/dialogs.js";

/** @typedef {import("../operation/dialogs.js").Operation} Operation */

const SETTINGS_EVERY_MS = 15000;

/**
 * @param {import("../lib/view.js").View} view
 * @param {{broker: string}} parameters
 */
function render(view, { broker: id }) {
  const state = h("div.line");
  const actions = h("div.actions");
  const summary = figures("Replicas", "Leaders", "Size", "Free disk", "Version");
  const settings = settingsTable((setting) => setting.source !== "default" && setting.source !== "broker");
  view.heading(`Broker ${id}`, { parent: ["Brokers", "brokers"], beside: state, actions });
  view.append(summary.node, card("Settings", settings.node, h("span.remark", "By their Kafka names")));

  /** @param {Operation[]} operations */
  function decommissionButton(operations) {
    const running = operations.find((o) => o.kind === "decommission" && String(o.broker) === id && !hasEnded(o));
    return running
      ? view.permit(button("Cancel decommission", () => cancelOperation(running)), "cluster/cancel")
      : view.permit(button("Decommission", () => decommission([Number(id)]), { kind: "quiet-danger" }),
        "broker/decommission");
  }

  view.poll(async (/** @type {Function} */ call) => {
    const status = await call("cluster");
    const broker = status.brokers.find((/** @type {{node_id: number}} */ b) => String(b.node_id) === id);
    if (!broker) throw new Error(`There is no broker ${id}.`);
    const hasReported = broker.disk_total_bytes > 0;
    patch(state, [brokerBadge(broker)]);
    patch(actions, [broker.state !== "removed" && decommissionButton(status.operations)]);
    summary.update({
      Replicas: number(broker.replicas),
      Leaders: number(broker.leaders),
      Size: bytes(hasReported ? broker.size_bytes : null),
      "Free disk": hasReported ? [bytes(broker.disk_free_bytes), `of ${bytes(broker.disk_total_bytes)}`] : bytes(null),
      Version: text(broker.software_version).split("+"),
    });
  }, STATUS_EVERY_MS);
  if (!/^\d+$/.test(id)) return;
  summary.node.after(historyCharts(view, { broker: Number(id) }).node);
  view.poll(async (/** @type {Function} */ call) =>
    settings.update(await call("broker/settings", { options: { broker: id } })), SETTINGS_EVERY_MS);
}

export default { path: "brokers/:broker", render };
